#!/usr/bin/env tsx

/**
 * Script check of the service `hostmonitor`, every 60 s on each controller's hub agent: compares Masakari's segments with
 * what Consul sees, so that a host that nobody would recover is known before it dies. Once a day it also
 * asks whether Masakari would take a notification, by one that it refuses. While hosts are down it asks whether Masakari
 * knows of them, since an incident in KV may be forged or restored. With `return_to_service: auto` it gives hosts VMs
 * again that were recovered and are back. Reads Masakari, every network and the KV, and writes `right-to-notify` and
 * `notifiers/<controller>`.
 */

import { readPermission } from '../handlers/lib/act/permission.ts';
import { returnQuietHosts } from '../handlers/lib/act/return-host.ts';
import { type Context, openContext } from '../handlers/lib/context.ts';
import { plan } from '../handlers/lib/decide/plan.ts';
import { requesterOf } from '../handlers/lib/io/openstack/keystone-client.ts';
import { textForOthers } from '../handlers/lib/messages/findings.ts';
import type { Stored } from '../handlers/lib/model/world.ts';
import { observeAll } from '../handlers/lib/observe.ts';
import { reportText, wellTexts } from '../handlers/lib/report/check-output.ts';
import {
	decideMasakariFindings,
	findForged,
	hostsInService,
	notifierFaults,
	reportedIncidents,
	type Said,
} from '../handlers/lib/report/masakari-check.ts';
import { masakariMetrics } from '../handlers/lib/report/metrics.ts';
import { decideProtection } from '../handlers/lib/report/protection.ts';
import { type CheckResult, type Run, runCheck } from '../handlers/lib/run.ts';
import { recordNotifier } from '../handlers/lib/store.ts';

const limits = { lastPostSeconds: 0, fenceSeconds: 0, masakariMs: 10_000 };

/** What Masakari says of the notifications that it is said to have taken, by host. */
async function askReported(stored: Stored, { masakari }: Context): Promise<Map<string, Said>> {
	const asked = reportedIncidents(stored).map(async ([host, { uuid }]): Promise<[string, Said]> => {
		return [host, uuid ? await masakari.readStatus(uuid) : { ok: false, gone: true }];
	});
	return new Map(await Promise.all(asked));
}

async function check(run: Run): Promise<CheckResult> {
	const context = await openContext(run, limits);
	const { settings, config } = context;
	const world = await observeAll(context);
	const { stored, masakari: facts } = world;
	const isActing = settings.mode === 'act'; // in mode observe nothing is posted, whatever comes of it
	const requester = isActing && facts.ok ? requesterOf(config, run.env, run.signal) : null;
	const right = requester && (await readPermission(context, stored, requester));
	const found = decideMasakariFindings(world, facts, right);
	const faults = notifierFaults(found);
	await recordNotifier(context, faults.map(textForOthers));
	const said = facts.ok ? await askReported(stored, context) : new Map<string, Said>();
	const mayReturn = config.returnsAlone && isActing && facts.ok;
	const returned = mayReturn
		? await returnQuietHosts(hostsInService(world, facts), stored, context)
		: [];
	const hosts = facts.ok ? [...facts.hosts.values()] : [];
	const segments = new Set(hosts.map(({ segment }) => segment));
	const well = wellTexts.masakari(hosts.length, segments.size, isActing);
	const findings = [...findForged(said, facts, stored, config.kvPrefix), ...found, ...returned];
	return {
		findings,
		...reportText(findings, well, 'hostmonitor validate --online'),
		metrics: () => masakariMetrics(facts, decideProtection(plan(world), faults)),
	};
}

void runCheck('masakari', 45, check);

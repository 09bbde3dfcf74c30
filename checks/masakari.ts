#!/usr/bin/env tsx

/**
 * A script check of the service `hostmonitor`, run every 60 s by each controller's hub agent. It
 * compares Masakari's segments with Consul's nodes, so that an unprotected host is found before it
 * fails. It also does the following:
 *
 * - Once a day it checks the permission to notify, with a notification that Masakari refuses.
 * - While hosts are down it checks that Masakari has their notifications, because an incident in KV
 *   may be forged or restored from a backup.
 * - With `return_to_service: auto` it returns recovered hosts to service once they are back.
 * - It asks Nova about hosts whose return to service may have been interrupted.
 *
 * It reads Masakari, every network and KV, and writes `right-to-notify` and
 * `notifiers/<controller>`.
 */

import { refreshPermissionIfDue } from '../handlers/lib/act/permission.ts';
import { autoReturnHosts, checkPartlyReturnedHosts } from '../handlers/lib/act/return-host.ts';
import type { Context } from '../handlers/lib/context.ts';
import { plan } from '../handlers/lib/decide/plan.ts';
import { loadMasakariIdentity } from '../handlers/lib/io/openstack/keystone-client.ts';
import { textForPeers } from '../handlers/lib/messages/findings.ts';
import type { Stored } from '../handlers/lib/model/world.ts';
import { observeWithMasakari } from '../handlers/lib/observe.ts';
import { openContext } from '../handlers/lib/open-context.ts';
import { checkOutput, passingTexts } from '../handlers/lib/report/check-output.ts';
import {
	decideMasakariFindings,
	hostsInService,
	incidentsToLookUp,
	type NotificationLookUp,
	notifierFaults,
	unknownNotificationFindings,
} from '../handlers/lib/report/masakari-check.ts';
import { masakariMetrics } from '../handlers/lib/report/metrics.ts';
import { decideProtection } from '../handlers/lib/report/protection.ts';
import { type CheckResult, type Run, runCheck } from '../handlers/lib/run.ts';
import { putNotifierFaults } from '../handlers/lib/store.ts';

const limits = {
	latestRequestStartSeconds: 0,
	fenceDeadlineSeconds: 0,
	masakariGetTimeoutMs: 10_000,
};

/** Reads from Masakari the status of each notification that KV records as accepted, by host. */
async function readNotificationStatuses(
	stored: Stored,
	{ masakari }: Context,
): Promise<Map<string, NotificationLookUp>> {
	const requests = incidentsToLookUp(stored).map(
		async ([host, { uuid }]): Promise<[string, NotificationLookUp]> => {
			return [host, uuid ? await masakari.readNotificationStatus(uuid) : { ok: false, gone: true }];
		},
	);
	return new Map(await Promise.all(requests));
}

async function check(run: Run): Promise<CheckResult> {
	const context = await openContext(run, limits);
	const { settings, config } = context;
	const world = await observeWithMasakari(context);
	const { stored, masakari: masakariFacts } = world;
	const isActing = settings.mode === 'act'; // mode `observe` allows no POST, not even a probe
	const requester =
		isActing && masakariFacts.ok ? loadMasakariIdentity(config, run.env, run.signal) : null;
	const permission = requester && (await refreshPermissionIfDue(context, stored, requester));
	const configFindings = decideMasakariFindings(world, masakariFacts, permission);
	const notifyFaults = notifierFaults(configFindings);
	await putNotifierFaults(context, notifyFaults.map(textForPeers));
	const statuses = masakariFacts.ok
		? await readNotificationStatuses(stored, context)
		: new Map<string, NotificationLookUp>();
	const fitHosts = masakariFacts.ok ? hostsInService(world, masakariFacts) : [];
	const mayReturn = config.autoReturnToService && isActing;
	const blocked = mayReturn ? await autoReturnHosts(fitHosts, stored, context) : [];
	const others = fitHosts.filter(
		({ name }) => !blocked.some(({ host }) => host === name.toLowerCase()),
	);
	const returnFindings = [...blocked, ...(await checkPartlyReturnedHosts(others, stored, context))];
	const hosts = masakariFacts.ok ? [...masakariFacts.hosts.values()] : [];
	const segments = new Set(hosts.map(({ segment }) => segment));
	const healthyText = passingTexts.masakari(hosts.length, segments.size, isActing);
	const findings = [
		...unknownNotificationFindings(statuses, masakariFacts, stored, config.kvPrefix),
		...configFindings,
		...returnFindings,
	];
	return {
		findings,
		...checkOutput(findings, healthyText, 'hostmonitor validate --online'),
		metrics: () => masakariMetrics(masakariFacts, decideProtection(plan(world), notifyFaults)),
	};
}

void runCheck('masakari', 45, check);

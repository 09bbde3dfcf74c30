#!/usr/bin/env tsx
/**
 * Script check of the service `hostmonitor`, every 5 min on each controller's hub agent where hosts are fenced: asks
 * every host's BMC for its power, so that a wrong one is known before the night it is needed. If one run cannot ask
 * every BMC, the next run continues where it stopped. Reads the fence agents' file and the snapshots in KV, and writes
 * what is wrong to `bmcs/<controller>`, for `hostmonitor status`.
 */

import { askBmcs, certainlyAsked } from '../handlers/lib/act/fence.ts';
import { openContext } from '../handlers/lib/context.ts';
import { hostsOfConsul, underOwnNames } from '../handlers/lib/decide/network/host-match.ts';
import { currentSnapshots, vectorsOf } from '../handlers/lib/decide/network/snapshot.ts';
import { openFence } from '../handlers/lib/io/fence-agents.ts';
import { loadFencing } from '../handlers/lib/io/load-config.ts';
import { codedText } from '../handlers/lib/messages/findings.ts';
import { reportText, wellTexts } from '../handlers/lib/report/check-output.ts';
import {
	addFaults,
	askingOrder,
	countAsked,
	decideBmcFindings,
	findFaults,
	isAnyDoubtful,
} from '../handlers/lib/report/fencing-check.ts';
import { finding } from '../handlers/lib/report/findings.ts';
import { type CheckResult, type Run, runCheck } from '../handlers/lib/run.ts';
import { readStored, recordBmcs } from '../handlers/lib/store.ts';

const limits = { lastPostSeconds: 0, fenceSeconds: 70, masakariMs: 0 };
/** Of that, what is left for sure when the asking begins. */
const askingMs = 55_000;
/** A BMC may be ahead of the networks: if they differ, the networks are read again after this time. */
const readAgainMs = 30_000;
/** Longest time from one run to the next: Consul counts its interval from the end of the last. */
const periodMs = (300 + 110) * 1000;

async function check(run: Run): Promise<CheckResult> {
	const context = await openContext(run, limits);
	const { settings, config, clock } = context;
	if (settings.fencing.mode === 'none' || config.fencingFile === undefined) {
		return { exit: 0, text: wellTexts.noFencing };
	}
	const readVectors = async () =>
		vectorsOf(settings, currentSnapshots(settings, {}, await readStored(context)));
	const stored = await readStored(context);
	const known = hostsOfConsul({ stored, reads: await context.readNetworks(stored) });
	const named = new Set(underOwnNames(loadFencing(config.fencingFile), known).keys());
	const hosts = new Set([...named, ...(await readVectors()).keys()]);
	const { timeoutMs } = settings.fencing;
	const perPeriod = certainlyAsked(askingMs, timeoutMs);
	const order = askingOrder(hosts, clock.now(), { perPeriod, periodMs });
	const fence = openFence(config.fencingFile, { timeoutMs, signal: run.signal }, () => known, {
		readsBoth: true,
	});
	const asked = await askBmcs({ ...context, fence }, timeoutMs, order);
	if (isAnyDoubtful(asked, await readVectors())) await clock.sleep(readAgainMs);
	const vectors = await readVectors();
	await recordBmcs(context, (before) => addFaults(before, asked, findFaults(asked, vectors)));
	const count = countAsked(asked);
	const findings = decideBmcFindings(asked, vectors, named);
	const { exit, text } = reportText(findings, wellTexts.fencing(count));
	if (exit === 0 || count.left === 0) return { exit, findings, text };
	return { exit, findings, text: `${text}\n${codedText(finding('bmcs-left', 1, count))}` };
}

void runCheck('fencing', 110, check);

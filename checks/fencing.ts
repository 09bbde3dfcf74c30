#!/usr/bin/env tsx

/**
 * A script check of the service `hostmonitor`, run every 5 min by each controller's hub agent if
 * fencing is enabled. It reads the power state of every host, so that a misconfigured BMC is found
 * before a recovery needs it. If one run cannot read all BMCs, the next run continues where it
 * stopped. It reads the fencing file and the snapshots in KV, and writes the faults to
 * `bmcs/<controller>` for `hostmonitor status`. With `fencing.block` it also records at which
 * addresses Ceph sees the hosts.
 */

import { checkBmcsOf } from '../handlers/lib/act/check-bmcs.ts';
import { checkCeph } from '../handlers/lib/act/check-ceph.ts';
import { hostsOfConsul, rekeyByHost } from '../handlers/lib/decide/network/host-match.ts';
import { currentSnapshots, vectorsOf } from '../handlers/lib/decide/network/snapshot.ts';
import { loadFencing } from '../handlers/lib/io/load-config.ts';
import { textWithCode } from '../handlers/lib/messages/findings.ts';
import { isSameJson } from '../handlers/lib/model/world.ts';
import { openContext } from '../handlers/lib/open-context.ts';
import { checkOutput, passingTexts } from '../handlers/lib/report/check-output.ts';
import {
	countBmcs,
	decideBmcFindings,
	findBmcFaults,
	isAnyBmcContradicted,
	mergeBmcFaults,
	nextBmcProgress,
	pollingOrder,
	unreadBmcFindings,
} from '../handlers/lib/report/fencing-check.ts';
import { finding } from '../handlers/lib/report/findings.ts';
import { type CheckResult, type Run, runCheck } from '../handlers/lib/run.ts';
import { putAnnotation, readStored, updateBmcFaults } from '../handlers/lib/store.ts';

const limits = { latestRequestStartSeconds: 0, fenceDeadlineSeconds: 70, masakariGetTimeoutMs: 0 };
/**
 * A BMC can report a change before the networks detect it. If they disagree, the networks are read
 * again after this time.
 */
const recheckDelayMs = 30_000;

async function check(run: Run): Promise<CheckResult> {
	const context = await openContext(run, limits);
	const { settings, config, clock, ceph } = context;
	if (settings.fencing.mode === 'none' || config.fencingFile === undefined) {
		return { exit: 0, text: passingTexts.fencingOff };
	}
	const readVectors = async () =>
		vectorsOf(settings, currentSnapshots(settings, {}, await readStored(context)));
	const stored = await readStored(context);
	const consulHosts = hostsOfConsul({ stored, reads: await context.readNetworks(stored) });
	const hostsWithBmc = new Set(rekeyByHost(loadFencing(config.fencingFile), consulHosts).keys());
	const hostsToRead = new Set([...hostsWithBmc, ...(await readVectors()).keys()]);
	const lastProgress = stored.annotations['bmcs-read'][context.self]?.value;
	const order = pollingOrder(hostsToRead, lastProgress);
	const fencing = { file: config.fencingFile, settings: settings.fencing, known: consulHosts };
	const { block } = settings.fencing;
	const [{ readings, obstacles, warnings }, cephCheck] = await Promise.all([
		checkBmcsOf(order, fencing, context, run.signal),
		block && ceph ? checkCeph(block, { ...context, ceph }, context.self) : null,
	]);
	if (isAnyBmcContradicted(readings, await readVectors())) await clock.sleep(recheckDelayMs);
	const vectors = await readVectors();
	await updateBmcFaults(context, (previous) =>
		mergeBmcFaults(previous, readings, findBmcFaults(readings, vectors, obstacles)),
	);
	const progress = nextBmcProgress(lastProgress, order, readings);
	if (!isSameJson(progress, lastProgress))
		await putAnnotation(context, stored, 'bmcs-read', context.self, progress);
	// With a block, a host needs no BMC. Its stored fault lets `status` ask whether it can be blocked.
	const expected = new Map([...readings].filter(([host]) => !block || hostsWithBmc.has(host)));
	const count = countBmcs(expected);
	const findings = [
		...(cephCheck?.findings ?? []),
		...decideBmcFindings(expected, vectors, hostsWithBmc, obstacles),
		...warnings,
		...unreadBmcFindings(progress),
	];
	const summaries = [passingTexts.fencing(count), ...(cephCheck ? [cephCheck.summary] : [])];
	const { exit, text } = checkOutput(findings, summaries.join(', '));
	if (exit === 0 || count.left === 0) return { exit, findings, text };
	return { exit, findings, text: `${text}\n${textWithCode(finding('bmcs-left', 1, count))}` };
}

void runCheck('fencing', 110, check);

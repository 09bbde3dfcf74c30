#!/usr/bin/env tsx

/**
 * A script check of the service `hostmonitor`, run every 5 min by each controller's hub agent if
 * fencing is enabled. It reads the power state of every host, so that a misconfigured BMC is found
 * before a recovery needs it. If one run cannot read all BMCs, the next run continues where it
 * stopped. It reads the fencing file and the snapshots in KV, and writes the faults to
 * `bmcs/<controller>` for `hostmonitor status`. With `fencing.block` it also records at which
 * addresses Ceph sees the hosts.
 */

import { checkBmcsOf } from '#core/act/check-bmcs.ts';
import { checkFencing } from '#core/checks/fencing.ts';
import { loadFencing } from '#core/io/load-config.ts';
import { openContext } from '#core/open-context.ts';
import { passingTexts } from '#core/report/checks/check-output.ts';
import { type CheckResult, type Run, runCheck } from '#core/run.ts';

async function check(run: Run): Promise<CheckResult> {
	const context = await openContext(run, { fenceDeadlineSeconds: 70 });
	const [settings, file] = [context.settings.fencing, context.config.fencingFile];
	if (settings.mode === 'none' || file === undefined)
		return { exit: 0, text: passingTexts.fencingOff };
	return checkFencing(context, {
		loadAgents: () => loadFencing(file),
		checkBmcs: (hosts, known) => checkBmcsOf(hosts, { file, settings, known }, context, run.signal),
	});
}

void runCheck('fencing', 110, check);

#!/usr/bin/env tsx
/**
 * Script check of the service `hostmonitor`, every 10 min on each controller's hub agent: would the VMs of each host find
 * room if it died now? Reads Nova, Placement and Masakari, and writes two files in `cache_dir`. It does not talk to Consul,
 * so no other check and no recovery waits for it. If it cannot tell, it says why, and passes.
 */

import { getPriority, setPriority } from 'node:os';
import { patienceSeconds, renewCapacityReport } from '../handlers/lib/act/capacity.ts';
import { configPath, loadConfig } from '../handlers/lib/io/load-config.ts';
import { capacityText } from '../handlers/lib/messages/capacity.ts';
import { capacityMetrics, findShortages } from '../handlers/lib/report/capacity-check.ts';
import { reportText, wellTexts } from '../handlers/lib/report/check-output.ts';
import { type CheckResult, parseOptions, type Run, runCheck } from '../handlers/lib/run.ts';

async function check(run: Run): Promise<CheckResult> {
	// On a busy controller everything else comes first.
	setPriority(Math.max(getPriority(), 10));
	const { values } = parseOptions(run.argv, {});
	const report = await renewCapacityReport(
		await loadConfig(configPath(values.config, run.env)),
		run,
	);
	const findings = findShortages(report);
	const { exit, text } = reportText(findings, wellTexts.room(report), 'hostmonitor status --json');
	return {
		exit,
		text: findings.length > 0 ? text : `${text}\n${capacityText(report)}`,
		findings,
		metrics: () => capacityMetrics(report),
	};
}

void runCheck('room', patienceSeconds.check + 240, check);

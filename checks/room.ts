#!/usr/bin/env tsx
/**
 * The capacity check: would the VMs of each host fit on the other hosts if it failed now? It is a
 * script check of the service `hostmonitor`, run every 10 min by each controller's hub agent. It
 * reads Nova, Placement and Masakari, and writes two files in `cache_dir`. It does not use Consul,
 * so it delays no other check and no recovery. If the capacity is unknown, it prints the reason and
 * passes.
 */

import { getPriority, setPriority } from 'node:os';
import { capacityTimeoutSeconds, renewCapacityReport } from '../handlers/lib/act/capacity.ts';
import { configPath, loadConfig } from '../handlers/lib/io/load-config.ts';
import { capacityText } from '../handlers/lib/messages/capacity.ts';
import { capacityMetrics, shortageFindings } from '../handlers/lib/report/capacity-check.ts';
import { checkOutput, passingTexts } from '../handlers/lib/report/check-output.ts';
import { type CheckResult, parseOptions, type Run, runCheck } from '../handlers/lib/run.ts';

async function check(run: Run): Promise<CheckResult> {
	// Lower the CPU priority, so that everything else comes first on a busy controller.
	setPriority(Math.max(getPriority(), 10));
	const { values } = parseOptions(run.argv, {});
	const report = await renewCapacityReport(
		await loadConfig(configPath(values.config, run.env)),
		run,
	);
	const findings = shortageFindings(report);
	const { exit, text } = checkOutput(
		findings,
		passingTexts.room(report),
		'hostmonitor status --json',
	);
	return {
		exit,
		text: findings.length > 0 ? text : `${text}\ncapacity: ${capacityText(report)}`,
		findings,
		metrics: () => capacityMetrics(report),
	};
}

void runCheck('room', capacityTimeoutSeconds.check + 240, check);

#!/usr/bin/env tsx

/**
 * A script check of the service `hostmonitor`, run every 10 s by each controller's hub agent if
 * `events` is configured. It starts the operator's program for each event. It reads what
 * `hostmonitor status` reads, and the VMs in Nova. In KV it writes only `events/`, and it never
 * takes the lock, so the program cannot delay a recovery.
 */

import { hostname } from 'node:os';
import { queueOnDisk } from '../handlers/lib/act/send-events.ts';
import { checkEvents } from '../handlers/lib/checks/events.ts';
import { runEventProgram } from '../handlers/lib/io/event-program.ts';
import { configPath, loadConfig } from '../handlers/lib/io/load-config.ts';
import { eventInput } from '../handlers/lib/messages/events.ts';
import { openContext } from '../handlers/lib/open-context.ts';
import { passingTexts } from '../handlers/lib/report/check-output.ts';
import { journalTexts } from '../handlers/lib/report/journal.ts';
import { eventLimits } from '../handlers/lib/report/outbox.ts';
import { type CheckResult, parseOptions, type Run, runCheck } from '../handlers/lib/run.ts';

/**
 * The event program is not started later than this into the run, so that the deadline never
 * interrupts it.
 */
const lastProgramStartSeconds = 40;

async function check(run: Run): Promise<CheckResult> {
	const { values } = parseOptions(run.argv, {});
	const { eventProgram, cacheDir, kvPrefix } = await loadConfig(configPath(values.config, run.env));
	if (!eventProgram) return { exit: 0, text: passingTexts.eventsOff };
	return checkEvents({
		kvPrefix,
		hostname: hostname(),
		now: () => Date.now(),
		hasTimeToSend: () => process.uptime() < lastProgramStartSeconds,
		openContext: () => openContext(run, { masakariGetTimeoutMs: 4000 }),
		localQueue: queueOnDisk(cacheDir),
		deliver: async (event, vms) => {
			const options = { ...run, timeoutMs: eventLimits.programTimeoutMs };
			const error = await runEventProgram(eventProgram, eventInput(event, vms), options);
			run.log(error ? 'warn' : 'info', journalTexts.event(event.id, error));
			return error;
		},
	});
}

void runCheck('events', 80, check);

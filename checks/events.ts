#!/usr/bin/env tsx
/**
 * Script check of the service `hostmonitor`, every 10 s on each controller's hub agent where `events` is set: starts the
 * operator's program for each event. Reads what `hostmonitor status` reads, and Nova's VMs. Writes only `events/`, and
 * never takes the lock: whatever the program does, no recovery waits.
 */

import { hostname } from 'node:os';
import {
	outboxKey,
	queueInKv,
	queueOnDisk,
	readEventVms,
	type Sender,
	sendEvents,
} from '../handlers/lib/act/send-events.ts';
import { type Context, openContext } from '../handlers/lib/context.ts';
import { plan } from '../handlers/lib/decide/plan.ts';
import { LaterReleaseError, messageOf, ValueError } from '../handlers/lib/errors.ts';
import { runEventProgram } from '../handlers/lib/io/event-program.ts';
import { configPath, loadConfig } from '../handlers/lib/io/load-config.ts';
import { eventInput } from '../handlers/lib/messages/events.ts';
import type { Finding } from '../handlers/lib/model/finding.ts';
import { type World, wallTime } from '../handlers/lib/model/world.ts';
import { observe, observeAll } from '../handlers/lib/observe.ts';
import { reportText, wellTexts } from '../handlers/lib/report/check-output.ts';
import {
	decideSight,
	type EventTrigger,
	monitorFailingTrigger,
	type Sight,
} from '../handlers/lib/report/event-triggers.ts';
import { finding } from '../handlers/lib/report/findings.ts';
import { journal } from '../handlers/lib/report/journal.ts';
import { eventLimits, findUnsent } from '../handlers/lib/report/outbox.ts';
import { type CheckResult, parseOptions, type Run, runCheck } from '../handlers/lib/run.ts';

const limits = { lastPostSeconds: 0, fenceSeconds: 0, masakariMs: 4000 };
/** No program begins later than this after the start, so that the deadline cuts none. */
const lastStartSeconds = 40;

const only = (...occasions: EventTrigger[]): Sight => ({ occasions, isBack: () => false });

interface Look {
	readonly context: Context;
	readonly world: World;
}

async function look(run: Run): Promise<Look> {
	const context = await openContext(run, limits);
	const world = await observe(context);
	// This controller's fault may be its clock. Then Masakari's time counts.
	const isInDoubt = world.masakari === null && world.stored.notifiers[context.self];
	return { context, world: isInDoubt ? await observeAll(context) : world };
}

function senderOf(program: readonly string[], run: Run, seen?: Look): Sender {
	return {
		self: seen?.context.self ?? hostname(),
		now: () => Math.round(wallTime(Date.now(), seen?.world.masakari ?? null)),
		hasTime: () => process.uptime() < lastStartSeconds,
		send: async (letter) => {
			const vms = seen ? await readEventVms(letter, seen.world, seen.context.nova) : null;
			const terms = { ...run, timeoutMs: eventLimits.programMs };
			const error = await runEventProgram(program, eventInput(letter, vms), terms);
			run.log(error ? 'warn' : 'info', journal.event(letter.id, error));
			return error;
		},
	};
}

async function check(run: Run): Promise<CheckResult> {
	const { values } = parseOptions(run.argv, {});
	const { eventProgram, cacheDir, kvPrefix } = await loadConfig(configPath(values.config, run.env));
	if (!eventProgram) return { exit: 0, text: wellTexts.noEvents };
	const findings: Finding[] = [];
	let sender = senderOf(eventProgram, run);
	let sight = only();
	try {
		const seen = await look(run);
		sender = senderOf(eventProgram, run, seen);
		sight = decideSight(plan(seen.world), kvPrefix);
		findings.push(...findUnsent(await sendEvents(queueInKv(seen.context.finalKv), sight, sender)));
		sight = only();
	} catch (error) {
		if (error instanceof ValueError && error.key === outboxKey) {
			// Nobody overwrites it (I8). Until it is mended, each controller sends all events.
			const why = { prefix: kvPrefix, key: outboxKey, error: error.why };
			findings.push(
				finding(error instanceof LaterReleaseError ? 'key-too-new' : 'key-unreadable', 1, why),
			);
		} else {
			const failed = finding('hub-unreadable', 2, { error: messageOf(error) });
			findings.push(failed);
			sight = only(monitorFailingTrigger(failed));
		}
	}
	findings.push(...findUnsent(await sendEvents(queueOnDisk(cacheDir), sight, sender)));
	return { findings, ...reportText(findings, wellTexts.events, 'journalctl -t hostmonitor') };
}

void runCheck('events', 80, check);

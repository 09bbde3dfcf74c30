#!/usr/bin/env tsx

/**
 * A script check of the service `hostmonitor`, run every 10 s by each controller's hub agent if
 * `events` is configured. It starts the operator's program for each event. It reads what
 * `hostmonitor status` reads, and the VMs in Nova. In KV it writes only `events/`, and it never
 * takes the lock, so the program cannot delay a recovery.
 */

import { hostname } from 'node:os';
import {
	queueAndSendEvents,
	queueInKv,
	queueOnDisk,
	readEventVms,
	type Sender,
} from '../handlers/lib/act/send-events.ts';
import type { Context } from '../handlers/lib/context.ts';
import { plan } from '../handlers/lib/decide/plan.ts';
import { LaterReleaseError, messageOf, ValueError } from '../handlers/lib/errors.ts';
import { runEventProgram } from '../handlers/lib/io/event-program.ts';
import { configPath, loadConfig } from '../handlers/lib/io/load-config.ts';
import { eventInput } from '../handlers/lib/messages/events.ts';
import type { Finding } from '../handlers/lib/model/finding.ts';
import { correctedWallTime, type World } from '../handlers/lib/model/world.ts';
import { observe, observeWithMasakari } from '../handlers/lib/observe.ts';
import { openContext } from '../handlers/lib/open-context.ts';
import { checkOutput, passingTexts } from '../handlers/lib/report/check-output.ts';
import {
	controllerProblemTrigger,
	decideTriggers,
	type EventObservation,
} from '../handlers/lib/report/event-triggers.ts';
import { finding } from '../handlers/lib/report/findings.ts';
import { journalTexts } from '../handlers/lib/report/journal.ts';
import { eventLimits, unsentEventFindings } from '../handlers/lib/report/outbox.ts';
import type { EventTrigger } from '../handlers/lib/report/trigger.ts';
import { type CheckResult, parseOptions, type Run, runCheck } from '../handlers/lib/run.ts';
import { outboxKey } from '../handlers/lib/schema/kv/outbox.ts';

const limits = {
	latestRequestStartSeconds: 0,
	fenceDeadlineSeconds: 0,
	masakariGetTimeoutMs: 4000,
};
/**
 * The event program is not started later than this into the run, so that the deadline never
 * interrupts it.
 */
const lastProgramStartSeconds = 40;

const observationOf = (...triggers: EventTrigger[]): EventObservation => ({
	triggers,
	isBack: () => false,
});

interface ObservedContext {
	readonly context: Context;
	readonly world: World;
}

async function openAndObserve(run: Run): Promise<ObservedContext> {
	const context = await openContext(run, limits);
	const world = await observe(context);
	// If this controller has stored a fault that keeps it from notifying, the cause may be its clock.
	// Then Masakari is read, to take the time from there.
	const needsMasakariTime = world.masakari === null && world.stored.notifiers[context.self];
	return { context, world: needsMasakariTime ? await observeWithMasakari(context) : world };
}

function senderOf(program: readonly string[], run: Run, observed?: ObservedContext): Sender {
	return {
		self: observed?.context.self ?? hostname(),
		now: () => Math.round(correctedWallTime(Date.now(), observed?.world.masakari ?? null)),
		hasTimeToSend: () => process.uptime() < lastProgramStartSeconds,
		send: async (event) => {
			const vms = observed
				? await readEventVms(event, observed.world, observed.context.nova)
				: null;
			const options = { ...run, timeoutMs: eventLimits.programTimeoutMs };
			const error = await runEventProgram(program, eventInput(event, vms), options);
			run.log(error ? 'warn' : 'info', journalTexts.event(event.id, error));
			return error;
		},
	};
}

async function check(run: Run): Promise<CheckResult> {
	const { values } = parseOptions(run.argv, {});
	const { eventProgram, cacheDir, kvPrefix } = await loadConfig(configPath(values.config, run.env));
	if (!eventProgram) return { exit: 0, text: passingTexts.eventsOff };
	const findings: Finding[] = [];
	let sender = senderOf(eventProgram, run);
	let eventObservation = observationOf();
	try {
		const observed = await openAndObserve(run);
		sender = senderOf(eventProgram, run, observed);
		eventObservation = decideTriggers(plan(observed.world), kvPrefix);
		findings.push(
			...unsentEventFindings(
				await queueAndSendEvents(
					queueInKv(observed.context.uninterruptibleKv),
					eventObservation,
					sender,
				),
			),
		);
		eventObservation = observationOf();
	} catch (error) {
		if (error instanceof ValueError && error.key === outboxKey) {
			// A malformed outbox is never overwritten (I8). Until it is repaired, each controller sends
			// all events.
			const facts = { prefix: kvPrefix, key: outboxKey, error: error.why };
			findings.push(
				finding(error instanceof LaterReleaseError ? 'key-too-new' : 'key-unreadable', 1, facts),
			);
		} else {
			const failed = finding('hub-unreadable', 2, { error: messageOf(error) });
			findings.push(failed);
			eventObservation = observationOf(controllerProblemTrigger(failed));
		}
	}
	findings.push(
		...unsentEventFindings(
			await queueAndSendEvents(queueOnDisk(cacheDir), eventObservation, sender),
		),
	);
	return { findings, ...checkOutput(findings, passingTexts.events, 'journalctl -t hostmonitor') };
}

void runCheck('events', 80, check);

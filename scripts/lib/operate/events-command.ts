/** `hostmonitor events --test`: sends a test event along the same path as real events. */

import { hostname } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import { queueInKv } from '../../../handlers/lib/act/send-events.ts';
import {
	ConfigError,
	DeadlineError,
	HostmonitorError,
	messageOf,
	UsageError,
} from '../../../handlers/lib/errors.ts';
import { runEventProgram } from '../../../handlers/lib/io/event-program.ts';
import { configPath, loadConfig } from '../../../handlers/lib/io/load-config.ts';
import { eventInput, eventMessages } from '../../../handlers/lib/messages/events.ts';
import { findingLine } from '../../../handlers/lib/messages/findings.ts';
import type { QueuedEvent } from '../../../handlers/lib/model/event.ts';
import { eventLimits, queuedEventOf } from '../../../handlers/lib/report/outbox.ts';
import { type CommandResult, parseOptions } from '../../../handlers/lib/run.ts';
import { type Call, type Command, operatorUserName, rejectArguments } from '../cli/command.ts';
import type { OperatorContext } from '../cli/operator.ts';

/** How long to wait for the check. It may be busy with other events for a whole run. */
const sendTimeoutMs = 120_000;

function createTestEvent(self: string, { env }: Call): QueuedEvent {
	const now = Date.now();
	const message = eventMessages.test(operatorUserName(env));
	return queuedEventOf(
		{ kind: 'test', about: [self, now], level: 'info', code: null, host: null, ...message },
		{ self, now },
	);
}

/** Queues the test event for this controller's events check, and waits for the result. */
async function sendThroughEventsCheck(
	{ uninterruptibleKv, self }: OperatorContext,
	call: Call,
): Promise<string> {
	const event = createTestEvent(self, call);
	const updateQueue = queueInKv(uninterruptibleKv);
	await updateQueue((queue) => [...queue, event]);
	call.printToStderr(`Waiting for the check hostmonitor-events of ${self}, which runs every 10 s.`);
	try {
		for (const deadlineMs = performance.now() + sendTimeoutMs; performance.now() < deadlineMs; ) {
			await sleep(500, undefined, { signal: call.signal });
			const queued = (await updateQueue((queue) => queue)).find(({ id }) => id === event.id);
			if (queued?.state === 'sent') return event.id;
			if (queued?.error) {
				throw new ConfigError(
					`events.run: ${queued.error}\nsee what it prints: runuser -u consul -- hostmonitor events --test --direct`,
				);
			}
		}
		throw new DeadlineError('the check did not send it: see journalctl -t hostmonitor');
	} finally {
		await updateQueue((queue) => queue.filter(({ id }) => id !== event.id));
	}
}

async function sendDirectly(program: readonly string[], call: Call): Promise<string> {
	const event = createTestEvent(hostname(), call);
	const options = { ...call, timeoutMs: eventLimits.programTimeoutMs, showOutput: true };
	const error = await runEventProgram(program, eventInput(event, null), options);
	if (error) throw new ConfigError(`events.run: ${error}`);
	return event.id;
}

/**
 * Opens the context if this controller's agent runs the events check. Otherwise it warns that the
 * path of real events is not tested, and returns null.
 */
async function openIfCheckIsLoaded(call: Call, config: string): Promise<OperatorContext | null> {
	try {
		const operator = await call.open(call, { config });
		const [missing] = (await operator.diagnostics?.findMissingEventsCheck()) ?? [];
		if (!missing) return operator;
		call.printToStderr(findingLine(missing));
	} catch (error) {
		if (!(error instanceof HostmonitorError)) throw error;
		call.printToStderr(
			`warning: only the program is tried, since the agent cannot be asked: ${messageOf(error)}`,
		);
	}
	return null;
}

async function run(call: Call): Promise<CommandResult> {
	const { values, positionals } = parseOptions(call.argv, {
		test: { type: 'boolean' },
		direct: { type: 'boolean' },
	});
	rejectArguments(positionals);
	if (!values.test) throw new UsageError('--test is missing');
	const { file, eventProgram } = await loadConfig(configPath(values.config, call.env));
	if (!eventProgram) {
		throw new ConfigError(
			`${file}: has no events: { run: [PROGRAM] }: see consul.d/events/README.md`,
		);
	}
	const operator = values.direct ? null : await openIfCheckIsLoaded(call, file);
	const id = operator
		? await sendThroughEventsCheck(operator, call)
		: await sendDirectly(eventProgram, call);
	return { text: `${eventProgram[0]} took the event ${id}. Look whether it has arrived.` };
}

export const events: Command = {
	usage: ['--test [--direct]'],
	summary: 'send a test alarm',
	help: [
		"Has this controller's agent start the program of `events.run` with an event of the kind `test`, as it",
		'does at night: with its user, in its unit. If the agent does not run the check hostmonitor-events, the',
		'command says so, and starts the program itself. The exit code is 78 if the program fails.',
		'',
		'  --test    send one event',
		'  --direct  start the program as you, without the agent, and show what it prints',
	].join('\n'),
	run,
};

#!/usr/bin/env tsx
/**
 * Entry point of the event programs in `consul.d/events/`: `send-event PROGRAM FILE [ARGUMENT...]`.
 * It gets an event as docs/events.md describes, and exits with 0 if that was delivered.
 */

import { text } from 'node:stream/consumers';
import { messageOf, UsageError } from '#core/base/errors.ts';
import { exitCodeOf } from '#core/process/run.ts';
import { alertmanager } from './lib/receivers/alertmanager.ts';
import { apprise } from './lib/receivers/apprise.ts';
import { mail } from './lib/receivers/mail.ts';
import { DeliveryError, type Receiver } from './lib/receivers/receiver.ts';
import { webhook } from './lib/receivers/webhook.ts';

const receivers = new Map<string, Receiver>(
	Object.entries({ alertmanager, apprise, mail, webhook }),
);

const [name = 'send-event', file, ...args] = process.argv.slice(2);
const receiver = receivers.get(name);
const warn = (line: string) => void process.stderr.write(`${name}: ${line}\n`);

async function main(): Promise<void> {
	if (!receiver) throw new UsageError(`expected one of ${[...receivers.keys()].join(', ')}`);
	if (!file) throw new UsageError('FILE is missing');
	const { HOSTMONITOR_SUBJECT: subject = '', HOSTMONITOR_MESSAGE: message = '' } = process.env;
	await receiver.deliver({
		file,
		args,
		subject,
		message,
		warn,
		readStdin: () => text(process.stdin),
	});
}

main().catch((error: unknown) => {
	const usage = receiver && error instanceof UsageError ? `\nusage: ${name} ${receiver.usage}` : '';
	warn(`${messageOf(error)}${usage}`);
	process.exitCode = error instanceof DeliveryError ? error.exitCode : exitCodeOf(error);
});

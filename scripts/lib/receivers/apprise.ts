/** The event program `apprise`: hands a short form of the event to Apprise's command. */

import { access, constants } from 'node:fs/promises';
import { ConfigError, UsageError } from '../../../handlers/lib/errors.ts';
import { codeOf } from '../../../handlers/lib/io/http/connection.ts';
import { bodyLines } from '../../../handlers/lib/messages/parts.ts';
import {
	countText,
	nameListText,
	shorten,
	shortenMessage,
} from '../../../handlers/lib/messages/text.ts';
import { parseEvent, type ReceivedEvent } from '../../../handlers/lib/schema/event-programs.ts';
import { DeliveryError, type Receiver, runTool } from './receiver.ts';

/**
 * The limit for title and body together. Apprise does not shorten a message by default, and a
 * service may refuse a long one: PagerDuty takes 1,024 characters, and ntfy 4,096 bytes.
 */
const maxMessageLength = 1000;
const maxTitleLength = 150;

/** Chats make mentions and links of these characters, and any user can name a VM. */
const chatName = (name: string): string => shorten(name.replace(/[@<>[\]]/g, '_'), 30);

/** Returns the body's text. Of a finding only the evidence is cut, and of others never a command. */
function fittingText(event: ReceivedEvent, maxLength: number): string {
	if (event.summary === undefined) return shortenMessage({ ...event, fix: null }, maxLength);
	const space = maxLength - bodyLines({ ...event, evidence: '' }).join('\n').length - 1;
	const evidence = shorten(event.evidence ?? '', Math.max(1, space));
	return bodyLines({ ...event, evidence }).join('\n');
}

/** Returns the event within `maxMessageLength`. The VMs' names are left out before text is cut. */
export function shortForm(event: ReceivedEvent, subject: string): { title: string; body: string } {
	const title = shorten(subject, maxTitleLength);
	const code = event.code ? ` [${event.code}]` : '';
	const footer = shorten(`Sent by ${event.controller} at ${event.at}`, 100) + code;
	const names = (event.vms ?? []).map(({ name }) => chatName(name));
	const count = countText(names.length, 'VM');
	const bodyOf = (text: string, vms: string) =>
		[text, ...(names.length > 0 ? [vms] : []), footer].join('\n');
	const maxBodyLength = maxMessageLength - title.length;
	const text = fittingText(event, maxBodyLength - bodyOf('', count).length);
	const withNames = bodyOf(text, `${count}: ${nameListText(names)}`);
	return { title, body: withNames.length <= maxBodyLength ? withNames : bodyOf(text, count) };
}

/** Apprise's types set the colour in a chat, and the severity in PagerDuty. */
const notificationTypes: Readonly<Record<string, string>> = {
	critical: 'failure',
	warning: 'warning',
};

/** Apprise's exit code if no URL has the tag. */
const noUrlHasTag = 3;

/** Python is told to use UTF-8, because the agent's locale may be another. */
const runApprise = (file: string, options: readonly string[], body = '') =>
	runTool('apprise', [`--config=${file}`, ...options], body, { ...process.env, PYTHONUTF8: '1' });

export const apprise: Receiver = {
	usage: 'FILE [--by-level]',
	async deliver({ file, args, subject, readStdin }) {
		const unknown = args.find((arg) => arg !== '--by-level');
		if (unknown !== undefined) throw new UsageError(`unexpected argument "${unknown}"`);
		// For an unreadable file, Apprise's own error is only that it has no URL.
		await access(file, constants.R_OK).catch((error: unknown) => {
			throw new ConfigError(`${file}: cannot be read: ${codeOf(error)}`);
		});
		const event = parseEvent(await readStdin());
		const { title, body } = shortForm(event, subject);
		const isByLevel = args.length > 0;
		const isTest = event.kind === 'test';
		const noCriticalUrlError = new DeliveryError(
			`no URL in ${file} has the tag critical`,
			noUrlHasTag,
		);
		// A test event goes to the URLs of all levels, so it would succeed without a critical URL.
		if (isByLevel && isTest) {
			const { exitCode } = await runApprise(file, ['--dry-run', '--tag=critical']);
			if (exitCode === noUrlHasTag) throw noCriticalUrlError;
		}
		const levels = isTest ? ['critical', 'warning', 'info'] : [event.level];
		const options = [
			'--verbose',
			`--title=${title}`,
			`--notification-type=${notificationTypes[event.level] ?? 'info'}`,
			...(isByLevel ? levels.map((level) => `--tag=${level}`) : []),
		];
		const { exitCode, stdout } = await runApprise(file, options, body);
		process.stderr.write(stdout);
		if (exitCode === 0) return;
		if (exitCode !== noUrlHasTag)
			throw new DeliveryError(`the event did not reach every URL. Check ${file}`, exitCode);
		// An operator may want no events of a lower level, but a critical one must reach somebody.
		if (event.level === 'critical') throw noCriticalUrlError;
	},
};

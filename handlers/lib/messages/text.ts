/**
 * Building blocks for messages: templates, truncation, shell quoting and commonly suggested
 * commands.
 */

import type { Vector } from '../model/health.ts';
import type { Override } from '../model/kv.ts';

/**
 * Turns facts into a message. `fix` returns the command that the operator should run, if there is
 * one. `text` returns the sentence, which includes that command.
 */
export interface MessageTemplate<Facts> {
	readonly fix?: (facts: Facts) => string | null;
	readonly text: (facts: Facts, fix: string) => string;
}

/** One template for each key of a map from codes to facts. */
export type MessageTemplates<FactsByKind> = {
	readonly [Kind in keyof FactsByKind]: MessageTemplate<FactsByKind[Kind]>;
};

/** A rendered message: its text, and the suggested command if there is one. */
export interface Message {
	readonly fix: string | null;
	readonly text: string;
}

/** Fills a template with facts. */
export function renderMessage<Facts>(template: MessageTemplate<Facts>, facts: Facts): Message {
	const fix = template.fix?.(facts) ?? null;
	return { fix, text: template.text(facts, fix ?? '') };
}

/** A list of names in a message is cut after this many. */
const maxListedNames = 5;

/** Collapses text into one line without control characters, and truncates it to `maxLength`. */
export function shorten(text: string, maxLength: number): string {
	const line = text.replace(/[\p{Cc}\s]+/gu, ' ').trim();
	return line.length <= maxLength ? line : `${line.slice(0, maxLength - 1)}…`;
}

/**
 * Shortens a message to about `maxLength`. It cuts the text before the command, never the command.
 */
export function shortenMessage({ text, fix }: Message, maxLength: number): string {
	const fixIndex = fix === null ? -1 : text.lastIndexOf(fix);
	if (fixIndex < 0 || text.length <= maxLength) return shorten(text, maxLength);
	// Also keep up to 60 characters before the command: they hold the condition for running it.
	const tailStart = Math.max(fixIndex - 60, text.lastIndexOf(': ', fixIndex) + 2);
	const tail = shorten(text.slice(tailStart), Infinity);
	return `${shorten(text.slice(0, tailStart), Math.max(80, maxLength - tail.length - 1))} ${tail}`;
}

/** Formats a time as Masakari does: ISO 8601 in UTC, in whole seconds. */
export function timeText(ms: number): string {
	return Number.isFinite(ms) && Math.abs(ms) <= 8.64e15
		? new Date(ms).toISOString().replace(/\.\d+Z$/, 'Z')
		: 'never';
}

/** Lists the first few names, followed by the number of the others. */
export function nameListText(names: readonly string[]): string {
	const more = names.length - maxListedNames;
	return `${names.slice(0, maxListedNames).join(', ')}${more > 0 ? ` and ${more} more` : ''}`;
}

/** Quotes a name as one shell argument, because operators copy the commands in messages. */
export function shellQuote(name: string): string {
	return /^\w[\w.-]*$/.test(name) ? name : `'${name.replaceAll("'", "'\\''")}'`;
}

/** Quotes each segment of a KV key for the shell. */
export const shellQuotePath = (key: string): string => key.split('/').map(shellQuote).join('/');

type Named = { readonly name: string };

/**
 * Commands that several messages suggest. Capitals are placeholders for the operator to fill in.
 */
export const fixes = {
	recover: ({ name }: Named) => `hostmonitor recover ${shellQuote(name)} --reason "TEXT"`,
	recoverConfirmedOff: ({ name }: Named) =>
		`hostmonitor recover ${shellQuote(name)} --is-off --reason "TEXT"`,
	setMaintenance: ({ name }: Named) =>
		`hostmonitor maintenance ${shellQuote(name)} --for 4h --reason "TEXT"`,
	forget: ({ name }: Named) => `hostmonitor forget ${shellQuote(name)}`,
	acknowledge: ({ name }: Named) => `hostmonitor acknowledge ${shellQuote(name)}`,
	return: ({ name }: Named) => `hostmonitor return ${shellQuote(name)}`,
	deleteKey: ({ key }: { readonly key: string }) => `consul kv delete ${shellQuotePath(key)}`,
	addToSegment: ({ name }: Named) =>
		`openstack segment host create ${shellQuote(name)} COMPUTE SSH SEGMENT`,
	enableSegment: ({ segment }: { readonly segment: string }) =>
		`openstack segment update --is_enabled True ${shellQuote(segment)}`,
};

/** Describes the host names that Masakari accepts in a notification. */
export const hostNameRuleText = '1 to 255 of A-Z a-z 0-9 . _ -';

/** Describes an operator's override: who set it, until when, and why. */
export function overrideText({ who, why: reason, until }: Override): string {
	return `${who}${until === undefined ? '' : ` until ${timeText(until)}`}: ${reason}`;
}

/**
 * Describes a host's health on each network. `upDespiteConsul` lists the networks on which the host
 * is up although Consul has lost its agent.
 */
export function healthText(vector: Vector, upDespiteConsul: readonly string[] = []): string {
	return Object.entries(vector)
		.map(
			([network, health]) =>
				`${network} ${upDespiteConsul.includes(network) ? 'up without its agent' : health}`,
		)
		.join(', ');
}

/** Explains that several Masakari hosts match a host's name, and how to fix that. */
export const ambiguousNameText = ({ names }: { readonly names: readonly string[] }): string =>
	`nobody can tell whether it is Masakari's ${nameListText(names)}: set its agents' node_name to Nova's name for it`;

/** What sentences and commands are made of. */

import type { Vector } from '../model/health.ts';
import type { Override } from '../model/kv.ts';

/** How facts are told: the command to type, if there is one, and the sentence in which that command stands. */
export interface Wording<Why> {
	readonly fix?: (why: Why) => string | null;
	readonly text: (why: Why, fix: string) => string;
}

/** A wording for each kind of facts. */
export type Wordings<FindingFacts> = {
	readonly [Kind in keyof FindingFacts]: Wording<FindingFacts[Kind]>;
};

/** What a wording makes of facts. */
export interface Message {
	readonly fix: string | null;
	readonly text: string;
}

/** Puts facts into words. */
export function word<Why>(wording: Wording<Why>, why: Why): Message {
	const fix = wording.fix?.(why) ?? null;
	return { fix, text: wording.text(why, fix ?? '') };
}

/** Names in one line. */
const namedAtOnce = 5;

/** One line without control characters, cut where it is too long. */
export function shorten(text: string, length: number): string {
	const line = text.replace(/[\p{Cc}\s]+/gu, ' ').trim();
	return line.length <= length ? line : `${line.slice(0, length - 1)}…`;
}

/** The sentence within `length`. What stands before its command is cut, and the command never is. */
export function shortenMessage({ text, fix }: Message, length: number): string {
	const at = fix === null ? -1 : text.lastIndexOf(fix);
	if (at < 0 || text.length <= length) return shorten(text, length);
	// With the condition under which to type it, where that is short.
	const from = Math.max(at - 60, text.lastIndexOf(': ', at) + 2);
	const wayOut = shorten(text.slice(from), Infinity);
	return `${shorten(text.slice(0, from), Math.max(80, length - wayOut.length - 1))} ${wayOut}`;
}

/** A moment as people and Masakari write it: UTC, whole seconds. */
export function timeText(ms: number): string {
	return Number.isFinite(ms) && Math.abs(ms) <= 8.64e15
		? new Date(ms).toISOString().replace(/\.\d+Z$/, 'Z')
		: 'never';
}

/** The first of these names, and how many more there are. */
export function firstNames(names: readonly string[]): string {
	const more = names.length - namedAtOnce;
	return `${names.slice(0, namedAtOnce).join(', ')}${more > 0 ? ` and ${more} more` : ''}`;
}

/** A name as a shell takes it for one word: an operator copies the command it stands in. */
export function shellWord(name: string): string {
	return /^\w[\w.-]*$/.test(name) ? name : `'${name.replaceAll("'", "'\\''")}'`;
}

/** The same for a key in KV. */
export const shellPath = (key: string): string => key.split('/').map(shellWord).join('/');

type Named = { readonly name: string };

/** Commands that several sentences name. Capitals stand for what only the operator knows. */
export const fixes = {
	recover: ({ name }: Named) => `hostmonitor recover ${shellWord(name)} --reason "TEXT"`,
	recoverOff: ({ name }: Named) =>
		`hostmonitor recover ${shellWord(name)} --is-off --reason "TEXT"`,
	maintain: ({ name }: Named) =>
		`hostmonitor maintenance ${shellWord(name)} --for 4h --reason "TEXT"`,
	forget: ({ name }: Named) => `hostmonitor forget ${shellWord(name)}`,
	acknowledge: ({ name }: Named) => `hostmonitor acknowledge ${shellWord(name)}`,
	return: ({ name }: Named) => `hostmonitor return ${shellWord(name)}`,
	deleteKey: ({ key }: { readonly key: string }) => `consul kv delete ${shellPath(key)}`,
	addToSegment: ({ name }: Named) =>
		`openstack segment host create ${shellWord(name)} COMPUTE SSH SEGMENT`,
	enableSegment: ({ segment }: { readonly segment: string }) =>
		`openstack segment update --is_enabled True ${shellWord(segment)}`,
};

/** What Masakari takes for the host of a notification, in an operator's words. */
export const notifiable = '1 to 255 of A-Z a-z 0-9 . _ -';

/** Who said it, until when, and why. */
export function overrideText({ who, why, until }: Override): string {
	return `${who}${until === undefined ? '' : ` until ${timeText(until)}`}: ${why}`;
}

/** What each network says of a host; on those of `agentless` it lives, and Consul has lost its agent. */
export function healthText(vector: Vector, agentless: readonly string[] = []): string {
	return Object.entries(vector)
		.map(([n, health]) => `${n} ${agentless.includes(n) ? 'up without its agent' : health}`)
		.join(', ');
}

/** Why a host has no certain name in Masakari, and what to do. */
export const ambiguousText = ({ names }: { readonly names: readonly string[] }): string =>
	`nobody can tell whether it is Masakari's ${firstNames(names)}: set its agents' node_name to Nova's name for it`;

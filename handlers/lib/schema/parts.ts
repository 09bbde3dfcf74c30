/** What the schemas of answers and of operators' files have in common: times, durations, addresses. */

import { maxText } from '../limits.ts';
import { matching } from '../shape.ts';

export const uuid = matching('^[0-9A-Za-z-]{1,64}$', 'a uuid');

/** A time as OpenStack's services write it. */
export const openstackTime = matching(
	'^\\d{4}-\\d\\d-\\d\\d[T ]\\d\\d:\\d\\d:\\d\\d(\\.\\d+)?(Z|[+-]\\d\\d:?\\d\\d)?$',
	'a time such as 2024-01-31T09:30:00.000000',
);

/** Ms since the epoch; null if there is no such time. Without a zone it is UTC. */
export function parseTime(text: string | null | undefined): number | null {
	const plain = text?.replace(' ', 'T') ?? '';
	const at = Date.parse(/(Z|[+-]\d\d:?\d\d)$/.test(plain) ? plain : `${plain}Z`);
	return Number.isNaN(at) ? null : at;
}

/** A schema for each key: the compiler sees to it that none is forgotten. */
export type Keys<T> = { readonly [K in keyof T]-?: object };

/** An object of ours: every key is known, and there unless it is named as optional. */
export const ours = <T extends object>(
	properties: Keys<T>,
	optional: readonly (keyof T & string)[] = [],
) => {
	const may: readonly string[] = optional;
	const required = Object.keys(properties).filter((key) => !may.includes(key));
	return { type: 'object', additionalProperties: false, required, properties };
};

/** An object of ours of which every key may be left out. */
export const optionalOurs = <T extends object>(properties: Keys<T>) => ({
	...ours<T>(properties),
	required: [],
});

/** A duration in an operator's file; its spelling and its bounds are a rule's business. */
export const duration = (bounds: Bounds) => ({
	type: 'string',
	description: expectedDuration(bounds),
});

/** Text in an operator's file: an address, a path, a name. */
export const string = (description: string) => ({
	type: 'string',
	minLength: 1,
	maxLength: maxText,
	description,
});

/** One of these words. */
export const oneOf = (...values: readonly string[]) => ({
	type: 'string',
	enum: values,
	description: `one of: ${values.join(', ')}`,
});

/** Each unit's length in ms, and its spellings. */
const units: readonly (readonly [ms: number, spellings: RegExp])[] = [
	[1, /^(ms|msecs?|milliseconds?)$/],
	[1000, /^(s|secs?|seconds?)$/],
	[60_000, /^(m|mins?|minutes?)$/],
	[3_600_000, /^(h|hrs?|hours?)$/],
	[86_400_000, /^(d|days?)$/],
	[604_800_000, /^(w|weeks?)$/],
];

/** Milliseconds of a duration such as `15s`, `1h30m` or `1.5 hours`; undefined where it is none. Each number has a unit. */
export function parseDuration(text: string): number | undefined {
	// Minutes to some, and months to others.
	if (/^[\d.\s]+M\s*$/.test(text)) return undefined;
	let ms = 0;
	const part = /(\d{1,9}(?:\.\d{1,3})?)\s*([a-z]+),?\s*/gy;
	const rest = text
		.trim()
		.toLowerCase()
		.replace(part, (_, number: string, unit: string) => {
			ms +=
				Number(number) * (units.find(([, spellings]) => spellings.test(unit))?.[0] ?? Number.NaN);
			return '';
		});
	return rest === '' && text.trim() !== '' && !Number.isNaN(ms) ? Math.round(ms) : undefined;
}

/** The shortest and the longest duration that makes sense. */
export type Bounds = readonly [from: string, to: string];

/** The bounds of every duration in the configuration. */
export const bounds = {
	confirm: ['1s', '10m'],
	// checks/pipeline has 21 s for a tick and a fence agent.
	fencing: ['2s', '15s'],
} satisfies Record<string, Bounds>;

/** What a duration must be, in its error. */
export const expectedDuration = ([from, to]: Bounds): string =>
	`a duration with its unit, such as 15s, from ${from} to ${to}`;

/** Whether a duration is within its bounds. */
export function within(durationMs: number, [from, to]: Bounds): boolean {
	return durationMs >= (parseDuration(from) ?? 0) && durationMs <= (parseDuration(to) ?? 0);
}

const socket = /^unix:\/\/(\/[\w./@-]+)$/;

/** The path of a unix socket, if that is what an agent's address names. */
export const socketOf = (address: string): string | undefined => socket.exec(address)?.[1];

const origin = /^https?:\/\/[^\s/?#@\\]+\/?$/i;
const withPath = /^https?:\/\/[^\s/?#@\\]+(\/[^\s?#\\]*)?$/i;

/** What an agent's address must be, in its error; a password in it is not repeated there. */
export const expectedOrigin =
	'an address such as unix:///run/consul/management.sock or http://127.0.0.1:8500, without user, path or query';

/** What an API's address must be, in its error. */
export const expectedEndpoint =
	'an http:// or https:// address such as http://masakari:15868/v1, without user or query';

/** An agent's address, without a slash at the end; undefined where it is none. */
export function parseOrigin(text: string): string | undefined {
	if (socket.test(text)) return text;
	return origin.test(text) && URL.canParse(text) ? new URL(text).origin : undefined;
}

/** An API's address, without a slash at the end; undefined where it is none. */
export function parseEndpoint(text: string): string | undefined {
	if (!withPath.test(text) || !URL.canParse(text)) return undefined;
	const url = new URL(text);
	return url.origin + url.pathname.replace(/\/+$/, '');
}

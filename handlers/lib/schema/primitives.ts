/** The shapes and parsers of uuids, times, durations and addresses. */

import { matching } from '../base/shape.ts';
import type { EpochMs } from '../base/time.ts';
import type { DurationBounds } from '../settings/setting.ts';

export const uuid = matching('^[0-9A-Za-z-]{1,64}$', 'a uuid');

/** A time in the formats that OpenStack's services use. */
export const openstackTime = matching(
	'^\\d{4}-\\d\\d-\\d\\d[T ]\\d\\d:\\d\\d:\\d\\d(\\.\\d+)?(Z|[+-]\\d\\d:?\\d\\d)?$',
	'a time such as 2024-01-31T09:30:00.000000',
);

/** Returns null for an invalid time. A time without a zone is UTC. */
export function parseTime(text: string | null | undefined): EpochMs | null {
	const isoText = text?.replace(' ', 'T') ?? '';
	const epochMs = Date.parse(/(Z|[+-]\d\d:?\d\d)$/.test(isoText) ? isoText : `${isoText}Z`);
	return Number.isNaN(epochMs) ? null : epochMs;
}

/** Each unit's length in ms, and its spellings. */
const units: readonly (readonly [ms: number, spellings: RegExp])[] = [
	[1, /^(ms|msecs?|milliseconds?)$/],
	[1000, /^(s|secs?|seconds?)$/],
	[60_000, /^(m|mins?|minutes?)$/],
	[3_600_000, /^(h|hrs?|hours?)$/],
	[86_400_000, /^(d|days?)$/],
	[604_800_000, /^(w|weeks?)$/],
];

/**
 * Parses a duration such as `15s`, `1h30m` or `1.5 hours` to ms. Returns undefined if it is
 * invalid. Every number needs a unit.
 */
export function parseDuration(text: string): number | undefined {
	// A capital M is rejected, because it could mean minutes or months.
	if (/^[\d.\s]+M\s*$/.test(text)) return undefined;
	let ms = 0;
	const part = /(\d{1,9}(?:\.\d{1,3})?)\s*([a-z]+),?\s*/gy;
	const unparsed = text
		.trim()
		.toLowerCase()
		.replace(part, (_, number: string, unit: string) => {
			ms +=
				Number(number) * (units.find(([, spellings]) => spellings.test(unit))?.[0] ?? Number.NaN);
			return '';
		});
	return unparsed === '' && text.trim() !== '' && !Number.isNaN(ms) ? Math.round(ms) : undefined;
}

export function isWithinBounds(durationMs: number, [from, to]: DurationBounds): boolean {
	return durationMs >= (parseDuration(from) ?? 0) && durationMs <= (parseDuration(to) ?? 0);
}

const socketPattern = /^unix:\/\/(\/[\w./@-]+)$/;

/** Returns the socket path of a `unix://` address, or undefined for any other address. */
export const socketPathOf = (address: string): string | undefined =>
	socketPattern.exec(address)?.[1];

const originPattern = /^https?:\/\/[^\s/?#@\\]+\/?$/i;
const endpointPattern = /^https?:\/\/[^\s/?#@\\]+(\/[^\s?#\\]*)?$/i;

/**
 * Describes a valid agent address, for error messages. These never quote the actual address, which
 * may contain a password.
 */
export const expectedOriginText =
	'an address such as unix:///run/consul/management.sock or http://127.0.0.1:8500, without user, path or query';

/** Describes a valid API address, for error messages. */
export const expectedEndpointText =
	'an http:// or https:// address such as http://masakari:15868/v1, without user or query';

/** Returns a Consul agent's address without a trailing slash, or undefined if it is invalid. */
export function parseAgentOrigin(text: string): string | undefined {
	if (socketPattern.test(text)) return text;
	return originPattern.test(text) && URL.canParse(text) ? new URL(text).origin : undefined;
}

/** Returns an API's address without trailing slashes, or undefined if it is invalid. */
export function parseEndpoint(text: string): string | undefined {
	if (!endpointPattern.test(text) || !URL.canParse(text)) return undefined;
	const url = new URL(text);
	return url.origin + url.pathname.replace(/\/+$/, '');
}

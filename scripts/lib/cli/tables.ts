/** Formats tables, durations and JSON as plain text. */

import { timeText } from '#core/messages/text.ts';

/**
 * Aligns rows in columns. Each column is as wide as its widest cell, with two spaces between
 * columns and no trailing spaces.
 */
export function tableText(rows: readonly (readonly string[])[], indent = '  '): string {
	const widths: number[] = [];
	for (const row of rows) {
		for (const [i, cell] of row.entries()) widths[i] = Math.max(widths[i] ?? 0, cell.length);
	}
	return rows
		.map((row) => indent + row.map((cell, i) => cell.padEnd(widths[i] ?? 0)).join('  '))
		.map((line) => line.trimEnd())
		.join('\n');
}

/** Returns ` until TIME` for an override that expires, and '' for one that does not. */
export function untilText({ until }: { readonly until?: number }): string {
	return until === undefined ? '' : ` until ${timeText(until)}`;
}

/** Formats a duration as in the configuration file, in the largest unit that divides it. */
export function durationText(ms: number): string {
	const units = [
		['h', 3_600_000],
		['m', 60_000],
		['s', 1000],
	] as const;
	const unit = units.find(([, size]) => ms > 0 && ms % size === 0);
	return unit ? `${ms / unit[1]}${unit[0]}` : `${ms}ms`;
}

/** Formats a duration in at most two units: `45 s`, `12 min`, `3 h 5 min`, `2 d 4 h`. */
export function compactDurationText(seconds: number): string {
	if (seconds < 120) return `${seconds} s`;
	const minutes = Math.round(seconds / 60);
	if (minutes < 60) return `${minutes} min`;
	if (minutes < 24 * 60) return `${Math.floor(minutes / 60)} h ${minutes % 60} min`;
	const hours = Math.round(minutes / 60);
	return `${Math.floor(hours / 24)} d ${hours % 24} h`;
}

export const jsonText = (value: unknown): string => JSON.stringify(value, null, 2);

/** For JSON with texts that tenants have chosen. JSON.stringify leaves DEL and the C1 controls as they are, which terminals obey. */
export const printableJsonText = (value: unknown): string =>
	jsonText(value).replace(/[\x7f-\x9f]/g, (char) => `\\u00${char.charCodeAt(0).toString(16)}`);

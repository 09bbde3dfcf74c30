/** Tables and durations as people read them. */

import { timeText } from '../../../handlers/lib/messages/text.ts';

/** Rows in columns, each as wide as its widest cell, two spaces apart; the last one is not padded. */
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

/** A heading with what belongs to it; nothing where nothing does. */
export function sectionText(heading: string, body: string): string[] {
	return body === '' ? [] : [`${heading}\n${body}`];
}

/** ` until TIME` of a word that ends. */
export function untilText({ until }: { readonly until?: number }): string {
	return until === undefined ? '' : ` until ${timeText(until)}`;
}

/** A duration as the configuration writes it, in its largest whole unit. */
export function durationText(ms: number): string {
	const units = [
		['h', 3_600_000],
		['m', 60_000],
		['s', 1000],
	] as const;
	const unit = units.find(([, size]) => ms > 0 && ms % size === 0);
	return unit ? `${ms / unit[1]}${unit[0]}` : `${ms}ms`;
}

/** Formats rows as CSV (RFC 4180) for a spreadsheet. */

import { shorten } from '#core/messages/text.ts';

export type CsvCell = string | number | boolean | null;

/** A spreadsheet runs a cell that begins like this as a formula, even in quotes. Tenants choose the names of VMs. */
const formulaStart = /^[=+\-@＝＋－＠]/;

/** Each text is quoted, because in many languages a spreadsheet also splits a line at a semicolon. */
function cellText(cell: CsvCell): string {
	if (typeof cell !== 'string') return cell === null ? '' : String(cell);
	const line = shorten(cell, Infinity);
	return `"${formulaStart.test(line) ? "'" : ''}${line.replaceAll('"', '""')}"`;
}

/** The first line has the keys. */
export const csvText = <Key extends string>(
	keys: readonly Key[],
	rows: readonly Readonly<Record<Key, CsvCell>>[],
): string =>
	[keys.join(','), ...rows.map((row) => keys.map((key) => cellText(row[key])).join(','))].join(
		'\n',
	);

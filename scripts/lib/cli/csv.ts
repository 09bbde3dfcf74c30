/** Formats rows as CSV (RFC 4180) for a spreadsheet. */

import { shorten } from '#core/messages/text.ts';

export type CsvCell = string | number | boolean | null;

/**
 * A spreadsheet runs a cell that begins like this as a formula, even in quotes. Tenants choose the names of VMs.
 * In many languages it begins a new cell at each semicolon, and then ignores our quotes.
 */
const formulaStart = /(?<=^|;[\s"]*)(?=[=+\-@＝＋－＠])/g;

function cellText(cell: CsvCell): string {
	if (typeof cell !== 'string') return cell === null ? '' : String(cell);
	return `"${shorten(cell, Infinity).replace(formulaStart, "'").replaceAll('"', '""')}"`;
}

/** Without this mark, Excel reads the file in the local code page, and not as UTF-8. */
const byteOrderMark = '\uFEFF';

/** The first line has the keys. */
export const csvText = <Key extends string>(
	keys: readonly Key[],
	rows: readonly Readonly<Record<Key, CsvCell>>[],
): string =>
	[
		byteOrderMark + keys.join(','),
		...rows.map((row) => keys.map((key) => cellText(row[key])).join(',')),
	].join('\n');

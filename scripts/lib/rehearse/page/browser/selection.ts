/** The report that is embedded in the page, and the part of it that the reader has selected. */

import { byId } from '../../../page/browser/dom.ts';
import type { FailureReport } from '../../failure-report.ts';
import type { FailureRow, Report } from '../../report.ts';

export const report: Report = JSON.parse(byId('report').textContent);

/** Which settings a result is for: the current ones (`now`), or those of `--set` (`changed`). */
export type Variant = 'now' | 'changed';

interface Selection {
	row: FailureRow;
	variant: Variant;
	/** Seconds since the failure began. */
	at: number;
}

export function firstFailure(): FailureRow {
	const [first] = report.failures;
	if (first === undefined) throw new Error('the report has no failure');
	return first;
}

export const selection: Selection = { row: firstFailure(), variant: 'now', at: 0 };

export const selectedReport = (): FailureReport =>
	selection.row[selection.variant] ?? selection.row.now;

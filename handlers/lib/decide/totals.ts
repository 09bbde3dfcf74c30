/** Counts what all controllers have done. A cycle stores the counts, and the metrics export them. */

import { finalStatuses, type Incident, recoveryStatusOf } from '../model/incident.ts';
import type { Totals } from '../model/kv.ts';

/** An increment of one counter: a notification, recovery or fencing step ended with `result`. */
export type CounterIncrement = readonly [total: keyof Omit<Totals, 'version'>, result: string];

/** Returns the counters to increment when an incident changes from `before` to `after`. */
export function incrementsOf(before: Incident, after: Incident): CounterIncrement[] {
	const { outcome } = after.attempt;
	const [status, { fencing }] = [recoveryStatusOf(after), after];
	const wasFinal = finalStatuses.includes(recoveryStatusOf(before) ?? 'new');
	const hasEnded = status !== undefined && finalStatuses.includes(status) && !wasFinal;
	const isProven = fencing?.proven_at !== undefined && before.fencing?.proven_at === undefined;
	const hasFailed = (fencing?.failures ?? 0) > (before.fencing?.failures ?? 0);
	return [
		...(outcome && outcome !== before.attempt.outcome ? [['notifications', outcome] as const] : []),
		...(hasEnded ? [['recoveries', status] as const] : []),
		...(isProven ? [['fencing', 'proven'] as const] : []),
		...(hasFailed ? [['fencing', 'failed'] as const] : []),
	];
}

export function addIncrements(
	before: Totals | null,
	increments: readonly CounterIncrement[],
): Totals {
	let totals: Totals = before ?? { version: 1, notifications: {}, recoveries: {}, fencing: {} };
	for (const [name, result] of increments) {
		const counts = totals[name];
		totals = { ...totals, [name]: { ...counts, [result]: (counts[result] ?? 0) + 1 } };
	}
	return totals;
}

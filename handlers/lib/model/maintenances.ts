/**
 * Keeps the maintenances of several operators on one host apart, so that no command shortens or ends
 * a colleague's unless that is confirmed. They share the host's key. The one that ends last is its
 * value, which is all that a decision reads, and the rest are in that value's `others`.
 */

import type { HostOverride, Override } from './kv.ts';

/** Returns the maintenances in the value of a host's key. */
export function maintenancesIn(value: HostOverride | null | undefined): Override[] {
	if (!value) return [];
	const { who, why, at, until, others = [] } = value;
	return [{ who, why, at, ...(until !== undefined && { until }) }, ...others];
}

const endOf = ({ until }: Override) => until ?? Number.MAX_SAFE_INTEGER;

/** Returns the value of a host's key for these maintenances, or null if there are none. */
export function valueWith(maintenances: readonly [Override, ...Override[]]): HostOverride;
export function valueWith(maintenances: readonly Override[]): HostOverride | null;
export function valueWith(maintenances: readonly Override[]): HostOverride | null {
	const [last, ...others] = maintenances.toSorted((a, b) => endOf(b) - endOf(a) || a.at - b.at);
	return last ? { version: 1, ...last, ...(others.length > 0 && { others }) } : null;
}

/** `who` is `USER@CONTROLLER`, and an operator is the same on every controller. */
const userOf = (who: string) => who.replace(/@[^@]*$/, '');

export const isSetBy = ({ who }: Override, operator: string): boolean =>
	userOf(who) === userOf(operator);

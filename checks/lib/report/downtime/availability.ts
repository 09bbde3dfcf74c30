/** Sums up the VMs' downtime by project, and relates it to the time for which those VMs have existed. */

import type { EpochMs } from '#core/base/time.ts';
import type { VmLifetime } from '#core/model/openstack.ts';
import type { DownPeriod } from './periods.ts';

interface Span {
	readonly since: EpochMs;
	readonly until: EpochMs;
}

/** The kind of a period's unplanned time. It has only one, so no second counts twice. */
function kindOf({ isCutOff, isCertain }: DownPeriod) {
	if (isCutOff) return 'cut_off';
	return isCertain ? 'down' : 'uncertain';
}

const plannedPartOf = ({ from, until, plannedUntil }: DownPeriod) => ({
	from,
	until: Math.min(until ?? Infinity, plannedUntil),
});

const unplannedPartOf = ({ from, until, plannedUntil }: DownPeriod) => ({
	from: Math.max(from, plannedUntil),
	until,
});

/** Returns how much of a time that may not have ended lies within the span. */
export const secondsWithin = (span: Span, { from, until }: Pick<DownPeriod, 'from' | 'until'>) =>
	Math.max(0, Math.min(until ?? Infinity, span.until) - Math.max(from, span.since)) / 1000;

/** Rounds down, so that a project with any downtime never has 100 %. */
const percentOf = (lostSeconds: number, lifetimeSeconds: number) =>
	Math.max(0, Math.floor((1 - lostSeconds / lifetimeSeconds) * 1e6) / 1e4);

/**
 * The figures of one project, or of all. Other tools rely on the keys. `lifetimes` is null if Nova has not
 * listed them. `isComplete` is false if downtime may be missing, which would make a percentage too good.
 */
export function availabilityOf(
	periods: readonly DownPeriod[],
	lifetimes: readonly VmLifetime[] | null,
	span: Span & { readonly unobserved: readonly Span[] },
	{ isComplete }: { readonly isComplete: boolean },
) {
	const sum = (times: readonly Pick<DownPeriod, 'from' | 'until'>[], within: Span = span) =>
		Math.round(times.reduce((seconds, time) => seconds + secondsWithin(within, time), 0));
	const ofKind = (kind: ReturnType<typeof kindOf>) =>
		sum(periods.filter((one) => kindOf(one) === kind).map(unplannedPartOf));
	const existing = lifetimes?.filter((vm) => secondsWithin(span, vm) > 0);
	// While nobody has observed the hosts, each VM's time is uncertain, unless a period accounts for it.
	const unobserved = span.unobserved.reduce((seconds, { since, until }) => {
		const gap = { since: Math.max(since, span.since), until: Math.min(until, span.until) };
		return seconds + Math.max(0, sum(existing ?? [], gap) - sum(periods, gap));
	}, 0);
	const [down, cutOff] = [ofKind('down'), ofKind('cut_off')];
	const uncertain = ofKind('uncertain') + unobserved;
	const lifetime = existing ? sum(existing) : null;
	const percent = (lost: number) => (isComplete && lifetime ? percentOf(lost, lifetime) : null);
	return {
		vms: existing?.length ?? null,
		affected_vms: new Set(periods.map(({ vm }) => vm.id)).size,
		outages: new Set(periods.map(({ outage }) => outage)).size,
		down_seconds: down,
		cut_off_seconds: cutOff,
		uncertain_seconds: uncertain,
		planned_seconds: sum(periods.map(plannedPartOf)),
		lifetime_seconds: lifetime,
		availability_percent: percent(down + cutOff),
		worst_availability_percent: percent(down + cutOff + uncertain),
	};
}

export type Availability = ReturnType<typeof availabilityOf>;

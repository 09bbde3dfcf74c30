/** Dates the outage for which a gate against mass evacuations holds a host, and the end of that hold. */

import type { EpochMs, UptimeSeconds } from '#core/base/time.ts';
import { namedHostCount } from '#core/decide/gates/storm.ts';
import { correlatedHosts } from '#core/decide/gates/witnesses.ts';
import { wallTimeMs } from '#core/decide/host/ledger-sources.ts';
import { contextOf, type Plan } from '#core/decide/plan.ts';
import { closedIncidentsOf } from '#core/model/history.ts';
import type { ShownHold } from '#core/model/hold.ts';
import { currentOutagesOf, isConfirmed } from '#core/model/ledger.ts';
import { timers, timersMs } from '#core/model/timers.ts';
import type { HoldTiming } from '../../../model/finding-facts.ts';

/** Times are rounded to the minute, because a check's output must not change with each run. */
const toMinute = (round: (minutes: number) => number, at: EpochMs): EpochMs =>
	round(at / 60_000) * 60_000;

/** Returns the end of a hold that lasts for the cooldown after the last of these times. */
function afterCooldown(ends: readonly UptimeSeconds[], { world }: Plan): HoldTiming {
	const end = Math.max(...ends) + timers.stormCooldown;
	return Number.isFinite(end) ? { until: toMinute(Math.ceil, wallTimeMs(end, world)) } : {};
}

function stormTiming(host: string, others: readonly string[], plan: Plan): HoldTiming {
	const { ledger, world } = plan;
	const theirs = others.flatMap((other) => ledger.get(other)?.outages ?? []);
	if (theirs.length === 0) return {};
	const isWithCurrent = currentOutagesOf(ledger.get(host)).some((own) =>
		theirs.some(({ start }) => Math.abs(start - own.start) <= timers.stormWindow),
	);
	const firstStart = Math.min(...theirs.map(({ start }) => start));
	// The hold names only the first few hosts, and any other that is still down may prolong it.
	const mayHaveMore = others.length >= namedHostCount;
	const witnesses =
		mayHaveMore && theirs.every(({ end }) => end !== undefined)
			? correlatedHosts(host, Infinity, contextOf(plan))
			: others;
	const ends = witnesses
		.flatMap((other) => ledger.get(other)?.outages.filter(isConfirmed) ?? [])
		.map(({ end = Infinity }) => end);
	return {
		others_at: toMinute(Math.floor, wallTimeMs(firstStart, world)),
		...(!isWithCurrent && { is_earlier: true }),
		...afterCooldown(ends, plan),
	};
}

/** The limit allows another recovery an hour after the oldest of those that use it up. */
function hourlyLimitTiming(others: readonly string[], { world }: Plan): HoldTiming {
	const { stored, settings, now } = world;
	const lastReportOf = (host: string) =>
		Math.max(
			stored.incidents[host] ? (stored.incidents[host].value.notified_at ?? now) : 0,
			...closedIncidentsOf(host, stored).map(
				([, { notified_at, opened_at }]) => notified_at ?? opened_at,
			),
		);
	const at = others.map(lastReportOf).sort((a, b) => b - a)[settings.storm.perHour - 1];
	return at ? { until: toMinute(Math.ceil, at + timersMs.rateLimitPeriod) } : {};
}

function timingOf(host: string, hold: ShownHold, plan: Plan): HoldTiming {
	if (hold.kind === 'fell-together') return stormTiming(host, hold.others, plan);
	if (hold.kind === 'per-hour') return hourlyLimitTiming(hold.others, plan);
	const { gaps } = plan.view;
	const relevant =
		hold.kind === 'fell-in-gap' ? (gaps[hold.network] ?? []) : Object.values(gaps).flat();
	return afterCooldown(
		relevant.map(({ ended }) => ended ?? Infinity),
		plan,
	);
}

/** Returns the fact `timing`, if the first hold is one against mass evacuations. */
export function holdTimingOf(host: string, [hold]: readonly ShownHold[], plan: Plan) {
	return hold?.gate === 'together' && hold.kind !== 'stored'
		? { timing: timingOf(host, hold, plan) }
		: {};
}

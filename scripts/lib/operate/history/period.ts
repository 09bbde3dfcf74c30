/** The period that `history` answers for: `--since` and `--until`, and from when on its records are complete. */

import { type DowntimeIndex, type DowntimeRecord, downtimeLimits } from '#checks/model/downtime.ts';
import { isHarmlessWork, type Outage } from '#checks/report/history/outages.ts';
import { UsageError } from '#core/base/errors.ts';
import type { EpochMs } from '#core/base/time.ts';
import { timeText } from '#core/messages/text.ts';
import { parseDuration } from '#core/schema/primitives.ts';

export const dayMs = 86_400_000;

export const downtimeRetentionText = `${downtimeLimits.retentionMs / dayMs} days, up to ${downtimeLimits.maxBytes / 1e6} MB`;

/** Parses an ISO 8601 date, with or without a time. Without a zone it is UTC, like the output. */
function parseDate(text: string): { at: EpochMs; isDay: boolean } | undefined {
	const [, date, time, zone = 'Z'] =
		/^(\d{4}-\d\d-\d\d)(?:[T ](\d\d:\d\d(?::\d\d(?:\.\d+)?)?))? ?(?:(Z|[+-]\d\d:?\d\d)|UTC)?$/.exec(
			text.toUpperCase(),
		) ?? [];
	const at = Date.parse(`${date}T${time ?? '00:00'}${zone.replace(/(?<=^[+-]\d\d)(?=\d)/, ':')}`);
	// Date.parse takes February 30 for a day in March.
	const isValid = date && !Number.isNaN(at) && timeText(Date.parse(date)).startsWith(date);
	return isValid ? { at, isDay: time === undefined } : undefined;
}

function parseTime(text: string, now: EpochMs): ReturnType<typeof parseDate> {
	if (text.toLowerCase() === 'now') return { at: now, isDay: false };
	const daysBack = ['today', 'yesterday'].indexOf(text.toLowerCase());
	if (daysBack >= 0) return { at: (Math.floor(now / dayMs) - daysBack) * dayMs, isDay: true };
	const agoMs = parseDuration(text.replace(/^-| ago$/g, ''));
	return agoMs === undefined ? parseDate(text) : { at: now - agoMs, isDay: false };
}

/** Parses a date, or a duration that counts back from now. Both options include a day that has no time. */
export function parseTimeOption(
	option: '--since' | '--until',
	value: string,
	now: EpochMs,
): EpochMs {
	const time = parseTime(value.trim(), now);
	if (time) return time.isDay && option === '--until' ? time.at + dayMs - 1 : time.at;
	throw new UsageError(
		`${option} ${value}: expected a duration such as 12h or 7d, now, today, yesterday, or a time such as 2026-11-22 or 2026-11-22T21:30`,
	);
}

/** Both ends are included. Without its option, an end is infinite. */
export interface Period {
	readonly since: EpochMs;
	readonly until: EpochMs;
}

export function parsePeriod(values: { since?: string; until?: string }, now: EpochMs): Period {
	const since =
		values.since === undefined ? -Infinity : parseTimeOption('--since', values.since, now);
	const until =
		values.until === undefined ? Infinity : parseTimeOption('--until', values.until, now);
	if (since > until) throw new UsageError('--since is later than --until');
	if (since > now) throw new UsageError(`--since is in the future. It is ${timeText(now)} now`);
	return { since, until };
}

/** Returns those of the outages whose VMs no record has, although there may have been some. */
export const outagesWithoutVms = (
	outages: readonly Outage[],
	downtime: readonly DowntimeRecord[],
) =>
	outages.filter((outage) =>
		outage.outcome === 'cut-off'
			? downtime.some(
					(one) =>
						one.is_incomplete && one.host === outage.host && timeText(one.at) === outage.began_at,
				)
			: outage.stopped_vms === null && outage.vms?.total !== 0 && !isHarmlessWork(outage),
	);

/** The period of an answer, up to now at the latest. */
export interface Coverage extends Period {
	/** From then on no record is missing. */
	readonly completeFrom: EpochMs;
	/** The same for the records of VMs that have stopped. Those of uncertain and cut-off minutes are deleted first. */
	readonly stopsCompleteFrom: EpochMs;
	readonly unobserved: readonly Period[];
}

/** `gaps` are the outages in the period whose VMs are not known. */
export function coverageOf(
	{ since, until }: Period,
	index: DowntimeIndex,
	gaps: readonly Pick<Outage, 'outcome' | 'ended_at'>[],
	now: EpochMs,
): Coverage {
	// The times are printed in seconds, and must be good for `--since`.
	const after = (from: EpochMs, outages: typeof gaps) =>
		outages.reduce(
			(at, { ended_at }) => Math.max(at, ended_at === null ? now : Date.parse(ended_at) + 1000),
			Math.ceil(from / 1000) * 1000,
		);
	const stops = gaps.filter(({ outcome }) => outcome !== 'cut-off');
	return {
		since,
		until: Math.min(until, now),
		completeFrom: after(index.complete_from, gaps),
		stopsCompleteFrom: after(index.stops_complete_from, stops),
		unobserved: index.unobserved ?? [],
	};
}

/** The key `period` of `--json`. Other tools rely on its keys. */
export const describeCoverage = ({ since, until, completeFrom }: Coverage) => ({
	since: since === -Infinity ? null : timeText(since),
	until: timeText(until),
	complete_from: timeText(completeFrom),
	is_complete: completeFrom <= since,
});

export function coverageText({ since, until, completeFrom, stopsCompleteFrom }: Coverage): string {
	const [from, stopsFrom] = [timeText(completeFrom), timeText(stopsCompleteFrom)];
	if (since === -Infinity)
		return `This covers all records up to ${timeText(until)}. They are complete from ${from}.`;
	const period = `This covers ${timeText(since)} to ${timeText(until)}.`;
	if (completeFrom <= since) return period;
	const why = 'earlier ones were deleted, or never written';
	if (stopsCompleteFrom <= since)
		return `${period} Its uncertain and cut-off minutes are complete only from ${from}: ${why}.`;
	const stops = stopsFrom === from ? '' : `, and those of VMs that have stopped from ${stopsFrom}`;
	return `${period} Its records are complete only from ${from}${stops}: ${why}.`;
}

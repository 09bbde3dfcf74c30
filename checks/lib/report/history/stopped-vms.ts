/** Adds to the outages what the records of downtime know: which VMs each has stopped, and the outages that have no other record. */

import type { DowntimeRecord } from '../../model/downtime.ts';
import { downPeriodsIn, isMomentary, mayHaveStoppedVms, periodsOf } from '../downtime/periods.ts';

/** The VMs of one outage. Other tools rely on its keys. */
export interface StoppedVms {
	/** The VMs that ran when the host failed, unless they are known to have run on. */
	readonly total: number;
	/** How many of them may never have stopped, because the host may only have been cut off. */
	readonly doubtful: number;
	readonly running: number;
	/** From the start of the outage until the last VM ran again. Null while one is down, or if none runs. */
	readonly running_after_seconds: number | null;
}

/** Returns null if Nova has not listed the VMs. */
export function stoppedVmsOf(record: DowntimeRecord): StoppedVms | null {
	if (record.is_incomplete) return null;
	const periods = periodsOf(record);
	const ends = periods.flatMap(({ state, until }) => (state === 'running' ? (until ?? []) : []));
	const isOver = ends.length > 0 && periods.every(({ vm }) => vm.end);
	return {
		total: periods.length,
		doubtful: periods.filter(({ isCertain }) => !isCertain).length,
		running: ends.length,
		running_after_seconds: isOver ? Math.round((Math.max(...ends) - record.at) / 1000) : null,
	};
}

/** The time in which a host was down. `end` is Infinity while it is. */
interface Span {
	readonly host: string;
	readonly start: number;
	readonly end: number;
}

/** Returns for each span the record of the same outage, if there is one, and the records of other outages. */
export function matchDowntime(spans: readonly Span[], downtime: readonly DowntimeRecord[]) {
	const byHost = Map.groupBy(downtime, ({ host }) => host);
	const matched = spans.map(({ host, start, end }) => {
		const overlapping = (byHost.get(host) ?? []).filter(
			({ at, back_at, closed_at }) => at <= end && (back_at ?? closed_at ?? Infinity) >= start,
		);
		return overlapping.sort((a, b) => Math.abs(a.at - start) - Math.abs(b.at - start))[0];
	});
	const taken = new Set(matched);
	const others = downtime.filter((record) => !taken.has(record) && mayHaveStoppedVms(record));
	if (!others.some(isMomentary)) return { matched, others };
	// A moment's loss is an outage only if it has stopped a VM that was not down already.
	const beginnings = new Set(downPeriodsIn(downtime).map(({ host, from }) => `${host} ${from}`));
	const isOutage = (one: DowntimeRecord) =>
		!isMomentary(one) || beginnings.has(`${one.host} ${one.at}`);
	return { matched, others: others.filter(isOutage) };
}

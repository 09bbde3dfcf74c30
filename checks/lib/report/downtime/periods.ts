/** Derives from the records of downtime the periods in which each VM was down. */

import type { EpochMs } from '#core/base/time.ts';
import type { DowntimeEnd, DowntimeRecord, RecordedVm } from '../../model/downtime.ts';

export interface DownPeriod {
	readonly vm: RecordedVm;
	/** The host whose outage has begun the period, and when. */
	readonly host: string;
	readonly from: EpochMs;
	/** The record of that outage. */
	readonly outage: DowntimeRecord;
	/** Null while the VM is down. */
	readonly until: EpochMs | null;
	/** `unknown`: the VM was down when its list was deleted, after `acknowledge` or `forget`. */
	readonly state: DowntimeEnd['state'] | 'down' | 'unknown';
	/** Where it ran again. */
	readonly on: string | null;
	/** False if the host may only have been cut off, so that the VM ran all the time. */
	readonly isCertain: boolean;
	/** The time from `from` until this one was planned. */
	readonly plannedUntil: EpochMs;
	/** The VM ran, but its host lacked a network. */
	readonly isCutOff?: true;
}

/** No host boots as quickly as this. */
const minBootMs = 20_000;

/**
 * Whether Consul has lost the host only for a moment, as it does with all hosts when its servers come back.
 * Such a record is no outage, but it takes over the VMs that an earlier outage has left down. It lacks `back_at` if
 * the list of the next such moment has replaced its own before that was copied.
 */
export const isMomentary = ({ at, back_at, closed_at = Infinity }: DowntimeRecord): boolean =>
	(back_at ?? closed_at) - at < minBootMs;

const plannedUntilOf = ({ at, is_planned, planned_until = Infinity }: DowntimeRecord): EpochMs =>
	is_planned ? planned_until : at;

/** Whether all of the period so far was planned. */
export const isPlanned = ({ from, until, plannedUntil }: DownPeriod, now: EpochMs): boolean =>
	plannedUntil > from && plannedUntil >= (until ?? now);

/** Returns the periods of one outage. A VM that shows no stop is left out if its host cannot have stopped. */
export function periodsOf(record: DowntimeRecord): DownPeriod[] {
	const { host, at, back_at, closed_at = null, is_doubtful } = record;
	// A host that is held, or in its grace period, may be behind a failed switch, and still run its VMs.
	const isGivenUp = back_at === undefined && (!!record.is_reported || closed_at !== null);
	return record.vms.flatMap((vm): DownPeriod[] => {
		const { end, has_stopped = false } = vm;
		if ((is_doubtful || isMomentary(record)) && !has_stopped) return [];
		// Nova confirms such a VM only minutes after its host's return.
		const seenAt = end && !has_stopped ? Math.min(end.at, back_at ?? Infinity) : end?.at;
		return [
			{
				vm,
				host,
				from: vm.down_at ?? at,
				outage: record,
				until: seenAt ?? closed_at,
				state: end?.state ?? (closed_at === null ? 'down' : 'unknown'),
				on: end?.state === 'running' ? (end.on ?? host) : null,
				isCertain: has_stopped || (!end && isGivenUp),
				plannedUntil: plannedUntilOf(record),
			},
		];
	});
}

/** Whether the outage has stopped a VM, or may have. */
export const mayHaveStoppedVms = (record: DowntimeRecord): boolean =>
	periodsOf(record).length > 0 || (!!record.is_incomplete && !record.is_doubtful);

/** Returns one period for two that overlap. It ends as the second does, unless only the first has a known end. */
function joined(first: DownPeriod, second: DownPeriod, ofSecond: DowntimeRecord): DownPeriod {
	const isFirstLater = first.vm.end && (first.until ?? 0) > (second.until ?? Infinity);
	// A failure ends the planned time, and a moment's loss in Consul does not.
	const ofBoth = isMomentary(ofSecond) && !ofSecond.is_planned ? first : second;
	return {
		...(isFirstLater ? first : second),
		host: first.host,
		from: first.from,
		outage: first.outage,
		isCertain: first.isCertain || second.isCertain,
		plannedUntil: first.plannedUntil <= ofSecond.at ? first.plannedUntil : ofBoth.plannedUntil,
	};
}

/**
 * Returns all periods, the one that began last first. A VM is in two records if its host, or the host to
 * which it was moved, has failed before it ran again. That is one period, so no minute counts twice.
 */
export function downPeriodsIn(records: Iterable<DowntimeRecord>): DownPeriod[] {
	const oldestFirst = [...records]
		.sort((a, b) => a.at - b.at)
		.flatMap((record) => periodsOf(record).map((period) => ({ period, record })));
	const periods: DownPeriod[] = [];
	const lastIndexOfVm = new Map<string, number>();
	for (const { period, record } of oldestFirst) {
		const index = lastIndexOfVm.get(period.vm.id) ?? -1;
		const last = periods[index];
		if (last && period.from < (last.until ?? Infinity))
			periods[index] = joined(last, period, record);
		else lastIndexOfVm.set(period.vm.id, periods.push(period) - 1);
	}
	return periods.sort((a, b) => b.from - a.from || a.vm.name.localeCompare(b.vm.name));
}

/**
 * Returns the periods in which VMs ran on a host that lacked a network. `periodsOf` has none of them. A host
 * that has lost its storage counts as failed, so while it is held, its VMs are in the record of that failure.
 */
export function cutOffPeriodsOf(record: DowntimeRecord): DownPeriod[] {
	const { host, at, back_at, closed_at, cut_off, lacked_network, is_doubtful, vms } = record;
	if (!cut_off && !(lacked_network && is_doubtful && !isMomentary(record))) return [];
	const endedAt = back_at ?? closed_at;
	return vms
		.filter(({ has_stopped }) => !has_stopped)
		.map((vm) => {
			// Nova confirms that a VM runs only minutes after its host's return.
			const end = vm.end && vm.end.at <= (back_at ?? Infinity) ? vm.end : undefined;
			return {
				...{ vm, host, outage: record, from: vm.down_at ?? at, until: end?.at ?? endedAt ?? null },
				state: end?.state ?? (endedAt === undefined ? 'down' : 'running'),
				on: end?.on ?? null,
				...{ isCertain: true, plannedUntil: plannedUntilOf(record), isCutOff: true },
			};
		});
}

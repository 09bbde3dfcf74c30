/**
 * The decisions of checks/fencing: in which order BMCs are polled, and what is reported of them.
 */

import { reasons } from '#core/messages/reasons.ts';
import type { BmcProgress } from '#core/model/annotations.ts';
import type { Vector } from '#core/model/health.ts';
import { hostMatcher } from '#core/model/host-match.ts';
import { type BmcFault, type BmcFaults, wrongBmcFacts } from '#core/model/kv.ts';
import type { PowerReading } from '#core/model/power.ts';
import type { EnabledFencing } from '#core/model/settings.ts';
import { timers, timersMs } from '#core/model/timers.ts';
import type { Period } from '#core/model/world.ts';
import { type Finding, type Level, levels } from '../../../model/finding.ts';
import { finding } from '../findings.ts';

/** The power reading of each host; null if time ran out, so that it is left to a later run. */
type BmcReadings = ReadonlyMap<string, PowerReading | null>;

/** Returns the hosts in the order of this run: first those for which the last one had no time. */
export function pollingOrder(hosts: ReadonlySet<string>, last: BmcProgress | undefined): string[] {
	const left = last?.left.filter((host) => hosts.has(host)) ?? [];
	return [...new Set([...left, ...[...hosts].sort()])];
}

/**
 * Returns the progress after a run that polled in this order. If even the first host was left, it
 * goes last: it may need more than a whole run, and would then keep all others from its device.
 */
export function nextBmcProgress(
	last: BmcProgress | undefined,
	order: readonly string[],
	readings: BmcReadings,
): BmcProgress {
	const isRead = (host: string) => Boolean(readings.get(host));
	const read = order.toSorted().map((host) => [host, isRead(host) || last?.read[host] === true]);
	const left = [...order.slice(1), ...order.slice(0, 1)].filter((host) => !isRead(host));
	return { version: 1, read: Object.fromEntries(read), left };
}

/** Warns of the hosts whose outlets this controller has never read completely. */
export function unreadBmcFindings({ read }: BmcProgress): Finding[] {
	const names = Object.keys(read).filter((host) => !read[host]);
	return names.length > 0 ? [finding('bmcs-unread', levels.warning, { names })] : [];
}

/** Counts all BMCs, and those `left` unpolled for lack of time, which is not a fault. */
export function countBmcs(readings: BmcReadings): { total: number; left: number } {
	const left = [...readings.values()].filter((reading) => reading === null).length;
	return { total: readings.size, left };
}

/** A power-off logs in at least three times: to read, to switch, and to read again. */
const impossibleReadingSeconds = timers.powerOffTimeout / 3;
/** Real devices need some more readings, until the power has dropped. */
const riskyReadingSeconds = timers.powerOffTimeout / 5;
/** A reading that takes this share of its timeout will sometimes exceed it. */
const riskyShareOfTimeout = 0.8;

/** The check's timeout for one reading. A longer one would not fit into its run. */
export const checkTimeoutMs = ({ timeoutMs }: EnabledFencing): number =>
	Math.min(timeoutMs, timersMs.powerOffTimeout / 3 + 5000);

/**
 * Judges each host by its slowest reading. `tooSlow` has the faults of those whose power-off or
 * proof cannot end in time, and `warnings` is about those with little time to spare. A proof needs
 * the readings of all outlets before the previous ones have expired.
 */
export function judgeReadingTimes(
	runs: ReadonlyMap<string, readonly Period[]>,
	{ mode, timeoutMs }: EnabledFencing,
	countOutlets: (host: string) => number,
): { tooSlow: Map<string, string>; warnings: Finding[] } {
	const tooSlow = new Map<string, string>();
	const warnings: Finding[] = [];
	const timeout = timeoutMs / 1000;
	for (const name of [...runs.keys()].sort()) {
		const slowest = Math.max(...(runs.get(name) ?? []).map(({ began, ended }) => ended - began));
		const seconds = Math.round(slowest);
		if (mode === 'power-off' && slowest >= impossibleReadingSeconds)
			tooSlow.set(name, reasons.bmcTooSlow);
		else if (slowest * countOutlets(name) >= timers.fencingProofLifetime)
			tooSlow.set(name, reasons.outletsTooSlow);
		else if (mode === 'power-off' && slowest > riskyReadingSeconds)
			warnings.push(finding('bmc-slow', levels.warning, { name, seconds, timeout: null }));
		else if (slowest > riskyShareOfTimeout * timeout)
			warnings.push(finding('bmc-slow', levels.warning, { name, seconds, timeout }));
	}
	return { tooSlow, warnings };
}

type Vectors = ReadonlyMap<string, Vector>;

export const bmcFaultFinding = (name: string, fault: BmcFault, level: Level): Finding =>
	fault.kind !== 'unusable'
		? finding('bmc-foreign', level, { name, ...wrongBmcFacts(fault) })
		: finding('bmc-unreadable', level, { name, error: fault.error });

/**
 * Reports BMC problems before fencing is needed. A host that `isOutOfUse` is evacuated and down, and its
 * BMC may be dead until the repair, so that is only a warning. A wrong BMC is always critical.
 */
export function decideBmcFindings(
	found: BmcFaults['faults'],
	vectors: Vectors,
	hostsWithFenceAgent: ReadonlySet<string>,
	isOutOfUse: (host: string) => boolean = () => false,
): Finding[] {
	const faults = Object.entries(found).sort(([a], [b]) => (a < b ? -1 : 1));
	const similarHostsOf = hostMatcher(new Set(vectors.keys()));
	const unknown = [...hostsWithFenceAgent].filter((host) => !vectors.has(host)).sort();
	return [
		...faults.map(([name, fault]) => {
			const isHarmless = fault.kind === 'unusable' && isOutOfUse(name);
			return bmcFaultFinding(name, fault, isHarmless ? levels.warning : levels.critical);
		}),
		...unknown.map((name) =>
			finding('bmc-without-host', levels.warning, { name, near: similarHostsOf(name) }),
		),
	];
}

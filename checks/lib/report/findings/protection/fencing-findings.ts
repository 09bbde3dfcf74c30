/**
 * The decisions of checks/fencing: in which order BMCs are polled, and which of them are faulty.
 */

import { maxKvValueBytes } from '#core/base/limits.ts';
import { reasons } from '#core/messages/reasons.ts';
import { shorten } from '#core/messages/text.ts';
import type { BmcProgress } from '#core/model/annotations.ts';
import type { Vector } from '#core/model/health.ts';
import { hostMatcher } from '#core/model/host-match.ts';
import type { BmcOwners } from '#core/model/identity.ts';
import type { BmcFault, BmcFaults } from '#core/model/kv.ts';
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

/**
 * Whether a BMC reports off although its host is up. All networks must have the host up, because a
 * broken one may still show a host as up after it has lost power.
 */
function isContradicted(host: string, reading: PowerReading | null, vectors: Vectors): boolean {
	const healths = Object.values(vectors.get(host) ?? { none: 'unknown' });
	return reading?.kind === 'off' && healths.every((health) => health === 'up');
}

/**
 * Whether any BMC seems to belong to another host. Right after a power cut, Consul may only lag.
 */
export const isAnyBmcContradicted = (readings: BmcReadings, vectors: Vectors): boolean =>
	[...readings].some(([host, reading]) => isContradicted(host, reading, vectors));

/**
 * Returns the fault of each faulty BMC by host: it does not answer, it belongs to another host, or
 * it has one of the `obstacles` to a power-off.
 */
export function findBmcFaults(
	readings: BmcReadings,
	vectors: Vectors,
	obstacles: ReadonlyMap<string, string> = new Map(),
	owners: BmcOwners = new Map(),
): BmcFaults['faults'] {
	const faults: Record<string, BmcFault> = {};
	for (const [host, reading] of readings) {
		const failed = reading?.kind === 'error' ? reading : undefined;
		const readError =
			failed?.isInEntry || failed?.error === reasons.noBmcEntry
				? failed.error
				: failed && reasons.bmcUnreadable(failed.error);
		const error = obstacles.get(host) ?? readError;
		if (error !== undefined) faults[host] = { kind: 'unusable', error };
		if (isContradicted(host, reading, vectors)) faults[host] = { kind: 'foreign' };
		const owner = owners.get(host) ?? host;
		if (owner !== host) faults[host] = { kind: 'foreign', owner };
	}
	return faults;
}

/** Shortens the errors if thousands of BMCs fail, so that no host is left out for lack of space. */
function withErrorsThatFit(faults: readonly (readonly [string, BmcFault])[]) {
	if (Buffer.byteLength(JSON.stringify(faults)) <= maxKvValueBytes) return faults;
	// The margin is for JSON's syntax, and for characters that take several bytes.
	const share = Math.floor((0.8 * maxKvValueBytes) / faults.length);
	return faults.map(([host, fault]): [string, BmcFault] => {
		if (fault.kind !== 'unusable') return [host, fault];
		return [host, { ...fault, error: shorten(fault.error, Math.max(2, share - host.length)) }];
	});
}

/**
 * Merges the faults of this run into the stored ones. A BMC that was not polled keeps its stored
 * fault. The fault "belongs to another host" is kept until the BMC reports on, because it cannot be
 * detected any more once the host has failed. One that names that host is kept until the BMC has
 * reported its identity again.
 */
export function mergeBmcFaults(
	before: BmcFaults | null,
	readings: BmcReadings,
	faults: BmcFaults['faults'],
	owners: BmcOwners = new Map(),
): BmcFaults {
	const retained = Object.entries(before?.faults ?? {}).filter(([host, fault]) => {
		const reading = readings.get(host);
		if (!reading || fault.kind === 'unusable') return reading === null;
		if (fault.owner !== undefined) return !owners.has(host);
		return reading.kind !== 'on' && (owners.get(host) ?? host) === host;
	});
	const all = Object.entries({ ...faults, ...Object.fromEntries(retained) });
	const sorted = all.sort(([a], [b]) => (a < b ? -1 : 1));
	const after: BmcFaults = { faults: Object.fromEntries(withErrorsThatFit(sorted)) };
	return before && JSON.stringify(before) === JSON.stringify(after) ? before : after;
}

export const bmcFaultFinding = (name: string, fault: BmcFault, level: Level): Finding =>
	fault.kind === 'foreign'
		? finding('bmc-foreign', level, { name, ...(fault.owner && { owner: fault.owner }) })
		: finding('bmc-unreadable', level, { name, error: fault.error });

/**
 * Reports BMC problems before fencing is needed. A host that `isOutOfUse` is evacuated and down, and its
 * BMC may be dead until the repair, so that is only a warning. Another host's BMC is always critical.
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
			const isHarmless = fault.kind !== 'foreign' && isOutOfUse(name);
			return bmcFaultFinding(name, fault, isHarmless ? levels.warning : levels.critical);
		}),
		...unknown.map((name) =>
			finding('bmc-without-host', levels.warning, { name, near: similarHostsOf(name) }),
		),
	];
}

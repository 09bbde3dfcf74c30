/**
 * Decides which faults of BMCs a run of the fencing check stores, and when each ends. A wrong or long silent
 * BMC cannot be recognized any more once its host has failed, so only proof to the contrary ends those faults.
 */

import { maxKvValueBytes } from '#core/base/limits.ts';
import type { EpochMs } from '#core/base/time.ts';
import { reasons } from '#core/messages/reasons.ts';
import { shorten } from '#core/messages/text.ts';
import type { Vector } from '#core/model/health.ts';
import type { BmcOwners } from '#core/model/identity.ts';
import type { BmcFault, BmcFaults, UnusableBmc, WrongBmc } from '#core/model/kv.ts';
import type { PowerReading } from '#core/model/power.ts';
import { timersMs } from '#core/model/timers.ts';
import { isSameJson } from '#core/model/world.ts';

/** What one run has found. */
export interface BmcRun {
	/** Null if time ran out. A BMC that no agent was to read is absent. */
	readonly readings: ReadonlyMap<string, PowerReading | null>;
	/** What would keep a host from being fenced, although its BMC can be read. */
	readonly obstacles?: ReadonlyMap<string, string>;
	readonly owners?: BmcOwners;
	/** The hosts that have been shown to run after their BMCs had said "off". */
	readonly contradicted?: ReadonlySet<string>;
	/** Whether Consul has the host up on any network. */
	readonly isUp?: (host: string) => boolean;
	readonly entryIdOf?: (host: string) => string | undefined;
	readonly now: EpochMs;
}

/** Whether all networks have a host up. A broken one alone may still show it as up after it has lost its power. */
export const isUpOnAll = (vector: Vector = { none: 'unknown' }): boolean =>
	Object.values(vector).every((health) => health === 'up');

function hasEntryChanged(host: string, { entry }: BmcFault, run: BmcRun): boolean {
	const reading = run.readings.get(host);
	if (reading?.kind === 'error' && reading.error === reasons.noBmcEntry) return true;
	const current = entry === undefined ? undefined : run.entryIdOf?.(host);
	return current !== undefined && current !== entry;
}

/** Whether the BMC has now shown the opposite of a stored fault. */
const isRefuted = (host: string, wrong: WrongBmc, { readings, owners }: BmcRun): boolean =>
	wrong.kind === 'foreign'
		? !!owners?.has(host) && (owners.get(host) ?? host) === host
		: readings.get(host)?.kind === 'on';

function wrongBmcAfter(host: string, before: BmcFault | undefined, run: BmcRun): WrongBmc | null {
	const [reading, owner] = [run.readings.get(host), run.owners?.get(host)];
	if (owner && owner !== host) return { kind: 'foreign', owner };
	const wrong = before?.kind === 'unusable' ? undefined : before;
	const standing = wrong && isRefuted(host, wrong, run) ? undefined : wrong;
	const unanswered = reading?.kind === 'error' && { isUnanswered: true as const };
	if (standing?.kind === 'foreign')
		return { kind: 'foreign', owner: standing.owner, ...unanswered };
	if (!standing && !run.contradicted?.has(host)) return null;
	// The identity is the BMC's, and does not vouch for the outlet of a fallback.
	const isOwn =
		owner === undefined || reading?.kind !== 'off'
			? standing?.isOwn
			: owner === host && reading.source !== 'fallback';
	return { kind: 'false-off', ...(isOwn && { isOwn }), ...unanswered };
}

function unusableBmcAfter(
	host: string,
	before: BmcFault | undefined,
	run: BmcRun,
): UnusableBmc | null {
	const reading = run.readings.get(host);
	const last: Partial<UnusableBmc> = before?.kind === 'unusable' ? before : {};
	const obstacle = run.obstacles?.get(host);
	const { silentSince = run.now, isLongSilent } = last;
	if (reading?.kind === 'off' && isLongSilent)
		return { kind: 'unusable', error: reasons.bmcLongSilent, silentSince, isLongSilent };
	if (reading?.kind !== 'error') return obstacle ? { kind: 'unusable', error: obstacle } : null;
	const hasNoEntry = reading.error === reasons.noBmcEntry;
	const error =
		obstacle ??
		(reading.isInEntry || hasNoEntry ? reading.error : reasons.bmcUnreadable(reading.error));
	// A BMC that has lost its power together with its host has concealed nothing.
	const isUp = run.isUp?.(host) === true;
	if (hasNoEntry || reading.source === 'fallback' || (!isUp && last.silentSince === undefined))
		return { kind: 'unusable', error };
	const isLong = isLongSilent || (isUp && run.now - silentSince >= timersMs.maxBmcSilence);
	return { kind: 'unusable', error, silentSince, ...(isLong && { isLongSilent: true }) };
}

function faultAfter(host: string, stored: BmcFault | undefined, run: BmcRun): BmcFault | null {
	// Only its own identity shows that another machine's BMC has left the entry.
	const isOfOldEntry = stored && stored.kind !== 'foreign' && hasEntryChanged(host, stored, run);
	const before = isOfOldEntry ? undefined : stored;
	const owner = run.owners?.get(host) ?? host;
	if (!run.readings.get(host) && owner === host) return before ?? null;
	const fault = wrongBmcAfter(host, before, run) ?? unusableBmcAfter(host, before, run);
	if (fault === null || (fault.kind === 'unusable' && fault.silentSince === undefined))
		return fault;
	const entry = run.entryIdOf?.(host) ?? before?.entry;
	return { ...fault, ...(entry !== undefined && { entry }) };
}

/** The details of this many silent BMCs fit into KV beside the faults of the largest cloud. */
const maxSilentRecords = 1000;
const detailsBytes = 80;

/** Shortens the errors if thousands of BMCs fail, so that no host is left out for lack of space. */
function withErrorsThatFit(faults: readonly (readonly [string, BmcFault])[]) {
	// The margin is for JSON's syntax, and for characters that take several bytes.
	const room = 0.8 * maxKvValueBytes;
	if (Buffer.byteLength(JSON.stringify(faults)) <= room) return faults;
	const silent = faults.flatMap(([host, fault]) => ('silentSince' in fault ? host : []));
	const detailed = new Set(silent.slice(0, maxSilentRecords));
	const taken = [...detailed].reduce((sum, host) => sum + host.length + detailsBytes, 0);
	const share = Math.floor((room - taken) / faults.length);
	return faults.map(([host, fault]): [string, BmcFault] => {
		if (fault.kind !== 'unusable') return [host, fault];
		const error = shorten(fault.error, Math.max(2, share - host.length));
		return [host, detailed.has(host) ? { ...fault, error } : { kind: 'unusable', error }];
	});
}

/** Returns this controller's faults after a run. A host that is not among its readings loses its fault. */
export function nextBmcFaults(before: BmcFaults | null, run: BmcRun): BmcFaults {
	const faults = [...run.readings.keys()].sort().flatMap((host) => {
		const fault = faultAfter(host, before?.faults[host], run);
		return fault ? [[host, fault] as const] : [];
	});
	const after = { ...before, faults: Object.fromEntries(withErrorsThatFit(faults)) };
	return before && isSameJson(before, after) ? before : after;
}

/**
 * Returns the hosts whose wrong BMCs this run ends in another controller's record, because that controller
 * is down, or no longer reaches them. With another entry, its fault may well stand. That is ended only
 * while the host is up, when its own check could find the fault again.
 */
export function refutedForPeer(
	{ faults }: BmcFaults,
	run: BmcRun,
	{ isPeerDown = false },
): string[] {
	return Object.entries(faults).flatMap(([host, fault]) => {
		if (fault.kind === 'unusable' || !(isPeerDown || fault.isUnanswered)) return [];
		const isSameEntry = fault.entry !== undefined && fault.entry === run.entryIdOf?.(host);
		return isRefuted(host, fault, run) && (isSameEntry || run.isUp?.(host)) ? [host] : [];
	});
}

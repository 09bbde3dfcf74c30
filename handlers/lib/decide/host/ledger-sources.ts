/**
 * Reads the dates that a ledger does not get from this observation: those that this controller has
 * stored, and those of others for an outage whose beginning it has missed. Only here does a date
 * depend on the wall clock. A peer's dates are converted by Masakari's, so a controller whose clock is
 * wrong misleads no other.
 *
 * Times are seconds since boot, except `now` and names that end in `Ms`.
 */

import type { EpochMs, UptimeSeconds } from '../../base/time.ts';
import { failureTimeMs } from '../../model/incident.ts';
import {
	isConfirmed,
	type Ledger,
	type LedgerEntry,
	type Outage,
	recentOutagesOf,
	type StoredLedger,
} from '../../model/ledger.ts';
import { timers, timersMs } from '../../model/timers.ts';
import type { HostState, OutageStarts, View } from '../../model/view.ts';
import { type HostFacts, isSameJson, type World } from '../../model/world.ts';
import { observationGapsOn } from './observation-gaps.ts';
import { isNewOutage, outageIndexes } from './outage.ts';
import { maskedSince } from './reach-checks.ts';
import {
	emptyState,
	failedAtMs,
	isSeenAlive,
	lastOutageStart,
	lastState,
	outageStartsOf,
	ownView,
	returnedAt,
} from './state.ts';
import { otherViews } from './vote.ts';

type Times = Pick<World, 'now' | 'uptime'>;

const bootedAtMs = ({ now, uptime }: Times): EpochMs => Math.round(now - uptime * 1000);

export const sinceBoot = (wallMs: EpochMs, times: Times): UptimeSeconds =>
	(wallMs - bootedAtMs(times)) / 1000;

export const wallTimeMs = (seconds: UptimeSeconds, times: Times): EpochMs =>
	Math.max(0, Math.round(bootedAtMs(times) + seconds * 1000));

// This controller's own dates

/** Returns the ledger that this controller has stored, with the dates that only its view has. */
export function lastLedger(world: World): Ledger {
	const { ledger, writtenAt } = storedLedger(world);
	for (const host of world.stored.views[world.self]?.value.hosts.keys() ?? []) {
		const state = lastState(world, host) ?? emptyState;
		// The ledger has had this outage, and it has expired there.
		if (isSeenAlive(state) && (lastOutageStart(state) ?? Infinity) <= writtenAt) continue;
		const entry =
			withDatesOfView(ledger.get(host), state, world) ?? maskedEntry(host, state, world);
		if (entry) ledger.set(host, entry);
	}
	return ledger;
}

// A restarted container keeps its host's boot id, but its uptime starts again at 0.
const isFromThisBoot = (stored: StoredLedger, { bootId, uptime }: World) =>
	stored.boot_id === bootId && stored.uptime <= uptime;

function storedLedger(world: World): {
	ledger: Map<string, LedgerEntry>;
	writtenAt: UptimeSeconds;
} {
	const stored = world.stored.annotations.outages[world.self]?.value;
	const entries = Object.entries(stored?.hosts ?? {});
	if (!stored || isFromThisBoot(stored, world))
		return { ledger: new Map(entries), writtenAt: stored?.uptime ?? -Infinity };
	// Whatever the wall clock says, the ledger was written before this boot.
	const shift = Math.min(sinceBoot(stored.booted_at, world), -stored.uptime);
	const ledger = new Map(
		entries.map(([host, entry]) => [host, { ...entry, outages: shiftedBy(shift, entry.outages) }]),
	);
	return { ledger, writtenAt: stored.uptime + shift };
}

const shiftedBy = (shiftSeconds: number, outages: readonly Outage[]): Outage[] =>
	outages.map(({ start, end, ...rest }) => ({
		...rest,
		start: start + shiftSeconds,
		...(end !== undefined && { end: end + shiftSeconds }),
	}));

/** A view has copies of a host's first and latest date. */
function datesInView(state: HostState, { first, latest }: OutageStarts): Outage[] {
	const { status, isPlanned } = state;
	const backAt = returnedAt(state) ?? -Infinity;
	const seenAtMs = status.kind === 'failed' ? status.lastSeenAtMs : null;
	return [...new Set([first, latest])].map((start) => ({
		kind: isPlanned ? 'planned' : 'failure',
		start,
		...(start <= backAt && (start < latest || isSeenAlive(state)) && { end: backAt }),
		...(start === latest && seenAtMs !== null && { seen_at: seenAtMs }),
	}));
}

/**
 * Compat 0.5.0: that release keeps no ledger, so after an upgrade the ledger is missing, and after a
 * rollback it is stale. The view fills both.
 */
function withDatesOfView(entry: LedgerEntry | undefined, state: HostState, world: World) {
	// After a reboot, the view has only the wall time.
	const atMs = entry ? null : failedAtMs(state);
	const at = atMs === null ? null : sinceBoot(atMs, world);
	const starts = outageStartsOf(state) ?? (at === null ? null : { first: at, latest: at });
	const known = entry?.outages ?? [];
	const knownUntil = Math.max(...known.filter(isConfirmed).map(({ start }) => start));
	if (starts === null || starts.latest <= knownUntil) return entry;
	const later = datesInView(state, starts).filter(({ start }) => start > knownUntil);
	return { outages: [...known, ...later], lost: state.outages };
}

/** Compat 0.5.0: that release has the date of a masked host only in its view, too. */
function maskedEntry(host: string, state: HostState, world: World): LedgerEntry | null {
	const start = maskedSince(host, state, world);
	if (start === null) return null;
	const networks = Object.keys(state.runsWithout);
	return { outages: [{ kind: 'suspected', start, networks }], lost: {} };
}

// The dates of others

/** Returns since when this controller has been unable to evaluate the host, in seconds since boot. */
function unobservedSince({ last }: HostFacts, world: World): UptimeSeconds {
	if (!ownView(world)) return -Infinity;
	const undecidedSince = last?.undecidedSince ?? world.uptime;
	// No cycle runs while the hub cannot be read.
	const gap = observationGapsOn(world.settings.hub, world).find(
		({ ended }) => (ended ?? Infinity) + timers.checkInterval >= undecidedSince,
	);
	const since = Math.min(undecidedSince, gap?.began ?? Infinity);
	// Networks become readable one by one after a boot, and the host may have failed before it.
	return since < timers.stormWindow && since < world.uptime ? -Infinity : since;
}

/** Returns a peer's dates of a host that is failed there, if it has compared its clock with Masakari's. */
function datesOfPeer(peer: string, view: View, host: string, world: World): Outage[] {
	const { clock, outages } = world.stored.annotations;
	const [boot, ledger, state] = [clock[peer]?.value, outages[peer]?.value, view.hosts.get(host)];
	const starts = outageStartsOf(state);
	if (boot?.boot_id !== view.bootId || !state || !starts) return [];
	const recorded = ledger?.boot_id === view.bootId ? recentOutagesOf(ledger.hosts[host]) : [];
	// Compat 0.5.0: that release has dates only in its view.
	const isCurrent = recorded.some(({ start }) => start >= starts.latest);
	const dates = isCurrent ? recorded : datesInView(state, starts);
	return shiftedBy(sinceBoot(boot.booted_at, world), dates);
}

/**
 * Returns the dates of another controller that has observed this outage begin, while this one could
 * not. Otherwise all hosts that failed meanwhile would seem to have failed together.
 */
export function datesFromPeers(facts: HostFacts, world: World): Outage[] | null {
	const since = unobservedSince(facts, world);
	if (world.uptime - since <= timers.detectionSkew) return null;
	const indexes = outageIndexes(facts, world, facts.last?.outages);
	for (const [peer, view] of otherViews(world)) {
		const { status, outages } = view.hosts.get(facts.host) ?? emptyState;
		if (view.digest !== world.digest || status.kind !== 'failed') continue;
		if (isNewOutage(facts, indexes, outages, world)) continue;
		const dates = datesOfPeer(peer, view, facts.host, world).filter(
			({ end = Infinity }) => end >= since,
		);
		const latest = Math.max(...dates.map(({ start }) => start));
		// Outside this span it is an earlier outage, or this controller's clock is wrong.
		const isPlausible =
			latest >= since - timers.detectionSkew && latest <= world.uptime + timers.clockSkew;
		if (dates.length > 0 && isPlausible) return dates;
	}
	return null;
}

/**
 * Returns the date in the host's incident, unless the host has been back since. Restarted Consul
 * servers forget dead members, so a controller that is new may never observe that outage.
 */
export function dateFromIncident(facts: HostFacts, world: World): Outage | null {
	const { incident, last } = facts;
	if (!incident || (last && isSeenAlive(last))) return null;
	const indexes = outageIndexes(facts, world, last?.outages);
	// Our own power-off drops an incident's `outages`.
	if (isNewOutage(facts, indexes, incident.outages ?? indexes, world)) return null;
	const { last_seen_at: seen_at } = incident;
	const start = sinceBoot(Math.min(failureTimeMs(incident), world.now), world);
	return { kind: 'failure', start, ...(seen_at !== undefined && { seen_at }) };
}

// The stored form

/** Consul limits a value to 512 KiB. This is enough for some 2,500 failed hosts. */
const maxBytes = 500 * 1024;
/** So many dates fit whatever the names of their hosts, so they need not be measured. */
const fewDates = 100;

/** Returns the oldest entries that fit into one KV value. */
export function entriesThatFit(ledger: Ledger): Ledger {
	const entries = [...ledger];
	const dateCount = entries.reduce((sum, [, { outages }]) => sum + outages.length, 0);
	if (dateCount <= fewDates) return ledger;
	let bytes = 0;
	const fitting = entries.filter((entry) => {
		bytes += Buffer.byteLength(JSON.stringify(entry));
		return bytes <= maxBytes;
	});
	return new Map(fitting);
}

/** Returns the value that has to be stored for a ledger that fits, or null if KV has it already. */
export function changedLedger(ledger: Ledger, world: World): StoredLedger | null {
	const { stored, self, bootId, uptime } = world;
	const last = stored.annotations.outages[self]?.value;
	const hosts = Object.fromEntries(ledger);
	const booted_at = bootedAtMs(world);
	const hasSameBoot =
		last !== undefined &&
		isFromThisBoot(last, world) &&
		Math.abs(last.booted_at - booted_at) <= timersMs.clockSkew;
	if (isSameJson(hosts, last?.hosts ?? {}) && (hasSameBoot || ledger.size === 0)) return null;
	return { version: 1, boot_id: bootId, booted_at, uptime, hosts };
}

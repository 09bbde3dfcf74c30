/**
 * Reads the dates that a ledger does not get from this observation: those that this controller has
 * stored, and those of others for an outage whose beginning it has missed. Only here does a date
 * depend on a wall clock, so a wrong one misleads no more than this controller's vote.
 *
 * Times are seconds since boot, except `now` and names that end in `Ms`.
 */

import { failureTimeMs } from '../../model/incident.ts';
import {
	isConfirmed,
	type Ledger,
	type LedgerEntry,
	type Outage,
	type StoredLedger,
} from '../../model/ledger.ts';
import { timers, timersMs } from '../../model/timers.ts';
import type { HostState } from '../../model/view.ts';
import { type HostFacts, isSameJson, type World } from '../../model/world.ts';
import { observationGapsOn } from './observation-gaps.ts';
import { isNewOutage, outageIndexes } from './outage.ts';
import { maskedSince } from './reach-checks.ts';
import {
	emptyState,
	failedAtMs,
	isSeenAlive,
	lastState,
	outageStartsOf,
	ownView,
	returnedAt,
} from './state.ts';
import { otherViews } from './vote.ts';

type Times = Pick<World, 'now' | 'uptime'>;
type OutageDate = Omit<Outage, 'kind'>;

const bootedAtMs = ({ now, uptime }: Times) => Math.round(now - uptime * 1000);

export const sinceBoot = (wallMs: number, times: Times): number =>
	(wallMs - bootedAtMs(times)) / 1000;

export const wallTimeMs = (seconds: number, times: Times): number =>
	Math.max(0, Math.round(bootedAtMs(times) + seconds * 1000));

// This controller's own dates

/** Returns the ledger that this controller has stored, with the dates that only its view has. */
export function lastLedger(world: World): Ledger {
	const ledger = storedLedger(world);
	for (const host of world.stored.views[world.self]?.value.hosts.keys() ?? []) {
		const state = lastState(world, host) ?? emptyState;
		const entry =
			withDatesOfView(ledger.get(host), state, world) ?? maskedEntry(host, state, world);
		if (entry) ledger.set(host, entry);
	}
	return ledger;
}

// A restarted container keeps its host's boot id, but its uptime starts again at 0.
const isFromThisBoot = (stored: StoredLedger, { bootId, uptime }: World) =>
	stored.boot_id === bootId && stored.uptime <= uptime;

function storedLedger(world: World): Map<string, LedgerEntry> {
	const stored = world.stored.annotations.outages[world.self]?.value;
	const entries = Object.entries(stored?.hosts ?? {});
	if (!stored || isFromThisBoot(stored, world)) return new Map(entries);
	// Whatever the wall clock says, the ledger was written before this boot.
	const shift = Math.min(sinceBoot(stored.booted_at, world), -stored.uptime);
	const shifted = ({ start, end, ...rest }: Outage): Outage => ({
		...rest,
		start: start + shift,
		...(end !== undefined && { end: end + shift }),
	});
	return new Map(
		entries.map(([host, entry]) => [host, { ...entry, outages: entry.outages.map(shifted) }]),
	);
}

/**
 * A view has copies of a host's first and latest date. Compat 0.5.0: that release keeps no ledger, so
 * after an upgrade the ledger is missing, and after a rollback it is stale. The copies fill both.
 */
function withDatesOfView(entry: LedgerEntry | undefined, state: HostState, world: World) {
	const { status, isPlanned, outages: lost } = state;
	// After a reboot, the view has only the wall time.
	const atMs = entry ? null : failedAtMs(state);
	const first = outageStartsOf(state)?.first ?? (atMs === null ? null : sinceBoot(atMs, world));
	if (first === null) return entry;
	const latest = outageStartsOf(state)?.latest ?? first;
	const known = entry?.outages ?? [];
	const knownUntil = Math.max(...known.filter(isConfirmed).map(({ start }) => start));
	if (latest <= knownUntil) return entry;

	const backAt = returnedAt(state) ?? -Infinity;
	const seenAtMs = status.kind === 'failed' ? status.lastSeenAtMs : null;
	const copies = [...new Set([first, latest])].map(
		(start): Outage => ({
			kind: isPlanned ? 'planned' : 'failure',
			start,
			...(start <= backAt && (start < latest || isSeenAlive(state)) && { end: backAt }),
			...(start === latest && seenAtMs !== null && { seen_at: seenAtMs }),
		}),
	);
	return { outages: [...known, ...copies.filter(({ start }) => start > knownUntil)], lost };
}

/** Compat 0.5.0: that release has the date of a masked host only in its view, too. */
function maskedEntry(host: string, state: HostState, world: World): LedgerEntry | null {
	const start = maskedSince(host, state, world);
	return start === null ? null : { outages: [{ kind: 'suspected', start }], lost: {} };
}

// The dates of others

/** Returns since when this controller has been unable to evaluate the host, in seconds since boot. */
function unobservedSince({ last }: HostFacts, world: World): number {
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

const dateOf = (failedMs: number, seenMs: number | null | undefined, world: World): OutageDate => ({
	start: sinceBoot(failedMs, world),
	...(typeof seenMs === 'number' && { seen_at: seenMs }),
});

/**
 * Returns the date of another controller that has observed this outage begin, while this one could
 * not. Otherwise all hosts that failed meanwhile would seem to have failed together. Of several dates
 * it takes the latest, because a clock that is behind would separate the host from its neighbours.
 */
export function dateFromPeers(facts: HostFacts, world: World): OutageDate | null {
	const since = unobservedSince(facts, world);
	if (world.uptime - since <= timers.detectionSkew) return null;
	const indexes = outageIndexes(facts, world, facts.last?.outages);
	const dates = otherViews(world).flatMap(([, { hosts, digest }]) => {
		const { status, outages } = hosts.get(facts.host) ?? emptyState;
		if (digest !== world.digest || status.kind !== 'failed' || !status.failedAtMs) return [];
		if (isNewOutage(facts, indexes, outages, world)) return [];
		return [dateOf(status.failedAtMs, status.lastSeenAtMs, world)];
	});
	// A date outside this span is from a wrong clock.
	const plausible = dates.filter(
		({ start }) => start >= since - timers.detectionSkew && start <= world.uptime,
	);
	return plausible.sort((a, b) => b.start - a.start)[0] ?? null;
}

/**
 * Returns the date in the host's incident, unless the host has been back since. Restarted Consul
 * servers forget dead members, so a controller that is new may never observe that outage.
 */
export function dateFromIncident(facts: HostFacts, world: World): OutageDate | null {
	const { incident, last } = facts;
	if (!incident || (last && isSeenAlive(last))) return null;
	const indexes = outageIndexes(facts, world, last?.outages);
	// Our own power-off drops an incident's `outages`.
	if (isNewOutage(facts, indexes, incident.outages ?? indexes, world)) return null;
	return dateOf(Math.min(failureTimeMs(incident), world.now), incident.last_seen_at, world);
}

// The stored form

/** Consul limits a value to 512 KiB. This is enough for some 2,500 failed hosts. */
const maxBytes = 500 * 1024;
/** So many entries fit however often each host has failed, so they need not be measured. */
const fewEntries = 50;

/** Returns the oldest entries that fit into one KV value. */
export function entriesThatFit(ledger: Ledger): [string, LedgerEntry][] {
	const entries = [...ledger];
	if (entries.length <= fewEntries) return entries;
	let bytes = 0;
	return entries.filter((entry) => {
		bytes += Buffer.byteLength(JSON.stringify(entry));
		return bytes <= maxBytes;
	});
}

/** Returns the value that has to be stored for this ledger, or null if KV has it already. */
export function changedLedger(ledger: Ledger, world: World): StoredLedger | null {
	const { stored, self, bootId, uptime } = world;
	const last = stored.annotations.outages[self]?.value;
	const hosts = Object.fromEntries(entriesThatFit(ledger));
	const booted_at = bootedAtMs(world);
	const hasSameBoot =
		last !== undefined &&
		isFromThisBoot(last, world) &&
		Math.abs(last.booted_at - booted_at) <= timersMs.clockSkew;
	if (isSameJson(hosts, last?.hosts ?? {}) && (hasSameBoot || ledger.size === 0)) return null;
	return { version: 1, boot_id: bootId, booted_at, uptime, hosts };
}

/**
 * Computes a controller's next ledger of outages (`model/ledger.ts`). A host whose date is lost looks
 * like a single failure, and is powered off. So the ledger has three rules (I22):
 *
 * - A date is never changed.
 * - Further evidence adds a date, which can only hold more hosts.
 * - Only a host that is seen alive ends its outage. While the verdict is undecided, it goes on.
 *
 * An outage is dated when this controller first observes it. If it was not observing, it takes the
 * dates of a controller that was (`ledger-sources.ts`). Times are seconds since boot.
 */

import type { UptimeSeconds } from '../../base/time.ts';
import { isUpNowhere } from '../../model/health.ts';
import {
	currentOutagesOf,
	emptyEntry,
	isConfirmed,
	type Ledger,
	type LedgerEntry,
	type Outage,
} from '../../model/ledger.ts';
import { verdictIfUp } from '../../model/matrix.ts';
import { addressIn } from '../../model/snapshot.ts';
import { timers } from '../../model/timers.ts';
import type { HostFacts, World } from '../../model/world.ts';
import { evaluateHost } from './evaluate.ts';
import { hasRecentHeartbeat, shouldBeSilent } from './heartbeats.ts';
import { dateFromIncident, datesFromPeers, lastLedger } from './ledger-sources.ts';
import { isOutOfService } from './out-of-service.ts';
import { isNewOutage, markAllRegained, outageIndexes, withMissingIndexesMarked } from './outage.ts';
import { isProbeSkipped, provesAlive } from './probes.ts';
import { isShutdownMaintenance } from './shutdown.ts';
import { mayLackHeartbeatRecord } from './stored-heartbeats.ts';
import { vectorWithUpFromPeers } from './vote.ts';

/** `hosts` are those that the plan has evaluated. The entries keep their order, the oldest first. */
export function nextLedger(hosts: ReadonlyMap<string, HostFacts>, world: World): Ledger {
	const last = lastLedger(world);
	const withoutProbes = { ...world, probes: {} };
	const ledger = new Map<string, LedgerEntry>();
	for (const host of new Set([...last.keys(), ...hosts.keys()])) {
		const evaluated = hosts.get(host) ?? evaluateHost(host, world);
		// Consul alone dates a host that was not probed. It would otherwise be no witness of its storm,
		// and seem to fail alone once the others are back and it gets a probe.
		const isSkipped = evaluated.verdict === 'undecided' && isProbeSkipped(host, world);
		const facts = isSkipped ? evaluateHost(host, withoutProbes) : evaluated;
		if (isForgotten(facts, world)) continue;
		const entry = nextEntry(withoutExpired(last.get(host) ?? emptyEntry, world), facts, world);
		if (entry.outages.length > 0) ledger.set(host, entry);
	}
	return ledger;
}

/** Whether an operator has removed the host with `forget`. */
function isForgotten({ host, verdict, incident }: HostFacts, { snapshots }: World): boolean {
	if (verdict !== 'undecided') return false;
	if (incident) return incident.forgotten !== undefined;
	return Object.values(snapshots).every((snapshot) => addressIn(snapshot, host) === undefined);
}

/** Once a host has been back for `stormCooldown`, all its outages expire together. */
function withoutExpired(entry: LedgerEntry, { uptime }: World): LedgerEntry {
	const confirmed = entry.outages.filter(isConfirmed);
	if (!confirmed.every((outage) => isLongOver(outage, uptime))) return entry;
	return { outages: entry.outages.filter((outage) => !isConfirmed(outage)), lost: {} };
}

const isLongOver = ({ end = Infinity }: Outage, uptime: UptimeSeconds) =>
	uptime - end >= timers.stormCooldown;

function nextEntry(last: LedgerEntry, facts: HostFacts, world: World): LedgerEntry {
	if (facts.verdict === 'none') return aliveEntry(last, facts, world);
	if (facts.verdict === 'recovery') return failedEntry(last, facts, world);
	return undecidedEntry(last, facts, world);
}

const beginningNow = (kind: Outage['kind'], { uptime, previousObservationAt }: World): Outage => ({
	kind,
	start: uptime,
	...(previousObservationAt !== null && { seen_at: previousObservationAt }),
});

const endedAt = (end: UptimeSeconds, outages: readonly Outage[]): Outage[] =>
	outages.map((outage) => (isConfirmed(outage) ? { end, ...outage } : outage));

// The verdict `none`

function aliveEntry(last: LedgerEntry, facts: HostFacts, world: World): LedgerEntry {
	const { uptime } = world;
	const confirmed = endedAt(uptime, last.outages.filter(isConfirmed));
	// The ports of a switch come back one by one, and the storm gate must not conclude that the host
	// has never lost them.
	const lost = markAllRegained(last.lost);
	const current = newSuspicion(facts, world);
	if (!current) return { outages: confirmed, lost };
	const suspicion = last.outages.find((outage) => !isConfirmed(outage)) ?? current;
	// Reach checks pass for some seconds after their link has failed.
	const isRefuted = uptime - suspicion.start >= timers.reachCheckTrustedAfter;
	const kind = isRefuted ? 'masked' : suspicion.kind;
	return { outages: [...confirmed, { ...suspicion, kind }], lost };
}

/** Returns the readable networks on which no agent of the host is known to be alive, or to have left. */
function networksLostByConsul(facts: HostFacts, { settings, reads, probes, snapshots }: World) {
	const { host, vector, upDespiteConsul } = facts;
	const isMasked = (n: string) => upDespiteConsul.includes(n) && !provesAlive(probes[n]?.get(host));
	return settings.networks.filter(
		(n) =>
			reads[n]?.ok && snapshots[n]?.left[host] === undefined && (vector[n] !== 'up' || isMasked(n)),
	);
}

/** Returns a date if the host would be failed, once all that Consul has lost of it is confirmed. */
function newSuspicion(facts: HostFacts, world: World): Outage | null {
	const { settings } = world;
	const networks = networksLostByConsul(facts, world);
	if (networks.length === 0) return null;
	const down = Object.fromEntries(networks.map((network) => [network, 'down' as const]));
	const others = settings.networks.filter((network) => !networks.includes(network));
	const wouldFail =
		isUpNowhere(facts.vector) || verdictIfUp(settings.matrix, down, others) === 'recovery';
	return wouldFail ? { ...beginningNow('suspected', world), networks } : null;
}

// The verdict `undecided`

function undecidedEntry(last: LedgerEntry, facts: HostFacts, world: World): LedgerEntry {
	const lost = lostWhileUndecided(last, facts);
	const marks = Object.values(lost);
	const mayHaveBeenBack = marks.length > 0 && marks.every((mark) => mark === 'regained');
	if (currentOutagesOf(last).length > 0 && !mayHaveBeenBack) return last;
	const recorded = last.outages.some(isConfirmed) ? null : dateFromIncident(facts, world);
	if (recorded) return { ...last, outages: [recorded] };
	// While the verdict is undecided for another reason, the host can be seen back where it was lost.
	const lostNow = networksLostByConsul(facts, world);
	const isRefuted = ({ kind, networks = [] }: Outage) =>
		kind === 'suspected' && networks.every((n) => world.reads[n]?.ok && !lostNow.includes(n));
	const outages = last.outages.filter((outage) => !isRefuted(outage));
	const isDated = outages.some(({ kind }) => kind === 'suspected');
	const suspicion = isDated ? null : newSuspicion(facts, world);
	return { ...last, lost, outages: suspicion ? [...outages, suspicion] : outages };
}

/**
 * A host that has regained a network may also have regained those that cannot be read, and their
 * catalogs may never show that. Without their indexes, its next failure gets a date of its own.
 */
function lostWhileUndecided({ lost }: LedgerEntry, { vector }: HostFacts): LedgerEntry['lost'] {
	const hasRegained = Object.keys(lost).some((n) => lost[n] !== 'regained' && vector[n] === 'up');
	return hasRegained ? markAllRegained(lost) : lost;
}

// The verdict `recovery`

function failedEntry(last: LedgerEntry, facts: HostFacts, world: World): LedgerEntry {
	const indexes = outageIndexes(facts, world, last.lost);
	const isNew =
		currentOutagesOf(last).length === 0 || isNewOutage(facts, indexes, last.lost, world);
	const kind = kindOfOutage(facts, world);
	const hasHeartbeats = mayLackHeartbeatRecord(facts.host, world)
		? last.has_heartbeats
		: (last.has_heartbeats || shouldBeSilent(facts, world)) &&
			hasRecentHeartbeat(facts.host, world);
	// The host has run for as long as it sent heartbeats, so it fails once more when they end.
	const hasFallenSilent = last.has_heartbeats && !hasHeartbeats;
	const outages = isNew
		? [...earlierOutages(last, world), ...datesOfNewOutage(kind, last, facts, world)]
		: [
				...last.outages.map((outage) => withCurrentKind(outage, kind)),
				...(hasFallenSilent ? [beginningNow(kind, world)] : []),
			];
	const lostNow = withMissingIndexesMarked(indexes, vectorWithUpFromPeers(facts, world));
	return {
		outages,
		lost: { ...markAllRegained(last.lost), ...lostNow },
		...(hasHeartbeats && { has_heartbeats: true }),
	};
}

function kindOfOutage({ host, left, maintenance }: HostFacts, world: World): Outage['kind'] {
	if (left.length > 0 || isShutdownMaintenance(maintenance)) return 'shutdown';
	return maintenance !== null || isOutOfService(host, world) ? 'planned' : 'failure';
}

/**
 * A planned outage becomes a failure when its maintenance ends. A maintenance or a force-leave after a
 * failure does not make that planned: its cause may still be a switch.
 */
const withCurrentKind = (outage: Outage, kind: Outage['kind']): Outage =>
	kind === 'failure' && isConfirmed(outage) && outage.end === undefined
		? { ...outage, kind }
		: outage;

/**
 * Returns the outages that still count when the host fails again. The last one always does. Older ones
 * expire, or a host that flaps for ever would hold others for ever.
 */
function earlierOutages(last: LedgerEntry, { uptime }: World): Outage[] {
	const kept = last.outages.filter(
		(outage) => outage.kind !== 'suspected' && !isLongOver(outage, uptime),
	);
	// New indexes show that it was alive between two observations.
	return endedAt(uptime, kept);
}

function datesOfNewOutage(
	kind: Outage['kind'],
	last: LedgerEntry,
	facts: HostFacts,
	world: World,
): Outage[] {
	const ofPeer = datesFromPeers(facts, world);
	if (ofPeer) return ofPeer;
	const recorded = last.outages.some(isConfirmed) ? null : dateFromIncident(facts, world);
	if (recorded) return [{ ...recorded, kind }];
	const suspicion = last.outages.find((outage) => outage.kind === 'suspected');
	if (!suspicion) return [beginningNow(kind, world)];
	// A late confirmation leaves open whether the host had failed when Consul lost it, or only since.
	const isLate = world.uptime - suspicion.start >= timers.reachCheckTrustedAfter;
	const { networks: _, ...date } = suspicion;
	return [{ ...date, kind }, ...(isLate ? [beginningNow(kind, world)] : [])];
}

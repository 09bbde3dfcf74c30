/**
 * Updates a controller's ledger: its record of when each host has failed (`model/ledger.ts`). The
 * storm gates compare these dates, and hold hosts that failed together, because a switch is then
 * the likely cause. If a date were lost or moved, a host behind that switch would look like a
 * single failure, and be powered off. So the ledger has three rules (I22):
 *
 * - A date is never changed.
 * - Further evidence adds another date to the same outage, which can only hold more hosts.
 * - An outage ends only when the host is seen alive. While the verdict is undecided, it goes on.
 *
 * An outage is dated when this controller first observes it. If this controller was not observing
 * when it began, it takes the dates of a controller that was (`ledger-sources.ts`).
 *
 * A date is either confirmed, because the matrix called for a recovery, or only a suspicion: Consul
 * has lost the host, but a reading is missing, or the host's reach checks still pass. (A reach
 * check is the host's own test that it can connect to a controller.) A suspicion keeps the true
 * beginning of a failure that is confirmed later.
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
import { isDrained } from './drained.ts';
import { evaluateHost } from './evaluate.ts';
import { hasRecentHeartbeat, shouldBeSilent } from './heartbeats.ts';
import { dateFromIncident, datesFromPeers, lastLedger } from './ledger-sources.ts';
import { isOutOfService } from './out-of-service.ts';
import { isNewOutage, markAllRegained, outageIndexes, withMissingIndexesMarked } from './outage.ts';
import { isProbeSkipped, provesAlive } from './probes.ts';
import { isShutdownMaintenance } from './shutdown.ts';
import { mayLackHeartbeatRecord } from './stored-heartbeats.ts';
import { vectorWithUpFromPeers } from './vote.ts';

/**
 * Returns the ledger after this observation. `hosts` are the hosts that the plan has evaluated, and
 * any other host in the ledger is evaluated here. The entries keep their order, the oldest first.
 */
export function nextLedger(hosts: ReadonlyMap<string, HostFacts>, world: World): Ledger {
	// This is the stored ledger, completed with any dates that only this controller's view has.
	const last = lastLedger(world);
	const withoutProbes = { ...world, probes: {} };
	const ledger = new Map<string, LedgerEntry>();
	const forgotten = new Set<string>();
	for (const host of new Set([...last.keys(), ...hosts.keys()])) {
		const evaluated = hosts.get(host) ?? evaluateHost(host, world);
		// If too many hosts have failed to probe them all, a skipped host is dated by Consul's word
		// alone. Without a date it would not count as part of the mass failure. It would then seem to
		// fail alone once the others are back and it gets its probe.
		const isSkipped = evaluated.verdict === 'undecided' && isProbeSkipped(host, world);
		const facts = isSkipped ? evaluateHost(host, withoutProbes) : evaluated;
		if (isForgotten(facts, world)) forgotten.add(host);
		const known = withoutExpired(last.get(host) ?? emptyEntry, world);
		const entry = forgotten.has(host) ? known : updatedEntry(known, facts, world);
		if (entry.outages.length > 0) ledger.set(host, entry);
	}
	return withoutSpentWitnesses(ledger, forgotten, world);
}

/**
 * Drops the forgotten hosts that can hold no other host any more. To retire a host says nothing about
 * the switch behind which it has failed. So it stays a witness for as long as the ledger has another
 * host that failed at about the same time, or such a failure may yet be detected.
 */
function withoutSpentWitnesses(
	ledger: Ledger,
	forgotten: ReadonlySet<string>,
	{ uptime }: World,
): Ledger {
	if (forgotten.size === 0) return ledger;
	const ofOthers = [...ledger].flatMap(([host, { outages }]) =>
		forgotten.has(host) ? [] : outages,
	);
	const mayHoldAnother = ({ kind, start }: Outage) =>
		kind !== 'shutdown' &&
		(uptime - start < timers.stormCooldown ||
			ofOthers.some((other) => Math.abs(other.start - start) <= timers.stormWindow));
	return new Map(
		[...ledger].filter(
			([host, { outages }]) => !forgotten.has(host) || outages.some(mayHoldAnother),
		),
	);
}

/**
 * Whether an operator has removed the host with `forget`. That command marks the host's incident,
 * if it has one, and removes the host from the snapshots of all networks.
 */
function isForgotten({ host, verdict, incident }: HostFacts, { snapshots }: World): boolean {
	if (verdict !== 'undecided') return false;
	if (incident) return incident.forgotten !== undefined;
	return Object.values(snapshots).every((snapshot) => addressIn(snapshot, host) === undefined);
}

/**
 * Drops all confirmed outages of a host together, once it has been back from each of them for
 * `timers.stormCooldown`. A suspicion stays.
 */
function withoutExpired(entry: LedgerEntry, { uptime }: World): LedgerEntry {
	const confirmed = entry.outages.filter(isConfirmed);
	if (!confirmed.every((outage) => isLongOver(outage, uptime))) return entry;
	return { outages: entry.outages.filter((outage) => !isConfirmed(outage)), lost: {} };
}

const isLongOver = ({ end = Infinity }: Outage, uptime: UptimeSeconds) =>
	uptime - end >= timers.stormCooldown;

function updatedEntry(last: LedgerEntry, facts: HostFacts, world: World): LedgerEntry {
	if (facts.verdict === 'none') return aliveEntry(last, facts, world);
	if (facts.verdict === 'recovery') return failedEntry(last, facts, world);
	return undecidedEntry(last, facts, world);
}

/**
 * Returns a date that begins now. Its `seen_at` is when this controller last observed all hosts
 * before this cycle. That time is only displayed, and decides nothing.
 */
const beginningNow = (kind: Outage['kind'], { uptime, previousObservationAt }: World): Outage => ({
	kind,
	start: uptime,
	...(previousObservationAt !== null && { seen_at: previousObservationAt }),
});

/** Gives each confirmed outage this end, unless it has one already. */
const endedAt = (end: UptimeSeconds, outages: readonly Outage[]): Outage[] =>
	outages.map((outage) => (isConfirmed(outage) ? { end, ...outage } : outage));

// The verdict `none`

function aliveEntry(last: LedgerEntry, facts: HostFacts, world: World): LedgerEntry {
	const { uptime } = world;
	const confirmed = endedAt(uptime, last.outages.filter(isConfirmed));
	// The networks that the host had lost stay in its entry, marked as regained. The ports of a
	// switch come back one by one, and the storm gate must still see that this host had lost the same
	// networks as those that are still down.
	const lost = markAllRegained(last.lost);
	const current = newSuspicion(facts, world);
	if (!current) return { outages: confirmed, lost };
	const suspicion = last.outages.find((outage) => !isConfirmed(outage)) ?? current;
	// Reach checks go on passing for some seconds after their link has failed. If the host still
	// counts as alive after that, only its agent was lost, and the suspicion becomes `masked`.
	const isRefuted = uptime - suspicion.start >= timers.reachCheckTrustedAfter;
	const kind = isRefuted ? 'masked' : suspicion.kind;
	return { outages: [...confirmed, { ...suspicion, kind }], lost };
}

/**
 * Returns the readable networks on which Consul has lost the host, and no probe shows it alive.
 * That includes networks where only its reach checks make it `up`, and excludes those that it has
 * left gracefully.
 */
function networksLostByConsul(facts: HostFacts, { settings, reads, probes, snapshots }: World) {
	const { host, vector, upDespiteConsul } = facts;
	const isMasked = (n: string) => upDespiteConsul.includes(n) && !provesAlive(probes[n]?.get(host));
	return settings.networks.filter(
		(n) =>
			reads[n]?.ok && snapshots[n]?.left[host] === undefined && (vector[n] !== 'up' || isMasked(n)),
	);
}

/**
 * Returns a suspicion that begins now, if Consul has lost the host on enough networks to make it a
 * failure should those losses be confirmed. Otherwise returns null.
 */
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
	// A confirmed outage goes on unchanged, unless the host may have been back in between.
	if (currentOutagesOf(last).length > 0 && !mayHaveBeenBack) return last;
	// If the ledger has no confirmed outage, as on a new controller, the host's incident dates it.
	const recorded = last.outages.some(isConfirmed) ? null : dateFromIncident(facts, world);
	if (recorded) return { ...last, outages: [recorded] };
	// A suspicion is dropped if the host is seen back on all networks that it was about, even though
	// another network still keeps the verdict undecided.
	const lostNow = networksLostByConsul(facts, world);
	const isRefuted = ({ kind, networks = [] }: Outage) =>
		kind === 'suspected' && networks.every((n) => world.reads[n]?.ok && !lostNow.includes(n));
	const outages = last.outages.filter((outage) => !isRefuted(outage));
	const isDated = outages.some(({ kind }) => kind === 'suspected');
	const suspicion = isDated ? null : newSuspicion(facts, world);
	return { ...last, lost, outages: suspicion ? [...outages, suspicion] : outages };
}

/**
 * Returns the networks that the host has lost, for an undecided verdict. If the host has regained
 * one of them, it may also have regained those that cannot be read, and their catalogs may never
 * show that. So all are marked as regained. That drops the catalog indexes which identify the
 * outage, and the host's next failure gets a date of its own.
 */
function lostWhileUndecided({ lost }: LedgerEntry, { vector }: HostFacts): LedgerEntry['lost'] {
	const hasRegained = Object.keys(lost).some((n) => lost[n] !== 'regained' && vector[n] === 'up');
	return hasRegained ? markAllRegained(lost) : lost;
}

// The verdict `recovery`

function failedEntry(last: LedgerEntry, facts: HostFacts, world: World): LedgerEntry {
	// Consul's catalog indexes identify the outage on each network. A network that shows no index now
	// keeps the one in `last.lost`.
	const indexes = outageIndexes(facts, world, last.lost);
	const isNew =
		currentOutagesOf(last).length === 0 || isNewOutage(facts, indexes, last.lost, world);
	const kind = kindOfOutage(facts, world);
	// Whether Nova receives heartbeats although Consul has lost the host. That is first recorded only
	// while the host is up on no network, and the network that carries heartbeats is monitored
	// (`shouldBeSilent`). If the host's record of heartbeats may have been dropped for lack of space,
	// the last answer is kept.
	const hasHeartbeats = mayLackHeartbeatRecord(facts.host, world)
		? last.has_heartbeats
		: (last.has_heartbeats || shouldBeSilent(facts, world)) &&
			hasRecentHeartbeat(facts.host, world);
	// The host was running for as long as it sent heartbeats. When they end, it has really stopped,
	// and the outage gets a second date. That comes when Nova marks the host as down, by default a
	// minute after its crash, so a host that fails around then is held as if both had failed together.
	const hasFallenSilent = last.has_heartbeats && !hasHeartbeats;
	const outages = isNew
		? [...earlierOutages(last, world), ...datesOfNewOutage(kind, last, facts, world)]
		: [
				...last.outages.map((outage) => withCurrentKind(outage, kind, facts, world)),
				...(hasFallenSilent ? [beginningNow(kind, world)] : []),
			];
	// A network that only other controllers can read is not lost if its snapshot has the host up.
	const lostNow = withMissingIndexesMarked(indexes, vectorWithUpFromPeers(facts, world));
	return {
		outages,
		lost: { ...markAllRegained(last.lost), ...lostNow },
		...(hasHeartbeats && { has_heartbeats: true }),
	};
}

/**
 * Returns the kind of a confirmed outage. `left` has the networks that the host left gracefully. A
 * host is out of service if it was evacuated earlier, and nothing suggests that it has VMs again.
 */
function kindOfOutage({ host, left, maintenance }: HostFacts, world: World): Outage['kind'] {
	if (left.length > 0 || isShutdownMaintenance(maintenance)) return 'shutdown';
	const isPlanned =
		maintenance !== null || isOutOfService(host, world) || isDrained(host, world.stored);
	return isPlanned ? 'planned' : 'failure';
}

/**
 * Turns a planned outage or a shutdown that still lasts into a failure, as when its maintenance
 * ends. The reverse happens only for a drained host, because Nova is asked about a host only once
 * its outage is dated. If a host gets a maintenance or a `consul force-leave` after it has failed,
 * the cause may still be a switch.
 */
function withCurrentKind(
	outage: Outage,
	kind: Outage['kind'],
	{ host }: HostFacts,
	{ stored }: World,
): Outage {
	if (!isConfirmed(outage) || outage.end !== undefined) return outage;
	if (outage.kind === 'failure' && isDrained(host, stored)) return { ...outage, kind: 'planned' };
	return kind === 'failure' ? { ...outage, kind } : outage;
}

/**
 * Returns the earlier outages that still count when the host fails again: those that ended less
 * than `timers.stormCooldown` ago, or have no end yet. Older ones expire, or else a host that flaps
 * for ever would hold other hosts for ever.
 */
function earlierOutages(last: LedgerEntry, { uptime }: World): Outage[] {
	const kept = last.outages.filter(
		(outage) => outage.kind !== 'suspected' && !isLongOver(outage, uptime),
	);
	// An earlier outage may have no end yet, because the host came back and failed again between two
	// observations. Only the new catalog indexes show that, so it is ended now.
	return endedAt(uptime, kept);
}

/**
 * Returns the dates of a newly confirmed outage. The first source that has any counts: another
 * controller that saw it begin, the host's incident, an earlier suspicion, the current time.
 */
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
	// If the confirmation comes late, the host may have failed when Consul lost it, or only just now.
	// The outage then gets both dates.
	const isLate = world.uptime - suspicion.start >= timers.reachCheckTrustedAfter;
	const { networks: _, ...date } = suspicion;
	return [{ ...date, kind }, ...(isLate ? [beginningNow(kind, world)] : [])];
}

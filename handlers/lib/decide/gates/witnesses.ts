/**
 * Decides whether a failed host has failed alone, or together with other hosts (I6). If several
 * hosts fail together (a "storm"), the cause may be a switch, and their VMs may still run.
 *
 * - The "candidate" is the failed host whose recovery is in question.
 * - A "neighbour" is any other host, because the gates know no topology.
 * - A "witness" is a neighbour that failed at about the same time, perhaps for the same reason. The
 *   candidate is in a storm if it has at least `storm.at_once` witnesses.
 * - A neighbour is "masked" if Consul has it down on a network, and only its reach checks keep it
 *   from counting as failed. Reach checks are a host's TCP checks of the controllers
 *   (`host/reach-checks.ts`). They can still pass for some seconds after its link has failed.
 *
 * The times of all outages come from the ledger, which is this controller's record of when each
 * host failed and came back. `model/ledger.ts` explains the kinds of outage.
 */

import type { UptimeSeconds } from '../../base/time.ts';
import { isUpNowhere } from '../../model/health.ts';
import { nonPowerProofOf } from '../../model/incident.ts';
import {
	currentOutagesOf,
	isConfirmed,
	type Ledger,
	type LedgerEntry,
	type LedgerIndex,
	type Outage,
	recentOutagesOf,
} from '../../model/ledger.ts';
import { vmListOf } from '../../model/stored-vm-lists.ts';
import { timers } from '../../model/timers.ts';
import { showsEmptyHost } from '../../model/vm-list.ts';
import type { PlanContext } from '../../model/world.ts';
import { evaluateHost } from '../host/evaluate.ts';
import { sinceBoot } from '../host/ledger-sources.ts';
import { hasCatalogOutageOn } from '../host/outage.ts';
import { isPlannedOutage, isProbeSkipped } from '../host/probes.ts';
import { hasLiveAgentWithoutReachChecks } from '../host/reach-checks.ts';
import { hasLongRunWithoutNetwork, isLastKnownFailed, phaseOf } from '../host/state.ts';
import { lastClosedIncident } from '../incident/return-to-service.ts';

/** The host whose recovery is in question. */
interface Candidate {
	readonly outages: readonly Outage[];
	/** When the candidate's current outage began. */
	readonly start: UptimeSeconds;
	/** The candidate has lost all networks, and none of them long before the others. */
	readonly hasLostAllNetworks: boolean;
	/**
	 * When a masked neighbour counts as failed. `while-stale` means only for the first
	 * `timers.reachCheckLag` of its outage, in which its passing reach checks may be outdated.
	 */
	readonly maskedNeighboursCount: 'always' | 'while-stale' | 'never';
}

/** One outage of the candidate, and one of a neighbour. */
type Pair = readonly [ofCandidate: Outage, ofNeighbour: Outage];

/**
 * Returns the host's current outage from the ledger, and its unplanned failures shortly before it.
 * If the host has no current outage there, as when `status` asks what would happen if it failed,
 * returns one that begins now.
 */
export function outagesOfFailedHost(host: string, context: PlanContext): readonly Outage[] {
	const [state, entry] = [context.states.get(host), context.ledger.get(host)];
	const isDated = state && isLastKnownFailed(state) && currentOutagesOf(entry).length > 0;
	return isDated ? recentOutagesOf(entry) : [{ kind: 'failure', start: context.uptime }];
}

export function isInStorm(host: string, context: PlanContext): boolean {
	const { atOnce } = context.settings.storm;
	return correlatedHosts(host, atOnce, context).length >= atOnce;
}

/**
 * Returns up to `limit` hosts that failed together with this host. If the ledger is too large for
 * KV, the times of some failures are lost, so every other host in the ledger counts.
 */
export function correlatedHosts(host: string, limit: number, context: PlanContext): string[] {
	return context.isLedgerFull
		? firstOthers(host, limit, context.ledger.keys())
		: witnessesOf(host, limit, context);
}

function firstOthers(host: string, limit: number, hosts: Iterable<string>): string[] {
	const others: string[] = [];
	for (const other of hosts) if (other !== host && others.push(other) === limit) break;
	return others;
}

/**
 * Returns up to `limit` witnesses: neighbours whose outages suggest that a switch has failed, and
 * that `host` still runs behind it.
 */
function witnessesOf(host: string, limit: number, context: PlanContext): string[] {
	const candidate = candidateOf(host, context);
	const [witnesses, earlier]: [string[], string[]] = [[], []];
	for (const [name, entry] of entriesNear(candidate, context)) {
		if (name === host) continue;
		const pairs = correlatedOutages(candidate, name, entry, context);
		if (pairs.some(areConcurrent)) witnesses.push(name);
		else if (pairs.some(([ofCandidate]) => ofCandidate.end === undefined)) earlier.push(name);
		if (witnesses.length === limit) return witnesses;
	}
	// `earlier` has the neighbours that were back before this host failed. Two or more of them
	// suggest an unstable switch, so they count as witnesses. A single one is taken for a
	// coincidence.
	return [...witnesses, ...(earlier.length > 1 ? earlier : [])].slice(0, limit);
}

/** Returns the number of the period, each `timers.stormWindow` long, in which an outage began. */
const periodOf = ({ start }: Outage): number => Math.floor(start / timers.stormWindow);

/**
 * Indexes the ledger by time, so that a search for witnesses need not read all of it. A host is
 * listed under the period in which each of its outages began, and under the periods just before and
 * after. Clean shutdowns are left out, because they never make a host a witness.
 */
export function indexLedger(ledger: Ledger): LedgerIndex {
	const index = new Map<number, Map<string, LedgerEntry>>();
	for (const [host, entry] of ledger) {
		const periods = entry.outages.filter(({ kind }) => kind !== 'shutdown').map(periodOf);
		for (const period of periods.flatMap((middle) => [middle - 1, middle, middle + 1]))
			index.getOrInsert(period, new Map()).set(host, entry);
	}
	return index;
}

/**
 * Returns a part of the ledger that contains all witnesses of the candidate, in the ledger's order.
 * That is the whole ledger unless all outages of the candidate began in the same period.
 */
function entriesNear({ outages }: Candidate, { ledger, ledgerIndex }: PlanContext): Ledger {
	const [period, ...others] = new Set(outages.map(periodOf));
	return period === undefined || others.length > 0
		? ledger
		: (ledgerIndex.get(period) ?? new Map());
}

function candidateOf(host: string, context: PlanContext): Candidate {
	const { states, settings, uptime } = context;
	const state = states.get(host);
	const outages = outagesOfFailedHost(host, context);
	const starts = outages.flatMap(({ start, end }) => (end === undefined ? [start] : []));
	const hasLostAllNetworks =
		state !== undefined &&
		settings.networks.every(
			(n) => hasCatalogOutageOn(n, state) && !hasLongRunWithoutNetwork(state, n, uptime),
		);
	const candidate = { outages, start: Math.min(...starts), hasLostAllNetworks };
	// If the candidate has a live agent but no reach checks, the same fault can make the candidate
	// fail while it only masks the neighbours that have such checks. So masked neighbours then count
	// as failed without a time limit.
	if (hasLiveAgentWithoutReachChecks(host, context))
		return { ...candidate, maskedNeighboursCount: 'always' };
	// Once the candidate has been without any network for `detectionSkew`, masked neighbours no
	// longer count. Otherwise a neighbour whose agent has a new address, and so keeps failing in
	// gossip, would delay this recovery with each of those failures.
	if (hasLostAllNetworks && uptime >= Math.max(...starts) + timers.detectionSkew)
		return { ...candidate, maskedNeighboursCount: 'never' };
	return { ...candidate, maskedNeighboursCount: 'while-stale' };
}

/** Returns the outages of the candidate and of a neighbour that may have had the same cause. */
function correlatedOutages(
	candidate: Candidate,
	neighbour: string,
	entry: LedgerEntry,
	context: PlanContext,
): Pair[] {
	const near = candidate.outages.flatMap((ofCandidate) =>
		entry.outages.flatMap((ofNeighbour): Pair[] =>
			Math.abs(ofCandidate.start - ofNeighbour.start) <= timers.stormWindow
				? [[ofCandidate, ofNeighbour]]
				: [],
		),
	);
	const pairs = near.filter(
		(pair) =>
			isEvidence(pair, candidate, neighbour, context) &&
			!isRelapseOfEmptyHost(pair, candidate, neighbour, context),
	);
	if (pairs.length === 0 || hasStoppedCounting(candidate, neighbour, entry, context)) return [];
	// A fault that spared one of the neighbour's networks cannot have cut the candidate off from
	// all. The exception is a simultaneous failure: one switch may carry all networks of the
	// candidate, and only some of the neighbour's.
	const isOneSwitch = pairs.some((pair) => looksLikeOneSwitch(pair, entry));
	const mayBeOtherFault = candidate.hasLostAllNetworks && !isOneSwitch;
	return mayBeOtherFault && stayedUpOnSomeNetwork(neighbour, entry, context) ? [] : pairs;
}

/**
 * Whether the neighbour's outage in this pair suggests a common cause. That depends on its kind: an
 * unplanned failure always does, and a clean shutdown never does.
 */
function isEvidence(
	pair: Pair,
	{ maskedNeighboursCount }: Candidate,
	neighbour: string,
	context: PlanContext,
): boolean {
	const [, { kind, start }] = pair;
	if (kind === 'failure') return true;
	if (kind === 'shutdown') return false;
	// The neighbour is in maintenance, drained or out of service. Such a host is often reset during its
	// repair, but hardly in the very moment in which another host fails (I18).
	if (kind === 'planned') return areSimultaneous(pair);
	// The remaining kinds are unconfirmed. Consul has lost the neighbour, but its reach checks have
	// gone on passing (`masked`), or a confirmation is missing or may be stale (`suspected`).
	if (maskedNeighboursCount === 'always')
		return areSimultaneous(pair) || !isPlannedOutage(evaluateHost(neighbour, context));
	if (kind === 'masked') return false;
	if (phaseOf(context.states.get(neighbour)) !== 'unknown')
		return maskedNeighboursCount === 'while-stale' && context.uptime - start < timers.reachCheckLag;
	// This controller cannot evaluate the neighbour now. A Consul server that has just restarted may
	// be unable to confirm that a running host has lost a network. So the suspicion counts if it
	// began together with the candidate's outage, and the neighbour is still up on some network.
	return areSimultaneous(pair) && !isUpNowhere(evaluateHost(neighbour, context).vector);
}

/**
 * Whether the neighbour has no VMs, and keeps failing by itself. Nobody is in a hurry to repair such a
 * host, so one of its outages would be near any other host's, and would hold that host for good.
 *
 * If both have failed in the same moment, a switch may still be the cause. It then takes two returns
 * before that moment to show that the neighbour flaps, or another failure after it.
 */
function isRelapseOfEmptyHost(
	pair: Pair,
	{ outages }: Candidate,
	neighbour: string,
	context: PlanContext,
): boolean {
	const { ledger, stored, uptime } = context;
	const isOwn = (one: Outage) => one !== pair[1] && isConfirmed(one) && one.kind !== 'shutdown';
	const own = ledger.get(neighbour)?.outages.filter(isOwn) ?? [];
	const list = own.length > 0 ? vmListOf(neighbour, stored) : undefined;
	if (!list || !showsEmptyHost(list)) return false;
	const starts = outages.map(({ start }) => start);
	const [first, last] = [Math.min(...starts), Math.max(...starts)];
	// A neighbour that has failed with its VMs stays a witness, also if somebody has moved them since.
	if (list.vms?.length && sinceBoot(list.running_at ?? Infinity, context) > first) return false;
	// One outage can have several dates, which share their end.
	const earlier = own.filter(({ start }) => start < first - timers.stormWindow);
	if (new Set(earlier.map(({ end }) => end)).size >= (areSimultaneous(pair) ? 2 : 1)) return true;
	const hasFailedSince = own.some(({ start }) => start > last + timers.stormWindow);
	return pair[1].kind === 'planned' && hasFailedSince && uptime - last >= timers.stormCooldown;
}

/**
 * Whether a neighbour no longer counts as a witness, although it is still down. A witness normally
 * stops counting `timers.stormCooldown` after it has come back. A neighbour that was proven off and
 * reported before the candidate failed will not come back by itself, and would hold the candidate
 * for good. So it stops counting `timers.stormCooldown` after the candidate's failure.
 *
 * If a VM crashes one host after the other, the gate `hourly-limit` stops those recoveries.
 */
function hasStoppedCounting(
	{ start }: Candidate,
	neighbour: string,
	{ outages, lost }: LedgerEntry,
	context: PlanContext,
): boolean {
	const { stored } = context;
	// `forget` closes the incident of a host that is still down.
	const closed = stored.annotations.forgotten[neighbour] && lastClosedIncident(neighbour, stored);
	const incident = stored.incidents[neighbour]?.value ?? closed?.record;
	if (incident?.notified_at === undefined || incident.fencing?.proven_at === undefined)
		return false;
	const reportedAt = sinceBoot(incident.notified_at, context);
	if (nonPowerProofOf(incident) !== null || reportedAt > start) return false;
	// A neighbour that has come back or failed again since its notification has not stayed off.
	const wasSeenSince =
		outages.some((outage) => (outage.end ?? outage.start) > reportedAt) ||
		Object.values(lost).includes('regained');
	return !wasSeenSince && context.uptime - start >= timers.stormCooldown;
}

/**
 * Whether some network has had the host up through all of its recent failures. `lost` has the
 * networks that it lost in any of them. The answer is false for a host that this controller cannot
 * evaluate now, unless the limit on the number of probes has left that host out.
 */
function stayedUpOnSomeNetwork(host: string, { lost }: LedgerEntry, context: PlanContext): boolean {
	const isUndecided = phaseOf(context.states.get(host)) === 'unknown';
	if (isUndecided && !isProbeSkipped(host, context)) return false;
	return Object.entries(context.reads).some(([network, read]) => {
		const wasLost = lost[network] !== undefined;
		return !wasLost && read.ok && read.nodes.get(host)?.health === 'up';
	});
}

// Comparing two outages

const areSimultaneous = ([a, b]: Pair): boolean =>
	Math.abs(a.start - b.start) <= timers.detectionSkew;

/**
 * Whether both hosts were down at the same time. Outages that began almost together count even if
 * they do not overlap, because gossip may detect one failure only when the other host is back.
 */
const areConcurrent = ([a, b]: Pair): boolean =>
	areSimultaneous([a, b]) || (a.start <= (b.end ?? Infinity) && b.start <= (a.end ?? Infinity));

/**
 * Whether two outages that began together look like the failure of one switch. A flapping port can
 * fail in the same moment by chance. So an outage that is over counts only if it lasted as long as
 * the restart of a switch. If the neighbour's outage is over, it must also be the neighbour's first
 * in the ledger.
 */
const looksLikeOneSwitch = (pair: Pair, { outages: [first] }: LedgerEntry): boolean =>
	areSimultaneous(pair) &&
	pair.every(({ start, end = Infinity }) => end - start >= timers.minSwitchOutage) &&
	(pair[1].end === undefined || pair[1].end === first?.end);

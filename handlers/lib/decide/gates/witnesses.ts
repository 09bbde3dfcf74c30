/**
 * Finds the witnesses of a switch: other hosts that have failed at about the same time as a failed
 * host, and may have done so for the same reason (I6). All dates are from this controller's ledger.
 *
 * A "neighbour" is any other host: the gates use no topology. It is "masked" if Consul has it down,
 * and only its reach checks keep it from failing. Those are its own TCP checks of the controllers
 * (`host/reach-checks.ts`), which can still pass for some seconds after its link has failed.
 *
 * Times are seconds since this controller booted. Those in incidents are wall ms.
 */

import { isUpNowhere } from '../../model/health.ts';
import { nonPowerProofOf } from '../../model/incident.ts';
import {
	currentOutagesOf,
	type Ledger,
	type LedgerEntry,
	type LedgerIndex,
	type Outage,
	recentOutagesOf,
} from '../../model/ledger.ts';
import { timers } from '../../model/timers.ts';
import type { PlanContext } from '../../model/world.ts';
import { evaluateHost } from '../host/evaluate.ts';
import { sinceBoot } from '../host/ledger-sources.ts';
import { hasCatalogOutageOn } from '../host/outage.ts';
import { isPlannedOutage, isProbeSkipped } from '../host/probes.ts';
import { hasLiveAgentWithoutReachChecks } from '../host/reach-checks.ts';
import { hasLongRunWithoutNetwork, isLastKnownFailed, phaseOf } from '../host/state.ts';

/** The host whose recovery is in question. */
interface Candidate {
	readonly outages: readonly Outage[];
	/** When its current outage began. */
	readonly start: number;
	/** It lost all networks, and none of them long before the others. */
	readonly hasLostAllNetworks: boolean;
	/** When a masked neighbour counts as failed. `while-stale`: for `timers.reachCheckLag`. */
	readonly maskedNeighboursCount: 'always' | 'while-stale' | 'never';
}

/** One outage of the candidate, and one of a neighbour. */
type Pair = readonly [own: Outage, theirs: Outage];

/** Returns the host's current and recent outages. That of an imagined failure begins now. */
export function outagesOfFailedHost(host: string, context: PlanContext): readonly Outage[] {
	const [state, entry] = [context.states.get(host), context.ledger.get(host)];
	const isDated = state && isLastKnownFailed(state) && currentOutagesOf(entry).length > 0;
	return isDated ? recentOutagesOf(entry) : [{ kind: 'failure', start: context.uptime }];
}

export function isInStorm(host: string, context: PlanContext): boolean {
	const { atOnce } = context.settings.storm;
	return correlatedHosts(host, atOnce, context).length >= atOnce;
}

/** Returns up to `limit` hosts that failed with this one. If the ledger is full, any of them may have. */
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

/** Returns up to `limit` witnesses of a switch behind which `host` may still run. */
export function witnessesOf(host: string, limit: number, context: PlanContext): string[] {
	const candidate = candidateOf(host, context);
	const [witnesses, earlier]: [string[], string[]] = [[], []];
	for (const [name, entry] of entriesNear(candidate, context)) {
		if (name === host) continue;
		const pairs = correlatedOutages(candidate, name, entry, context);
		if (pairs.some(areConcurrent)) witnesses.push(name);
		else if (pairs.some(([own]) => own.end === undefined)) earlier.push(name);
		if (witnesses.length === limit) return witnesses;
	}
	// Several hosts that were back before this one failed show a switch that is unstable. One does not.
	return [...witnesses, ...(earlier.length > 1 ? earlier : [])].slice(0, limit);
}

const periodOf = ({ start }: Outage): number => Math.floor(start / timers.stormWindow);

/** Lists each entry under the periods of its outages, and their neighbours. A shutdown is no evidence. */
export function indexLedger(ledger: Ledger): LedgerIndex {
	const index = new Map<number, Map<string, LedgerEntry>>();
	for (const [host, entry] of ledger) {
		const periods = entry.outages.filter(({ kind }) => kind !== 'shutdown').map(periodOf);
		for (const period of periods.flatMap((own) => [own - 1, own, own + 1]))
			index.set(period, (index.get(period) ?? new Map()).set(host, entry));
	}
	return index;
}

/** Returns a part of the ledger that has all witnesses of the candidate, in the ledger's order. */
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
	// If the candidate has a live agent but no reach checks, one fault can fail it and only mask its
	// neighbours. They then count as down without a time limit.
	if (hasLiveAgentWithoutReachChecks(host, context))
		return { ...candidate, maskedNeighboursCount: 'always' };
	// After `detectionSkew`, masked neighbours no longer count. Otherwise a neighbour whose agent has a
	// new address, and so keeps failing in gossip, would delay this recovery each time.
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
	const near = candidate.outages.flatMap((own) =>
		entry.outages.flatMap((theirs): Pair[] =>
			Math.abs(own.start - theirs.start) <= timers.stormWindow ? [[own, theirs]] : [],
		),
	);
	const pairs = near.filter((pair) => isEvidence(pair, candidate, neighbour, context));
	if (pairs.length === 0 || hasHeldLongEnough(candidate, neighbour, entry, context)) return [];
	// A fault that spared one of the neighbour's networks cannot have cut the candidate off from
	// all. The exception is a simultaneous failure: one switch may carry all networks of the
	// candidate, and only some of the neighbour's.
	const isOneSwitch = pairs.some((pair) => looksLikeOneSwitch(pair, entry));
	const mayBeOtherFault = candidate.hasLostAllNetworks && !isOneSwitch;
	return mayBeOtherFault && stayedUpOnSomeNetwork(neighbour, entry, context) ? [] : pairs;
}

/** Whether an outage of a neighbour counts, by its kind. */
function isEvidence(
	pair: Pair,
	{ maskedNeighboursCount }: Candidate,
	neighbour: string,
	context: PlanContext,
): boolean {
	const [, { kind, start }] = pair;
	if (kind === 'failure') return true;
	if (kind === 'shutdown') return false;
	// Hosts are reset during a repair, but hardly in the moment in which another one fails (I18).
	if (kind === 'planned') return areSimultaneous(pair);
	if (maskedNeighboursCount === 'always')
		return areSimultaneous(pair) || !isPlannedOutage(evaluateHost(neighbour, context));
	if (kind === 'masked') return false;
	if (phaseOf(context.states.get(neighbour)) !== 'unknown')
		return maskedNeighboursCount === 'while-stale' && context.uptime - start < timers.reachCheckLag;
	// A server that has just restarted may be unable to confirm that a running host has lost a network.
	return areSimultaneous(pair) && !isUpNowhere(evaluateHost(neighbour, context).vector);
}

/**
 * A neighbour that was proven off and reported before the candidate failed cannot come back to end
 * the hold. So it counts for as long as one that was back at that moment. If a VM crashes one host
 * after the other, the hourly limit stops that.
 */
function hasHeldLongEnough(
	{ start }: Candidate,
	neighbour: string,
	{ outages, lost }: LedgerEntry,
	context: PlanContext,
): boolean {
	const incident = context.stored.incidents[neighbour]?.value;
	if (incident?.notified_at === undefined || incident.fencing?.proven_at === undefined)
		return false;
	const reportedAt = sinceBoot(incident.notified_at, context);
	if (nonPowerProofOf(incident) !== null || reportedAt > start) return false;
	const wasSeenSince =
		outages.some((outage) => (outage.end ?? outage.start) > reportedAt) ||
		Object.values(lost).includes('regained');
	return !wasSeenSince && context.uptime - start >= timers.stormCooldown;
}

/** Whether some network has had the host up through all of its recent failures. */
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

/** Whether both hosts were down at some moment. Gossip may detect one only when the other is back. */
const areConcurrent = ([a, b]: Pair): boolean =>
	areSimultaneous([a, b]) || (a.start <= (b.end ?? Infinity) && b.start <= (a.end ?? Infinity));

/**
 * A flapping port can fail in the same moment by chance. So an outage that is over counts only if it
 * was as long as the restart of a switch, and the neighbour's first.
 */
const looksLikeOneSwitch = (pair: Pair, { outages: [first] }: LedgerEntry): boolean =>
	areSimultaneous(pair) &&
	pair.every(({ start, end = Infinity }) => end - start >= timers.minSwitchOutage) &&
	(pair[1].end === undefined || pair[1].end === first?.end);

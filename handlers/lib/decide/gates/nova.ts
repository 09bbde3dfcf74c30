/**
 * The gates `heartbeat` and `nova`, which both depend on Nova's list of compute services. This file
 * also decides in which cycles that list is read. A heartbeat is the periodic report of a host's
 * nova-compute to Nova.
 */

import { isUpNowhere } from '../../model/health.ts';
import type { Cause } from '../../model/hold.ts';
import { isEvacuationOver, isFencedInStorm } from '../../model/incident.ts';
import { downVmsOn, vmListOf } from '../../model/stored-vm-lists.ts';
import {
	type HostFacts,
	hasNovaEverAnswered,
	type PlanContext,
	type SharedWorld,
	type World,
} from '../../model/world.ts';
import { isVerifyingForceDown } from '../fencing/compute-service.ts';
import {
	hasMissedHeartbeats,
	hasNoOtherHostUp,
	hasRecentHeartbeat,
	shouldBeSilent,
} from '../host/heartbeats.ts';
import { mayHaveBeenListed } from '../host/listed-by-nova.ts';
import { isEvacuated } from '../host/out-of-service.ts';
import { isPlannedOutage } from '../host/probes.ts';
import { hasRecoverOverride } from '../host/recover-override.ts';
import { isHeldBy, phaseOf } from '../host/state.ts';
import { isFailedDestination } from './destinations.ts';

/**
 * Whether a host is down on purpose, and none of its VMs counts as down, so that its heartbeats do
 * not matter. If it has such VMs, heartbeats show that only its Consul agents were stopped.
 */
export const isHarmlesslyDown = (
	{ host, isPlanned }: { readonly host: string; readonly isPlanned: boolean },
	{ stored }: Pick<World, 'stored'>,
): boolean => isPlanned && downVmsOn(host, stored).length === 0;

const heartbeatsMatter = (facts: HostFacts, world: Pick<World, 'stored'>): boolean =>
	!isHarmlesslyDown({ host: facts.host, isPlanned: isPlannedOutage(facts) }, world);

/** Returns the hosts that Consul has up on no network, and whose heartbeats matter. */
export const unreachableHosts = (
	hosts: ReadonlyMap<string, HostFacts>,
	world: Pick<World, 'stored'>,
): string[] =>
	[...hosts.values()].flatMap((facts) =>
		isUpNowhere(facts.vector) && heartbeatsMatter(facts, world) ? [facts.host] : [],
	);

/** Whether any decision about these hosts depends on Nova's services. */
export function needsServices(hosts: ReadonlyMap<string, HostFacts>, world: World): boolean {
	return [...hosts.values()].some((facts) => {
		const { host, verdict, vector, incident } = facts;
		// After the evacuation, a cycle needs Nova only if the host may be back, or was forced down a
		// moment ago. The check `masakari` watches the heartbeats of a host that stays down.
		if (incident && isEvacuationOver(incident))
			return (
				!isUpNowhere(vector) ||
				isVerifyingForceDown(incident, world.now) ||
				phaseOf(facts.last) !== 'failed'
			);
		if (incident || hasRecoverOverride(world, host)) return true;
		// The gate `heartbeat` opens only on a new reading. Without this rule, a host in maintenance
		// would stay held by that gate after its heartbeats have ended.
		if (isHeldBy(facts.last, 'heartbeat')) return true;
		const isFailed = verdict === 'recovery' || isUpNowhere(vector);
		return isFailed && (heartbeatsMatter(facts, world) || isEvacuated(host, world.stored));
	});
}

/**
 * The gate `heartbeat`. Gossip and probes both depend on Consul's agent and its ports, so a stalled
 * agent or a firewall rule can make a healthy host look dead. A heartbeat shows that it runs.
 */
export const heartbeatHold = (facts: HostFacts, world: World): Cause | null =>
	shouldBeSilent(facts, world) && hasRecentHeartbeat(facts.host, world)
		? { kind: 'sends-heartbeats' }
		: null;

/**
 * Whether Consul has the host up on no network, while its heartbeats show that the host and its VMs
 * run.
 */
export const runsUnseenByConsul = (facts: HostFacts, world: World): boolean =>
	!facts.incident && heartbeatHold(facts, world) !== null;

/**
 * Whether the host's missed heartbeats are being counted, so that it makes sense to wait for them.
 * That is also the case if Nova is too slow for this cycle, because other processes wait longer for
 * Nova and store the heartbeats in KV (`refreshHeartbeats`).
 */
function areHeartbeatsCounted(host: string, world: SharedWorld): boolean {
	const { services, heartbeats, shared } = world;
	if (services?.ok) return heartbeats.has(host);
	if (services?.reason !== 'slow') return false;
	return heartbeats.has(host) || mayHaveBeenListed(host, world, shared.listedHashes());
}

/**
 * Whether the recovery must wait until the host has missed two heartbeats. Before that, a heartbeat
 * may still arrive and close the gate `heartbeat`. One missed heartbeat is not enough, because
 * after an outage of Nova's message bus the hosts reconnect one by one.
 */
export const awaitsMissedHeartbeats = (facts: HostFacts, world: SharedWorld): boolean =>
	areHeartbeatsCounted(facts.host, world) &&
	shouldBeSilent(facts, world) &&
	!hasMissedHeartbeats(facts.host, world, 2);

/**
 * The gate `nova`. Masakari gives up after one retry, so a notification is wasted while Nova can
 * move no VM. The gate is closed if Nova no longer lists the host, fails to list its VMs, has no
 * other host up, or is away.
 *
 * Nova does not count as away if it is only slow, refuses our credentials, or has never answered.
 * But once this controller has found Nova away, a timeout does not change that. Nova must answer
 * again, at least to the check `masakari`, which waits longer than a cycle.
 */
export function novaHold({ host }: HostFacts, world: SharedWorld): Cause | null {
	const { services, stored, shared } = world;
	// Nova is not used, or this cycle has not asked it.
	if (services === null) return null;
	// Nova has listed this host before, and omits it now, as it does while a cell is down. The gate
	// `heartbeat` then cannot protect the host either. For a day after a loss of KV, every host
	// counts as listed before.
	if (
		services.ok &&
		!services.byHost.has(host) &&
		mayHaveBeenListed(host, world, shared.listedHashes())
	)
		return { kind: 'nova-omits-host' };
	// Masakari would find no VM either, and end the recovery. Nor is it known whether the host was drained.
	// Without fencing, the specification's behaviour needs no list.
	const { listing_error, is_unlistable } = vmListOf(host, stored) ?? {};
	if (listing_error && !is_unlistable && world.settings.fencing.mode !== 'none')
		return { kind: 'nova-away', error: listing_error };
	if (services.ok)
		return hasNoOtherHostUp(host, services.byHost, shared.nova())
			? { kind: 'nova-has-no-host' }
			: null;
	const isAway =
		shared.controllersWithoutNova().includes(world.self) && hasNovaEverAnswered(stored);
	return isAway ? { kind: 'nova-away', error: services.error } : null;
}

/**
 * The gate `nova` also holds a host that was fenced at the timed end of a storm's hold, for as long
 * as Nova could send its VMs to another failed host, for example because that host's fencing has
 * failed (I20). A host that is itself such a destination is not held, so that its own recovery can
 * take it out of Nova's scheduling.
 */
export function destinationsHold(facts: HostFacts, context: PlanContext): Cause | null {
	const { incident } = facts;
	const { staying: names } = context.stormHoldEnds.failedDestinations;
	const isFenced = isFencedInStorm(incident) && incident?.fencing?.proven_at !== undefined;
	return isFenced && names.length > 0 && !isFailedDestination(facts, context)
		? { kind: 'nova-has-failed-hosts', names }
		: null;
}

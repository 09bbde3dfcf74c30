/** The two gates that rest on Nova's list of compute services, and when a cycle reads that list. */

import { isUpNowhere } from '../../model/health.ts';
import type { Cause } from '../../model/hold.ts';
import { isEvacuationOver, isFencedInStorm } from '../../model/incident.ts';
import { downVmsOn } from '../../model/stored-vm-lists.ts';
import type { HostFacts, PlanContext, SharedWorld, World } from '../../model/world.ts';
import {
	hasMissedHeartbeats,
	hasNoOtherHostUp,
	hasRecentHeartbeat,
	shouldBeSilent,
	storedHeartbeats,
} from '../host/heartbeats.ts';
import { mayHaveBeenListed } from '../host/listed-by-nova.ts';
import { isEvacuated } from '../host/out-of-service.ts';
import { isPlannedOutage } from '../host/probes.ts';
import { hasRecoverOverride } from '../host/recover-override.ts';
import { isHeldBy, phaseOf } from '../host/state.ts';
import { isVerifyingForceDown } from '../recovery/compute-service.ts';
import { isFailedDestination } from '../recovery/destinations.ts';

/** Whether a host is down on purpose, and it does not matter to any VM whether it still runs. */
const isKnownToBeDown = (facts: HostFacts, { stored }: Pick<World, 'stored'>): boolean =>
	isPlannedOutage(facts) && (facts.left.length > 0 || downVmsOn(facts.host, stored).length === 0);

/** Returns the hosts that Consul has up on no network, and whose heartbeats matter. */
export const unreachableHosts = (
	hosts: ReadonlyMap<string, HostFacts>,
	world: Pick<World, 'stored'>,
): string[] =>
	[...hosts.values()].flatMap((facts) =>
		isUpNowhere(facts.vector) && !isKnownToBeDown(facts, world) ? [facts.host] : [],
	);

/** Whether any decision about these hosts depends on Nova's services. */
export function needsServices(hosts: ReadonlyMap<string, HostFacts>, world: World): boolean {
	return [...hosts.values()].some((facts) => {
		const { host, verdict, vector, incident } = facts;
		// The check `masakari` watches the heartbeats of a host that stays down after its evacuation.
		if (incident && isEvacuationOver(incident))
			return (
				!isUpNowhere(vector) ||
				isVerifyingForceDown(incident, world.now) ||
				phaseOf(facts.last) !== 'failed'
			);
		if (incident || hasRecoverOverride(world, host)) return true;
		// Otherwise that hold would outlast the heartbeats during a maintenance.
		if (isHeldBy(facts.last, 'heartbeat')) return true;
		const isFailed = verdict === 'recovery' || isUpNowhere(vector);
		return isFailed && (!isKnownToBeDown(facts, world) || isEvacuated(host, world.stored));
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

/** Whether Consul has the host up on no network, while its heartbeats show that it and its VMs run. */
export const runsUnseenByConsul = (facts: HostFacts, world: World): boolean =>
	!facts.incident && heartbeatHold(facts, world) !== null;

/** A Nova that is too slow for this cycle still answers the readers that wait for it (`refreshHeartbeats`). */
function areHeartbeatsCounted(host: string, world: SharedWorld): boolean {
	const { services, heartbeats, shared } = world;
	if (services?.ok) return heartbeats.has(host);
	if (services?.reason !== 'slow') return false;
	return heartbeats.has(host) || mayHaveBeenListed(host, world, shared.listedHashes());
}

/**
 * Whether it is too early to know that the gate `heartbeat` stays open. It takes two intervals,
 * because after an outage of Nova's message bus the hosts reconnect one by one.
 */
export const awaitsMissedHeartbeats = (facts: HostFacts, world: SharedWorld): boolean =>
	areHeartbeatsCounted(facts.host, world) &&
	shouldBeSilent(facts, world) &&
	!hasMissedHeartbeats(facts.host, world, 2);

/**
 * The gate `nova`. Masakari gives up after one retry, so a notification is wasted while Nova can move
 * no VM. A Nova that is only slow, refuses our credentials or has never answered holds no host. One
 * that was away stays so until it answers, if only to the patient check `masakari`.
 */
export function novaHold({ host }: HostFacts, world: SharedWorld): Cause | null {
	const { services, stored, shared } = world;
	if (services === null) return null;
	// Without its service, the gate `heartbeat` cannot protect the host either.
	if (
		services.ok &&
		!services.byHost.has(host) &&
		mayHaveBeenListed(host, world, shared.listedHashes())
	)
		return { kind: 'nova-omits-host' };
	if (services.ok)
		return hasNoOtherHostUp(host, services.byHost, shared.nova())
			? { kind: 'nova-has-no-host' }
			: null;
	const isAway =
		shared.controllersWithoutNova().includes(world.self) && storedHeartbeats(stored) !== undefined;
	return isAway ? { kind: 'nova-away', error: services.error } : null;
}

/** The gate `nova` also holds a fenced host of a storm while the fencing of another one fails (I20). */
export function destinationsHold(facts: HostFacts, context: PlanContext): Cause | null {
	const { incident } = facts;
	const { staying: names } = context.stormHoldEnds.failedDestinations;
	const isFenced = isFencedInStorm(incident) && incident?.fencing?.proven_at !== undefined;
	return isFenced && names.length > 0 && !isFailedDestination(facts, context)
		? { kind: 'nova-has-failed-hosts', names }
		: null;
}

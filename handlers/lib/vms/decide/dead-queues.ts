/**
 * Decides whose queues in RabbitMQ are deleted: a host that was reported or evacuated has none while it is
 * down (I25). It would otherwise carry out old requests when it boots, as `old-requests.ts` describes.
 * Only its nova-compute declares the queue again, so later requests are dropped too.
 *
 * A host that is only held, rebooting or drained keeps its queue. Its VMs are still its own, and a
 * dropped request would leave one of them stuck.
 */

import { isComputeAlive, sendsHeartbeats, servicesOf } from '../../decide/host/heartbeats.ts';
import { proofSourceOf } from '../../model/incident.ts';
import type { ComputeService } from '../../model/openstack.ts';
import type { HostFacts, Stored, World } from '../../model/world.ts';
import { noteOn } from './old-copies.ts';

export type QueueFacts = Pick<World, 'stored' | 'settings' | 'services' | 'heartbeats'>;

/** What stands in the way of deletions. `unseen` is null if RabbitMQ or Nova has not answered. */
export interface QueueTrouble {
	readonly listError: string | null;
	readonly unseen: readonly string[] | null;
	readonly undeleted: ReadonlyMap<string, string>;
}

/** Whether Consul has lost the host where its nova-compute would reach RabbitMQ. A lost snapshot shows nothing. */
function isDownInConsul(host: string, { stored, settings }: QueueFacts): boolean {
	const { heartbeatNetwork, networks } = settings;
	return (heartbeatNetwork ? [heartbeatNetwork] : networks).every((network) => {
		const snapshot = stored.snapshots[network]?.value;
		return snapshot !== undefined && snapshot.up[host] === undefined;
	});
}

/** Whether a reported host reads its queue no more. One that has only lost its storage, or is blocked, still does. */
function hasLeftItsQueue(host: string, facts: QueueFacts): boolean {
	const beats = facts.heartbeats.get(host);
	return isDownInConsul(host, facts) && !(beats && sendsHeartbeats(beats));
}

/** The same at its notification. Consul and Nova notice a power-off only after some seconds. */
export function hasLeftItsQueueWhenReported(
	{ host, incident }: HostFacts,
	facts: QueueFacts,
): boolean {
	const proof = incident && proofSourceOf(incident);
	return (!!proof && proof !== 'block') || hasLeftItsQueue(host, facts);
}

/** The note may be about an earlier installation of that host. */
const isEvacuatedByAnybody = (service: ComputeService, stored: Stored): boolean =>
	noteOn(service, stored)?.service === service.id;

/** Returns the names in Nova of the hosts that must have no queue now. */
export function hostsWithDeadQueues(facts: QueueFacts): string[] {
	const { stored, heartbeats } = facts;
	const services = new Map(servicesOf(facts.services));
	const reported = Object.entries(stored.incidents).flatMap(([host, { value }]) =>
		value.state === 'notified' && hasLeftItsQueue(host, facts)
			? (services.get(host)?.host ?? value.name)
			: [],
	);
	const evacuated = [...services].flatMap(([host, service]) =>
		isEvacuatedByAnybody(service, stored) &&
		!isComputeAlive(service, heartbeats.get(host)) &&
		isDownInConsul(host, facts)
			? service.host
			: [],
	);
	return [...new Set([...reported, ...evacuated])];
}

/**
 * Returns the hosts whose nova-compute runs, and so has a queue, but not among `visible`. For them, a
 * deletion would seem to work, because RabbitMQ answers the same for a queue that is elsewhere. So a
 * host of `unseenBefore`, in lower case, stays one when it dies.
 */
export const hostsWithUnseenQueues = (
	visible: ReadonlySet<string>,
	services: Iterable<readonly [host: string, service: ComputeService]>,
	isUpInConsul: (host: string) => boolean,
	unseenBefore: readonly string[] = [],
): string[] =>
	[...services].flatMap(([host, { host: name, isUp }]) => {
		const hasQueue = (isUp && isUpInConsul(host)) || unseenBefore.includes(name.toLowerCase());
		return hasQueue && !visible.has(name) ? name : [];
	});

/** The same by what KV shows of the hosts. One with an incident may have had its queue deleted. */
export const storedHostsWithUnseenQueues = (
	visible: ReadonlySet<string>,
	unseenBefore: readonly string[],
	{ stored, settings, services }: Omit<QueueFacts, 'heartbeats'>,
): string[] =>
	hostsWithUnseenQueues(
		visible,
		servicesOf(services),
		(host) =>
			stored.snapshots[settings.hub]?.value.up[host] !== undefined && !stored.incidents[host],
		unseenBefore,
	);

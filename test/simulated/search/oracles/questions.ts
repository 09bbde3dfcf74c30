/** Questions about the ground truth that several oracles ask. */

import type { Period } from '../world/history.ts';
import type { World } from '../world/world.ts';

export const isOnHold = ({ history }: World, host: string): boolean =>
	history('pause').isTrue || history('maintenance', host).isTrue;

/** Whether Nova was away or slow for any controller in the last seconds. */
export const wasNovaAway = ({ history, controllers }: World, seconds: number): boolean =>
	history('nova-away').was(seconds) ||
	history('nova-slow').was(seconds) ||
	controllers.some((name) => history('controller-loses-nova', name).was(seconds));

export const areAllClocksWrong = (world: World, isLeftOut = (_: string) => false): boolean =>
	world
		.workingControllers(['management', 'storage'])
		.every((name) => world.history('clock-wrong', name).isTrue || isLeftOut(name));

/** Returns the outages of a host that Consul could see. */
export const outagesOf = ({ history }: World, host: string): Period[] => [
	...history('without-disks', host).periods,
	...history('agent-unreachable', host).periods,
];

/** Returns when the host may count as having failed. One that is held for its heartbeats does when Nova gives it up. */
export function failureTimesOf(world: World, host: string): number[] {
	const { periods } = world.history('agent-unreachable', host);
	return outagesOf(world, host).flatMap(({ from }) =>
		periods.some((lost) => lost.from < from && from < lost.to)
			? [from, from + world.nova.downSeconds]
			: [from],
	);
}

/** Whether the host's fence agent reaches another host, or another host's agent reaches this one. */
export const hasWrongBmc = ({ cloud }: World, host: string): boolean =>
	[...cloud.power.wrongBmcs].some((pair) => pair.includes(host));

/** Gossip takes up to this long to detect a failure. */
export const maxDetectionSeconds = 13;

/** Returns when the controllers could first observe a failure that began at this time. */
export const observedAt = ({ history }: World, at: number): number =>
	Math.max(
		at,
		history('quorum').periods.find(({ to }) => to > at + maxDetectionSeconds)?.from ?? at,
	);

/** Returns when an outage began for gossip, which does not notice a link that is up for a few seconds. */
export const unbrokenSince = (periods: readonly Period[], at: number): number =>
	periods.reduceRight(
		(since, { from, to }) => (since - to < 15 ? Math.min(from, since) : since),
		at,
	);

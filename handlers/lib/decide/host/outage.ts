/**
 * How long an outage must last before the host is recovered, and whether two observations show the
 * same outage.
 *
 * On each network an outage is identified by the catalog index of the write that made the host's
 * `serfHealth` check critical. Consul's leader writes that check only when it changes, so an equal
 * index means the same outage, however far apart the two reads are.
 */

import { isUpNowhere, type Vector } from '../../model/health.ts';
import { verdictIfUp } from '../../model/matrix.ts';
import type { Settings } from '../../model/settings.ts';
import type { HostState, NetworkOutage } from '../../model/view.ts';
import type { HostFacts, World } from '../../model/world.ts';
import { vectorWithUpFromPeers } from './vote.ts';

// The grace period

/**
 * The grace period of a failed host that still shows a sign of life is this many times the setting
 * `confirm`: 60 s with the default of 15 s. It is that long because a restarting switch port, a
 * moved cable or a NIC reset can interrupt one network for up to 50 s.
 */
export const signOfLifeFactor = 4;

/**
 * Returns how long a host with this health on each network must stay failed before it is recovered.
 * For a host that is up nowhere, that is the setting `grace_period`, else `confirm` if the operator
 * has set it, else the default `timers.unreachableGrace`.
 *
 * Only monitored networks that a controller can query count. So a host that loses the last of those
 * looks as if it had crashed, and gets the shorter period. If the management network is not monitored,
 * such a host may still send heartbeats, and Nova then evacuates it only after a power-off.
 */
export function gracePeriodMs(vector: Vector, settings: Settings): number {
	const { confirmMs, unreachableGraceMs = confirmMs } = settings;
	const unreachableMs = settings.gracePeriodMs ?? unreachableGraceMs;
	return isUpNowhere(vector) ? unreachableMs : signOfLifeFactor * confirmMs;
}

/** Whether the host's kernel accepts the connection of a probe, although no agent answers it. */
export const acceptsConnections = (host: string, { probes }: Pick<World, 'probes'>): boolean =>
	Object.values(probes).some((results) => results.get(host) === 'accepted');

/**
 * Returns the grace period of a failed host, given all its signs of life: a network on which it is
 * up, or a kernel that accepts connections. On a network that only other controllers can read, the
 * host counts as up if the stored snapshot has it up.
 */
export const hostGracePeriodMs = (facts: HostFacts, world: World): number =>
	acceptsConnections(facts.host, world)
		? Math.max(
				signOfLifeFactor * world.settings.confirmMs,
				gracePeriodMs(facts.vector, world.settings),
			)
		: gracePeriodMs(vectorWithUpFromPeers(facts, world), world.settings);

/**
 * Whether the controllers' agents that we install are tuned to detect a failure in half the usual
 * time, so that a host without power is recovered sooner. That needs the fencing mode `power-off`.
 * It also needs `confirm` to be unset, which `unreachableGraceMs` shows: an operator who has chosen
 * a value has assumed Consul's default timing.
 */
export const hasFastGossip = ({ unreachableGraceMs, fencing }: Settings): boolean =>
	fencing.mode === 'power-off' && unreachableGraceMs !== undefined;

// The identity of an outage

type Outages = HostState['outages'];

/**
 * Returns the catalog index of the host's outage on each network where it is not up. If a network
 * cannot show an index now, as when it is unreadable, its entry from `previous` is kept, unless
 * that is `regained`.
 */
export function outageIndexes(
	{ host, vector }: Pick<HostFacts, 'host' | 'vector'>,
	{ reads }: Pick<World, 'reads'>,
	previous: Outages = {},
): Outages {
	const indexes: Record<string, NetworkOutage> = {};
	for (const [network, health] of Object.entries(vector)) {
		const reading = reads[network];
		const node = reading?.ok ? reading.nodes.get(host) : undefined;
		const currentIndex = health === 'down' ? node?.checkIndex : undefined;
		const index = currentIndex ?? previous[network];
		if (health !== 'up' && index && index !== 'regained') indexes[network] = index;
	}
	return indexes;
}

/** Returns only those outages that an index identifies. */
export const outagesWithIndex = (outages: Outages): Record<string, number> =>
	Object.fromEntries(
		Object.entries(outages).filter(
			(entry): entry is [string, number] => typeof entry[1] === 'number',
		),
	);

/**
 * Whether the host has been healthy between two observations, and has then failed anew. A network
 * whose index differs from `previous` must have been up in between. The outage is new if the host
 * would need no recovery with those networks up.
 */
export function isNewOutage(
	{ vector }: Pick<HostFacts, 'vector'>,
	current: Outages,
	previous: Outages,
	{ settings }: Pick<World, 'settings'>,
): boolean {
	const newlyLost = Object.keys(current).filter((n) => current[n] !== previous[n]);
	return newlyLost.length > 0 && verdictIfUp(settings.matrix, vector, newlyLost) === 'none';
}

/**
 * Whether the host was up, in the last cycle or since, on any network that it has lost in
 * `current`. A network whose entry has changed shows that, unless its last entry was `undated`: the
 * host was not up there, and only the index was missing.
 */
export const wasReachableSinceLastCycle = (current: Outages, last: HostState): boolean =>
	Object.keys(current).some((n) => last.outages[n] !== 'undated' && last.outages[n] !== current[n]);

/** Whether this network's catalog has reported the host down, and not up since. */
export const hasCatalogOutageOn = (network: string, { outages }: HostState): boolean =>
	typeof outages[network] === 'number';

/** Returns the networks of an earlier outage, each marked as regained. */
export const markAllRegained = (outage: Outages): Outages =>
	Object.fromEntries(Object.keys(outage).map((network) => [network, 'regained']));

/** Returns an entry for each network where the host is not up: its index, or else `undated`. */
export function withMissingIndexesMarked(outage: Outages, vector: Vector): Outages {
	const notUp = Object.keys(vector).filter((network) => vector[network] !== 'up');
	return Object.fromEntries(notUp.map((network) => [network, outage[network] ?? 'undated']));
}

/** Which outage a host is in, network by network, and how long it has to last before the host is recovered. */

import { isUnreachable, type Vector } from '../../model/health.ts';
import type { HostState } from '../../model/kv.ts';
import { verdictIfUp } from '../../model/matrix.ts';
import type { Settings } from '../../model/settings.ts';
import type { HostFacts, World } from '../../model/world.ts';

/** A port that starts anew, a moved cable or a NIC that resets takes up to 50 s: four times the default of `confirm`. */
const livingTimes = 4;

/** How long the matrix has to want a host recovered, ms. A living host is given more time than a silent one. */
export const gracePeriodMs = (
	vector: Vector,
	{ confirmMs, silentMs = confirmMs }: Settings,
): number => (isUnreachable(vector) ? silentMs : livingTimes * confirmMs);

/**
 * Whether the controllers' agents are set to notice a death in half the time. That goes with `silentMs`, which is chosen
 * for it: a host has to be gone for 13 s in all. An operator's own `confirm` counts on Consul's usual times.
 */
export const hasFastGossip = ({ silentMs }: Settings): boolean => silentMs !== undefined;

/**
 * Marks in place of a catalog's index, since 0.2.0 refuses a view with further keys. `regained`: the host lost this network
 * minutes ago, and has it again. `undated`: the host is not up there, and the catalog does not say since when.
 */
const [regained, undated] = [0, 1];

/** Whether the catalog of this network has called the host dead, and has not taken that back. */
export const hasFailedOn = (network: string, { outage }: Pick<HostState, 'outage'>): boolean =>
	(outage[network] ?? regained) > undated;

/** The networks of an earlier outage, all marked as regained. */
export const allRegained = (before: HostState['outage']): HostState['outage'] =>
	Object.fromEntries(Object.keys(before).map((network) => [network, regained]));

/** The outage with a mark for each other network on which the host is not up. */
export function withUndated(outage: HostState['outage'], vector: Vector): HostState['outage'] {
	const away = Object.keys(vector).filter((network) => vector[network] !== 'up');
	return Object.fromEntries(away.map((network) => [network, outage[network] || undated]));
}

/** Whether a host has spoken on any of these networks since the last look, or at that look. */
export const wasReachable = (now: HostState['outage'], last: HostState): boolean =>
	Object.keys(now).some((n) => last.outage[n] !== undated && last.outage[n] !== now[n]);

/**
 * By network on which the host is down, or was when that could last be told, the index of the write that made its
 * serfHealth critical. Consul's leader writes it at no other time, so the same index is the same outage, however far
 * apart the reads.
 */
export function outageOf(
	{ host, vector }: Pick<HostFacts, 'host' | 'vector'>,
	{ reads }: Pick<World, 'reads'>,
	before: HostState['outage'] = {},
): HostState['outage'] {
	const indexes: Record<string, number> = {};
	for (const [network, health] of Object.entries(vector)) {
		const reading = reads[network];
		const node = reading?.ok ? reading.nodes.get(host) : undefined;
		const index = (health === 'down' ? node?.checkIndex : undefined) ?? before[network];
		if (health !== 'up' && index) indexes[network] = index;
	}
	return indexes;
}

/** Whether the outages that began since then are what the verdict rests on: the host was up in between. */
export function isNewOutage(
	{ vector }: Pick<HostFacts, 'vector'>,
	now: HostState['outage'],
	before: HostState['outage'],
	{ settings }: Pick<World, 'settings'>,
): boolean {
	const fresh = Object.keys(now).filter((network) => now[network] !== before[network]);
	return fresh.length > 0 && verdictIfUp(settings.matrix, vector, fresh) === 'none';
}

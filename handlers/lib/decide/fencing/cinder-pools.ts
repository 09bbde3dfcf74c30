/**
 * Decides what Cinder's backends mean for fencing. Ceph's blocklist stops no write to any other backend (I13),
 * and a host that serves volumes from its own disks takes them along when it is powered off.
 *
 * Cinder's scheduler lists only the backends whose service is up and enabled, and has reported since the
 * scheduler's start. The volumes of the others stay attached. So a backend that leaves the list is
 * remembered, until an operator deletes the record.
 */

import type { EpochMs } from '../../base/time.ts';
import { reasons } from '../../messages/reasons.ts';
import { shorten } from '../../messages/text.ts';
import { type CinderPools, cinderPoolsKey, type PoolsReading } from '../../model/cinder.ts';
import type { Cause } from '../../model/hold.ts';
import { needsPools } from '../../model/settings.ts';
import { ageOfPoolList, poolsDoubt } from '../../model/stored-pools.ts';
import { timersMs } from '../../model/timers.ts';
import { type HostFacts, isSameJson, type World } from '../../model/world.ts';

const backendOf = (pool: string): string => pool.split('#', 1)[0] ?? pool;

/** Returns the record after a reading, or null if none is needed. An unchanged one is returned as it is. */
export function withPoolsReading(
	before: CinderPools | null,
	reading: PoolsReading,
	now: EpochMs,
): CinderPools | null {
	const pools = (reading.ok && reading.pools) || [];
	const listed = new Set(pools.map(({ name }) => backendOf(name)));
	const entries = [
		...Object.entries(before?.others ?? {}).filter(([backend]) => !listed.has(backend)),
		...pools
			.filter(({ protocol }) => protocol.toLowerCase() !== 'ceph')
			.map(({ name, ...backend }) => [backendOf(name), backend] as const),
	];
	const others = Object.fromEntries(entries.sort(([a], [b]) => (a < b ? -1 : 1)));
	const mayHaveCinder = !reading.ok || reading.pools !== null;
	if (!mayHaveCinder && entries.length === 0) return null;
	const { listed_at, error: _, ...rest }: CinderPools = before ?? { version: 1, others };
	// A controller that cannot read Cinder says nothing while another one can.
	const isFresh = ageOfPoolList(before, now) < timersMs.poolListLifetime / 3;
	const failure = reading.ok ? reasons.noPoolListed : shorten(reading.error, 200);
	const dates =
		pools.length > 0 || isFresh
			? { listed_at: isFresh ? (listed_at ?? now) : now }
			: { ...(listed_at !== undefined && { listed_at }), error: failure };
	const after = { ...rest, others, ...(mayHaveCinder && dates) };
	return isSameJson(before, after) ? before : after;
}

/** Returns why a block in Ceph would not stop all writes to volumes, or null. */
export function poolsObjection(world: Pick<World, 'stored' | 'now'>): string | null {
	const doubt = poolsDoubt(world);
	if (doubt === null) return null;
	return 'error' in doubt ? reasons.poolsUnknown(doubt.error) : reasons.poolNotCeph(doubt.backends);
}

/** One name may have a domain that the other lacks. In doubt a host is held. */
const isSameMachine = (a: string, b: string): boolean =>
	a === b || a.startsWith(`${b}.`) || b.startsWith(`${a}.`);

/** The cause of the gate `disks` for a host that serves volumes. While no pool is known, it holds no host. */
export function servedVolumesHold(
	{ host }: Pick<HostFacts, 'host'>,
	{ settings, stored, masakari }: World,
): Cause | null {
	const others = stored.annotations.pools[cinderPoolsKey]?.value.others;
	if (others === undefined || !needsPools(settings)) return null;
	const inNova = (masakari?.ok && masakari.hosts.get(host)?.name.toLowerCase()) || host;
	const isHost = (name = '') =>
		[host, inNova].some((own) => isSameMachine(own, name.toLowerCase()));
	// A container may have a name of its own, and its service is then usually named after the host.
	const [backend] =
		Object.entries(others).find(
			([name, { server }]) => server !== undefined && [server, name.split('@', 1)[0]].some(isHost),
		) ?? [];
	return backend === undefined ? null : { kind: 'serves-volumes', backend };
}

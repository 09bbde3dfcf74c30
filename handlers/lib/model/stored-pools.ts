/** What the record of Cinder's pools shows at a given time. `decide/fencing/cinder-pools.ts` says how it is kept. */

import type { EpochMs } from '../base/time.ts';
import {
	backendOf,
	type CinderPools,
	cinderPoolsKey,
	isListed,
	type ListedPool,
	type PoolsDoubt,
	type PoolsReading,
} from './cinder.ts';
import type { Cause } from './hold.ts';
import { mayBeOneHost } from './names.ts';
import { needsPools } from './settings.ts';
import { timersMs } from './timers.ts';
import type { HostFacts, World } from './world.ts';

const isCeph = ({ protocol }: ListedPool): boolean => protocol.toLowerCase() === 'ceph';

/** Returns what is known of each backend after a reading. */
export function backendsAfter(before: CinderPools | null, reading: PoolsReading) {
	const all = (reading.ok && reading.pools) || [];
	const pools = all.filter(isListed);
	const listed = new Set(pools.map(({ name }) => backendOf(name)));
	const merge = <T>(last: Readonly<Record<string, T>>, current: (readonly [string, T])[]) => {
		const remembered = Object.entries(last).filter(([name]) => !listed.has(backendOf(name)));
		return Object.fromEntries([...remembered, ...current].sort(([a], [b]) => (a < b ? -1 : 1)));
	};
	const others = merge(
		before?.others ?? {},
		pools
			.filter((pool) => !isCeph(pool))
			.map(({ name, protocol, server }) => [
				backendOf(name),
				{ protocol, ...(server && { server }) },
			]),
	);
	const fsids = merge(
		before?.fsids ?? {},
		pools.filter(isCeph).map(({ name, fsid = '' }) => [name, fsid]),
	);
	const known = new Set([...Object.keys(others), ...Object.keys(fsids).map(backendOf)]);
	// An unknown backend ends only with a list of services that lacks it, or once it shows a pool.
	const hasServices = reading.ok && reading.pools !== null && reading.servicesError === undefined;
	const backends = hasServices ? all.map(({ name }) => backendOf(name)) : before?.unknown;
	return { others, fsids, unknown: [...new Set(backends).difference(known)].sort() };
}

export const ageOfPoolList = (listedAt: EpochMs | undefined, now: EpochMs): number =>
	Math.abs(now - (listedAt ?? -Infinity));

/**
 * Returns null if all volumes are in the Ceph cluster `fsid`, which has the blocklist.
 *
 * What no check has tried to read yet raises no doubt, or each installation and upgrade would begin with an
 * alert: the record, its `fsids`, and the blocklist's `fsid`. A block never lacks any of them, because it
 * asks Ceph and Cinder first.
 */
export function poolsDoubt(
	{ stored, now }: Pick<World, 'stored' | 'now'>,
	fsid: string | undefined,
): PoolsDoubt | null {
	const record = stored.annotations.pools[cinderPoolsKey]?.value;
	if (record === undefined) {
		const malformed = stored.unreadable.find(({ key }) => key.startsWith('pools/'));
		return malformed ? { error: `${malformed.key}: ${malformed.error}` } : null;
	}
	const inCeph = Object.entries(record.fsids ?? {});
	const backends = [
		...Object.entries(record.others).map(([name, { protocol }]) => `${name} (${protocol})`),
		...inCeph
			.filter(([, own]) => own && fsid !== undefined && own !== fsid)
			.map(([pool, own]) => `${backendOf(pool)} (Ceph cluster ${own})`),
	];
	if (backends.length > 0) return { backends };
	const readAt = record.fsids ? record.complete_at : record.listed_at;
	const isCurrent = ageOfPoolList(readAt, now) <= timersMs.poolListLifetime;
	if (!isCurrent) return { error: record.error ?? 'no controller has asked Cinder lately' };
	if (record.unknown?.length) return { unknown: record.unknown };
	const [withoutFsid] = inCeph.find(([, own]) => !own) ?? [];
	return withoutFsid ? { error: `the pool ${withoutFsid} does not name its Ceph cluster` } : null;
}

/** Whether Cinder has ever listed a pool. Until then, no host is known to serve volumes. */
export const werePoolsListed = ({ annotations }: World['stored']): boolean =>
	annotations.pools[cinderPoolsKey]?.value.listed_at !== undefined;

/**
 * The cause of the gate `disks` for a host that serves volumes, or that has the service of a backend of unknown
 * kind. While Cinder has shown no backend, it holds no host.
 */
export function servedVolumesHold({ host }: Pick<HostFacts, 'host'>, world: World): Cause | null {
	const record = world.stored.annotations.pools[cinderPoolsKey]?.value;
	return record && needsPools(world.settings) ? servedVolumesIn(record, host, world) : null;
}

/** The same by any record of the pools. */
export function servedVolumesIn(
	record: Pick<CinderPools, 'others' | 'unknown'>,
	host: string,
	{ masakari }: World,
): Cause | null {
	const inNova = (masakari?.ok && masakari.hosts.get(host)?.name.toLowerCase()) || host;
	// One name may have a domain that the other lacks. In doubt a host is held.
	const isHost = (name = '') => [host, inNova].some((own) => mayBeOneHost(own, name.toLowerCase()));
	// A container may have a name of its own, and its service is then usually named after the host.
	const hasService = (backend: string) => isHost(backend.split('@', 1)[0]);
	const [backend] =
		Object.entries(record.others).find(
			([name, { server }]) => server !== undefined && (isHost(server) || hasService(name)),
		) ?? [];
	if (backend !== undefined) return { kind: 'serves-volumes', backend };
	const unknown = record.unknown?.find(hasService);
	return unknown ? { kind: 'serves-volumes', backend: unknown, isUnknown: true } : null;
}

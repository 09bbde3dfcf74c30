/** Reads the lists of the VMs that must run, for `vms`, `restart-vms`, `explain` and `acknowledge`. */

import type { Context } from '../../context.ts';
import { runsUnseenByConsul } from '../../decide/gates/nova.ts';
import { evaluateHost, evaluateHosts } from '../../decide/host/evaluate.ts';
import { hasMissedHeartbeats } from '../../decide/host/heartbeats.ts';
import { mapWithLimit } from '../../model/selection.ts';
import { isAcknowledged, vmLists } from '../../model/stored-vm-lists.ts';
import { downVmsOf, type ListedVm, mayChange, type VmList } from '../../model/vm-list.ts';
import type { HostFacts, World } from '../../model/world.ts';
import { currentVmList } from '../decide/lifecycle.ts';
import type { VmReading } from '../decide/reading.ts';
import { readVmList } from '../track/update-vm-list.ts';

/** A host's list. Without a `reading` it is the stored one, and `error` says why if Nova has failed. */
export interface HostVms {
	readonly facts: HostFacts;
	readonly list: VmList;
	readonly isAcknowledged: boolean;
	/** Only Consul has lost the host, so the VMs that are left on it probably run. */
	readonly sendsHeartbeats: boolean;
	readonly reading?: VmReading;
	readonly error?: string;
}

/** The monitor finds no lock if it may not read action logs, so a command searches again. */
const withLocksToSearch = ({ locked, ...list }: VmList): VmList => ({
	...list,
	...(locked?.[0] && { locked }),
});

/** Returns the lists of these hosts, by default of all, as they are before Nova is read. */
export function storedHostVms(world: World, hosts?: readonly string[]): HostVms[] {
	const { stored } = world;
	const names = hosts ?? [...evaluateHosts(world).keys(), ...vmLists(stored).map(([host]) => host)];
	return [...new Set(names)].sort().flatMap((host) => {
		const facts = evaluateHost(host, world);
		const current = currentVmList(facts, world);
		const list = current && withLocksToSearch(current);
		// The gate stays closed until Nova has the host down, which may take minutes longer.
		const sendsHeartbeats = runsUnseenByConsul(facts, world) && !hasMissedHeartbeats(host, world);
		return list
			? [{ facts, list, isAcknowledged: isAcknowledged(host, list, stored), sendsHeartbeats }]
			: [];
	});
}

/** The reading of one host makes up to eight requests at once. */
export const maxHostsAtOnce = 4;

/**
 * Brings lists up to date with Nova, and stores nothing. A host whose turn comes after
 * `limitSeconds` keeps its stored list.
 */
export function withFreshReadings(
	all: readonly HostVms[],
	world: World,
	context: Context,
	limitSeconds: number,
): Promise<HostVms[]> {
	const requestStartDeadline = context.clock.uptime() + limitSeconds;
	return mapWithLimit(all, maxHostsAtOnce, async (one) => {
		const { list } = one;
		if (one.isAcknowledged || (list.back_at !== undefined && !mayChange(list))) return one;
		if (context.clock.uptime() > requestStartDeadline) return { ...one, error: 'Nova is too slow' };
		const read = await readVmList(one, world, { ...context, requestStartDeadline });
		if (read === null) return { ...one, error: 'hostmonitor has no credentials for Nova' };
		const { reading } = read;
		return reading.ok
			? { ...one, list: read.list, reading: reading.value }
			: { ...one, error: reading.error };
	});
}

export interface DownVm {
	readonly vm: ListedVm;
	readonly of: HostVms;
}

/** Returns each VM that is down once. One that has moved to another failed host is on two lists. */
export function downVmsIn(all: readonly HostVms[]): DownVm[] {
	const byId = new Map<string, DownVm>();
	for (const of of all.filter((one) => !one.isAcknowledged))
		for (const vm of downVmsOf(of.list))
			if (!(of.sendsHeartbeats && vm.state === 'left') && (!byId.has(vm.id) || !vm.on))
				byId.set(vm.id, { vm, of });
	return [...byId.values()];
}

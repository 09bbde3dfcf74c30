/** Pairs each list of the VMs that must run with its host, and finds the VMs that are down. */

import { runsUnseenByConsul } from '../../decide/gates/nova.ts';
import { evaluateHost, evaluateHosts } from '../../decide/host/evaluate.ts';
import { hasMissedHeartbeats } from '../../decide/host/heartbeats.ts';
import { isAcknowledged, vmLists } from '../../model/stored-vm-lists.ts';
import { downVmsOf, type ListedVm, type VmList } from '../../model/vm-list.ts';
import type { HostFacts, World } from '../../model/world.ts';
import { currentVmList } from './lifecycle.ts';
import type { VmReading } from './reading.ts';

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

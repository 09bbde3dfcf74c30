/** Reads the lists of the VMs that must run, for `vms`, `restart-vms`, `explain` and `acknowledge`. */

import { readVmList } from '#core/act/update-vm-list.ts';
import type { Context } from '#core/context.ts';
import { evaluateHost, evaluateHosts } from '#core/decide/host/evaluate.ts';
import { lostAtMs, recoveryProblem } from '#core/decide/recovery/problems.ts';
import { currentVmList } from '#core/decide/vms/lifecycle.ts';
import type { VmReading } from '#core/decide/vms/states.ts';
import { mapWithLimit } from '#core/model/selection.ts';
import { isAcknowledged, vmLists } from '#core/model/stored-vm-lists.ts';
import {
	awaitsListing,
	downVmsOf,
	isUnsettled,
	type ListedVm,
	type VmList,
} from '#core/model/vm-list.ts';
import type { HostFacts, World } from '#core/model/world.ts';

/** A host's list. Without a `reading` it is the stored one, and `error` says why if Nova has failed. */
export interface HostVms {
	readonly facts: HostFacts;
	readonly list: VmList;
	readonly isAcknowledged: boolean;
	readonly reading?: VmReading;
	readonly error?: string;
}

/**
 * What Masakari does about a host's current outage. `lost`: its engine has dropped the recovery, as
 * it does when it is restarted.
 */
export type MasakariProgress = 'not-notified' | 'working' | 'finished' | 'given-up' | 'lost';

export function masakariProgressOf({ host, incident }: HostFacts, world: World): MasakariProgress {
	if (incident?.state !== 'notified') return 'not-notified';
	const { masakari_status: status } = incident;
	if (status === 'finished') return status;
	if (status === 'failed' || status === 'ignored') return 'given-up';
	// A notification that is `new` or in `error` is taken up as soon as an engine runs.
	const problem = recoveryProblem(incident, world.now, lostAtMs(host, world));
	return status === 'running' && problem === 'stalled' ? 'lost' : 'working';
}

/** Returns the lists of these hosts, by default of all, as they are before Nova is read. */
export function storedHostVms(world: World, hosts?: readonly string[]): HostVms[] {
	const { stored } = world;
	const names = hosts ?? [...evaluateHosts(world).keys(), ...vmLists(stored).map(([host]) => host)];
	return [...new Set(names)].sort().flatMap((host) => {
		const facts = evaluateHost(host, world);
		const list = currentVmList(facts, world);
		return list ? [{ facts, list, isAcknowledged: isAcknowledged(host, list, stored) }] : [];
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
		const mayChange =
			awaitsListing(list) || list.back_at === undefined || list.vms?.some(isUnsettled);
		if (one.isAcknowledged || !mayChange) return one;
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
			if (!byId.has(vm.id) || !vm.on) byId.set(vm.id, { vm, of });
	return [...byId.values()];
}

/**
 * `start_vms: auto`: decides which VMs hostmonitor starts on a host that has crashed and is back (I21).
 * It starts a VM only where Nova has it, and evacuates none.
 */

import type { EpochMs } from '../../base/time.ts';
import type { EarlyReturn } from '../../model/annotations.ts';
import { isEvacuationOver } from '../../model/incident.ts';
import type { Entry } from '../../model/kv.ts';
import { isAcknowledged, recoveryOf, recoverySince } from '../../model/stored-vm-lists.ts';
import { timersMs } from '../../model/timers.ts';
import {
	isHitByFailure,
	type ListedVm,
	openOverlapsOf,
	type StartObjection,
	type VmList,
} from '../../model/vm-list.ts';
import { type HostFacts, pausesInForce, type Stored, type World } from '../../model/world.ts';

const maxTries = 3;
/** VMs that all boot at once would overload their host and its storage. */
const maxStartsAtOnce = 10;

/**
 * Whether an alert says that an evacuated host has run again, so that it may have old copies of its
 * VMs. Those VMs may have moved to any host, so no host's VMs are started meanwhile.
 */
function mayAnyHostRunOldCopies(stored: Stored): boolean {
	const { annotations } = stored;
	const isOpen = ([host, { value }]: readonly [string, Entry<EarlyReturn>]) =>
		!value.acknowledged && !recoverySince(value.opened_at, host, stored)?.record.served_at;
	return (
		Object.keys(annotations['old-copies']).length > 0 ||
		Object.entries(annotations['early-return']).some(isOpen)
	);
}

function objectionToHost(facts: HostFacts, list: VmList, world: World): StartObjection | null {
	const { host, vector, maintenance, incident } = facts;
	const { settings, stored } = world;
	if (settings.mode === 'observe') return 'observes';
	if (pausesInForce(world).length > 0) return 'paused';
	if (maintenance) return 'maintenance';
	const isHealthy = Object.values(vector).every((health) => health === 'up');
	if (!isHealthy || incident || list.back_at === undefined) return 'unhealthy';
	if (stored.annotations.blocked[host]) return 'blocked';
	const record = recoveryOf(host, list, stored)?.record;
	if (record?.nova && !record.served_at) return 'forced-down';
	// We have not notified Masakari, and yet the host is disabled in Nova. So an operator is working
	// on it, or another monitor has begun an evacuation.
	if (list.is_disabled && record?.state !== 'notified') return 'disabled';
	if (mayAnyHostRunOldCopies(stored) || openOverlapsOf(list).length > 0) return 'old-copies';
	// The host has crashed soon after we started its VMs. One of those VMs may be the cause.
	const { at, started_at = -Infinity } = list;
	if (started_at < at && at - started_at < timersMs.repeatedCrash) return 'crashed-again';
	// This objection comes last, because it is the only one that ends without an operator.
	if (record?.state === 'notified' && !isEvacuationOver(record)) return 'evacuating';
	return null;
}

function objectionToVm(vm: ListedVm, list: VmList): StartObjection | null {
	const { status, on, is_stopped_by_nova, tries = 0 } = vm;
	if (status !== 'SHUTOFF') return 'needs-repair';
	if (on || !is_stopped_by_nova || !isHitByFailure(vm, list)) return 'cause-unknown';
	return tries >= maxTries ? 'tries-used-up' : null;
}

const stoppedVmsOf = ({ vms = [] }: VmList) => vms.filter(({ state }) => state === 'stopped');

/** Returns the stopped VMs of the host that are left to an operator, each with the reason. */
export function startObjections(facts: HostFacts, list: VmList, world: World) {
	const toHost = objectionToHost(facts, list, world);
	return stoppedVmsOf(list).flatMap((vm) => {
		const objection =
			toHost && toHost !== 'evacuating' ? toHost : (objectionToVm(vm, list) ?? toHost);
		return objection ? [{ vm, objection }] : [];
	});
}

/** Returns the VMs to start now, first those with the fewest tries. */
export function vmsToStart(facts: HostFacts, list: VmList, world: World): ListedVm[] {
	if (!world.settings.startsVms) return [];
	const vms = stoppedVmsOf(list).filter((vm) => objectionToVm(vm, list) === null);
	if (vms.length === 0 || objectionToHost(facts, list, world)) return [];
	if (isAcknowledged(facts.host, list, world.stored)) return [];
	return vms.sort((a, b) => (a.tries ?? 0) - (b.tries ?? 0)).slice(0, maxStartsAtOnce);
}

/** Returns the list to store before Nova is asked to start these VMs. */
export function withStartsBegun(list: VmList, vms: readonly ListedVm[], now: EpochMs): VmList {
	const tried = (vm: ListedVm): ListedVm =>
		vms.includes(vm) ? { ...vm, state: 'starting', tries: (vm.tries ?? 0) + 1, tried_at: now } : vm;
	return { ...list, vms: (list.vms ?? []).map(tried), started_at: now };
}

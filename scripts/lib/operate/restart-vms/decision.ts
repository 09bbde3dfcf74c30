/** Decides what `restart-vms` does with one VM that is down. No rule may let a VM run twice. */

import { isOpenEvacuation } from '#core/decide/vms/evacuations.ts';
import type { ComputeService, Evacuation, Vm } from '#core/model/openstack.ts';
import type { ListedVm } from '#core/model/vm-list.ts';
import type { HostFacts, Stored } from '#core/model/world.ts';
import type { MasakariProgress } from '../vms/down-vms.ts';

/**
 * - `out-of-service`: it is up, but blocked in Ceph or forced down in Nova.
 * - `unready`: it is up, but not on all networks, not in Nova, or its incident is still open.
 */
export type HostCondition = 'healthy' | 'out-of-service' | 'unready' | 'failed';

export function conditionOf(
	{ host, verdict, vector, incident }: HostFacts,
	service: ComputeService | undefined,
	{ annotations }: Stored,
): HostCondition {
	if (verdict !== 'none') return 'failed';
	if (annotations.blocked[host] || service?.isForcedDown) return 'out-of-service';
	const hasLostNetwork = Object.values(vector).includes('down');
	return service?.isUp && !incident && !hasLostNetwork ? 'healthy' : 'unready';
}

export interface VmCase {
	readonly state: ListedVm['state'];
	/** As Nova has just shown it. */
	readonly vm: Pick<Vm, 'status' | 'task'> | undefined;
	/** Whether it has left the failed host. */
	readonly hasMoved: boolean;
	/** The condition of the host on which Nova has it. */
	readonly host: HostCondition;
	/** Its newest evacuation from the failed host in this outage. */
	readonly evacuation: Evacuation | undefined;
	/** A host that is up has not removed its copy from an earlier evacuation. */
	readonly hasLiveOldCopy: boolean;
	readonly masakari: MasakariProgress;
	/** False if Masakari evacuates only marked VMs, and this one has no mark. */
	readonly isWanted: boolean;
	/** Whether the failed host is off or blocked now. */
	readonly isFenced: boolean;
}

export type Obstacle =
	| 'unknown'
	| 'moving'
	| 'busy'
	| 'old-copy'
	| Exclude<HostCondition, 'healthy'>
	| 'not-notified'
	| 'masakari-works'
	| 'skipped'
	| 'unfenced';

export type Decision =
	| { readonly kind: 'start' | 'evacuate' }
	| { readonly kind: 'leave'; readonly obstacle: Obstacle };

const leave = (obstacle: Obstacle): Decision => ({ kind: 'leave', obstacle });

/** A pending evacuation forbids no start, because Nova refuses to evacuate a host that is up. */
function decideStart({ state, hasMoved, host, evacuation, isFenced }: VmCase): Decision {
	if (host !== 'healthy') return leave(host);
	if (state !== 'stopped') return leave('unknown');
	// Its old host removes the copy only when nova-compute starts, and then completes the record.
	const mayRunOnOldHost = hasMoved && evacuation && evacuation.status !== 'completed';
	return mayRunOnOldHost && !isFenced ? leave('unfenced') : { kind: 'start' };
}

function decideEvacuation({ masakari, evacuation, isWanted, isFenced }: VmCase): Decision {
	if (masakari === 'not-notified') return leave('not-notified');
	if (masakari === 'working') return leave('masakari-works');
	// Masakari can finish although Nova has failed to move a VM. It has not skipped that one.
	const wasTried = evacuation?.status === 'error' || evacuation?.status === 'failed';
	if (!isWanted || (masakari === 'finished' && !wasTried)) return leave('skipped');
	return isFenced ? { kind: 'evacuate' } : leave('unfenced');
}

export function decideRestart(one: VmCase): Decision {
	const { state, vm, hasMoved, host, evacuation, hasLiveOldCopy } = one;
	if (vm === undefined || vm.status === 'UNKNOWN') return leave('unknown');
	if (state === 'moving' || (evacuation && isOpenEvacuation(evacuation))) return leave('moving');
	if (state === 'starting' || vm.task) return leave('busy');
	if (hasLiveOldCopy) return leave('old-copy');
	return host === 'failed' && !hasMoved ? decideEvacuation(one) : decideStart(one);
}

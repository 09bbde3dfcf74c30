/** Decides whether one VM that is down is started or evacuated. No rule may let a VM run twice. */

import { hasFailed } from '#core/decide/vms/evacuations.ts';
import type { ComputeService, Evacuation, Vm } from '#core/model/openstack.ts';
import { isInMigration, vmConditionOf } from '#core/model/vm-condition.ts';
import type { ListedVm } from '#core/model/vm-list.ts';
import type { HostFacts, Stored } from '#core/model/world.ts';
import type { MasakariProgress } from './masakari-work.ts';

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
	readonly vm: Pick<Vm, 'status' | 'task' | 'power' | 'isLocked'> | undefined;
	/** Whether it has left the failed host. */
	readonly hasMoved: boolean;
	/** The condition of the host on which Nova has it. */
	readonly host: HostCondition;
	/** Its evacuations from the failed host in this outage. */
	readonly evacuations: readonly Pick<Evacuation, 'status'>[];
	/** An evacuation may have left a guest on its destination, and no operator has looked for it yet. */
	readonly mayHaveStrayGuest: boolean;
	/** A host that is up has not removed its copy from an earlier evacuation. */
	readonly hasLiveOldCopy: boolean;
	readonly masakari: MasakariProgress;
	/** False if Masakari evacuates only marked VMs, and this one has no mark. */
	readonly isWanted: boolean;
	/** Whether the failed host is off or blocked now. */
	readonly isFenced: boolean;
	/** A failed evacuation has left a port or a volume on another host, or that cannot be read. */
	readonly mayBeCutOff?: boolean;
}

export type Obstacle =
	| 'unknown'
	| 'moving'
	| 'busy'
	| 'migrating'
	| 'needs-confirmation'
	| 'needs-reset'
	| 'stray-guest'
	| 'old-copy'
	| 'stray-bindings'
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
function decideStart({
	state,
	vm,
	hasMoved,
	host,
	evacuations,
	masakari,
	isFenced,
	mayBeCutOff,
}: VmCase): Decision {
	if (host !== 'healthy') return leave(host);
	if (state === 'starting' || vm?.task) return leave('busy');
	if (state !== 'stopped') return leave('unknown');
	// Masakari may be about to stop or to reset a VM that it has moved, and unlocks it afterwards.
	if (hasMoved && vm?.isLocked && masakari === 'working') return leave('masakari-works');
	if (vm?.status === 'VERIFY_RESIZE') return leave('needs-confirmation');
	// Its old host removes the copy only when nova-compute starts, and then completes a record.
	const mayRunOnOldHost = hasMoved && evacuations.length > 0 && !isLastMoveCompleted(evacuations);
	if (mayRunOnOldHost && !isFenced) return leave('unfenced');
	return mayBeCutOff ? leave('stray-bindings') : { kind: 'start' };
}

const isLastMoveCompleted = (newestFirst: VmCase['evacuations']): boolean =>
	newestFirst.find((record) => !hasFailed(record))?.status === 'completed';

/** A task is no obstacle, because a host that is off never ends it. */
function decideEvacuation({ vm, masakari, evacuations, isWanted, isFenced }: VmCase): Decision {
	if (masakari === 'not-notified') return leave('not-notified');
	if (masakari === 'working') return leave('masakari-works');
	// Masakari can finish although Nova has failed to move a VM. It has not skipped that one.
	const wasTried = evacuations.some(({ status }) => status !== 'completed');
	if (!isWanted || (masakari === 'finished' && !wasTried)) return leave('skipped');
	if (!isFenced) return leave('unfenced');
	if (vm && isInMigration(vm)) return leave('migrating');
	return vm?.status === 'VERIFY_RESIZE' ? leave('needs-reset') : { kind: 'evacuate' };
}

export function decideRestart(one: VmCase): Decision {
	const { state, vm, hasMoved, host, masakari, mayHaveStrayGuest, hasLiveOldCopy } = one;
	const isOnFailedHost = host === 'failed' && !hasMoved;
	if (mayHaveStrayGuest) return leave('stray-guest');
	// The power state is judged by `state`, since that of a failed host is out of date.
	if (vm === undefined || vmConditionOf({ ...vm, power: 'running' }) === 'unknown')
		return leave('unknown');
	if (state === 'moving') return leave(masakari === 'working' ? 'masakari-works' : 'moving');
	if (hasLiveOldCopy) return leave('old-copy');
	return isOnFailedHost ? decideEvacuation(one) : decideStart(one);
}

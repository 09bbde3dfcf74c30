/**
 * Decides whether one VM that is down is started or evacuated. No rule may let a VM run twice (I23).
 * `restart-vms`, `start_vms` and `evacuate_vms` all ask here, and the two settings only add conditions.
 */

import { evaluateHost } from '../../decide/host/evaluate.ts';
import { hasFailed } from '../../decide/incident/evacuations.ts';
import type { ComputeService, Evacuation, Vm } from '../../model/openstack.ts';
import { allMarkedVms, allStrayGuests } from '../../model/stored-vm-lists.ts';
import { isInMigration, vmConditionOf } from '../../model/vm-condition.ts';
import { type ListedVm, markedVmsOf, strayGuestsOf, type VmList } from '../../model/vm-list.ts';
import type { HostFacts, Stored, World } from '../../model/world.ts';
import type { VmReading } from './reading.ts';

/** `lost`: an engine has dropped the recovery, as it does when it is restarted. */
export type MasakariProgress = 'not-notified' | 'working' | 'finished' | 'given-up' | 'lost';

/**
 * - `out-of-service`: it is up, but blocked in Ceph or forced down in Nova. So is a host whose incident
 *   is still open after we have forced it up again.
 * - `unready`: it is up, but not on all networks, not in Nova, or its incident is still open.
 */
export type HostCondition = 'healthy' | 'out-of-service' | 'unready' | 'failed';

function conditionOf(
	{ host, verdict, vector, incident }: HostFacts,
	service: ComputeService | undefined,
	{ annotations }: Stored,
): HostCondition {
	if (verdict !== 'none') return 'failed';
	const wasForcedDown = service?.isForcedDown || incident?.nova?.up_at !== undefined;
	if (annotations.blocked[host] || wasForcedDown) return 'out-of-service';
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
	/** It has the mark of an interrupted migration (I26). */
	readonly isMarked?: boolean;
	/** A host that is up has not removed its copy from an earlier evacuation. */
	readonly hasLiveOldCopy: boolean;
	readonly masakari: MasakariProgress;
	/** False if Masakari evacuates only marked VMs, and this one has no mark. */
	readonly isWanted: boolean;
	/** Whether the failed host is off or blocked now. */
	readonly isFenced: boolean;
	/** Another host has just died, and Nova would still send VMs to it. */
	readonly hasDeadDestination?: boolean;
	/** A move that broke off has left ports or volumes to be repaired, or may have (`restart/stray-bindings.ts`). */
	readonly mayHaveStrayBindings?: boolean;
}

/** What the decisions about all hosts share. */
export interface Surroundings {
	readonly world: World;
	readonly services: ReadonlyMap<string, ComputeService>;
	/** By VM, a host that is up, and has not removed its copy of it. */
	readonly liveOldCopies: ReadonlyMap<string, string>;
}

/** A host's list, updated with this reading if Nova has answered. */
export interface ReadHost {
	readonly facts: HostFacts;
	readonly list: VmList;
	readonly reading?: VmReading;
}

/** Returns where a VM may have a stray guest. `list` is newer than the stored list of its host. */
function strayGuestOf(id: string, list: VmList, stored: Stored) {
	const guest = strayGuestsOf(list).find((one) => one.id === id);
	if (guest) return { source: list.name, guest };
	const elsewhere = allStrayGuests(stored).get(id);
	return elsewhere?.source === list.name ? undefined : elsewhere;
}

/** The same for its mark. */
function markOf(id: string, list: VmList, stored: Stored) {
	const mark = markedVmsOf(list).find((one) => one.id === id);
	if (mark) return { source: list.name, mark };
	const elsewhere = allMarkedVms(stored).get(id);
	return elsewhere?.source === list.name ? undefined : elsewhere;
}

/** Returns the part of a VM's case that Nova shows, and the details that a message names. */
export function examineVm(
	{ id, state }: ListedVm,
	{ facts, list, reading }: ReadHost,
	{ world, services, liveOldCopies }: Surroundings,
) {
	const conditionOfHost = (name: string | undefined) => {
		const [host, service] = [...services].find(([, one]) => one.host === name) ?? [];
		return host ? conditionOf(evaluateHost(host, world), service, world.stored) : 'unready';
	};
	const onHost = reading?.onHost.find((vm) => vm.id === id);
	const inNova = onHost ?? reading?.elsewhere.get(id) ?? undefined;
	const copyOn = liveOldCopies.get(id);
	const oldCopyOn = copyOn === (onHost ? list.name : inNova?.host) ? undefined : copyOn;
	const strayGuest = strayGuestOf(id, list, world.stored);
	const marked = markOf(id, list, world.stored);
	const shown = {
		state,
		vm: inNova,
		hasMoved: !onHost,
		host: onHost
			? conditionOf(facts, reading?.service, world.stored)
			: conditionOfHost(inNova?.host),
		evacuations: reading?.evacuations.filter(({ vm }) => vm === id) ?? [],
		mayHaveStrayGuest: strayGuest !== undefined,
		isMarked: marked !== undefined,
		hasLiveOldCopy: oldCopyOn !== undefined,
	} satisfies Partial<VmCase>;
	return { shown, inNova, oldCopyOn, strayGuest, marked };
}

export type Obstacle =
	| 'unknown'
	| 'moving'
	| 'busy'
	| 'migrating'
	| 'needs-confirmation'
	| 'needs-reset'
	| 'stray-guest'
	| 'marked'
	| 'old-copy'
	| 'stray-bindings'
	| Exclude<HostCondition, 'healthy'>
	| 'not-notified'
	| 'masakari-works'
	| 'skipped'
	| 'dead-destination'
	| 'unfenced';

export type Decision =
	{ readonly kind: 'start' | 'evacuate' } | { readonly kind: 'leave'; readonly obstacle: Obstacle };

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
	mayHaveStrayBindings,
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
	return mayHaveStrayBindings ? leave('stray-bindings') : { kind: 'start' };
}

const isLastMoveCompleted = (newestFirst: VmCase['evacuations']): boolean =>
	newestFirst.find((record) => !hasFailed(record))?.status === 'completed';

/** A task is no obstacle, because a host that is off never ends it. */
function decideEvacuation({
	vm,
	masakari,
	evacuations,
	isWanted,
	isFenced,
	hasDeadDestination,
	mayHaveStrayBindings,
}: VmCase): Decision {
	if (masakari === 'not-notified') return leave('not-notified');
	if (masakari === 'working') return leave('masakari-works');
	// Masakari can finish although Nova has failed to move a VM. It has not skipped that one.
	const wasTried = evacuations.some(({ status }) => status !== 'completed');
	if (!isWanted || (masakari === 'finished' && !wasTried)) return leave('skipped');
	if (!isFenced) return leave('unfenced');
	if (hasDeadDestination) return leave('dead-destination');
	if (vm && isInMigration(vm)) return leave('migrating');
	if (mayHaveStrayBindings) return leave('stray-bindings');
	return vm?.status === 'VERIFY_RESIZE' ? leave('needs-reset') : { kind: 'evacuate' };
}

export function decideRestart(one: VmCase): Decision {
	const { state, vm, hasMoved, host, masakari, mayHaveStrayGuest, hasLiveOldCopy } = one;
	const isOnFailedHost = host === 'failed' && !hasMoved;
	if (mayHaveStrayGuest) return leave('stray-guest');
	if (one.isMarked) return leave('marked');
	// The power state is judged by `state`, since that of a failed host is out of date.
	if (vm === undefined || vmConditionOf({ ...vm, power: 'running' }) === 'unknown')
		return leave('unknown');
	if (state === 'moving') return leave(masakari === 'working' ? 'masakari-works' : 'moving');
	if (hasLiveOldCopy) return leave('old-copy');
	return isOnFailedHost ? decideEvacuation(one) : decideStart(one);
}

/**
 * The list of the VMs that must run, one for each host that has failed. A VM that ran there counts as
 * down until Nova shows it running on any host, it is deleted, its owner stops it, or an operator
 * acknowledges it. Every statement about VMs comes from this list. All times are wall ms.
 */

import * as shape from '../base/shape.ts';
import { commandRecordShape } from './incident.ts';
import { resizeStatuses, serviceReadingShape, type Vm } from './openstack.ts';

/**
 * - `left`: it is on its failed host.
 * - `moving`, `starting`: Nova is evacuating or starting it.
 * - `stopped`: Nova shows it stopped or in `ERROR`, and no evacuation is about to take it.
 * - `unknown`: its host is back, and Nova may not have corrected its status yet.
 */
export const downStates = ['left', 'moving', 'starting', 'stopped', 'unknown'] as const;

export type ListedVm = shape.TypeOf<typeof listedVmShape>;

const listedVmShape = shape.object({
	id: shape.name,
	name: shape.text,
	project: shape.optional(shape.text),
	state: shape.oneOf(...downStates, 'running', 'deleted', 'stopped-by-owner'),
	/** Nova's status, and its reason for an `ERROR`. */
	status: shape.text,
	fault: shape.optional(shape.text),
	/** Where Nova has it, if that is another host. */
	on: shape.optional(shape.name),
	/** The start of an earlier outage, if it has been down since then. */
	since: shape.optional(shape.time),
	/** It runs, but Nova or Masakari may still stop it. The first reading after this time ends that. */
	watched_until: shape.optional(shape.time),
	/** Nova's action log shows that no user has stopped it. Without this, its owner may have. */
	is_stopped_by_nova: shape.optional(shape.boolean),
	/** How often `start_vms: auto` has asked Nova to start it, and when last. */
	tries: shape.optional(shape.count),
	tried_at: shape.optional(shape.time),
});

/** KV `must-run/<host>/`. */
export type VmList = shape.TypeOf<typeof vmListShape>;

export const vmListShape = shape.kvValue({
	/** The host's name in Nova. */
	name: shape.name,
	/** When the outage began. */
	at: shape.time,
	/** The host was shut down, or was in maintenance and did not crash. */
	is_planned: shape.optional(shape.boolean),
	/** When the first of several shutdowns began, if VMs have been down ever since. */
	planned_since: shape.optional(shape.time),
	/** Absent until Nova has listed them. */
	vms: shape.optional(shape.listOf(listedVmShape)),
	/** `vms` has only those of an earlier outage so far. */
	is_partial: shape.optional(shape.boolean),
	/** Nova has refused to list them, or has never had this host. */
	is_unlistable: shape.optional(shape.boolean),
	/** The host has been up before they were listed, so those that have stopped since this time count. */
	stopped_after: shape.optional(shape.time),
	/** No controller has seen the outage, and its only sign may be a guest that has shut itself down. */
	is_doubtful: shape.optional(shape.boolean),
	/** When the host was seen up again, without an open incident. */
	back_at: shape.optional(shape.time),
	/** The last of the frequent readings after that, and the host's compute service then. */
	checked_at: shape.optional(shape.time),
	service: shape.optional(serviceReadingShape),
	/** The first such reading at which nova-compute had a heartbeat. */
	heard_at: shape.optional(shape.time),
	/** The evacuations of this outage, also of stopped VMs: their number, and when Nova was seen at work. */
	moves: shape.optional(shape.object({ count: shape.count, first: shape.time, last: shape.time })),
	/** When a VM was first seen stopped, and when none was down any more. */
	stopped_at: shape.optional(shape.time),
	running_at: shape.optional(shape.time),
	/** When `start_vms: auto` last started a VM on this host, also in an earlier outage. */
	started_at: shape.optional(shape.time),
	acknowledged: shape.optional(commandRecordShape),
});

/** KV `vm-sweep/nova/`: the search for VMs that were stopped while no controller observed the hosts. */
export type VmSweep = shape.TypeOf<typeof vmSweepShape>;

export const vmSweepShape = shape.kvValue({
	/** When the observation gap began, and since when a stop may be due to it. */
	at: shape.time,
	stopped_after: shape.time,
	/** When the search ends. Absent while Nova has no host up, or does not answer. */
	until: shape.optional(shape.time),
	/** The last VM of the last page that was read. */
	marker: shape.optional(shape.name),
});

/** Nova's statuses of a VM that runs, or that ran when its host failed. */
const runningStatuses = ['ACTIVE', 'REBOOT', 'HARD_REBOOT', 'REBUILD', 'MIGRATING', 'PASSWORD'];

/**
 * Whether a VM on a failed host was running, and so has to run again. Masakari stops all other VMs,
 * or leaves them in ERROR.
 */
export const wasRunning = ({
	status,
	isStoppedInResize,
}: Pick<Vm, 'status' | 'isStoppedInResize'>): boolean =>
	runningStatuses.includes(status) || (resizeStatuses.includes(status) && !isStoppedInResize);

export const isDown = ({ state }: ListedVm): boolean => downStates.some((one) => one === state);

/** Whether a VM is down or runs. The others stay on the list only because a block needs their ids. */
export const mustRun = (vm: ListedVm): boolean => isDown(vm) || vm.state === 'running';

/** Whether a reading of Nova can still change a VM's state. */
export const isUnsettled = (vm: ListedVm): boolean => isDown(vm) || vm.watched_until !== undefined;

/** Whether Nova has yet to list the VMs of this outage. */
export const awaitsListing = ({ vms, is_partial }: VmList): boolean => !vms || is_partial === true;

export const downVmsOf = (list: VmList | undefined): ListedVm[] => list?.vms?.filter(isDown) ?? [];

export const hasMovingVm = (list: VmList | undefined): boolean =>
	list?.vms?.some(({ state }) => state === 'moving') === true;

/** Returns since when these VMs of a list are down. */
export const downSinceMs = (vms: readonly ListedVm[], { at }: VmList): number =>
	Math.min(at, ...vms.map(({ since = at }) => since));

/** Whether a failure has stopped a VM, and not a shutdown of its host. */
export const isHitByFailure = ({ since }: ListedVm, { is_planned }: VmList): boolean =>
	!is_planned || since !== undefined;

/** Why hostmonitor does not start the VMs of a host, although `start_vms` is `auto`. */
export type StartObjection =
	| 'observes'
	| 'paused'
	| 'maintenance'
	| 'unhealthy'
	| 'blocked'
	| 'evacuating'
	| 'forced-down'
	| 'old-copies'
	| 'crashed-again'
	| 'cause-unknown'
	| 'tries-used-up';

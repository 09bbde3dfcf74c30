/** A simulated VM: what Nova has stored of it, and where it really runs. */

import type { ActionEvent, PowerState, VmAction } from '#core/model/openstack.ts';

/** By `vm_state`. */
const statuses = {
	active: 'ACTIVE',
	stopped: 'SHUTOFF',
	error: 'ERROR',
	paused: 'PAUSED',
	suspended: 'SUSPENDED',
	rescued: 'RESCUE',
	resized: 'VERIFY_RESIZE',
	deleted: 'DELETED',
} as const;
export type VmState = keyof typeof statuses;

export class VirtualVm {
	readonly id: string;
	name: string;
	project: string | undefined;
	flavor = 'small';
	memoryMb = 2048;
	/** How long a live migration copies its memory. With the other steps, that gives the 12 s that one vendor has measured. */
	copySeconds = 8;
	hasLocalDisk = false;
	/** Its disk is a file on a store that all hosts share. A resize copies it, as it does a local disk. */
	hasDiskFile = false;
	hasUnfinishedDisk = false;
	/** The source of a live migration on which its volume still has an attachment. Cinder then fails each evacuation. */
	unusedAttachmentOn: string | null = null;
	isHaEnabled = false;
	host: string;
	state: VmState = 'active';
	task: string | null = null;
	/** What its host has last reported. */
	power: PowerState = 'running';
	fault: string | null = null;
	isLocked = false;
	/** In seconds by Nova's clock, as are the times of its actions. */
	updatedAt: number;
	arrivedAt: number;
	readonly createdAt: number;
	deletedAt: number | null = null;
	/** Newest first. */
	readonly actions: VmAction[];
	/** By request, what the destination of an evacuation has logged. */
	readonly events = new Map<string, ActionEvent>();
	/** Who really wants it stopped, whatever Nova shows. */
	stopper: 'user' | 'guest' | null = null;
	/** A host that it has left has carried out an old request for it. */
	hasHadReplay = false;
	/** The hosts on which it really runs. A copy whose writes Ceph has refused needs a reboot. */
	readonly copies = new Map<string, { isBroken: boolean }>();

	constructor(id: string, host: string, at: number) {
		[this.id, this.name, this.host, this.updatedAt, this.arrivedAt] = [id, id, host, at, at];
		this.createdAt = at;
		this.actions = [{ name: 'create', user: 'owner', at }];
		this.copies.set(host, { isBroken: false });
	}

	get status() {
		const { state, task } = this;
		if (task === 'rebuilding') return 'REBUILD';
		if (task === 'migrating') return 'MIGRATING';
		if (task === 'resize_reverting') return 'REVERT_RESIZE';
		if (task?.startsWith('resize_')) return 'RESIZE';
		return task === 'rebooting_hard' && state === 'active' ? 'HARD_REBOOT' : statuses[state];
	}
}

/** The record of one attempt to move a VM. It stays for as long as the VM exists. */
export interface Evacuation {
	readonly id: number;
	readonly vm: VirtualVm;
	readonly from: string;
	to: string | null;
	/** In seconds by Nova's clock. */
	readonly createdAt: number;
	updatedAt: number;
	/** `error`: no destination was found. `failed`: the destination has failed. */
	status: 'accepted' | 'pre-migrating' | 'done' | 'completed' | 'error' | 'failed';
	/** No service works on it, so it stays open until its old host completes it. */
	isAbandoned: boolean;
}

/** The record of a live migration or a resize. */
export interface VirtualMigration {
	readonly id: number;
	readonly vm: VirtualVm;
	readonly type: string;
	readonly from: string;
	/** Empty if the scheduler has found no host. */
	readonly to: string;
	readonly createdAt: number;
	updatedAt: number;
	status: string;
	/** Not in Nova's record: the steps that have begun. */
	readonly steps: string[];
	/** Nor is this: a host is taking one of them. */
	isInWork?: boolean;
}

/** By step of a migration, the host that takes it. `verify` is the wait for the owner. */
export const migrationSteps = {
	'pre-live': 'to',
	'copy-memory': 'from',
	switched: 'from',
	prep: 'to',
	resize: 'from',
	'copy-disk': 'from',
	'send-finish': 'from',
	finish: 'to',
	verify: 'to',
	'send-revert': 'to',
	'finish-revert': 'from',
	revert: 'from',
} as const;
export type SimulatedStep = keyof typeof migrationSteps;

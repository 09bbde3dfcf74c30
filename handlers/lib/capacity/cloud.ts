/** A cloud as far as it decides whether the VMs of a dead host run again. Hosts are spelled as Nova spells them. */

import * as shape from '../shape.ts';

/** By Placement's resource classes: VCPU, MEMORY_MB, DISK_GB, and whatever else a flavor asks for. */
export type Amounts = Readonly<Record<string, number>>;

/** A VM that is on a host. */
export type PlacedVm = shape.TypeOf<typeof placedVmShape>;
export const placedVmShape = shape.object({
	id: shape.string,
	name: shape.string,
	host: shape.string,
	status: shape.string,
	needs: shape.recordOf(shape.number),
	/** By trait, whether a host must have it, or must not. */
	traits: shape.recordOf(shape.boolean),
	/** The zone that its owner asked for; null if any will do. Absent where Nova does not tell: before 2024.1. */
	zone: shape.optional(shape.orNull(shape.string)),
	/** It boots from an image, or has an ephemeral disk. */
	hasOwnDisk: shape.boolean,
	hasVolumes: shape.boolean,
	/** Its metadata says `HA_Enabled: True`. */
	isMarked: shape.boolean,
});

/** A compute host. */
export interface Host {
	readonly name: string;
	readonly isUp: boolean;
	readonly isEnabled: boolean;
	/** Null if none of its aggregates names a zone. */
	readonly zone: string | null;
	readonly traits: readonly string[];
	/** What Placement may give away, overcommitment included, and what it has given away. */
	readonly capacity: Amounts;
	readonly used: Amounts;
	/** What the hardware has. No single VM gets more. */
	readonly size: Amounts;
}

/** A server group. Soft policies refuse no host. */
export interface Group {
	readonly policy: string;
	readonly members: readonly string[];
	readonly mostPerHost: number;
}

/** An enabled failover segment, without its hosts that are on maintenance. */
export interface Segment {
	/** `auto`, `auto_priority`, `reserved_host` or `rh_priority`. */
	readonly method: string;
	readonly hosts: readonly { readonly name: string; readonly reserved: boolean }[];
}

/** What no API tells. The settings of masakari.conf keep their names. */
export interface CapacitySettings {
	readonly evacuate_all_instances: boolean;
	readonly ignore_instances_in_error_state: boolean;
	readonly ha_enabled_instance_metadata_key: string;
	readonly host_failure_recovery_threads: number;
	/** Whether VMs have to stay in their zones, where Nova does not tell. */
	readonly zones: 'pinned' | 'free' | 'unknown';
}

export const defaultCapacitySettings: CapacitySettings = {
	evacuate_all_instances: true,
	ignore_instances_in_error_state: false,
	ha_enabled_instance_metadata_key: 'HA_Enabled',
	host_failure_recovery_threads: 3,
	zones: 'unknown',
};

export interface Cloud {
	readonly hosts: readonly Host[];
	/** The oldest first. */
	readonly vms: readonly PlacedVm[];
	readonly groups: readonly Group[];
	readonly segments: readonly Segment[];
	/** Masakari 15 and later. */
	readonly movesMarkedLast: boolean;
	readonly settings: CapacitySettings;
}

/** These VMs in the order in which Masakari moves them. Up to 14 marked VMs come first, and the newest. Since 15 it is the reverse. */
export function inMasakarisOrder(vms: readonly PlacedVm[], { movesMarkedLast }: Cloud): PlacedVm[] {
	const markedLast = vms.toSorted((a, b) => Number(a.isMarked) - Number(b.isMarked));
	return movesMarkedLast ? markedLast : markedLast.reverse();
}

/** Why Masakari does not touch a VM; null if it moves the VM. */
export function whyLeftAlone(
	vm: PlacedVm,
	settings: CapacitySettings,
): 'in-error' | 'unmarked' | null {
	if (settings.ignore_instances_in_error_state && vm.status === 'ERROR') return 'in-error';
	return settings.evacuate_all_instances || vm.isMarked ? null : 'unmarked';
}

/** The VMs of each host that has any. */
export function vmsByHost(vms: readonly PlacedVm[]): ReadonlyMap<string, readonly PlacedVm[]> {
	const byHost = new Map<string, PlacedVm[]>();
	for (const vm of vms) {
		const list = byHost.get(vm.host) ?? [];
		list.push(vm);
		byHost.set(vm.host, list);
	}
	return byHost;
}

/** Both amounts together. */
export function sumOf(a: Amounts, b: Amounts): Amounts {
	const sum = { ...a };
	for (const resource in b) sum[resource] = (sum[resource] ?? 0) + (b[resource] ?? 0);
	return sum;
}

/**
 * Hosts that Placement has left out although they must have room, as `max_allocation_candidates` makes it do. It rightly
 * leaves out a host whose memory is used to the last MB.
 */
export function hostsLeftOut({ hosts, vms }: Cloud): string[] {
	const byHost = vmsByHost(vms);
	const isHalfEmpty = ({ name, size }: Host) => {
		const used = (byHost.get(name) ?? []).map(({ needs }) => needs).reduce(sumOf, {});
		return 2 * (used['MEMORY_MB'] ?? 0) < (size['MEMORY_MB'] ?? 0);
	};
	return hosts
		.filter((host) => host.isUp && host.isEnabled && !('MEMORY_MB' in host.capacity))
		.filter(isHalfEmpty)
		.map(({ name }) => name);
}

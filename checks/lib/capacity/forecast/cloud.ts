/**
 * The input of the capacity forecast: the parts of a cloud that decide whether the VMs of a failed
 * host can be restarted elsewhere. Host names are spelled as in Nova.
 */

import * as shape from '#core/base/shape.ts';
import type { CapacitySettings } from '#core/settings/site.ts';
import { uncountedShape } from '../../model/capacity.ts';

/**
 * Amounts by Placement resource class: VCPU, MEMORY_MB, DISK_GB and any other that a flavor needs.
 */
export type Amounts = Readonly<Record<string, number>>;

export type PlacedVm = shape.TypeOf<typeof placedVmShape>;
export const placedVmShape = shape.object({
	id: shape.string,
	name: shape.string,
	host: shape.string,
	status: shape.string,
	needs: shape.recordOf(shape.number),
	/** By trait: true if a host must have it, false if a host must not. */
	traits: shape.recordOf(shape.boolean),
	/**
	 * The availability zone that the VM's owner requested, or null if any zone will do. Absent before
	 * Nova 2024.1, whose API does not expose it.
	 */
	zone: shape.optional(shape.orNull(shape.string)),
	/** True if the VM boots from an image or has an ephemeral disk. */
	hasOwnDisk: shape.boolean,
	hasVolumes: shape.boolean,
	/** True if the VM is marked for evacuation: its metadata has `HA_Enabled: True`. */
	isMarked: shape.boolean,
	/** Its flavor has a vTPM, so Nova refuses to evacuate it. */
	hasTpm: shape.optional(shape.boolean),
	/** Absent if the forecast can check all that the VM's flavor requires. */
	uncounted: shape.optional(shape.listOf(uncountedShape)),
});

export interface Host {
	readonly name: string;
	readonly isUp: boolean;
	readonly isEnabled: boolean;
	/** The availability zone; null if none of the host's aggregates has one. */
	readonly zone: string | null;
	readonly traits: readonly string[];
	/** What Placement may allocate, including overcommit. `used` is what it has allocated. */
	readonly capacity: Amounts;
	readonly used: Amounts;
	/** The physical resources. No single VM gets more, whatever the overcommit. */
	readonly size: Amounts;
	/** The lowest `max_instances_per_host` of the host's aggregates, if any has one. */
	readonly maxVms?: number | undefined;
}

/** A Nova server group. A soft policy never rules out a host. */
export interface ServerGroup {
	readonly policy: string;
	readonly members: readonly string[];
	readonly maxPerHost: number;
}

/** An enabled Masakari failover segment. Hosts that are on maintenance are left out. */
export interface Segment {
	/** The recovery method: `auto`, `auto_priority`, `reserved_host` or `rh_priority`. */
	readonly method: string;
	readonly hosts: readonly { readonly name: string; readonly reserved: boolean }[];
}

export const usesReservedHosts = (method: string | undefined): boolean =>
	method === 'reserved_host' || method === 'rh_priority';

export interface Cloud {
	readonly hosts: readonly Host[];
	/** Sorted by age, oldest first. */
	readonly vms: readonly PlacedVm[];
	readonly groups: readonly ServerGroup[];
	readonly segments: readonly Segment[];
	/** True for Masakari 15 and later, which evacuates `HA_Enabled` VMs last. */
	readonly movesMarkedLast: boolean;
	readonly settings: CapacitySettings;
}

/**
 * Sorts VMs into the order in which Masakari evacuates them. Up to Masakari 14, `HA_Enabled` VMs
 * come first, and newer ones before older ones. Since 15 the order is reversed.
 */
export function inEvacuationOrder(
	vms: readonly PlacedVm[],
	{ movesMarkedLast }: Cloud,
): PlacedVm[] {
	const markedLast = vms.toSorted((a, b) => Number(a.isMarked) - Number(b.isMarked));
	return movesMarkedLast ? markedLast : markedLast.reverse();
}

/** Returns why a recovery would skip a VM, or null if it would evacuate it. */
export function skipReason(
	vm: PlacedVm,
	settings: CapacitySettings,
): 'in-error' | 'local-disk' | 'unmarked' | null {
	if (settings.keepsLocalDisks && vm.hasOwnDisk) return 'local-disk';
	if (settings.ignore_instances_in_error_state && vm.status === 'ERROR') return 'in-error';
	return settings.evacuate_all_instances !== false || vm.isMarked ? null : 'unmarked';
}

/** Returns the hosts that `evacuate_vms` evacuates in Masakari's place. It moves only VMs that ran, and uses no reserved host. */
export const mixedHostsOf = ({ vms, settings }: Cloud): ReadonlySet<string> =>
	new Set(settings.keepsLocalDisks ? vms.flatMap((vm) => (vm.hasOwnDisk ? vm.host : [])) : []);

/** Groups VMs by host. A host without VMs has no entry. */
export const vmsByHost = (vms: readonly PlacedVm[]): ReadonlyMap<string, readonly PlacedVm[]> =>
	Map.groupBy(vms, ({ host }) => host);

/** Adds two sets of amounts, resource by resource. */
export function addAmounts(a: Amounts, b: Amounts): Amounts {
	const sum = { ...a };
	for (const resource in b) sum[resource] = (sum[resource] ?? 0) + (b[resource] ?? 0);
	return sum;
}

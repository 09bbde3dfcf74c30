/** Builders of small clouds for testing the capacity forecast. By default only memory is scarce. */

import {
	type Amounts,
	addAmounts,
	type Cloud,
	type Host,
	type PlacedVm,
} from '#checks/capacity/forecast/cloud.ts';
import { needsOf } from '#checks/capacity/forecast/resources.ts';
import { defaultsOf } from '#core/schema/files/config-values.ts';
import { siteSettings } from '#core/settings/site.ts';

export const defaultCapacitySettings = defaultsOf(siteSettings).room;

/** Returns a host with `freeGb` of free memory. */
export const host = (name: string, freeGb: number, changes: Partial<Host> = {}): Host => ({
	name,
	isUp: true,
	isEnabled: true,
	zone: null,
	traits: [],
	size: { VCPU: 16, MEMORY_MB: 64 * 1024 },
	capacity: { VCPU: 256, MEMORY_MB: 64 * 1024 },
	used: { MEMORY_MB: (64 - freeGb) * 1024 },
	...changes,
});

/** Returns a running VM on `n1` that needs `memoryGb` of memory. */
export const vm = (name: string, memoryGb: number, changes: Partial<PlacedVm> = {}): PlacedVm => ({
	id: name,
	name,
	host: 'n1',
	status: 'ACTIVE',
	needs: { MEMORY_MB: memoryGb * 1024 },
	traits: {},
	zone: null,
	hasOwnDisk: true,
	hasVolumes: false,
	isMarked: false,
	...changes,
});

/** Resizes a host so that its free memory stays, and exactly its VMs use the rest. */
function withOnlyTheseVms(original: Host, vms: readonly PlacedVm[]): Host {
	const { name, size, capacity, used } = original;
	const needs = needsOf(vms.filter((candidate) => candidate.host === name));
	const excessMb = (used['MEMORY_MB'] ?? 0) - (needs['MEMORY_MB'] ?? 0);
	const resized = (amounts: Amounts) =>
		'MEMORY_MB' in amounts ? addAmounts(amounts, { MEMORY_MB: -excessMb }) : amounts;
	return { ...original, size: resized(size), capacity: resized(capacity), used: resized(used) };
}

/**
 * Returns a cloud of a full host `n1` and these others, all in one segment. Its Masakari evacuates
 * the oldest VM first.
 */
export function cloudOf(
	others: readonly Host[],
	vms: readonly PlacedVm[],
	changes: Partial<Cloud> = {},
): Cloud {
	const hosts = others.some(({ name }) => name === 'n1') ? others : [host('n1', 0), ...others];
	const segments = [
		{ method: 'auto', hosts: hosts.map(({ name }) => ({ name, reserved: false })) },
	];
	return {
		hosts: hosts.map((one) => withOnlyTheseVms(one, vms)),
		vms,
		segments,
		groups: [],
		movesMarkedLast: true,
		settings: defaultCapacitySettings,
		...changes,
	};
}

/** Returns the part of a cloud that changes these settings from their defaults. */
export const withSettings = (changes: Partial<Cloud['settings']>) => ({
	settings: { ...defaultCapacitySettings, ...changes },
});

/** Returns the part of a cloud that gives it one server group. */
export const withServerGroup = (
	policy: string,
	members: readonly string[],
	maxPerHost = 1,
): Pick<Cloud, 'groups'> => ({
	groups: [{ policy, members, maxPerHost }],
});

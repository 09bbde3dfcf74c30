/**
 * Compares what VMs request with what Placement reports: how the forecast counts it, what it cannot
 * count, and whether VMs are missing from Nova's list.
 */

import { isSchedulable } from '#core/model/openstack.ts';
import type { Uncounted } from '../../model/capacity.ts';
import {
	type Amounts,
	addAmounts,
	type Cloud,
	type Host,
	type PlacedVm,
	vmsByHost,
} from './cloud.ts';

/** A resource of which each VM needs one. It stands for Nova's limit of VMs on a host. */
export const vmSlot = 'max_instances_per_host';

/**
 * Returns the resources that the forecast counts. Others come from providers that are not hosts, as
 * GPUs do.
 */
export const countedResourcesOf = (hosts: readonly Host[]): ReadonlySet<string> =>
	new Set(['VCPU', 'PCPU', 'MEMORY_MB', ...hosts.flatMap(({ capacity }) => Object.keys(capacity))]);

/** Where no host has `cpu_dedicated_set`, Nova gives pinned VMs VCPU instead of PCPU. */
function withVcpuFallback(cloud: Cloud): Cloud {
	if (cloud.hosts.some(({ capacity }) => 'PCPU' in capacity)) return cloud;
	const vms = cloud.vms.map((vm) => {
		const { PCPU, ...others } = vm.needs;
		return PCPU ? { ...vm, needs: addAmounts(others, { VCPU: PCPU }) } : vm;
	});
	return { ...cloud, vms };
}

/** As in `AggregateNumInstancesFilter`, an aggregate's limit takes precedence over the setting. */
function withVmSlots(cloud: Cloud): Cloud {
	const limitOf = (host: Host) => host.maxVms ?? cloud.settings.max_instances_per_host ?? Infinity;
	if (cloud.hosts.every((host) => limitOf(host) === Infinity)) return cloud;
	const vmsOn = vmsByHost(cloud.vms);
	const hosts = cloud.hosts.map((host) => ({
		...host,
		capacity: { ...host.capacity, [vmSlot]: limitOf(host) },
		used: { ...host.used, [vmSlot]: vmsOn.get(host.name)?.length ?? 0 },
	}));
	const vms = cloud.vms.map((vm) => ({ ...vm, needs: { ...vm.needs, [vmSlot]: 1 } }));
	return { ...cloud, hosts, vms };
}

/** Returns the cloud with the resources that Nova's scheduler counts. It can be applied twice. */
export const withSchedulerResources = (cloud: Cloud): Cloud => withVmSlots(withVcpuFallback(cloud));

export const needsOf = (vms: readonly PlacedVm[] = []): Amounts =>
	vms.map(({ needs }) => needs).reduce(addAmounts, {});

const memoryOf = (amounts: Amounts) => amounts['MEMORY_MB'] ?? 0;
const isInPlacement = ({ capacity }: Host) => 'MEMORY_MB' in capacity;

/**
 * Returns the hosts that are missing from Placement's answer although they must have free capacity,
 * which happens when `max_allocation_candidates` truncates it. A host whose memory is completely
 * allocated is rightly missing, so only hosts that are less than half full count.
 */
export function hostsOmittedByPlacement({ hosts, vms }: Cloud): string[] {
	const vmsOn = vmsByHost(vms);
	return hosts
		.filter((host) => isSchedulable(host) && !isInPlacement(host))
		.filter(({ name, size }) => 2 * memoryOf(needsOf(vmsOn.get(name))) < memoryOf(size))
		.map(({ name }) => name);
}

/**
 * Returns the hosts on which Placement has allocated more memory than the listed VMs need, largest
 * difference first. Nova omits a slow cell from its list without an error. But a migration or a
 * leaked allocation causes a difference, too. A host that is down keeps the allocations of its
 * evacuated VMs, so it does not count.
 */
export function unlistedMemoryByHost({ hosts, vms }: Cloud) {
	const vmsOn = vmsByHost(vms);
	return hosts
		.filter(({ isUp }) => isUp)
		.map((host) => ({
			host,
			hasVms: vmsOn.has(host.name),
			unlistedMb: memoryOf(host.used) - memoryOf(needsOf(vmsOn.get(host.name))),
		}))
		.filter(({ unlistedMb }) => unlistedMb > 0)
		.sort((a, b) => b.unlistedMb - a.unlistedMb);
}

/**
 * Returns the hosts with unlisted memory, if that is too much for a forecast: over 5 % of the memory
 * of all hosts, or over a quarter of a host that seems to be empty. A smaller amount only appears
 * in the forecast's `not_counted`, because most clouds have a few leaked allocations.
 */
export function hostsWithMissingVms(cloud: Cloud): string[] {
	const unlisted = unlistedMemoryByHost(cloud);
	const totalUnlistedMb = unlisted.reduce((sum, { unlistedMb }) => sum + unlistedMb, 0);
	const totalMb = cloud.hosts.reduce((sum, { size }) => sum + memoryOf(size), 0);
	const isTooMuch =
		20 * totalUnlistedMb > totalMb ||
		unlisted.some(
			({ host, hasVms, unlistedMb }) => !hasVms && 4 * unlistedMb > memoryOf(host.size),
		);
	return isTooMuch ? unlisted.map(({ host }) => host.name).sort() : [];
}

/** Nova's default of `max_instances_per_host`, which applies only if a filter is enabled. */
const novaDefaultVmLimit = 50;

/**
 * Whether no limit of VMs is configured, although Nova's default limit may apply and would leave
 * too few slots after two failures. A host with more VMs shows that it does not apply.
 */
function mayReachUnknownVmLimit({ hosts, vms, settings }: Cloud): boolean {
	if (settings.max_instances_per_host !== undefined) return false;
	const vmsOn = vmsByHost(vms);
	const counts = hosts
		.filter((host) => isSchedulable(host) && host.maxVms === undefined)
		.map(({ name }) => vmsOn.get(name)?.length ?? 0);
	const slots = novaDefaultVmLimit * Math.max(1, counts.length - 2);
	return (
		counts.every((count) => count <= novaDefaultVmLimit) &&
		counts.reduce((sum, count) => sum + count, 0) > slots
	);
}

/** Returns what may keep Nova from placing the VMs of these hosts as forecast. */
export function uncountedOn(hostNames: readonly string[], cloud: Cloud): Uncounted[] {
	const [names, vmsOn] = [new Set(hostNames), vmsByHost(cloud.vms)];
	const countedResources = countedResourcesOf(cloud.hosts);
	const found = new Set<Uncounted>();
	for (const { name, used } of cloud.hosts.filter((host) => names.has(host.name))) {
		const vms = vmsOn.get(name) ?? [];
		for (const kind of vms.flatMap(({ uncounted = [] }) => uncounted)) found.add(kind);
		const { DISK_GB: _, ...needs } = needsOf(vms);
		if (Object.entries(needs).some(([resource, n]) => n > 0 && !countedResources.has(resource)))
			found.add('devices');
		// An image can request pinned CPUs, too, which Nova's list does not show.
		if ((used['PCPU'] ?? 0) > (needs['PCPU'] ?? 0)) found.add('pinned-cpus');
	}
	if (unlistedMemoryByHost(cloud).some(({ host }) => names.has(host.name)))
		found.add('unlisted-vms');
	if (mayReachUnknownVmLimit(cloud)) found.add('vm-limit');
	return [...found].sort();
}

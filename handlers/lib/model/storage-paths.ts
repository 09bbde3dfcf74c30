/**
 * Says over which monitored networks the VMs reach their disks. Normally that is the one called
 * `storage`. A storage array can have a second fabric, called `storage2`, or use Fibre Channel, which
 * no Consul agent can monitor.
 */

import { isManagementName } from './names.ts';

export interface StoragePaths {
	/** The networks of which the VMs need at least one. Empty if their disks depend on none. */
	readonly all: readonly string[];
	/** Those of them that do not carry the tenant network, too. */
	readonly dedicated: readonly string[];
}

export const storageFabrics = ['storage', 'storage2'] as const;

export const singleStoragePath: StoragePaths = { all: ['storage'], dedicated: [] };

/**
 * Returns the paths of a cloud that has two fabrics or no storage network, and otherwise undefined.
 * A network with another name than the usual ones may carry the disks.
 */
export function storagePathsOf(
	networks: Readonly<Record<string, { readonly sameAs?: string | undefined }>>,
): StoragePaths | undefined {
	const names = Object.keys(networks);
	if (names.every((name) => name === 'tenant' || isManagementName(name)))
		return { all: [], dedicated: [] };
	if (!storageFabrics.every((name) => names.includes(name))) return undefined;
	const monitoredAs = (name: string) => networks[name]?.sameAs ?? name;
	const all = [...new Set(storageFabrics.map(monitoredAs))];
	return { all, dedicated: all.filter((name) => name !== monitoredAs('tenant')) };
}

/** Whether the VMs of a host that has lost these networks cannot reach their disks. */
export const losesDisks = (lost: readonly string[], { all } = singleStoragePath): boolean =>
	all.length > 0 && all.every((network) => lost.includes(network));

/** Whether `network` is a fabric whose loss harms no VM, because the other one is not among `lost`. */
export const isRedundantPath = (
	network: string,
	lost: readonly string[],
	paths = singleStoragePath,
): boolean => paths.dedicated.includes(network) && !losesDisks([network, ...lost], paths);

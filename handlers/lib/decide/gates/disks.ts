/**
 * `vm_disks: ask`. A recovery rebuilds a VM whose disk lies on the dead host from its image, and what the VM had written
 * is lost. So such a host waits for an operator, who may rather repair it.
 */

import type { Cause } from '../../model/hold.ts';
import type { HostFacts, World } from '../../model/world.ts';

/** Nova is asked about at most this many hosts in one look. The others are held until fewer wait. */
const mostAsked = 16;

/** Nova spells a host as Masakari does. Undefined unless Masakari has named the host: then no recovery begins anyway. */
export const nameInNova = (host: string, { masakari }: World): string | undefined =>
	masakari?.ok ? masakari.hosts.get(host)?.name : undefined;

/** The dead hosts whose VMs have to be known. Those that fell together or are in maintenance come last: they wait in any case. */
export function hostsWithVmsAtStake(hosts: ReadonlyMap<string, HostFacts>): string[] {
	const rank = ({ last, maintenance }: HostFacts) =>
		maintenance || last?.held['together'] ? 1 : 0;
	return [...hosts.values()]
		.filter(({ verdict, incident }) => verdict === 'recovery' && incident?.state !== 'notified')
		.sort((a, b) => rank(a) - rank(b))
		.slice(0, mostAsked)
		.map(({ host }) => host);
}

/** Why a host waits for an operator. It is free only if Nova says that all its VMs boot from volumes. */
export function disksAtStake(host: string, world: World): Cause | null {
	if (!world.settings.holdsForDisks || nameInNova(host, world) === undefined) return null;
	const vms = world.vms?.get(host);
	if (!vms?.ok) return { kind: 'disks-unknown', error: vms?.error ?? null };
	const local = vms.value.filter(({ bootsFromVolume }) => !bootsFromVolume);
	return local.length > 0 ? { kind: 'local-disks', vms: local.length } : null;
}

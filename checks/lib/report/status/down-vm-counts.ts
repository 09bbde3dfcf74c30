/** Counts the VMs that are down, so that `vms`, `status`, its page and `status/HOST` give the same figures. */

import { countText } from '#core/messages/text.ts';
import type { ListedVm } from '#core/model/vm-list.ts';
import type { HostFacts } from '#core/model/world.ts';

export interface DownVmCount {
	readonly down: number;
	/** They may still run: their host is not fenced or reported, or it is back and Nova has yet to show them. */
	readonly unconfirmed: number;
}

export function countDownVms(vms: readonly Pick<ListedVm, 'state'>[]): DownVmCount {
	const unconfirmed = vms.filter(({ state }) => state === 'unknown').length;
	return { down: vms.length - unconfirmed, unconfirmed };
}

interface VmOfOutage {
	readonly vm: ListedVm;
	readonly of: { readonly facts: HostFacts };
}

/** Returns the VM as it counts. A host without an incident may be behind a failed switch, and still run its VMs. */
export const countedVmOf = ({ vm, of }: VmOfOutage): ListedVm =>
	vm.state === 'left' && !of.facts.incident ? { ...vm, state: 'unknown' } : vm;

/** Returns the VMs, as they count, by the host whose outage has stopped them. */
export function downVmsByHost(
	vms: readonly VmOfOutage[],
): ReadonlyMap<string, readonly ListedVm[]> {
	const byHost = new Map<string, ListedVm[]>();
	for (const one of vms) {
		const own = byHost.get(one.of.facts.host) ?? [];
		own.push(countedVmOf(one));
		byHost.set(one.of.facts.host, own);
	}
	return byHost;
}

/** Returns the count as a sentence, or null if it is 0. */
export function downVmCountText({ down, unconfirmed }: DownVmCount): string | null {
	if (down === 0) return unconfirmed > 0 ? `${countText(unconfirmed, 'VM')} may be down.` : null;
	const others = unconfirmed > 0 ? `, and ${unconfirmed} more may be` : '';
	return `${countText(down, 'VM is', 'VMs are')} down${others}.`;
}

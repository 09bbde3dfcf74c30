/** Are a host's VMs down, or may they be? */

import { fencingStatusOf, isContradicted } from '#core/decide/host/fencing-status.ts';
import type { Plan } from '#core/decide/plan.ts';
import { countText } from '#core/messages/text.ts';
import { vmLists } from '#core/model/stored-vm-lists.ts';
import type { ListedVm, VmList } from '#core/model/vm-list.ts';
import type { Stored } from '#core/model/world.ts';
import { type DownVm, downVmsIn, storedHostVms } from '#core/vms/decide/host-vms.ts';
import type { DownVmCount } from '../../model/finding.ts';
import { isBack } from './outage.ts';

export function countDownVms(vms: readonly Pick<ListedVm, 'state'>[]): DownVmCount {
	const unconfirmed = vms.filter(({ state }) => state === 'unknown').length;
	return { down: vms.length - unconfirmed, unconfirmed };
}

/** Whether the host has a fencing confirmation that nothing contradicts. An open incident alone is none. */
export function isFenced(host: string, stored: Stored): boolean {
	const incident = stored.incidents[host]?.value;
	const status = fencingStatusOf({ host, incident, vector: {} }, { stored });
	return status.kind !== 'unproven' && !isContradicted(status);
}

/**
 * Whether the VMs that are left on a failed host count as down. Until the host is fenced or reported, it may
 * be behind a failed switch, and still run them. So may a reported host that sends heartbeats.
 */
const isGivenUp = (host: string, list: VmList, stored: Stored): boolean =>
	isFenced(host, stored) ||
	(stored.incidents[host]?.value.state === 'notified' && !list.is_doubtful);

/** Returns the VM as it counts: in the state `unknown` if it may still run, or may run again. */
export function countedVmOf({ vm, of: { facts, list } }: DownVm, stored: Stored): ListedVm {
	const mayRun = vm.state === 'left' && (isBack(facts) || !isGivenUp(facts.host, list, stored));
	return mayRun ? { ...vm, state: 'unknown' } : vm;
}

export type DownVmsByHost = ReadonlyMap<string, readonly ListedVm[]>;

/** Each finding and each report asks for them, and no question about one host may make a pass over all. */
const knownDownVms = new WeakMap<Plan, DownVmsByHost>();

/** Returns the VMs of the stored lists, as they count, by the host whose outage has stopped them. */
export function downVmsByHost(plan: Plan): DownVmsByHost {
	return knownDownVms.getOrInsertComputed(plan, ({ world }) => {
		const listed = vmLists(world.stored).map(([host]) => host);
		const byHost = Map.groupBy(downVmsIn(storedHostVms(world, listed)), ({ of }) => of.facts.host);
		return new Map(
			byHost.entries().map(([host, vms]) => [host, vms.map((vm) => countedVmOf(vm, world.stored))]),
		);
	});
}

/** Counts the VMs of these hosts, by default of all. */
export const downVmCountOf = (plan: Plan, hosts?: readonly string[]): DownVmCount => {
	const byHost = downVmsByHost(plan);
	return countDownVms((hosts ?? [...byHost.keys()]).flatMap((host) => byHost.get(host) ?? []));
};

/** Returns the count as a sentence, or null if it is 0. */
export function downVmCountText({ down, unconfirmed }: DownVmCount): string | null {
	if (down === 0) return unconfirmed > 0 ? `${countText(unconfirmed, 'VM')} may be down.` : null;
	const others = unconfirmed > 0 ? `, and ${unconfirmed} more may be` : '';
	return `${countText(down, 'VM is', 'VMs are')} down${others}.`;
}

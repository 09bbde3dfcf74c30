/** Says in plain words why a VM is down. */

import { interruptedStepText } from '#checks/messages/migrations.ts';
import { fixes, shorten, vmFaultText, vmNameText } from '#core/messages/text.ts';
import type { Vm } from '#core/model/openstack.ts';
import {
	downVmsOf,
	isHitByFailure,
	type ListedVm,
	markedVmsOf,
	type StrayGuest,
	stoppedPausedVmsOf,
	strayGuestsOf,
} from '#core/model/vm-list.ts';
import type { World } from '#core/model/world.ts';
import type { DownVm, HostVms } from '#core/vms/decide/host-vms.ts';
import type { MasakariProgress } from '#core/vms/decide/restart.ts';
import { masakariStateOf } from '#core/vms/restart/masakari-work.ts';

/** Users choose the names of their VMs, and Nova quotes them in its errors. */
export const printable = (text: string, maxLength = 200): string => shorten(text, maxLength);

type NamedVm = Pick<ListedVm, 'name' | 'id'>;
export type VmNamer = (vm: NamedVm) => string;

/** Returns how to print the VMs of these hosts. */
export const vmNamerFor = (hosts: readonly HostVms[]): VmNamer =>
	vmNamerAmong(
		hosts.flatMap(({ list }) => [
			...(list.vms ?? []),
			...(list.paused ?? []),
			...markedVmsOf(list),
		]),
	);

/** Returns how to print these VMs. A name that is cut, or that two of them have, gets the id. */
export function vmNamerAmong(vms: readonly NamedVm[]): VmNamer {
	const shortNameOf = ({ name }: NamedVm) => vmNameText(name, 40);
	const idsByName = new Map<string, Set<string>>();
	for (const vm of vms)
		idsByName.set(shortNameOf(vm), (idsByName.get(shortNameOf(vm)) ?? new Set()).add(vm.id));
	return (vm) => {
		const name = shortNameOf(vm);
		const isClear = name !== '' && !/…"?$/.test(name) && (idsByName.get(name)?.size ?? 1) === 1;
		return isClear ? name : `${name} (${vm.id})`.trim();
	};
}

function strayGuestText({ hosts, action, is_replayed }: StrayGuest): string {
	const places = printable(hosts.join(' and '));
	if (action === 'stop') return 'may be down, because its old host has replayed a stop';
	if (is_replayed)
		return `had an old ${action ? `request (${action})` : 'evacuation'} replayed, and may run on ${places}`;
	return `${hosts.length > 1 ? 'was evacuated more than once' : 'had an evacuation that failed halfway'}, and may run on ${places}`;
}

/** Returns what there is to say about VMs that do not count as down. */
export function otherVmLines(hosts: readonly HostVms[]): string[] {
	const nameOf = vmNamerFor(hosts);
	return hosts.flatMap(({ list, isAcknowledged, sendsHeartbeats }) => {
		const [{ name, locked = [] }, paused] = [list, stoppedPausedVmsOf(list)];
		const lines = [
			sendsHeartbeats &&
				`Consul has lost ${name}, but it sends heartbeats, so its VMs probably run.`,
			paused.length > 0 &&
				`The outage of ${name} has also stopped VMs that were paused, in rescue or in ERROR. They are left to their owners: ${paused.map(nameOf).join(', ')}`,
			locked.length > 0 &&
				`Masakari has left ${locked.map(nameOf).join(', ')} locked, which no owner can undo. Unless you want that, run: openstack server unlock ${locked.map(({ id }) => id).join(' ')}`,
		];
		return [
			...strayGuestsOf(list).map((vm) => `${nameOf(vm)} ${strayGuestText(vm)}.`),
			...markedVmsOf(list)
				.filter(
					({ id, needs_operator }) => needs_operator && !downVmsOf(list).some((vm) => vm.id === id),
				)
				.map(
					(vm) => `${nameOf(vm)} had an interrupted ${printable(interruptedStepText(vm, name))}.`,
				),
			...(isAcknowledged ? [] : lines.filter((line) => line !== false)),
		];
	});
}

const leftTexts: Readonly<Record<MasakariProgress, string>> = {
	'not-notified': 'Masakari has not been notified',
	working: 'it waits for Masakari',
	finished: 'Masakari has finished without it',
	'given-up': 'Masakari has given up',
	lost: "Masakari's recovery has stalled",
};

const errorText = ({ fault }: ListedVm) =>
	`in ERROR${fault ? `: ${vmFaultText(printable(fault))}` : ''}`;

function leftText({ vm, of }: DownVm, world: World): string {
	const { facts, list } = of;
	if (list.back_at !== undefined) return 'its host is back, and Nova has not shown it since';
	if (vm.status === 'ERROR') return `left on the failed host, ${errorText(vm)}`;
	if (facts.verdict === 'none') return 'its host is up again, but its incident is still open';
	if (!isHitByFailure(vm, list)) return 'left on its host, which was shut down';
	if (facts.incident?.keeps_disks)
		return `left on the failed host${vm.is_unprotected ? ', and waits for it' : ', with only volumes'}`;
	return `left on the failed host: ${leftTexts[masakariStateOf(of, world).progress]}`;
}

/** Says how to look for a VM's stray guest. `source` is the host from which it was evacuated. */
export const strayGuestStep = ({ id, hosts }: StrayGuest, source: string): string =>
	`On ${printable(hosts.join(' and '))}, look for the guest with \`virsh domstate ${id}\`. If Nova has the VM on another host, remove that guest with \`virsh destroy\`. Only then, run \`${fixes.acknowledge({ name: source })}\``;

export function stoppedText({ vm, of: { list } }: DownVm): string {
	if (vm.is_stopped_by_masakari) return `moved from ${list.name}, and then stopped by Masakari`;
	if (vm.status === 'ERROR') return errorText(vm);
	if (vm.on) return `moved from ${list.name}, and stopped`;
	if (vm.is_cut_off && vm.status === 'ACTIVE')
		return 'ACTIVE, but cut off from its disks by the block in Ceph';
	const cause = isHitByFailure(vm, list) ? 'the failure' : "its host's shutdown";
	if (vm.is_doubtful) return `stopped by ${cause}, or from within`;
	if (vm.status !== 'SHUTOFF') return `${printable(vm.status)}, but its guest does not run`;
	return vm.is_stopped_by_nova ? `stopped by ${cause}` : `may be stopped by ${cause}`;
}

export function whyDownText(down: DownVm, world: World): string {
	const [{ id, state, status }, { list }] = [down.vm, down.of];
	const mark = markedVmsOf(list).find((one) => one.id === id);
	if (mark) return printable(`interrupted ${interruptedStepText(mark, list.name)}`);
	if (state === 'moving') return 'being moved';
	if (state === 'starting') return 'being started';
	if (state === 'stopped') return stoppedText(down);
	if (state === 'left') return leftText(down, world);
	return status === 'UNKNOWN'
		? 'Nova cannot reach its cell'
		: `${printable(status)}, but Nova has yet to show that it runs`;
}

/** Says whether a VM has a disk that is no volume. */
export function disksText(vm: Vm | undefined): string {
	if (!vm?.bootsFromVolume) return 'boots from an image';
	return vm.mayHaveEphemeralDisk ? 'may have an ephemeral disk' : 'boots from a volume';
}

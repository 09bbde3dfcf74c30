/**
 * Nova gives a VM's ports and volumes to the destination before it starts the guest there, and does not
 * take them back if that fails. On its old host such a VM would be `ACTIVE` without a network, which
 * would end its alarm. So it is left down, with the commands that repair it.
 */

import type { NovaResult } from '#core/io/openstack/nova-client.ts';
import type { Evacuation } from '#core/model/openstack.ts';
import type { Binding, ReadBindings } from '../../cli/vm-bindings.ts';
import { printable } from '../vms/vm-texts.ts';

/** The ports and volumes that are not bound to their VM's host, or why that is unknown. */
export type StrayBindings = NovaResult<readonly Binding[]>;

interface PlacedVm {
	readonly id: string;
	readonly host: string;
}

/** Returns null if there are none. Nothing is read unless another host has begun to rebuild the VM. */
export async function readStrayBindings(
	{ id, host }: PlacedVm,
	evacuations: readonly Evacuation[],
	readBindings: ReadBindings,
): Promise<StrayBindings | null> {
	if (!evacuations.some(({ vm, to }) => vm === id && to !== null && to !== host)) return null;
	const bindings = await readBindings(id);
	if (!bindings.ok) return bindings;
	const value = bindings.value.filter(({ hosts }) => !hosts.includes(host));
	return value.length > 0 ? { ok: true, value } : null;
}

/** It starts a VM in `ERROR` as well as one that is stopped. */
const startCommand = (id: string) => `openstack server reboot --hard ${id}`;

function repairCommands({ id, host }: PlacedVm, stray: readonly Binding[]): string[] {
	const idsOf = (kind: Binding['kind']) =>
		stray.flatMap((one) => (one.kind === kind ? one.id : []));
	const volumes = idsOf('volume');
	const forVolumes = [
		'# With volumes in Ceph, you can skip to the last command.',
		`openstack server stop ${id}  # wait until it is SHUTOFF`,
		`nova-manage volume_attachment get_connector --json >connector.json  # on ${printable(host)}`,
		...volumes.map(
			(volume) =>
				`nova-manage volume_attachment refresh ${id} ${volume} connector.json  # where nova-api runs`,
		),
	];
	return [
		...idsOf('port').map((port) => `openstack port set --host ${printable(host)} ${port}`),
		...(volumes.length > 0 ? forVolumes : []),
		startCommand(id),
	];
}

export function strayBindingsText(vm: PlacedVm, stray: StrayBindings): string {
	if (!stray.ok)
		return `a failed evacuation may have left its ports and volumes on another host, and they cannot be read (${printable(stray.error)}). Try again. Only if you have seen that all are on ${printable(vm.host)}, run: ${startCommand(vm.id)}`;
	const places = stray.value.map(
		({ kind, hosts }) => `a ${kind} on ${printable(hosts[0] ?? 'no host')}`,
	);
	return [
		`a failed evacuation has left ${[...new Set(places)].join(' and ')}. To repair and start it, run:`,
		...repairCommands(vm, stray.value),
	].join('\n    ');
}

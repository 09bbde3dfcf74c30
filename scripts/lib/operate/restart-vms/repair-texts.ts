/** Prints the commands that repair the ports and volumes of a VM whose move has broken off. */

import {
	type Binding,
	isUnusedAttachment,
	type PlacedVm,
	type StrayBindings,
} from '#core/vms/restart/stray-bindings.ts';
import { printable } from '../vms/vm-texts.ts';

/** It starts a VM in `ERROR` as well as one that is stopped. */
const startCommand = (id: string) => `openstack server reboot --hard ${id}`;

/** Cinder refuses this for an attachment that Nova uses. */
const deleteCommand = ({ id }: Binding) =>
	`openstack --os-volume-api-version 3.27 volume attachment delete ${id}`;

/**
 * `refresh` first disconnects the volume on the VM's host, but with the LUN number that it had on the
 * destination. An array that numbers its LUNs for each host may have given that number to another VM.
 */
function volumeRepair({ id, host }: PlacedVm, volumes: readonly Binding[]): string[] {
	if (volumes.length === 0) return [];
	const name = printable(host);
	return [
		'# With volumes in Ceph, skip the stop and the nova-manage commands.',
		"# On a storage array, refresh can disconnect another VM's disk.",
		`# Go on only if no other running VM on ${name} uses the same array.`,
		`# Otherwise empty ${name}, power it off, and evacuate this VM again.`,
		`openstack server stop ${id}  # wait until it is SHUTOFF`,
		`nova-manage volume_attachment get_connector --json >connector.json  # on ${name}`,
		...volumes.map(
			(volume) =>
				`nova-manage volume_attachment refresh ${id} ${volume.id} connector.json  # where nova-api runs`,
		),
	];
}

/**
 * Nova has also written the destination's PCI address into such a port. Setting only the port's host
 * would make it look repaired, and the VM would then fail to start, or get the wrong device.
 */
const pciPortRepair = ({ host }: PlacedVm, ports: readonly Binding[]): string[] => [
	...ports.map(({ id }) => `# The port ${id} has another host's PCI address.`),
	'# Do not start the VM yet: it could get the wrong device.',
	`# First restore pci_slot in binding:profile, and only then set the host to ${printable(host)}.`,
	"# Under Neutron's new default policy, that needs the role service.",
	'# Then run restart-vms again. See docs/vms.md#ports-with-a-pci-address',
];

function repairLines(vm: PlacedVm, stray: readonly Binding[]): string[] {
	const pciPorts = stray.filter(({ hasPciAddress }) => hasPciAddress);
	const plainPorts = stray.filter(({ kind, hasPciAddress }) => kind === 'port' && !hasPciAddress);
	const volumes = stray.filter(({ kind }) => kind === 'volume');
	return [
		...stray.filter(isUnusedAttachment).map(deleteCommand),
		...plainPorts.map(({ id }) => `openstack port set --host ${printable(vm.host)} ${id}`),
		...volumeRepair(vm, volumes),
		...(pciPorts.length > 0 ? pciPortRepair(vm, pciPorts) : [startCommand(vm.id)]),
	];
}

const placeText = (binding: Binding): string =>
	`${isUnusedAttachment(binding) ? 'an unused attachment' : `a ${binding.kind}`} on ${printable(binding.hosts[0] ?? 'no host')}`;

/** The step before an evacuation. It is a whole sentence. */
export function deleteAttachmentsText(stray: StrayBindings | undefined): string {
	if (!stray) return '';
	if (!stray.ok) return `Its attachments cannot be read (${printable(stray.error)}), so try again.`;
	return `Delete the attachments that Nova no longer uses: \`${stray.value.map(deleteCommand).join(' && ')}\`.`;
}

/** The repair of a VM that is to be started. `firstCommands` come before its own. */
export function strayBindingsText(
	vm: PlacedVm,
	stray: StrayBindings,
	firstCommands: readonly string[] = [],
): string {
	if (!stray.ok)
		return `a failed move may have left its ports and volumes on another host, and they cannot be read (${printable(stray.error)}). Try again. Only if you have seen that all are on ${printable(vm.host)}, and that no port has another host's PCI address, run: ${[...firstCommands, startCommand(vm.id)].join(' && ')}`;
	const canBeStarted = !stray.value.some(({ hasPciAddress }) => hasPciAddress);
	return [
		`a failed move has left ${[...new Set(stray.value.map(placeText))].join(' and ')}. ${canBeStarted ? 'To repair and start it, run' : 'To repair it'}:`,
		...firstCommands,
		...repairLines(vm, stray.value),
	].join('\n    ');
}

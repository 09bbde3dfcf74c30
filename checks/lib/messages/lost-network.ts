/** The messages about a running host that has lost a network, and about VMs that were evacuated to such a host. */

import { fixes, lostNetworksText, vmNamesText } from '#core/messages/text.ts';
import { networksThatStopMigration } from '#core/model/drain.ts';
import type { Situation, UnservedVm } from '../model/finding.ts';
import type { HostFindingFacts } from '../model/finding-facts.ts';
import { leftAloneText, repairStep, sentences, sparesVms, type Wording } from './parts.ts';

const causeTexts: Readonly<Record<UnservedVm['cause'], string>> = {
	'lost-network': 'lacks a network, and so perhaps unreachable',
	'bad-link': 'loses packets, and so perhaps unreachable',
	outage: 'has had an outage too, and so perhaps down',
};

/** Returns a sentence for each source and destination of these VMs. Empty if there are none. */
export function unservedVmsText(vms: readonly UnservedVm[] = []): string {
	const labelOf = ({ source, destination, cause }: UnservedVm) =>
		`Evacuated from ${source} to ${destination}, which ${causeTexts[cause]}`;
	const namesUnder = (label: string) => vms.flatMap((vm) => (labelOf(vm) === label ? vm.name : []));
	return [...new Set(vms.map(labelOf))]
		.map((label) => `${label}: ${vmNamesText(namesUnder(label))}.`)
		.join(' ');
}

export function leftAloneWording(
	{ name, ill }: HostFindingFacts['left-alone'],
	situation: Situation,
): Wording {
	const { unservedVms = [], unfencedHosts = [], networkWithoutVms } = situation;
	const networks = Object.keys(ill);
	// The event that says to keep an evacuated host off waits for these VMs, so this one must say it.
	const check =
		unservedVms.length > 0 && unfencedHosts.length > 0
			? repairStep(networks, situation)
			: 'check its link and its Consul agent there.';
	const disable = `Disable it in Nova, and enable it once repaired. To disable it, run: ${fixes.disableInNova({ names: [name] })}`;
	const isSpared = sparesVms(networks, situation);
	const mayGetVms = !isSpared && !situation.isDisabled && !situation.isInMaintenance;
	const canBeDrained =
		situation.vms !== 0 &&
		Object.values(ill).every((health) => health !== 'unknown') &&
		networksThatStopMigration(networks, situation.storagePaths).length === 0;
	const drain = `To move its VMs away without a restart, run: ${fixes.drain({ name })}`;
	const needsDrain = canBeDrained && !isSpared && !situation.isInMaintenance;
	const ownStep = needsDrain ? 'drain-host' : 'repair-link';
	const { down = 0, unconfirmed = 0 } = situation.downVms ?? {};
	return {
		summary: `${name} ${leftAloneText(networks, 'its', situation)}`,
		evidence: sentences(
			unservedVmsText(unservedVms),
			`It is ${lostNetworksText(ill)}`,
			mayGetVms && 'Nova may send further VMs there while it is enabled',
		),
		outlook:
			networkWithoutVms && !ill['storage'] && down + unconfirmed === 0 && situation.vms !== 0
				? 'Not evacuating: the VMs still reach their disks, so they stay where they are.'
				: 'Not evacuating: by your matrix file, the loss of these networks is no reason for that.',
		next: needsDrain ? `${check} ${drain}` : mayGetVms ? `${check} ${disable}` : check,
		details:
			canBeDrained && isSpared ? `If the repair takes time, run: ${fixes.drain({ name })}` : '',
		step: unservedVms.length > 0 ? 'repair-link-of-destination' : ownStep,
	};
}

/** The message template for VMs that may have a second guest, or that a replayed request has spoiled. */

import { fixes, nameListText, shellQuote, vmNameText } from '#core/messages/text.ts';
import type { StrayGuest } from '#core/model/vm-list.ts';
import { startsGuest } from '#core/vms/decide/old-requests.ts';
import type { HostFindingFacts } from '../model/finding-facts.ts';
import { sentences, type Templates, vmsText, type Wording } from './parts.ts';
import { answerYes, resetCommand } from './rebuilds.ts';

const namesText = (strays: readonly StrayGuest[]): string =>
	nameListText(
		strays.map(
			({ name, id, action }) => `${vmNameText(name)} (${id})${action ? `: ${action}` : ''}`,
		),
	);

function strayGuestsWording({
	name,
	overlaps: strays,
}: HostFindingFacts['evacuated-twice']): Wording {
	const places = [...new Set(strays.flatMap((one) => one.hosts))];
	const hosts = nameListText(places);
	const [only] = strays.length === 1 ? strays : [];
	const fix = fixes.acknowledge({ name });
	const id = only ? shellQuote(only.id) : 'ID';
	const look = `on ${hosts}, look for the guest with \`virsh domstate ${id}\``;
	const resetState = resetCommand(only?.id ?? 'ID', 'active');
	const deleted = strays.filter(({ action }) => action === 'delete');
	const detached = strays.filter(({ action }) => action === 'detach_volume');
	if (deleted.length === strays.length)
		return {
			summary: `An old request to ${name} was replayed: ${vmsText(strays.length, 'may run although deleted')}`,
			evidence: namesText(strays),
			outlook:
				'Such a guest can write to volumes that Cinder counts as free. If the VM had moved again, `openstack server list --all-projects --deleted --long` shows its last host.',
			next: `${look}, and remove it with \`virsh destroy\`. Only then, run: ${fix}`,
			fix,
		};
	if (detached.length === strays.length)
		return {
			summary: `An old request to ${name} was replayed: ${vmsText(strays.length, 'may have lost a volume')}`,
			evidence: namesText(strays),
			outlook:
				'Cinder counts that volume as free while the guest has it open, so it can get a second writer.',
			next: `close it by a hard reboot, \`openstack server reboot --hard ${id}\`. Only then, run: ${fix}`,
			fix,
		};
	const otherSteps = sentences(
		deleted.length > 0 && `Nova has deleted ${namesText(deleted)}, so remove each of its guests`,
		detached.length > 0 &&
			`Reboot ${namesText(detached)} hard, because Cinder counts a volume as free that the guest has open.`,
	);
	const replayed = strays.filter(({ is_replayed }) => is_replayed);
	const spoiled = replayed.filter(({ action }) => !startsGuest(action));
	if (spoiled.length === strays.length) {
		// After an earlier evacuation, one of these hosts may be the VM's own.
		const but = strays.some((one) => one.hosts.length > 1) ? ', unless Nova has the VM there' : '';
		const isStopped = strays.some(({ action }) => action === 'stop');
		return {
			summary: `An old ${strays.some(({ action }) => action) ? 'request to' : 'evacuation from'} ${name} was replayed: ${vmsText(strays.length, 'stuck in Nova')}`,
			evidence: namesText(strays),
			outlook: isStopped
				? 'Nova powers off their guests within 10 min, and you must then start them.'
				: 'Their guests probably run, but cannot be stopped or rebooted.',
			next: `${look}, and remove any with \`virsh destroy\`${but}. Only then, and if the VM works, ${answerYes}, run: ${resetState} && ${fix}`,
			fix,
			details: sentences(
				otherSteps,
				`A host has booted, and has taken the request from its queue. Start a VM that is off with \`openstack server start ${id}\`, and then run: ${fix}`,
			),
		};
	}
	const wording = {
		outlook: 'Nova never stops such a guest. hostmonitor neither starts nor evacuates these VMs.',
		next: `${look}. If Nova has the VM on another host${deleted.length > 0 ? ', or has deleted it' : ''}, remove that guest with \`virsh destroy\`. Only then, run: ${fix}`,
		fix,
		details: sentences(
			'Two guests of one VM corrupt its disk. If you have found two, check that disk.',
			otherSteps,
			spoiled.length > 0 &&
				`Nova has replayed an old request for ${namesText(spoiled)}. If such a VM works, run \`${resetState}\`, ${answerYes}.`,
		),
	};
	if (strays.some(({ action }) => startsGuest(action)))
		return {
			summary: `An old request to ${name} was replayed: ${vmsText(strays.length, 'may be running twice')}`,
			evidence: namesText(strays),
			...wording,
		};
	return {
		summary: strays.some((one) => one.hosts.length > 1)
			? `Evacuations from ${name} have overlapped: ${vmsText(strays.length, 'may be running twice')}`
			: `An evacuation from ${name} failed halfway: ${vmsText(strays.length, 'may have a duplicate')}`,
		evidence: nameListText(
			strays.map((vm) => `${vmNameText(vm.name)} (${vm.id}) went to ${vm.hosts.join(' and ')}`),
		),
		...wording,
		...(places.length === 1 &&
			strays.length > 1 && {
				outlook: `${wording.outlook} Further VMs may fail on ${hosts}, until you disable it in Nova.`,
			}),
	};
}

/** By finding code. */
export const strayGuestMessages = {
	'evacuated-twice': strayGuestsWording,
} satisfies Partial<Templates<HostFindingFacts>>;

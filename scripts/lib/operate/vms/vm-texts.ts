/** Says in plain words why a VM is down. */

import { shorten } from '#core/messages/text.ts';
import { isHitByFailure, type ListedVm } from '#core/model/vm-list.ts';
import type { World } from '#core/model/world.ts';
import { type DownVm, type MasakariProgress, masakariProgressOf } from './down-vms.ts';

/** Users choose the names of their VMs, and Nova quotes them in its errors. */
export const printable = (text: string, maxLength = 200): string => shorten(text, maxLength);

export const vmName = ({ name, id }: Pick<ListedVm, 'name' | 'id'>): string =>
	printable(name, 40) || id;

const leftTexts: Readonly<Record<MasakariProgress, string>> = {
	'not-notified': 'Masakari has not been notified',
	working: 'it waits for Masakari',
	finished: 'Masakari has finished without it',
	'given-up': 'Masakari has given up',
	lost: "Masakari's recovery has stalled",
};

const errorText = ({ fault }: ListedVm) => `in ERROR${fault ? `: ${printable(fault)}` : ''}`;

function leftText({ vm, of: { facts, list } }: DownVm, world: World): string {
	if (list.back_at !== undefined) return 'its host is back, and Nova has not shown it since';
	if (vm.status === 'ERROR') return `left on the failed host, ${errorText(vm)}`;
	if (facts.verdict === 'none') return 'its host is up again, but its incident is still open';
	if (!isHitByFailure(vm, list)) return 'left on its host, which was shut down';
	return `left on the failed host: ${leftTexts[masakariProgressOf(facts, world)]}`;
}

export function stoppedText({ vm, of: { list } }: DownVm): string {
	if (vm.status === 'ERROR') return errorText(vm);
	if (vm.on) return `moved from ${list.name}, and stopped`;
	const cause = isHitByFailure(vm, list) ? 'the failure' : "its host's shutdown";
	return vm.is_stopped_by_nova ? `stopped by ${cause}` : `may be stopped by ${cause}`;
}

export function whyDownText(down: DownVm, world: World): string {
	const { state, status } = down.vm;
	if (state === 'moving') return 'being moved';
	if (state === 'starting') return 'being started';
	if (state === 'stopped') return stoppedText(down);
	if (state === 'left') return leftText(down, world);
	return status === 'UNKNOWN'
		? 'Nova cannot reach its cell'
		: 'its host is back, and Nova has yet to check whether it runs';
}

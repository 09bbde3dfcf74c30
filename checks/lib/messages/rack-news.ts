/** The good news about hosts that failed together, with the one command that returns them to service. */

import { capitalize, countText, type Message, shellQuote } from '#core/messages/text.ts';
import { timers } from '#core/model/timers.ts';
import { movedVmsOf, type VmList } from '#core/model/vm-list.ts';
import { erasedDisksText } from './old-disks.ts';
import { ensureOffStep, groupNamesText, sentences } from './parts.ts';
import { keptQueueStep } from './queues.ts';
import { elapsedText } from './recovery-summary.ts';
import { vmOutcomeText, vmsRunText } from './vms.ts';

/** A host that its recovery has left out of service. */
export interface UnreturnedHost {
	readonly name: string;
	readonly isDown: boolean;
	/** It is down without a proof, so it may still run the old copies of its VMs. */
	readonly isUnfenced: boolean;
	/** It is up, but not on all networks. */
	readonly lacksNetwork: boolean;
}

export interface ReturnFacts {
	readonly unreturned: readonly UnreturnedHost[];
	/** Somebody else has evacuated these hosts, which are still down, so no proof shows that they are off. */
	readonly unreported: readonly string[];
	readonly hasFencing: boolean;
	readonly deletesQueues: boolean;
	/** `return_to_service: auto` is at work. */
	readonly returnsHosts: boolean;
	/** The VMs of the hosts that are back. */
	readonly vms: readonly (VmList | undefined)[];
	/** The VMs of the others. */
	readonly vmsOfDownHosts: readonly (VmList | undefined)[];
}

export const autoReturnText = (which: string): string =>
	`hostmonitor returns ${which} within ${timers.autoReturnDelay / 60} min, unless it is in maintenance.`;

/** Counts the VMs that have left hosts which are still down, and says how long the last one took. */
function movedVmsText(lists: ReturnFacts['vmsOfDownHosts']): string {
	const moved = lists.filter((list) => movedVmsOf(list).length > 0);
	if (moved.length === 0) return '';
	const tookMs = Math.max(...moved.map((list) => (list?.running_at ?? Infinity) - (list?.at ?? 0)));
	const took = tookMs < Infinity ? `, within ${elapsedText(tookMs)} of the failure` : '';
	return `Nova has shown ${countText(moved.flatMap(movedVmsOf).length, 'VM')} running on other hosts${took}.`;
}

/** A longer list of hosts gets a placeholder, because the message would be cut within its command. */
const maxHostsLength = 700;

/** Completes a text with what has become of the VMs, and with the step that returns hosts to service. */
export function withReturnStep(
	head: string,
	{
		unreturned,
		unreported,
		hasFencing,
		deletesQueues,
		returnsHosts,
		vms,
		vmsOfDownHosts,
	}: ReturnFacts,
): Message {
	const text = sentences(
		head,
		movedVmsText(vmsOfDownHosts),
		erasedDisksText(vmsOfDownHosts),
		unreturned.length === 0
			? vmsRunText(vms, 'On the hosts that are up again')
			: vmOutcomeText(vms),
		unreported.length > 0 &&
			`Not fenced: ${groupNamesText(unreported.toSorted())}. ${capitalize(ensureOffStep('each'))}`,
		!deletesQueues &&
			(unreported.length > 0 || unreturned.some(({ isDown }) => isDown)) &&
			capitalize(keptQueueStep('each host')),
	);
	if (unreturned.length === 0) return { text, fix: null };
	const names = unreturned.map(({ name }) => name).sort();
	const isAnyDown = unreturned.some(({ isDown }) => isDown);
	const hosts = names.map(shellQuote).join(' ');
	const fix = `hostmonitor return ${hosts.length > maxHostsLength ? 'HOST…' : hosts}${isAnyDown && hasFencing ? ' --power-on' : ''}`;
	const warning = unreturned.some(({ isUnfenced }) => isUnfenced)
		? 'make sure that each evacuated host is off before you repair its links, or its VMs run twice. Then, '
		: '';
	const degraded = unreturned.flatMap(({ name, lacksNetwork }) => (lacksNetwork ? name : []));
	const needsRepair = isAnyDown || degraded.length > 0;
	const condition = needsRepair
		? `once the hosts are repaired${hasFencing ? '' : ' and up'}`
		: 'if the hosts are fit to run VMs';
	const notes = sentences(
		`Still out of service: ${countText(names.length, 'host')}.`,
		degraded.length > 0 && `Not up on all networks: ${groupNamesText(degraded.toSorted())}.`,
		returnsHosts && !needsRepair && autoReturnText('each'),
	);
	return {
		fix,
		text: `${text} ${notes} Next: ${warning}${condition}, run: ${fix}`,
	};
}

export const rackEvacuatedMessage = (hosts: readonly string[], facts: ReturnFacts): Message =>
	withReturnStep(
		`${hosts.length} hosts failed together, and have been evacuated: ${groupNamesText(hosts)}.`,
		facts,
	);

export const rackBackMessage = (hosts: readonly string[], facts: ReturnFacts): Message =>
	withReturnStep(
		`${hosts.length} hosts are up again${facts.unreturned.length === 0 ? ', and in service' : ''}: ${groupNamesText(hosts)}.`,
		facts,
	);

/** The good news about hosts that failed together, with the one command that returns them to service. */

import { countText, type Message, shellQuote } from '#core/messages/text.ts';
import { groupNamesText } from './groups.ts';

/** About those of the hosts that their recovery has left out of service. */
export interface ReturnFacts {
	readonly names: readonly string[];
	readonly isAnyDown: boolean;
	/** A host is down without a proof, so it may still run the old copies of its VMs. */
	readonly isAnyUnfenced: boolean;
	readonly hasFencing: boolean;
}

/** A longer list of hosts gets a placeholder, because the message would be cut within its command. */
const maxHostsLength = 700;

/** Completes a text with the step that returns its hosts to service, if any needs that. */
export function withReturnStep(text: string, facts: ReturnFacts | undefined): Message {
	if (!facts?.names.length) return { text, fix: null };
	const { names, isAnyDown, isAnyUnfenced, hasFencing } = facts;
	const hosts = names.map(shellQuote).join(' ');
	const fix = `hostmonitor return ${hosts.length > maxHostsLength ? 'HOST…' : hosts}${isAnyDown && hasFencing ? ' --power-on' : ''}`;
	const warning = isAnyUnfenced
		? 'make sure that each evacuated host is off before you repair its links, or its VMs run twice. Then, '
		: '';
	const queues = isAnyDown
		? ' Before they boot, purge their queues in RabbitMQ: the command below says how and why, with --dry-run.'
		: '';
	const condition = isAnyDown
		? `once the hosts are repaired${hasFencing ? '' : ' and up'}`
		: 'if the hosts are fit to run VMs';
	return {
		fix,
		text: `${text} Still out of service: ${countText(names.length, 'host')}.${queues} Next: ${warning}${condition}, run: ${fix}`,
	};
}

export const rackEvacuatedMessage = (hosts: readonly string[], facts?: ReturnFacts): Message =>
	withReturnStep(
		`${hosts.length} hosts failed together, and have been evacuated: ${groupNamesText(hosts)}.`,
		facts,
	);

export const rackBackMessage = (hosts: readonly string[], facts?: ReturnFacts): Message =>
	withReturnStep(
		`${hosts.length} hosts are up again${facts?.names.length === 0 ? ', and in service' : ''}: ${groupNamesText(hosts)}.`,
		facts,
	);

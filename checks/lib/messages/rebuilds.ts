/** Says why a rebuild in Nova will not end, and what ends it. `restart-vms` and the alerts print the same words. */

import { nameListText, shellQuote } from '#core/messages/text.ts';
import type { HangingRebuild } from '../model/finding-facts.ts';
import { deleteQueuesText } from './queues.ts';

export const resetCommand = (id: string, state: 'error' | 'active' = 'error') =>
	`openstack server set --state ${state} ${shellQuote(id)}`;
/**
 * Goes with each reset. Since 8.1, the client advises against it after a failed move, and asks. After an "n" it
 * still exits with 0. Debian 12's client has no `--auto-approve`.
 */
export const answerYes = 'answering y if asked';
export const evacuateCommand = (id: string) =>
	`openstack --os-compute-api-version 2.14 server evacuate ${shellQuote(id)}`;

/** `source` is the failed host, and `again` names the run of `restart-vms` that follows the step. */
export function hangingRebuildTexts(
	{ id, hosts, queues, by_owner }: HangingRebuild,
	source: string,
	again: string,
): [why: string, step: string] {
	const reset = `run \`${resetCommand(id)}\`, ${answerYes}, and then ${again}.`;
	if (by_owner)
		return [
			`its rebuild is no evacuation, and waits for ${source}, which is down.`,
			`to have it evacuated instead, ${reset}`,
		];
	if (hosts.length > 0)
		return [
			`its rebuild hangs on ${hosts.join(' and ')}.`,
			`unless that host is off, restart its nova-compute, and check with virsh that it has no guest of this VM. Only then, and if ${source} is off and the owner has not stopped the VM, run \`${resetCommand(id)} && ${evacuateCommand(id)}\`, ${answerYes}. Acknowledge the alert evacuated-twice that follows.`,
		];
	if (queues.length > 0)
		return [
			`its request probably waits in the queue of a host that failed just then: ${nameListText(queues)}. That host would carry it out when it boots.`,
			`first, ${deleteQueuesText(queues)}. Then ${reset}`,
		];
	return [
		'its rebuild hangs in Nova, and no host has begun this attempt.',
		`once nova-conductor, nova-scheduler and RabbitMQ work, ${reset}`,
	];
}

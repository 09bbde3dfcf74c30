/** The texts about dead hosts' queues in RabbitMQ. `vms/decide/dead-queues.ts` has the danger. */

import { countText, nameListText, shellQuote } from '#core/messages/text.ts';
import type { OpenStackFindingFacts } from '../model/cloud-facts.ts';
import type { Templates } from './parts.ts';

/** The step that deletes these hosts' queues by hand. A cell can have any virtual host, so most attempts find no queue. */
export function deleteQueuesText(names: readonly string[]): string {
	const host = names.length === 1 ? shellQuote(names.join()) : 'HOST';
	const loop = `for v in $(rabbitmqctl -s list_vhosts); do for q in compute compute-alt; do rabbitmqctl delete_queue -p "$v" $q.${host}; done; done`;
	return `${names.length === 1 ? '' : 'for each host, '}run this where \`rabbitmqctl\` works, and ignore "Queue not found": \`${loop}\``;
}

/** The first step for evacuated hosts that are down, in a cloud whose controllers delete no queue. */
export const keptQueueStep = (which: 'it' | 'each host'): string =>
	`before ${which} boots, delete its queue in RabbitMQ: see docs/openstack-settings.md#delete-a-queue-by-hand.`;

const keptQueueOutlook =
	'A host that fails would keep its queue, and at its boot could start a VM that runs elsewhere.';

export const queueMessages = {
	'queues-unseen': ({ names, error }) => ({
		summary: error
			? 'hostmonitor cannot list the queues in RabbitMQ'
			: `hostmonitor cannot see the queues of ${countText(names.length, 'host')} in RabbitMQ`,
		...(!error && { evidence: `Hosts: ${nameListText(names)}` }),
		outlook: keptQueueOutlook,
		next: error
			? "check RabbitMQ's management API, and the section rabbitmq."
			: "run the playbook again, or give hostmonitor's user its permissions in those hosts' virtual host.",
	}),
	// Without names, it is about the test queue of `validate --online`.
	'queues-undeleted': ({ names, error }) =>
		names.length === 0
			? {
					summary: 'hostmonitor cannot create and delete a test queue in RabbitMQ',
					evidence: `Cause: ${error}`,
					outlook: keptQueueOutlook,
					next: "check the user's permission configure, and any proxy in front of RabbitMQ.",
				}
			: {
					summary: `hostmonitor cannot delete the queues of ${countText(names.length, 'failed host')} in RabbitMQ`,
					evidence: `Hosts: ${nameListText(names)}. Cause: ${error}`,
					outlook:
						'If such a host boots, it can start a VM that runs elsewhere. hostmonitor tries again every minute.',
					next: `keep them off until this ends. Or ${deleteQueuesText(names)}`,
				},
} satisfies Partial<Templates<OpenStackFindingFacts>>;

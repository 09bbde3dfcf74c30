/** Deletes the queues of dead hosts in RabbitMQ. `decide/dead-queues.ts` has the rule. */

import type { Context } from '../../context.ts';
import type { Rabbitmq } from '../../io/rabbitmq/rabbitmq-client.ts';
import { journalTexts } from '../../messages/journal.ts';
import { fromRandomStart } from '../../model/selection.ts';
import {
	hostsWithDeadQueues,
	type QueueFacts,
	type QueueTrouble,
	storedHostsWithUnseenQueues,
} from '../decide/dead-queues.ts';

type QueueContext = Pick<Context, 'log'> & { readonly rabbitmq: Rabbitmq };

/** Returns the error of each host that may still have its queue. */
export async function deleteQueues(names: readonly string[], { rabbitmq, log }: QueueContext) {
	const errors = names.length > 0 ? await rabbitmq.deleteQueues(names) : new Map<string, string>();
	for (const host of names) {
		const error = errors.get(host);
		log(error ? 'warn' : 'info', journalTexts.queueDeletion(host, error), { host });
	}
	return errors;
}

/** A run of the check has time for so many. A later one takes the others. */
const maxHostsInOneRun = 64;

/**
 * Lists the queues, and in `mode: act` deletes those that are left of dead hosts. `deleted` has the
 * hosts whose queues were in the list, and are now gone.
 */
export async function keepQueuesDeleted(
	facts: QueueFacts,
	unseenBefore: readonly string[],
	context: QueueContext & Pick<Context, 'clock'>,
): Promise<QueueTrouble & { readonly deleted: readonly string[] }> {
	const listed = await context.rabbitmq.readQueueHosts();
	const dead = facts.settings.mode === 'act' ? hostsWithDeadQueues(facts) : [];
	// A list that has failed or is empty does not show that a queue is gone. The deletion needs the same
	// lists, so it then usually fails too, and its error names the hosts that must stay off.
	const due = dead.filter(
		(name) => !listed.ok || listed.names.size === 0 || listed.names.has(name),
	);
	const inTurn = fromRandomStart(maxHostsInOneRun, due, context.clock.random).slice(
		0,
		maxHostsInOneRun,
	);
	const undeleted = await deleteQueues(inTurn, context);
	return {
		listError: listed.ok ? null : listed.error,
		unseen:
			listed.ok && facts.services?.ok
				? storedHostsWithUnseenQueues(listed.names, unseenBefore, facts)
				: null,
		undeleted,
		deleted: listed.ok
			? inTurn.filter((name) => listed.names.has(name) && !undeleted.has(name))
			: [],
	};
}

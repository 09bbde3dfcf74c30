/** Deletes the queue of an evacuated host before `return --power-on` starts it (`vms/decide/dead-queues.ts`). */

import { deleteQueuesText } from '#checks/messages/queues.ts';
import { withLongNovaTimeout } from '#core/context.ts';
import { nameInMasakari } from '#core/decide/gates/disks.ts';
import { countOldCopies } from '#core/decide/incident/evacuations.ts';
import { unreturnedIncident } from '#core/decide/incident/return-to-service.ts';
import { nameListText } from '#core/messages/text.ts';
import { vmListOf } from '#core/model/stored-vm-lists.ts';
import type { World } from '#core/model/world.ts';
import { readServices } from '#core/observe/nova.ts';
import { hostsWithUnseenQueues } from '#core/vms/decide/dead-queues.ts';
import { deleteQueues } from '#core/vms/track/delete-queues.ts';
import type { OperatorContext } from '../cli/operator.ts';

/** Why a host may still have its queue. `hasFailed`: the configuration promises the deletion. */
export interface KeptQueue {
	readonly name: string;
	readonly cause: string;
	readonly hasFailed: boolean;
}

export const keptQueueWarning = ({ name, cause }: KeptQueue): string =>
	`it may still have its queue in RabbitMQ, because ${cause}. At its boot, it could then start or stop VMs that run elsewhere. To delete the queue, ${deleteQueuesText([name])}.`;

/** A host that is only held keeps its queue. Nova is asked too, because an operator may have evacuated it just now. */
async function wasReportedOrEvacuated(
	host: string,
	name: string,
	world: World,
	operator: OperatorContext,
) {
	if (unreturnedIncident(host, world.stored)?.state === 'notified') return true;
	const records = await withLongNovaTimeout(operator).nova?.readEvacuations(name);
	return !!records?.ok && countOldCopies(records.value) > 0;
}

/** Returns null if the host has no queue that could do harm. A dry run only tests the login. */
export async function deleteQueueBeforeBoot(
	host: string,
	world: World,
	operator: OperatorContext,
	{ isDryRun }: { readonly isDryRun: boolean },
): Promise<KeptQueue | null> {
	const name = nameInMasakari(host, world) ?? vmListOf(host, world.stored)?.name ?? host;
	if (!(await wasReportedOrEvacuated(host, name, world, operator))) return null;
	const { rabbitmq, nova, log } = withLongNovaTimeout(operator);
	if (!rabbitmq)
		return { name, cause: 'the configuration has no section rabbitmq', hasFailed: false };
	const failed = (cause: string) => ({ name, cause, hasFailed: true });
	const error = !isDryRun && (await deleteQueues([name], { rabbitmq, log })).get(name);
	if (error) return failed(`its deletion has failed (${error})`);
	const listed = await rabbitmq.readQueueHosts();
	if (!listed.ok) return failed(`the queues cannot be listed (${listed.error})`);
	const services = nova && (await readServices(nova, world));
	const unseen = hostsWithUnseenQueues(listed.names, { ...world, services });
	return unseen.length > 0
		? failed(`hostmonitor's login does not see all queues, such as that of ${nameListText(unseen)}`)
		: null;
}

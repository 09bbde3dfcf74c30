/** Deletes the queue of an evacuated host before `return --power-on` starts it (`vms/decide/dead-queues.ts`). */

import { deleteQueuesText } from '#checks/messages/queues.ts';
import { publishedUnseenHosts } from '#checks/report/findings/vms/queue-findings.ts';
import { withLongNovaTimeout } from '#core/context.ts';
import { nameInMasakari } from '#core/decide/gates/disks.ts';
import { countOldCopies } from '#core/decide/incident/evacuations.ts';
import { unreturnedIncident } from '#core/decide/incident/return-to-service.ts';
import { nameListText } from '#core/messages/text.ts';
import { vmListOf } from '#core/model/stored-vm-lists.ts';
import type { World } from '#core/model/world.ts';
import { readServices } from '#core/observe/nova.ts';
import { hostsWithUnseenQueues } from '#core/vms/decide/dead-queues.ts';
import { recordsOfService } from '#core/vms/decide/old-copies.ts';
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

/**
 * A host that is only held keeps its queue. Nova is asked too, because an operator may have evacuated it
 * just now. Returns null if Nova does not answer.
 */
async function readIsReportedOrEvacuated(
	host: string,
	name: string,
	{ stored }: World,
	{ nova }: OperatorContext,
) {
	if (unreturnedIncident(host, stored)?.state === 'notified') return true;
	if (!nova) return false;
	const [service, records] = await Promise.all([
		nova.readService(name),
		nova.readEvacuations(name),
	]);
	if (!service.ok || !records.ok) return null;
	return countOldCopies(recordsOfService(records.value, service.value ?? undefined, stored)) > 0;
}

/**
 * Returns null if the host has no queue that could do harm, and `unknown` if Nova has to be asked again.
 * A dry run only tests the login.
 */
export async function deleteQueueBeforeBoot(
	host: string,
	world: World,
	operator: OperatorContext,
	{ isDryRun }: { readonly isDryRun: boolean },
): Promise<KeptQueue | 'unknown' | null> {
	const patient = withLongNovaTimeout(operator);
	const name = nameInMasakari(host, world) ?? vmListOf(host, world.stored)?.name ?? host;
	const isDue = await readIsReportedOrEvacuated(host, name, world, patient);
	if (!isDue) return isDue === null ? 'unknown' : null;
	const { rabbitmq, nova, log } = patient;
	if (!rabbitmq)
		return { name, cause: 'the configuration has no section rabbitmq', hasFailed: false };
	const failed = (cause: string) => ({ name, cause, hasFailed: true });
	const error = !isDryRun && (await deleteQueues([name], { rabbitmq, log })).get(name);
	if (error) return failed(`its deletion has failed (${error})`);
	const listed = await rabbitmq.readQueueHosts();
	if (!listed.ok) return failed(`the queues cannot be listed (${listed.error})`);
	const services = nova && (await readServices(nova, world));
	if (services?.ok === false) return 'unknown';
	const unseenBefore = publishedUnseenHosts(world.stored, Object.keys(world.stored.views));
	const unseen = hostsWithUnseenQueues(listed.names, unseenBefore, { ...world, services });
	return unseen.length > 0
		? failed(`hostmonitor's login does not see the queues of ${nameListText(unseen)}`)
		: null;
}

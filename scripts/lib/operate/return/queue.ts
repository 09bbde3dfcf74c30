/** Deletes the queue of an evacuated host before `return --power-on` starts it (`vms/decide/dead-queues.ts`). */

import { deleteQueuesText } from '#checks/messages/queues.ts';
import { maxPublishedHosts } from '#checks/report/findings/published-findings.ts';
import { publishedUnseenHosts } from '#checks/report/findings/vms/queue-findings.ts';
import { type HostmonitorError, InputError } from '#core/base/errors.ts';
import { withLongNovaTimeout } from '#core/context.ts';
import { nameInMasakari } from '#core/decide/gates/disks.ts';
import { countOldCopies } from '#core/decide/incident/evacuations.ts';
import { unreturnedIncident } from '#core/decide/incident/return-to-service.ts';
import { nameListText } from '#core/messages/text.ts';
import { hostIdOf } from '#core/model/names.ts';
import { vmListOf } from '#core/model/stored-vm-lists.ts';
import type { World } from '#core/model/world.ts';
import { readServices } from '#core/observe/nova.ts';
import { storedHostsWithUnseenQueues } from '#core/vms/decide/dead-queues.ts';
import { recordsOfService } from '#core/vms/decide/old-copies.ts';
import { deleteQueues } from '#core/vms/track/delete-queues.ts';
import type { Call } from '../../cli/command.ts';
import { canAsk, hasConsent } from '../../cli/consent.ts';
import type { OperatorContext } from '../../cli/operator.ts';
import { printToStdout } from '../../cli/terminal.ts';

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

/** Reads the queues that the login sees, and Nova's services, which show the queues that it should see. */
async function readVisibleQueues(
	world: World,
	rabbitmq: NonNullable<OperatorContext['rabbitmq']>,
	nova: OperatorContext['nova'],
) {
	const listed = await rabbitmq.readQueueHosts();
	return { listed, services: listed.ok && nova ? await readServices(nova, world) : null };
}

/** They are the same for all hosts, so they are read once for each observation. */
const visibleByWorld = new WeakMap<World, ReturnType<typeof readVisibleQueues>>();

/**
 * Returns why the deletion of this host's queue may only seem to work, or `unknown` if Nova does not
 * answer. A running host whose queue is hidden shows that the login lacks a cell now, and any host may
 * be in that cell. A dead host's queue may have been deleted since, so it says nothing about other hosts.
 */
function doubtAboutLogin(
	name: string,
	{ listed, services }: Awaited<ReturnType<typeof readVisibleQueues>>,
	world: World,
) {
	if (!listed.ok) return { cause: `the queues cannot be listed (${listed.error})` };
	if (services?.ok === false) return 'unknown' as const;
	const published = publishedUnseenHosts(world.stored, Object.keys(world.stored.views));
	// A finding that is full may have left this host out.
	const isFull = published.length >= maxPublishedHosts;
	const unseenBefore = published.filter((host) => isFull || host === hostIdOf(name));
	const unseen = storedHostsWithUnseenQueues(listed.names, unseenBefore, { ...world, services });
	const cause = `hostmonitor's login does not see the queues of ${nameListText(unseen)}`;
	return unseen.length > 0 ? { cause } : null;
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
	// The list comes first, because it cannot show a queue that has been deleted.
	const reading = visibleByWorld.get(world) ?? readVisibleQueues(world, rabbitmq, nova);
	visibleByWorld.set(world, reading);
	const found = doubtAboutLogin(name, await reading, world);
	const error = !isDryRun && (await deleteQueues([name], { rabbitmq, log })).get(name);
	if (error) return failed(`its deletion has failed (${error})`);
	return found === 'unknown' || found === null ? found : failed(found.cause);
}

/** `--yes` does not cover a deletion which should have worked. */
export const isAcceptedByYes = (
	{ hasFailed }: KeptQueue,
	{ yes }: { readonly yes: boolean },
): boolean => yes && !hasFailed;

/** What `return` records of a host about its queue. */
export interface QueueQuestion {
	readonly host: string;
	/** The operator has added `--yes`. */
	readonly yes: boolean;
	/** Why it may still have its queue, while the operator is to be asked. Then their answer. */
	queue?: KeptQueue | 'accepted';
	/** Why the command has given the host up. */
	error?: HostmonitorError;
}

/** Asks once for all hosts that may still have their queues. Without consent, the command gives them up. */
export async function askAboutQueues(all: readonly QueueQuestion[], call: Call): Promise<void> {
	const { printProgress = printToStdout } = call;
	const kept = all.flatMap((progress) =>
		typeof progress.queue === 'object' ? { progress, queue: progress.queue } : [],
	);
	const [first] = kept;
	if (!first) return;
	if (canAsk(call)) printProgress(`${first.progress.host}: ${keptQueueWarning(first.queue)}`);
	const names = kept.map(({ progress }) => progress.host).join(', ');
	const question = `Have you deleted the queues of ${names}?`;
	const hasAgreed = await hasConsent(call, { question, withoutTerminal: 'refuse' });
	for (const { progress, queue } of kept) {
		const again = queue.hasFailed ? 'at a terminal, where it asks' : 'with --yes';
		if (hasAgreed) progress.queue = 'accepted';
		else
			progress.error = new InputError(
				`${progress.host} is not started: ${keptQueueWarning(queue)} Then run this command again ${again}.`,
			);
	}
}

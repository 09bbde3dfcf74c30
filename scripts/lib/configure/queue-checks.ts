/** The test of `validate --online` for the login in RabbitMQ. It deletes only a test queue of its own. */

import { levels } from '#checks/model/finding.ts';
import { finding } from '#checks/report/findings/findings.ts';
import { queueFindings } from '#checks/report/findings/vms/queue-findings.ts';
import { openRabbitmq, testQueueDeletion } from '#core/io/rabbitmq/rabbitmq-client.ts';
import { countText } from '#core/messages/text.ts';
import type { NetworkReadings } from '#core/model/health.ts';
import { rekeyByHost } from '#core/model/host-match.ts';
import { hostIdOf } from '#core/model/names.ts';
import type { ComputeService } from '#core/model/openstack.ts';
import type { Config } from '#core/schema/files/config.ts';
import { hostsWithUnseenQueues } from '#core/vms/decide/dead-queues.ts';
import { type CheckResult, emptyResult } from './preflight.ts';

export async function checkQueues(
	{ rabbitmq, settings }: Config,
	services: readonly ComputeService[],
	reads: NetworkReadings,
	signal: AbortSignal,
): Promise<CheckResult> {
	if (!rabbitmq) return emptyResult;
	const listed = await openRabbitmq(rabbitmq, signal).readQueueHosts();
	const undeleted = new Map();
	if (!listed.ok)
		return {
			passed: [],
			findings: queueFindings({ listError: listed.error, unseen: null, undeleted }),
		};
	// KV may not have the hosts yet, so this takes them from Consul itself.
	const hub = reads[settings.hub];
	const up = new Set(
		hub?.ok ? [...hub.nodes].flatMap(([host, { health }]) => (health === 'up' ? host : [])) : [],
	);
	const byHost = rekeyByHost(new Map(services.map((one) => [hostIdOf(one.host), one])), up);
	const unseen = hostsWithUnseenQueues(listed.names, byHost, (host) => up.has(host));
	const error = await testQueueDeletion(rabbitmq, signal);
	return {
		passed: [`RabbitMQ: reachable, the queues of ${countText(listed.names.size, 'host')}`],
		findings: [
			...queueFindings({ listError: null, unseen, undeleted }),
			...(error ? [finding('queues-undeleted', levels.warning, { names: [], error })] : []),
		],
	};
}

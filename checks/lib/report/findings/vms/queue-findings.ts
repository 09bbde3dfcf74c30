/** The findings about the deletion of dead hosts' queues in RabbitMQ. */

import type { Stored } from '#core/model/world.ts';
import type { QueueTrouble } from '#core/vms/decide/dead-queues.ts';
import { type Finding, levels } from '../../../model/finding.ts';
import { finding } from '../findings.ts';

/** Returns the hosts whose queues these controllers' checks did not see in their last runs, in lower case. */
export const publishedUnseenHosts = (
	{ annotations }: Stored,
	controllers: readonly string[],
): string[] =>
	controllers
		.flatMap((name) => annotations.findings[name]?.value.checks['masakari']?.findings ?? [])
		.flatMap(({ code, hosts }) => (code === 'queues-unseen' ? hosts : []));

/**
 * Neither finding belongs to a host, because the outage of that host must not hide it. A failed list
 * says nothing about the hosts of `unseenBefore`, so they stay in the finding.
 */
export function queueFindings(
	{ listError, unseen, undeleted }: QueueTrouble,
	unseenBefore: readonly string[] = [],
): Finding[] {
	const [error] = undeleted.values();
	const names = (unseen ?? unseenBefore).toSorted();
	return [
		...(listError || names.length > 0
			? [
					finding('queues-unseen', levels.warning, {
						names,
						...(listError && { error: listError }),
					}),
				]
			: []),
		...(error
			? [
					finding('queues-undeleted', levels.warning, {
						names: [...undeleted.keys()].sort(),
						error,
					}),
				]
			: []),
	];
}

/** The findings about the deletion of dead hosts' queues in RabbitMQ. */

import type { QueueTrouble } from '#core/vms/decide/dead-queues.ts';
import { type Finding, levels } from '../../../model/finding.ts';
import { finding } from '../findings.ts';

/** Neither finding belongs to a host, because the outage of that host must not hide it. */
export function queueFindings({ listError, unseen, undeleted }: QueueTrouble): Finding[] {
	const [error] = undeleted.values();
	const names = [...undeleted.keys()].sort();
	return [
		...(listError
			? [finding('queues-unseen', levels.warning, { names: [], error: listError })]
			: []),
		...(unseen?.length
			? [finding('queues-unseen', levels.warning, { names: unseen.toSorted() })]
			: []),
		...(error ? [finding('queues-undeleted', levels.warning, { names, error })] : []),
	];
}

/** The point of the checklist about dead hosts' queues in RabbitMQ, which the controllers should delete. */

import { holdsForQueues } from '#core/model/settings.ts';
import { type ChecklistFacts, firstOf, note, ok, open, type Point, pointOf } from './point.ts';

export function queuesPoint({ config, findings, cloud }: ChecklistFacts): Point {
	const risk =
		'a dead host keeps its queue in RabbitMQ, so at its boot it can start a VM that runs elsewhere';
	const next = 'add the section rabbitmq. See docs/openstack-settings.md#rabbitmq';
	if (holdsForQueues(config.settings))
		return open(`${risk}. One with a stopped or busy VM waits for you`, next);
	if (!config.rabbitmq) return note(`${risk}. You have accepted that`, next);
	const fault = firstOf(findings, 'queues-unseen', 'queues-undeleted');
	if (fault) return pointOf('open', fault);
	return cloud?.services.some(({ isUp }) => isUp)
		? ok("the login in RabbitMQ sees each host's queue, and has deleted a test queue")
		: note('the login in RabbitMQ works, but Nova does not show which hosts have a queue');
}

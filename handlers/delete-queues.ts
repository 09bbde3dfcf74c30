#!/usr/bin/env tsx

/**
 * Deletes the queues in RabbitMQ of the hosts in its arguments. A cycle starts it right after it has
 * reported them, as a process of its own, so that a slow RabbitMQ delays no other host's notification.
 * If it fails, the check `masakari` tries again.
 */

import { configPath, loadConfig } from './lib/io/config/load-config.ts';
import { openRabbitmq } from './lib/io/rabbitmq/rabbitmq-client.ts';
import { handlerLimits } from './lib/model/time-limits.ts';
import { parseOptions, runHandler } from './lib/process/run.ts';
import { deleteQueues } from './lib/vms/track/delete-queues.ts';

void runHandler('delete-queues', handlerLimits.deleteQueues.deadlineSeconds, async (run) => {
	const { values, positionals: names } = parseOptions(run.argv, {});
	const { rabbitmq: access } = await loadConfig(configPath(values.config, run.env));
	if (!access) return 'the configuration has no section rabbitmq';
	const errors = await deleteQueues(names, {
		rabbitmq: openRabbitmq(access, run.signal),
		log: run.log,
	});
	return `${names.length - errors.size} of ${names.length} hosts have no queue`;
});

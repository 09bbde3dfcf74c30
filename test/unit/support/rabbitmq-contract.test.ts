/** Runs the contract tests of RabbitMQ's management API against the stand-in. */

import { describeRabbitmqContract } from '#test/support/contract/rabbitmq.ts';
import { startRabbitmq } from '#test/support/stand-in/rabbitmq.ts';

describeRabbitmqContract("the stand-in's RabbitMQ", async () => {
	const password = 'the-right-one';
	const api = await startRabbitmq({ username: 'hostmonitor', password });
	const { queues, granted, user, forcedResponses } = api;
	return {
		url: api.origin,
		password,
		addVhost: async (vhost) => void queues.set(vhost, new Set()),
		grant: async (vhost) => void granted.add(vhost),
		revoke: async (vhost) => void granted.delete(vhost),
		setUser: async (tag, configure) =>
			void Object.assign(user, { tag, configure: new RegExp(configure) }),
		declareQueue: async (vhost, queue) => void queues.get(vhost)?.add(queue),
		readQueues: async (vhost) => [...(queues.get(vhost) ?? [])],
		// As the load balancer in front of it answers.
		whileApiIsDown: async (during) => {
			for (const path of ['/api/vhosts', '/api/queues'])
				forcedResponses.set(path, { status: 503, raw: 'No server is available' });
			await during().finally(() => forcedResponses.clear());
		},
		close: api.close,
	};
});

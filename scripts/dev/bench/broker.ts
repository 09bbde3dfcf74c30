/** RabbitMQ's stand-in for a measured cloud. */

import { writeFileSync } from 'node:fs';
import type { LargeInstallation } from '#test/support/clusters/large-installation.ts';
import { startRabbitmq } from '#test/support/stand-in/rabbitmq.ts';

/** Each host has its queue. `rabbitmq` is that section of the configuration. */
export async function startBroker({ names, file }: LargeInstallation) {
	const login = { username: 'hostmonitor', password: 'secret' };
	const api = await startRabbitmq(login);
	api.queues.set('/', new Set(names.map((name) => `compute.${name}`)));
	const password_file = file('rabbitmq.password');
	writeFileSync(password_file, login.password, { mode: 0o600 });
	return { api, rabbitmq: { url: api.origin, password_file } };
}

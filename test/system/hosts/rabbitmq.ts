/** Gives a test host the stand-in for RabbitMQ, as kolla-ansible runs the real one: in a container of Docker. */

import { join } from 'node:path';
import type { Hosts } from './hosts.ts';

export const fakeRabbitmq = join(import.meta.dirname, 'fake_rabbitmq.py');
/** On the host, it lists the queues that were deleted. */
export const deletedQueuesFile = '/srv/rabbitmq.json.deleted';

const command = 'python3 /srv/fake_rabbitmq.py /srv/rabbitmq.json';
const docker = `#!/bin/sh
[ "$1 $2 $3" != 'exec -i rabbitmq' ] || { shift 3; exec ${command} "$@"; }
`;

/** The management API listens on port 15672 of `address`. The virtual host `/` has the queues of `computes`. */
export async function startRabbitmq(
	hosts: Hosts,
	host: string,
	address: string,
	computes: readonly string[],
): Promise<void> {
	const state = { queues: { '/': computes.map((name) => `compute.${name}`) }, users: {} };
	await hosts.copy(host, fakeRabbitmq, '/srv/fake_rabbitmq.py');
	await hosts.sh(host, 'cat >/srv/rabbitmq.json', { input: JSON.stringify(state) });
	await hosts.sh(host, 'cat | install /dev/stdin /usr/local/bin/docker', { input: docker });
	const unit = `[Service]\nExecStart=${command} serve ${address} 15672\n`;
	const start = 'cat >/etc/systemd/system/rabbitmq.service && systemctl start rabbitmq';
	await hosts.sh(host, start, { input: unit });
}

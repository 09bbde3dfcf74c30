/**
 * Runs the stand-in for OpenStack, without a segment and without VMs. It is a separate process
 * because it runs in another network namespace than the tests.
 *
 * Arguments: ADDRESS PASSWORD HOST…
 * A line `set HOST` or `clear HOST` on stdin changes that host's maintenance in Masakari.
 */

import { createInterface } from 'node:readline';
import { startStandIn } from '#test/support/stand-in/openstack.ts';

const [address = '', password = '', ...hosts] = process.argv.slice(2);
const { keystone, masakari } = await startStandIn({
	hosts,
	servers: [],
	users: [
		{ name: 'admin', password, role: 'admin' },
		{ name: 'nobody', password, role: 'member' },
	],
	// This process is not told when a host loses its power, so that host's heartbeats would go on.
	withoutHeartbeatTimes: true,
	address,
	port: 5000,
	masakari: { port: 15868, hosts: [] },
});

keystone.on('credential', (change) => console.log(`credential ${change}`));
// The event fires again whenever a row is updated. Only new rows are printed.
masakari.on('notification', ({ host, payload, updatedAt }) => {
	if (updatedAt === null) console.log(`${payload['event']} ${host.name}`);
});

createInterface(process.stdin).on('line', (line) => {
	const [verb, host = ''] = line.split(' ');
	masakari[verb === 'set' ? 'setMaintenance' : 'clearMaintenance'](host);
});

console.log('listens');

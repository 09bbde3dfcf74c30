/**
 * Runs an embedded Masakari for h2 and h3, and their simulated BMCs at the addresses of
 * docs/install-ansible.md#fencing, in the network namespace of the test hosts. It prints `listens`, and
 * then each notification with the power of both hosts at that moment. On stdin, the line `power` prints
 * that at once, and any other swaps the BMCs' addresses.
 */

import { createInterface } from 'node:readline';
import { execa } from 'execa';
import { startBmc } from '#test/support/fence/bmc.ts';
import { startMasakariApi } from '#test/support/stand-in/masakari/api.ts';
import { identityOf } from './hardware.ts';

const ipmiPort = 623;

const addresses = ['10.9.0.1', '10.9.0.2'];
for (const address of addresses) await execa('ip', ['addr', 'add', `${address}/24`, 'dev', 'br0']);

const startBmcOf = (host: 2 | 3) =>
	startBmc(addresses[host - 2], 'KILL', ipmiPort, identityOf(host));

let [h2, h3] = [await startBmcOf(2), await startBmcOf(3)];
const masakari = await startMasakariApi({ address: '10.77.0.1', port: 15868, hosts: ['h2', 'h3'] });
const powerText = () => `h2 is ${h2.power()}, h3 is ${h3.power()}`;
// The event fires again whenever a row is updated. Only new rows are printed.
masakari.on('notification', ({ host, payload, updatedAt }) => {
	if (updatedAt === null) console.log(`${payload['event']} ${host.name}: ${powerText()}`);
});
console.log('listens');

for await (const line of createInterface(process.stdin)) {
	if (line === 'power') {
		console.log(powerText());
		continue;
	}
	const powerOffs = h2.powerOffCount() + h3.powerOffCount();
	await Promise.all([h2.close(), h3.close()]);
	addresses.reverse();
	[h2, h3] = [await startBmcOf(2), await startBmcOf(3)];
	console.log(`swapped after ${powerOffs} power-offs`);
}

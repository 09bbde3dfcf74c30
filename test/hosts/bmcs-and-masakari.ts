/**
 * Runs an embedded Masakari for h2 and h3, and their simulated BMCs at the addresses of
 * docs/install-ansible.md, in the network namespace of the test hosts. It prints `listens`, and
 * then each notification with the power of both hosts at that moment.
 */

import { execa } from 'execa';
import { startBmc } from '../harness/fence/bmc.ts';
import { startMasakariApi } from '../harness/masakari/api.ts';

const ipmiPort = 623;

async function startBmcAt(address: string) {
	await execa('ip', ['addr', 'add', `${address}/24`, 'dev', 'br0']);
	return await startBmc(address, 'KILL', ipmiPort);
}

const [h2, h3] = [await startBmcAt('10.9.0.1'), await startBmcAt('10.9.0.2')];
const masakari = await startMasakariApi({ address: '10.77.0.1', port: 15868, hosts: ['h2', 'h3'] });
// The event fires again whenever a row is updated. Only new rows are printed.
masakari.on('notification', ({ host, payload, updatedAt }) => {
	if (updatedAt === null)
		console.log(`${payload['event']} ${host.name}: h2 is ${h2.power()}, h3 is ${h3.power()}`);
});
console.log('listens');

/**
 * Runs an embedded Masakari, and simulated BMCs, in the network namespace of the test hosts.
 *
 * A line `HOST ADDRESS NUMBER` on stdin gives that host a BMC with the identity of this number, in
 * place of its earlier one. It prints `listens`, each such line once it is done, and each notification.
 */

import { createInterface } from 'node:readline';
import { execa } from 'execa';
import { type Bmc, startBmc } from '#test/support/fence/bmc.ts';
import { startMasakariApi } from '#test/support/stand-in/masakari/api.ts';
import { identityOf } from './hardware.ts';

const hosts = ['h2', 'h3', 'h4', 'renamed'];
const masakari = await startMasakariApi({ address: '10.77.0.1', port: 15868, hosts });
masakari.on('notification', ({ host, payload }) => console.log(`${payload['event']} ${host.name}`));
console.log('listens');

const bmcs = new Map<string, Bmc>();
for await (const line of createInterface(process.stdin)) {
	const [host = '', address = '', number] = line.split(' ');
	await bmcs.get(host)?.close();
	await execa('ip', ['addr', 'replace', `${address}/24`, 'dev', 'br0']);
	bmcs.set(host, await startBmc(address, 'KILL', 623, identityOf(Number(number))));
	console.log(line);
}

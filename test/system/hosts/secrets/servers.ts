/**
 * Runs what the controller logs in to, in the network namespace of the test hosts: OpenStack, three BMCs,
 * and a receiver of events. Each accepts only its own marker. The argument is a file with a TLS key and its
 * certificate.
 *
 * It prints `listens`, each event with its receiver, and each notification with the power of h2's BMCs. A
 * line on stdin ends h2's heartbeats in Nova.
 */

import { readFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { createServer as createTlsServer } from 'node:https';
import { text } from 'node:stream/consumers';
import { startBmc } from '#test/support/fence/bmc.ts';
import { newServer } from '#test/support/stand-in/nova/state.ts';
import { startStandIn } from '#test/support/stand-in/openstack.ts';
import { identityOf } from '../hardware.ts';
import { markers, vmName } from './markers.ts';

const address = '10.77.0.1';
const basicAuthOf = (password: string) => `Basic ${btoa(`admin:${password}`)}`;

const ipmiOfH2 = await startBmc(address, 'KILL', 6232, {
	...identityOf(2),
	password: markers.ipmiPassword,
});
await startBmc(address, 'KILL', 6233, { ...identityOf(3), password: markers.ipmiScriptPassword });

let redfishPower = 'On';
const pem = readFileSync(process.argv[2] ?? '');
createTlsServer({ key: pem, cert: pem }, ({ method, headers }, response) => {
	if (headers.authorization !== basicAuthOf(markers.redfishPassword))
		return void response.writeHead(401).end();
	if (method === 'POST') redfishPower = 'Off';
	// One answer serves as the root, as the list of systems, and as the only system.
	const answer = {
		Systems: { '@odata.id': '/redfish/v1/Systems' },
		Members: [{ '@odata.id': '/redfish/v1/Systems/1' }],
		Actions: { '#ComputerSystem.Reset': { target: '/redfish/v1/Systems/1/Reset' } },
		PowerState: redfishPower,
		UUID: identityOf(2).uuid,
	};
	response.end(JSON.stringify(answer));
}).listen(443, address);

createServer(async (request, response) => {
	const body = JSON.stringify(await text(request));
	if (request.url === `/${markers.webhookToken}`) console.log(`webhook ${body}`);
	else if (request.headers.authorization === basicAuthOf(markers.apprisePassword))
		console.log(`apprise ${body}`);
	else response.writeHead(401);
	response.end();
}).listen(8080, address);

let hasFailed = false;
process.stdin.on('data', () => {
	hasFailed = true;
});
const { nova, masakari } = await startStandIn({
	address,
	port: 5000,
	hosts: ['h2', 'h3'],
	servers: [newServer(1, 'h2', 1024, { name: vmName, imageId: null })],
	users: [{ name: 'admin', password: markers.adminPassword, role: 'admin' }],
	masakari: { engine: { outcomes: { h2: 'failed' } } },
	sendsHeartbeats: (host) => host !== 'h2' || !hasFailed,
});
masakari.on('notification', ({ host, updatedAt }) => {
	if (updatedAt !== null) return;
	// The evacuation finds no host, so that a check names the VM.
	nova.service('h3').disabledReason = 'full';
	console.log(`notified ${host.name}: IPMI ${ipmiOfH2.power()}, Redfish ${redfishPower}`);
});
console.log('listens');

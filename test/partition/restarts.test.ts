/** Controllers that restart forget who is dead; a dead host is still reported, and a living one never is (I2, I5). */

import { after, before, test } from 'node:test';
import { linePattern } from '../../handlers/lib/messages/findings.ts';
import { operate } from '../fixtures/clusters/held.ts';
import { untilServersWell, waitTimeoutMs } from '../fixtures/clusters/installed-cloud.ts';
import { eventually } from '../harness/eventually.ts';
import { inTurn, type PartitionCloud, startPartition } from './partition.ts';

let cloud: PartitionCloud;

before(async () => {
	cloud = await startPartition({ computes: 8, gossip: 'default' }, { confirm: '15s' });
});
after(() => cloud?.close());

test('Masakari is away, and all controllers restart: reported once', inTurn(0, 2), async () => {
	const { masakari, controllers } = cloud;
	await masakari.stopListening();
	await cloud.powerOff('compute-1');
	await cloud.allSay(linePattern('held-by-masakari', undefined, 'compute-1'));
	for (const controller of controllers) {
		await untilServersWell(cloud);
		await controller.stop();
		await controller.start();
	}
	await cloud.until('Consul forgot it', ({ snapshots }) =>
		cloud.networks.every(
			(network) => snapshots[network]?.value.vanished['compute-1'] !== undefined,
		),
	);
	await masakari.listenAgain();
	await cloud.assertRecovered('compute-1');
	cloud.assertTold('compute-1');
	await cloud.powerOn('compute-1');
});

test('a site loses its power, and one host stays dead: named', inTurn(1, 2), async () => {
	const { controllers, computes } = cloud;
	await cloud.forgetThePast();
	await Promise.all([...controllers, ...computes].map(({ name }) => cloud.powerOff(name)));
	await Promise.all(controllers.map(({ name }) => cloud.powerOn(name)));
	for (const network of cloud.networks) {
		await eventually(() => cloud.leader(network), { timeoutMs: waitTimeoutMs });
	}
	const [lost, ...back] = computes.map(({ name }) => name);
	for (const name of back) await cloud.powerOn(name);
	for (const name of back) await cloud.listed(name, 'up');
	await cloud.allSay(linePattern('host-lost', 2, `hostmonitor recover ${lost}`));
	cloud.assertTold();
	await operate(cloud, 'recover', `${lost}`, '--reason', 'it does not boot');
	await cloud.assertRecovered(`${lost}`);
	cloud.assertTold(`${lost}`);
});

/**
 * Runs the contract tests of the management API, and the manual deletion that alerts print, against the
 * real RabbitMQ. The broker is not the testbed's, because these tests take its API down.
 */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { deleteQueuesText } from '#checks/messages/queues.ts';
import { describeRabbitmqContract } from '#test/support/contract/rabbitmq.ts';
import {
	createEpmd,
	createRabbit,
	passwordOf,
	runOnBroker,
} from '#test/support/openstack/backends.ts';
import {
	addRabbitmqLogin,
	callAsAdmin,
	grantCommand,
	readQueues,
	runPrintedDeletion,
	whileApiIsDown,
} from '#test/support/openstack/real-rabbitmq.ts';
import { openSite } from '#test/support/openstack/service.ts';
import { killMarked } from '#test/support/processes.ts';

async function startBroker() {
	const site = await openSite();
	const services = [createEpmd(site), await createRabbit(site)];
	for (const { start } of services) await start();
	const put = (path: readonly string[], body: object = {}) =>
		callAsAdmin(site, 'PUT', path.map(encodeURIComponent).join('/'), body);
	return {
		site,
		// The administrator gets all permissions in a virtual host that it creates.
		addVhost: (vhost: string) => put(['vhosts', vhost]),
		declareQueue: (vhost: string, queue: string, type = 'classic') =>
			put(['queues', vhost, queue], { durable: true, arguments: { 'x-queue-type': type } }),
		readQueues: async (vhost: string) => [...(await readQueues(site, vhost)).keys()],
		close: async () => {
			await Promise.all(services.map(({ kill }) => kill()));
			killMarked(site.mark);
			site.release();
		},
	};
}

describeRabbitmqContract('the real RabbitMQ', async () => {
	const broker = await startBroker();
	const { site } = broker;
	const { url } = await addRabbitmqLogin(site);
	return {
		...broker,
		url,
		password: passwordOf('hostmonitor'),
		grant: async (vhost) => void (await runOnBroker(site, grantCommand(vhost))),
		setUser: async (tag, configure) => {
			await runOnBroker(site, `rabbitmqctl set_user_tags hostmonitor ${tag}`);
			await callAsAdmin(site, 'PUT', 'permissions/%2F/hostmonitor', {
				configure,
				write: '^$',
				read: '^$',
			});
		},
		revoke: (vhost) =>
			callAsAdmin(site, 'DELETE', `permissions/${encodeURIComponent(vhost)}/hostmonitor`),
		whileApiIsDown: (during) => whileApiIsDown(site, during),
	};
});

test("the printed command deletes a host's queues in whichever cell has them", async (t) => {
	const broker = await startBroker();
	t.after(broker.close);
	for (const vhost of ['nova_cell1', 'nova_cell2']) await broker.addVhost(vhost);
	for (const queue of ['compute.n1', 'compute-alt.n1', 'compute.n10'])
		await broker.declareQueue('nova_cell1', queue, 'quorum');
	await runPrintedDeletion(broker.site, deleteQueuesText(['n1']));
	assert.deepEqual(await broker.readQueues('nova_cell1'), ['compute.n10']);
});

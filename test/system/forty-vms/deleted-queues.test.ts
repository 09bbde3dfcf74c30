/**
 * The deletion of dead hosts' queues in the real RabbitMQ, with the section `rabbitmq`. `queues.test.ts` has
 * a cloud without it. The stories run in turn, because each changes something for the whole cloud.
 */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { runOnBroker } from '#test/support/openstack/backends.ts';
import {
	callAsAdmin,
	grantCommand,
	whileApiIsDown,
} from '#test/support/openstack/real-rabbitmq.ts';
import { slow } from '#test/support/suites/slow.ts';
import { pagesOf, untilGuests, untilState, untilStatus, withVms } from './full-host.ts';
import type { LabSetup } from './lab.ts';
import {
	countWaitingRequests,
	evacuateDespiteRequests,
	guestsAfterEvacuation,
} from './old-requests.ts';
import { openLab, type RealLab } from './real-lab.ts';

const setup: LabSetup = {
	sources: ['n1', 'n2', 'n3'],
	spares: ['s1'],
	masakariWaitSeconds: 1,
	moveTimeoutSeconds: 45,
	fencing: 'power-off',
	evacuatesVms: true,
	deletesQueues: true,
};

const untilNoQueue = (lab: RealLab) =>
	lab.until('the deletion', async () => (await countWaitingRequests(lab)) === undefined);

const untilWarning = (lab: RealLab, code: string, pattern: RegExp) =>
	lab.until(code, () =>
		lab.readAllEvents().find((event) => event.code === code && pattern.test(event.text)),
	);

/** Returns the line of the checklist for the point `queues`. */
async function readQueuesPoint(lab: RealLab): Promise<string> {
	const { text } = await lab.hostmonitor('validate', '--online');
	return /^.*\b(ok|open|note)\s+queues\b.*$/im.exec(text)?.[0] ?? assert.fail(text);
}

test('a host that boots by itself carries out no start, stop or delete that was sent to it while it was dead (I25)', async () => {
	const lab = await openLab('n1', setup);
	assert.match(await readQueuesPoint(lab), /ok\s+queues/i);
	const readAllGuests = await evacuateDespiteRequests(lab, () => untilNoQueue(lab));
	assert.equal(await countWaitingRequests(lab), undefined);
	const vms = await lab.readVms();

	await lab.start();
	// `return` waits for two heartbeats, by which time nova-compute has long read its queue.
	await lab.until('return', async () => (await lab.hostmonitor('return', 'n1')).ok);
	assert.equal(await countWaitingRequests(lab), 0);
	assert.deepEqual(readAllGuests(), guestsAfterEvacuation);
	assert.deepEqual([await lab.readVms(), pagesOf(lab)], [vms, []]);
});

test(
	'a held host keeps its queue, and carries out a waiting start when it boots',
	slow,
	async () => {
		const lab = await withVms(openLab('n2', setup));
		await lab.request('db', 'stop');
		await untilState(lab, 'db', 'stopped');
		assert.ok((await lab.hostmonitor('pause', '--reason', 'test', '--name', 'test')).ok);
		lab.freezeCompute();
		await lab.request('db', 'start');
		await lab.crash();
		await untilWarning(lab, 'held-by-paused', /^n2 /);
		await lab.runCheck('masakari');
		assert.equal(await countWaitingRequests(lab), 1);

		await lab.start();
		await untilGuests(lab, 'n2');
		assert.deepEqual(await lab.readStatuses(), []);
		assert.ok((await lab.hostmonitor('resume', 'test')).ok);
	},
);

test(
	'a failing API stops no evacuation, is told, keeps return from starting the host, and is tried again',
	slow,
	async () => {
		const lab = await withVms(openLab('n3', setup));
		await lab.setRoom(['s1']);
		await whileApiIsDown(lab.real.openstack.site, async () => {
			await lab.crash();
			await untilStatus(lab, 'finished');
			await untilGuests(lab, 's1');
			await untilWarning(lab, 'queues-undeleted', /Hosts: n3\b/);
			await untilWarning(lab, 'queues-unseen', /cannot list/);
			const { text } = await lab.hostmonitor('return', 'n3', '--power-on', '--yes');
			assert.match(text, /n3 is not started: .*its deletion has failed/);
			assert.ok(!lab.real.bmcs.isOn('n3'));
			assert.notEqual(await countWaitingRequests(lab), undefined);
		});
		await untilNoQueue(lab);
	},
);

test(
	'a login without permissions in the cell is told, with the hosts that it cannot see',
	slow,
	async () => {
		const lab = await openLab('s1', setup);
		const { site } = lab.real.openstack;
		await callAsAdmin(site, 'PUT', 'vhosts/nova_cell2', {});
		await runOnBroker(site, grantCommand('nova_cell2'));
		await callAsAdmin(site, 'DELETE', 'permissions/%2F/hostmonitor');
		assert.match(await readQueuesPoint(lab), /open\s+queues/i);
		await lab.until('the warning', async () =>
			/cannot see the queues.*\bs1\b/s.test((await lab.hostmonitor('status', '--all')).text),
		);
	},
);

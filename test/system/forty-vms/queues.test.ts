/**
 * What outlasts a dead host in the real programs: the requests in its queue in RabbitMQ, other agents' view of
 * it in Consul, and its records in Nova. This cloud has `rabbitmq: none`, and `deleted-queues.test.ts` has
 * one that does.
 */

import assert from 'node:assert/strict';
import { rmSync } from 'node:fs';
import { describe, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { rejoinUntilAlive } from '#test/support/consul/agent.ts';
import { untilSerfHealth } from '#test/support/consul/api.ts';
import { listAt, textAt } from '#test/support/openstack/real-keystone.ts';
import { readQueues, runPrintedDeletion } from '#test/support/openstack/real-rabbitmq.ts';
import {
	failUntilMasakariGivesUp,
	pagesOf,
	readGuests,
	untilAllClear,
	untilBooted,
	untilGuests,
	untilPage,
	untilPageSays,
	untilRecords,
	untilState,
	untilStatus,
	withVms,
} from './full-host.ts';
import type { LabSetup } from './lab.ts';
import { evacuateDespiteRequests, guestsAfterEvacuation } from './old-requests.ts';
import { openLab, type RealLab } from './real-lab.ts';
import { crashAsNovaChooses, createServerGroup } from './real-steps.ts';

/** `s2` dies. */
const setup: LabSetup = {
	sources: ['n1', 'n2', 'n3', 'n4', 'n5', 'n6', 'n7'],
	spares: ['s1', 's2'],
	masakariWaitSeconds: 10,
	moveTimeoutSeconds: 45,
	fencing: 'power-off',
	evacuatesVms: true,
};

const openHostWithVms = (host: string, count = 1) => withVms(openLab(host, setup), count);

/** Boots the host, and waits until hostmonitor has looked at what it did with its queue. */
async function bootAndTakeQueue(lab: RealLab): Promise<void> {
	await lab.start();
	await lab.until('the reading of its queue', async () => {
		const list = await lab.readList();
		return list?.heard_at && !list.has_unread_queue;
	});
}

// It comes first and alone, because it pauses Masakari's engine.
test('a host that has kept its queue starts second guests at its boot, and deletes a VM that has moved', async () => {
	const lab = await openLab('n1', setup);
	const readAllGuests = await evacuateDespiteRequests(lab);
	await untilAllClear(lab);
	await lab.start();
	assert.match((await untilPage(lab, 'evacuated-twice')).text, /An old request to n1 was replayed/);
	await lab.until('an alert about the start and the delete', () => {
		const named = `${pagesOf(lab).map(({ evidence }) => evidence)}`;
		return /early-start \S+: start/.test(named) && /early-delete \S+: delete/.test(named);
	});
	assert.ok((await lab.readVms()).every(({ name }) => name !== 'early-delete'));
	assert.deepEqual(readAllGuests(), {
		...guestsAfterEvacuation,
		'early-start': ['n1', 's1'],
		'late-start': ['n1', 's1'],
	});
});

describe('after the death of a host', { concurrency: true }, () => {
	test('return does not start a host that has its queue, and the printed command removes a waiting start', async () => {
		const lab = await openHostWithVms('n2');
		await lab.setRoom(['s1']);
		await lab.request('db', 'stop');
		await untilState(lab, 'db', 'stopped');
		await lab.crash();
		await lab.request('db', 'start');
		await untilStatus(lab, 'finished');
		await untilState(lab, 'db', 'stopped');
		await lab.request('db', 'start');
		await untilGuests(lab, 's1');

		const { text } = await lab.until('the refusal', async () => {
			const result = await lab.hostmonitor('return', 'n2', '--power-on');
			return result.text.includes('n2 is not started') && result;
		});
		assert.ok(!lab.real.bmcs.isOn('n2'));
		await runPrintedDeletion(lab.real.openstack.site, text);
		await bootAndTakeQueue(lab);
		assert.deepEqual([await readGuests(lab), pagesOf(lab)], [['s1'], []]);
	});

	test('a waiting start and a waiting stop get an alert, whose step keeps one guest of each VM running', async () => {
		const lab = await openHostWithVms('n3', 2);
		await lab.setRoom(['s1']);
		await lab.request('db-1', 'stop');
		await untilState(lab, 'db-1', 'stopped');
		await lab.crash();
		await Promise.all([lab.request('db-1', 'start'), lab.request('db-2', 'stop')]);
		await untilStatus(lab, 'finished');
		for (const { name, state } of await lab.readVms()) {
			if (state === 'active') continue;
			await untilState(lab, name, 'stopped');
			await lab.request(name, 'start');
		}
		await untilGuests(lab, 's1', 's1');

		await bootAndTakeQueue(lab);
		await untilPageSays(
			lab,
			/may be running twice.*: start.*: stop|may be running twice.*: stop.*: start/s,
		);
		const [started, stopped] = await lab.readVms();
		assert.deepEqual([started?.runsOn, stopped?.state], [['n3', 's1'], 'stopped']);
		await lab.destroyGuest('db-1', 'n3');
		const { rest, novaUrl } = lab.real.openstack;
		const reset = { 'os-resetState': { state: 'active' } };
		await rest('POST', `${novaUrl}/servers/${stopped?.id}/action`, reset);
		assert.ok((await lab.run('acknowledge')).ok);
		assert.deepEqual(await readGuests(lab), ['s1', 's1']);
	});

	test("a rebuild that waits for a dead destination is told within ten minutes, and the alert's step ends it", async (t) => {
		const lab = await openHostWithVms('n4');
		await failUntilMasakariGivesUp(lab);
		await lab.setRoom(['s2']);
		await crashAsNovaChooses('s2', lab);
		const { beganAt } = (await lab.readEvacuations()).at(-1) ?? assert.fail();
		await lab.setRoom(['s1']);
		const { text, at } = await untilPageSays(lab, /waits in the queue of a host/);
		const seconds = Math.round(new Date(at).getTime() / 1000 - beganAt);
		t.diagnostic(`after ${seconds} s: ${text}`);
		assert.ok(seconds <= 600);

		const { site } = lab.real.openstack;
		await runPrintedDeletion(site, text);
		assert.ok(!(await readQueues(site)).has('compute.s2'));
		await lab.request('db', 'resetState');
		await untilGuests(lab, 's1');
	});

	test('gossip that revives a host during its evacuation, or while it waits for room, causes no alert', async () => {
		const lab = await openHostWithVms('n5');
		const { cloud, controller } = lab.real;
		const [agent, server] = [cloud.host('n5').agent('storage'), controller.agent('storage')];
		const untilHealth = (status: string) =>
			untilSerfHealth(server.http, (nodes) => nodes.get('n5') === status);
		await lab.crash();
		const moments = [() => untilRecords(lab, 1, 'error'), () => untilStatus(lab, 'failed')];
		for (const untilMoment of moments) {
			await untilMoment();
			// A thawed agent revives a host only by chance. This has the same effect, for about as long.
			await agent.start();
			await rejoinUntilAlive(agent, server);
			await untilHealth('passing');
			await sleep(5000);
			await agent.kill();
			await untilHealth('critical');
		}
		await lab.setRoom(['s1']);
		await untilAllClear(lab);
		assert.deepEqual(
			pagesOf(lab).filter(({ text }) => !/is trying|hostmonitor evacuates those/.test(text)),
			[],
		);
	});

	test('a VM takes new room in the next round, although three VMs of its flavor can never move', async (t) => {
		const lab = await openLab('n6', setup);
		await lab.createVms('web', 'bank', 3, {
			serverGroup: await createServerGroup(lab.real, 'affinity'),
		});
		await lab.createVms('db', 'bank', 1);
		await untilBooted(lab, 4);
		await failUntilMasakariGivesUp(lab);
		const attemptsOfDb = async () => (await lab.readEvacuations()).filter(({ vm }) => vm === 'db');
		// Masakari has made two attempts. The worst moment is just after one of hostmonitor's.
		await lab.until('a further attempt', async () => (await attemptsOfDb())[3]?.status === 'error');
		await lab.setRoom(['s1']);
		const roomAt = Date.now();
		await untilGuests(lab, '', '', '', 's1');
		t.diagnostic(`it runs ${Math.round((Date.now() - roomAt) / 1000)} s after room was made`);
		const [before, after] = (await attemptsOfDb()).slice(3);
		const others = (await lab.readEvacuations()).filter(
			({ beganAt }) => beganAt > (before?.beganAt ?? 0) && beganAt < (after?.beganAt ?? 0),
		);
		assert.ok(after?.status === 'done' && others.length <= 3, JSON.stringify(others));
	});

	test('a host that is reinstalled after its evacuation causes no alert, although its record stays done', async () => {
		const lab = await openHostWithVms('n7');
		const { openstack, observer, controller } = lab.real;
		const { rest, novaUrl, site } = openstack;
		const readServices = async () =>
			listAt(await rest('GET', `${novaUrl}/os-services?host=n7`), 'services');
		await lab.setRoom(['s1']);
		await lab.crash();
		await untilAllClear(lab);
		await observer.until('the note on n7', ({ annotations }) => annotations.evacuated['n7']);

		for (const agent of controller.agents) await agent.runConsul('force-leave', '-prune', 'n7');
		await lab.until('forget', async () => (await lab.hostmonitor('forget', 'n7')).ok);
		await rest('DELETE', `${novaUrl}/os-services/${textAt((await readServices())[0], 'id')}`);
		rmSync(site.path('state', 'n7', 'guests'), { recursive: true });
		await lab.start();
		await lab.until('a new service', async () => (await readServices())[0]);
		// The check `masakari` would have raised its alarm within two of its runs.
		const backAt = Date.now();
		await lab.until('two runs of the check', () => Date.now() - backAt > 150_000);
		assert.deepEqual(
			(await lab.readEvacuations()).map(({ status }) => status),
			['done'],
		);
		assert.deepEqual(pagesOf(lab), []);
	});
});

/** A host that was reported or evacuated has no queue in RabbitMQ while it is down (I25). */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { returnHost } from '#cli/operate/return/command.ts';
import { evacuate } from '#cli/simulator/evacuation.ts';
import { requestOnVm } from '#cli/simulator/vm-requests.ts';
import { startCloud } from './operated-cloud.ts';

type Variant = Parameters<typeof startCloud>[0];

async function startWithLogin(variant?: Variant) {
	const story = await startCloud(variant);
	await story.wait(100);
	const [{ nova }, vm = assert.fail()] = [story.cloud, story.own[0]];
	const codes = () => story.events.map(({ kind, code }) => `${kind} ${code}`);
	/** n01 loses its power, and an owner then starts a VM there. Returns once that VM runs elsewhere. */
	const evacuateWithWaitingStart = async () => {
		nova.stopVm(vm);
		story.cloud.machine('n01').enter('off');
		assert.ok(requestOnVm(nova, vm, 'start', 'owner'));
		await story.until(() => story.events.some(({ kind }) => kind === 'host-recovered'));
		requestOnVm(nova, vm, 'start', 'owner');
		await story.wait(90);
	};
	return { ...story, nova, broker: nova.broker, vm, codes, evacuateWithWaitingStart };
}

for (const fencing of ['power-off', 'none'] as const)
	test(`with fencing.mode ${fencing}, a host that boots by itself carries out no old start`, async () => {
		const { cloud, vm, wait, pages, events, evacuateWithWaitingStart } = await startWithLogin({
			fencing,
		});
		await evacuateWithWaitingStart();
		cloud.machine('n01').enter('running');
		await wait(400);
		assert.deepEqual([[...vm.copies.keys()], pages()], [[vm.host], []]);
		assert.ok(cloud.nova.broker.hasQueue('n01'));
		assert.doesNotMatch(events.map(({ text }) => text).join(), /RabbitMQ/);
	});

test('the queue is deleted within seconds of the notification, and not before it', async () => {
	const { cloud, broker, until, wait } = await startWithLogin();
	cloud.machine('n01').enter('off');
	await until(() => cloud.masakari.rows.length > 0 || !broker.hasQueue('n01'));
	assert.equal(cloud.masakari.rows.length, 1);
	await wait(2);
	assert.deepEqual(
		cloud.hosts.filter((host) => !broker.hasQueue(host)),
		['n01'],
	);
});

test('a held host keeps its queue, until an operator evacuates it by hand', async () => {
	const { cloud, nova, broker, vm, wait } = await startWithLogin({ fencing: 'verify' });
	cloud.machine('n01').enter('hung');
	await wait(600);
	assert.deepEqual([cloud.masakari.rows, broker.hasQueue('n01')], [[], true]);
	assert.equal(evacuate(nova, vm, 'admin'), 200);
	await wait(150);
	assert.equal(broker.hasQueue('n01'), false);
});

test('a reported host whose nova-compute runs keeps its queue', async () => {
	const { cloud, broker, until, wait } = await startWithLogin({ fencing: 'none' });
	const deleted: string[] = [];
	broker.deleteQueue = (host) => void deleted.push(host);
	cloud.networks.cut('n01', cloud.time.seconds, Infinity, ['storage']);
	await until(() => cloud.masakari.rows.length > 0);
	await wait(300);
	assert.deepEqual(deleted, []);
});

test('in mode observe no queue is deleted', async () => {
	const { cloud, nova, broker, vm, wait } = await startWithLogin({
		otherSettings: { mode: 'observe' },
	});
	cloud.machine('n01').enter('off');
	await wait(120);
	assert.equal(evacuate(nova, vm, 'admin'), 200);
	await wait(300);
	assert.ok(broker.hasQueue('n01'));
});

test('a deletion that keeps failing is told and tried again, and --yes does not boot the host meanwhile', async () => {
	const { cloud, broker, vm, run, wait, codes, evacuateWithWaitingStart } = await startWithLogin();
	broker.isApiAway = true;
	await evacuateWithWaitingStart();
	await wait(200);
	assert.ok(codes().includes('controller-fails queues-undeleted'), codes().join());
	const refused = await run(returnHost, 'n01 --power-on --yes');
	assert.match(refused.text, /its deletion has failed.*delete_queue -p "\$v" \$q\.n01/);
	assert.deepEqual([refused.ok, cloud.machine('n01').state], [false, 'off']);
	broker.isApiAway = false;
	assert.ok((await run(returnHost, 'n01 --power-on')).ok);
	await wait(400);
	assert.equal(vm.copies.size, 1);
	assert.ok(codes().includes('controller-back queues-undeleted'), codes().join());
});

test('a cell without permissions is told, also after its last host has died, and return --power-on trusts no deletion', async () => {
	const { cloud, broker, run, wait, events, evacuateWithWaitingStart } = await startWithLogin();
	broker.hostsInOtherCell = new Set(['n01']);
	await wait(300);
	assert.deepEqual(
		events.map(({ level, code }) => [level, code]),
		[['warning', 'queues-unseen']],
	);
	assert.match(events[0]?.text ?? '', /Hosts: n01\b/);
	await evacuateWithWaitingStart();
	await wait(600);
	assert.ok(!events.some(({ kind }) => kind === 'controller-back'));
	const refused = await run(returnHost, 'n01 --power-on');
	assert.match(refused.text, /does not see the queues of n01/);
	assert.equal(cloud.machine('n01').state, 'off');
});

/** n01 is evacuated while its queue is hidden. */
async function afterHiddenHostHasDied(variant?: Variant) {
	const story = await startWithLogin(variant);
	story.broker.hostsInOtherCell = new Set(['n01']);
	await story.wait(300);
	await story.evacuateWithWaitingStart();
	return story;
}

test('the warning about a dead host ends on all controllers once one has deleted its queue', async () => {
	const { broker, run, wait, codes } = await afterHiddenHostHasDied();
	broker.hostsInOtherCell = new Set();
	await wait(600);
	assert.equal(broker.hasQueue('n01'), false);
	assert.deepEqual(
		codes().filter((code) => code.endsWith('queues-unseen')),
		['controller-fails queues-unseen', 'controller-back queues-unseen'],
	);
	assert.ok((await run(returnHost, 'n01 --power-on')).ok);
});

test('return --power-on trusts its deletion of a queue that it is the first to see', async () => {
	const { broker, run } = await afterHiddenHostHasDied();
	broker.hostsInOtherCell = new Set();
	const { ok, text } = await run(returnHost, 'n01 --power-on');
	assert.ok(ok, text);
});

test('the hidden queue of a dead host keeps no other host off, but that of a running host does', async () => {
	const { cloud, broker, run, until, wait, events } = await afterHiddenHostHasDied({
		hostCount: 9,
		otherSettings: { storm: { at_once: 2, per_hour: 9 } },
	});
	await wait(600);
	cloud.machine('n02').enter('off');
	await until(() => events.some(({ kind, host }) => kind === 'host-recovered' && host === 'n02'));
	broker.hostsInOtherCell = new Set(['n01', 'n03']);
	assert.match((await run(returnHost, 'n02 --power-on')).text, /does not see the queues of.* n03/);
	broker.hostsInOtherCell = new Set(['n01']);
	const { ok, text } = await run(returnHost, 'n02 --power-on');
	assert.ok(ok, text);
});

test('without the section, return --power-on asks before it starts an evacuated host', async () => {
	const { cloud, run, until, events } = await startCloud({ keepsQueues: true });
	cloud.machine('n01').fail('off', 100);
	await until(() => events.some(({ kind }) => kind === 'host-recovered'));
	assert.match(events[0]?.text ?? '', /Next: before it boots, delete its queue in RabbitMQ/);
	const refused = await run(returnHost, 'n01 --power-on');
	assert.match(refused.text, /no section rabbitmq.*\$q\.n01.*again with --yes/);
	assert.deepEqual([refused.ok, cloud.machine('n01').state], [false, 'off']);
	const statesWhenAsked: string[] = [];
	const confirm = async () => statesWhenAsked.push(cloud.machine('n01').state) > 0;
	assert.ok((await run(returnHost, 'n01 --power-on', { screen: { confirm } as never })).ok);
	assert.deepEqual(statesWhenAsked, ['off']);
});

test('a deletion that fails gets no all-clear while Nova cannot say which hosts are evacuated', async () => {
	const { cloud, nova, broker, vm, wait, codes } = await startWithLogin({ fencing: 'verify' });
	broker.isApiAway = true;
	cloud.machine('n01').enter('hung');
	await wait(200);
	assert.equal(evacuate(nova, vm, 'admin'), 200);
	await wait(400);
	nova.isAway = true;
	await wait(600);
	assert.deepEqual(
		codes().filter((code) => code.endsWith('queues-undeleted')),
		['controller-fails queues-undeleted'],
	);
});

test('a reported host that has booted keeps its new queue', async () => {
	const { cloud, nova, broker, until, wait } = await startWithLogin({ fencing: 'verify' });
	nova.fullHosts = new Set(cloud.hosts);
	cloud.machine('n01').enter('off');
	await until(() => !broker.hasQueue('n01'));
	cloud.machine('n01').enter('running');
	await until(() => broker.hasQueue('n01'));
	broker.deleteQueue = (host) => assert.fail(host);
	await wait(200);
	assert.deepEqual(cloud.bugs, []);
});

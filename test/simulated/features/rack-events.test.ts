/** The outage of a rack has one alert, one announcement and one all-clear. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { returnHost } from '#cli/operate/return/command.ts';
import { rack, silenceBmcs } from './failed-rack.ts';
import { startCloud } from './operated-cloud.ts';

const start = () => startCloud({ hostCount: 9, features: ['recover-after', 'auto-start'] });

test('a rack that fails, is evacuated and is returned causes three events, which name one command', async () => {
	const { cloud, run, until, wait, events } = await start();
	for (const [i, host] of rack.entries()) {
		cloud.networks.cut(host, 20, 450);
		cloud.machine(host).bootSeconds = 60 + 100 * i;
	}
	await until(() => events.length === 2);
	assert.doesNotMatch(events[0]?.parts?.next ?? 'recover', /recover|off/);
	assert.match(events[1]?.text ?? '', /4 VMs running on other hosts, within \d+ min/);
	assert.equal(events[1]?.fix, 'hostmonitor return n01 n02 n03 --power-on');
	assert.ok((await run(returnHost, 'n01 n02 n03 --power-on')).ok);
	await wait(120);
	assert.deepEqual(
		events.map(({ kind, group }) => `${kind} ${group?.count}`),
		['host-waits 3', 'host-recovered 3', 'host-back 3'],
	);
});

test('two hosts that have shared a page share the news of their evacuation', async () => {
	const { cloud, wait, events } = await start();
	for (const host of ['n01', 'n02']) cloud.machine(host).fail('off', 20);
	await wait(1500);
	assert.deepEqual(
		events.map(({ kind, group }) => `${kind} ${group?.count}`),
		['host-waits 2', 'host-recovered 2'],
	);
});

test('two hosts that boot a minute apart share the page about their stopped VMs', async () => {
	const { cloud, wait, pages } = await startCloud({ hostCount: 9 });
	cloud.machine('n01').fail('off', 20, 150);
	cloud.machine('n02').fail('off', 20, 210);
	await wait(900);
	assert.deepEqual(
		pages().map(({ kind, group }) => `${kind} ${group?.count}`),
		['host-waits 2', 'host-back 2'],
	);
});

test('a rack that is dark with its PDU gets no announcement, and its all-clear says that its VMs run again', async () => {
	const { cloud, until, wait, events } = await start();
	const { power } = cloud;
	power.bmcReading = (host) => (rack.includes(host) ? 'nothing' : 'on');
	power.pduAnswers = () => false;
	for (const host of rack) {
		power.pdus.set(host, 'pdu');
		cloud.machine(host).fail('off', 20);
	}
	await wait(400);
	power.bmcReading = () => 'on';
	for (const [i, host] of rack.entries())
		Object.assign(cloud.machine(host), { bootSeconds: 60 + 100 * i }).enter('booting');
	await until(() => events.some(({ group }) => group?.ends));
	assert.deepEqual(
		events.map(({ level, step, announced }) => announced ?? step ?? level),
		['recover-if-seen-off', 'info'],
	);
	assert.doesNotMatch(events[0]?.text ?? '', /--power-off/);
	assert.match(events[1]?.text ?? '', /no VM is down.* hostmonitor has started 4 VMs/);
});

test('two alerts about one outage share their all-clear', async () => {
	const { cloud, wait, events } = await start();
	for (const at of [20, 420]) for (const host of rack) cloud.networks.cut(host, at, at + 200);
	await wait(1050);
	const [first, ...others] = events;
	assert.deepEqual(
		others.map(({ group }) => [group?.follows, group?.ends]),
		[
			[first?.id, undefined],
			[undefined, first?.id],
		],
	);
});

test('no all-clear is repeated when its host has failed again', async () => {
	const { cloud, run, until, wait, events } = await startCloud();
	cloud.machine('n01').fail('hung', 20);
	await until(() => events.length > 0);
	await run(returnHost, 'n01 --power-on');
	cloud.nova.addVm('n01');
	await wait(60);
	silenceBmcs(cloud);
	cloud.machine('n01').enter('off');
	await wait(800);
	cloud.power.bmcReading = () => 'on';
	await wait(450);
	const ids = events.map(({ id }) => id);
	assert.deepEqual(ids, [...new Set(ids)]);
});

test('a rack that is back right after its all-clear still gets the event about its return', async () => {
	const { cloud, until, wait, events } = await start();
	for (const host of rack) cloud.machine(host).fail('off', 20);
	await until(() => events.some(({ group }) => group?.ends));
	for (const host of rack) Object.assign(cloud.machine(host), { bootSeconds: 10 }).enter('booting');
	await wait(600);
	assert.deepEqual(
		events.map(({ kind }) => kind),
		['host-waits', 'host-recovered', 'host-back'],
	);
});

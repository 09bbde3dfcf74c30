/** Other set-ups of Masakari than `auto` on the simulator: the stories of the real lab, and further ones. */

import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { recover } from '#cli/operate/recover.ts';
import { restartVms } from '#cli/operate/restart-vms/command.ts';
import { returnHost } from '#cli/operate/return/command.ts';
import { status } from '#cli/operate/status/command.ts';
import { evacuate } from '#cli/simulator/evacuation.ts';
import type { RecoveryMethod } from '#cli/simulator/virtual-masakari.ts';
import type { Feature } from '#test/simulated/search/story.ts';
import { beginWithReservedHosts, beginWithUnmarkedVm } from '#test/simulated/search/world/setup.ts';
import { testMethods } from '#test/system/forty-vms/methods.ts';
import { openLab } from '#test/system/forty-vms/simulated-lab.ts';
import { startCloud } from './operated-cloud.ts';

describe('as on the real Masakari', () =>
	testMethods(openLab, (title, options, story) => void test(title, options, story)));

async function withReserve(
	method: RecoveryMethod,
	features: readonly Feature[] = [],
	reserves = ['n04'],
) {
	const story = await startCloud({ features });
	const { cloud, own, events } = story;
	cloud.masakari.recoveryMethod = method;
	beginWithReservedHosts(cloud, reserves);
	const flagsOf = (host: string) => {
		const { isEnabled, isForcedDown } = cloud.nova.serviceOf(host).flags;
		const { masakari } = cloud;
		return {
			isEnabled,
			isForcedDown,
			isReserved: masakari.isReserved(host),
			isOnMaintenance: masakari.isOnMaintenance(host),
		};
	};
	const haveMoved = () => own.every((vm) => vm.host !== 'n01' && vm.state === 'active');
	const eventsOf = (code: string) => events.filter((event) => event.code === code);
	return { ...story, flagsOf, haveMoved, eventsOf };
}

const idleReserve = {
	isEnabled: false,
	isForcedDown: false,
	isReserved: true,
	isOnMaintenance: false,
};

for (const [method, usesReserve] of [
	['reserved_host', true],
	['rh_priority', true],
	['auto_priority', false],
] as const)
	test(`with ${method}, the VMs go to ${usesReserve ? 'the reserved host' : 'other hosts'} without a page`, async () => {
		const { cloud, own, until, wait, haveMoved, pages } = await withReserve(method);
		cloud.machine('n01').fail('hung', 20);
		await until(haveMoved);
		await wait(700);
		assert.deepEqual(
			[own.map(({ host }) => host === 'n04'), pages()],
			[[usesReserve, usesReserve], []],
		);
	});

for (const [method, full] of [
	['reserved_host', ['n04']],
	['rh_priority', ['n04']],
	['auto_priority', ['n02', 'n03']],
] as const)
	test(`with ${method}, VMs come back although Masakari's first choice has no room`, async () => {
		const story = await withReserve(method, ['auto-start', 'auto-evacuate']);
		story.cloud.nova.fullHosts = new Set(full);
		story.cloud.machine('n01').fail('hung', 20);
		await story.until(story.haveMoved);
		await story.wait(400);
		assert.deepEqual(
			[story.haveMoved(), story.copies(), story.eventsOf('evacuated-twice')],
			[true, [1, 1], []],
		);
	});

test('the death of the reserved host is told, and so is its return', async () => {
	const { cloud, run, until, wait, eventsOf, pages } = await withReserve('reserved_host');
	await wait(200);
	assert.deepEqual(eventsOf('no-reserved-host'), []);
	cloud.machine('n04').fail('hung', 220, 900);
	await until(() => eventsOf('no-reserved-host').length === 1);
	assert.match((await run(status)).text, /segment az1 has no reserved host that is up/);
	await until(() => eventsOf('no-reserved-host').length === 2);
	assert.doesNotMatch((await run(status)).text, /no reserved host/);
	assert.deepEqual(pages(), []);
});

for (const [method, reserves] of [
	['reserved_host', ['n03', 'n04']],
	['rh_priority', ['n04']],
	['auto_priority', ['n04']],
] as const)
	test(`with ${method}, the death of a reserved host is told although the segment stays protected`, async () => {
		const { cloud, run, until, eventsOf, pages } = await withReserve(method, [], [...reserves]);
		cloud.machine('n04').fail('hung', 20, 900);
		await until(() => eventsOf('no-reserved-host').length === 1);
		assert.match(eventsOf('no-reserved-host')[0]?.text ?? '', /reserved host n04 .* is down/);
		assert.doesNotMatch((await run(status)).text, /has no reserved host/);
		await until(() => eventsOf('no-reserved-host')[1]?.level === 'info');
		assert.deepEqual(pages(), []);
	});

test('a dead reserved host that Masakari has used gets no all-clear, and is not said to be disabled', async () => {
	const { cloud, run, until, wait, eventsOf, flagsOf } = await withReserve('rh_priority');
	cloud.machine('n04').enter('hung');
	await until(() => eventsOf('no-reserved-host').length === 1);
	cloud.nova.editService('n04', { isEnabled: true, disabledReason: null });
	cloud.masakari.setReserved('n04', { isOn: false });
	await wait(900);
	assert.deepEqual([flagsOf('n04').isEnabled, eventsOf('no-reserved-host').length], [true, 1]);
	assert.doesNotMatch((await run(status, '--all')).text, /has disabled/);
	cloud.machine('n04').enter('booting');
	await until(() => eventsOf('no-reserved-host')[1]?.level === 'info');
});

test('a reserved host that is down stays in status while Nova does not answer', async () => {
	const { cloud, run, wait, untilFinding } = await withReserve('rh_priority');
	cloud.nova.editService('n04', { isForcedDown: true });
	await untilFinding('no-reserved-host');
	await wait(120);
	cloud.nova.isAway = true;
	await wait(300);
	assert.match((await run(status)).text, /reserved host n04 of the failover segment az1 is down/);
});

test('a reserved host that Nova has forced down does not count, and return leaves it disabled', async () => {
	const { cloud, run, until, eventsOf, flagsOf } = await withReserve('reserved_host');
	cloud.nova.editService('n04', { isForcedDown: true });
	await until(() => eventsOf('no-reserved-host').length === 1);
	assert.match((await run(returnHost, 'n04')).text, /n04 is a reserved host/);
	assert.deepEqual(flagsOf('n04'), idleReserve);
});

test('return gives a reserved host back as one, although Masakari was notified of its failure', async () => {
	const { cloud, run, until, wait, flagsOf } = await withReserve('reserved_host');
	cloud.machine('n04').fail('hung', 20);
	await wait(200);
	await run(recover, 'n04 --yes --reason test');
	await until(() => cloud.masakari.rows[0]?.status === 'failed');
	assert.equal(flagsOf('n04').isReserved, false);
	assert.match((await run(returnHost, 'n04 --power-on')).text, /n04 is a reserved host/);
	assert.deepEqual(flagsOf('n04'), idleReserve);
});

test('return enables a host that was running VMs despite its flag', async () => {
	const { cloud, run, until, wait, haveMoved, flagsOf } = await withReserve('rh_priority');
	cloud.masakari.setReserved('n01', { isOn: true });
	cloud.machine('n01').fail('hung', 20);
	await until(haveMoved);
	await wait(200);
	await run(returnHost, 'n01 --power-on');
	assert.deepEqual(flagsOf('n01'), { ...idleReserve, isEnabled: true, isReserved: false });
});

test('return says that the repaired host is not protected, and how to make it the reserved host', async () => {
	const { cloud, run, until, wait, haveMoved, flagsOf } = await withReserve('reserved_host');
	cloud.machine('n01').fail('hung', 20);
	await until(haveMoved);
	await wait(200);
	const { text } = await run(returnHost, 'n01 --power-on');
	assert.match(
		text,
		/is not protected.*no reserved host.*--disable n01 .*--reserved True az1 n01/s,
	);
	cloud.engine.reserve('n01');
	await wait(120);
	assert.doesNotMatch((await run(status)).text, /no-reserved-host|return-waits/);
	assert.deepEqual(flagsOf('n01'), idleReserve);
});

async function withUnmarkedVm(features: readonly Feature[] = []) {
	const story = await startCloud({
		features,
		otherSettings: { room: { evacuate_all_instances: false } },
		evacuatesAll: false,
	});
	const unmarked = Object.assign(beginWithUnmarkedVm(story.cloud, 'n01'), { name: 'scratch' });
	story.cloud.machine('n01').fail('hung', 20);
	return { ...story, unmarked };
}

for (const features of [[], ['auto-start', 'auto-evacuate']] as const)
	test(`a VM without HA_Enabled gets a warning whose step works, and no page (${features})`, async () => {
		const { run, wait, events, pages, unmarked } = await withUnmarkedVm(features);
		await wait(1800);
		const warnings = events.filter(({ text }) => text.includes('evacuation: scratch'));
		assert.deepEqual([warnings.map(({ level }) => level), unmarked.host], [['warning'], 'n01']);
		assert.match(warnings[0]?.text ?? '', /hostmonitor return n01 && hostmonitor restart-vms n01/);
		assert.match(
			(await run(returnHost, 'n01 --power-on')).text,
			/can be evacuated if it fails\.$/m,
		);
		await wait(600);
		await run(restartVms, 'n01 --yes');
		await wait(300);
		assert.deepEqual([unmarked.state, unmarked.copies.size, pages()], ['active', 1, []]);
	});

test('an unmarked VM that a quick reboot has stopped gets a warning, and a marked one later a page', async () => {
	const { cloud, own, wait, until, events, pages } = await startCloud({
		features: ['long-grace'],
		fencing: 'none',
		otherSettings: { room: { evacuate_all_instances: false } },
	});
	cloud.machine('n01').fail('hung', 20, 80);
	await wait(1200);
	const warnings = events.filter(({ code }) => code === 'vms-stopped');
	assert.deepEqual(
		[warnings.map(({ level, kind }) => `${level} ${kind}`), pages()],
		[['warning host-back'], []],
	);
	Object.assign(own[0] ?? assert.fail(), { isHaEnabled: true });
	await until(() => pages().length > 0);
});

test('status says that an unmarked VM waits for the operator once Masakari has finished', async () => {
	const { cloud, until, wait, run } = await withUnmarkedVm();
	await until(() => cloud.masakari.rows[0]?.status === 'finished');
	await wait(300);
	assert.match((await run(status)).text, /^n01 .* 1 down .* waits for you$/m);
});

test('a marked VM that stays down beside an unmarked one still pages', async () => {
	const { cloud, until, pages } = await withUnmarkedVm();
	cloud.nova.fullHosts = new Set(cloud.hosts);
	await until(() => pages().some(({ code }) => code === 'recovery-failed'));
});

test('an unmarked VM is named although the engine has lost the notification', async () => {
	const { cloud, until, events, unmarked } = await withUnmarkedVm(['auto-evacuate']);
	await until(() => cloud.masakari.rows[0]?.status === 'running');
	cloud.engine.restart();
	await until(() => events.some(({ text }) => text.includes('evacuation: scratch')));
	assert.deepEqual([cloud.masakari.rows[0]?.status, unmarked.host], ['running', 'n01']);
});

test('an evacuated host with an unmarked VM can be power-cycled for its repair without a page', async () => {
	const { cloud, until, wait, pages } = await withUnmarkedVm();
	await until(() => cloud.masakari.rows[0]?.status === 'finished');
	await wait(300);
	cloud.machine('n01').enter('running');
	await wait(600);
	cloud.machine('n01').enter('off');
	await wait(1200);
	assert.deepEqual(pages(), []);
});

test("an unmarked VM does not keep the alarm about its host's rack open", async () => {
	const otherSettings = { room: { evacuate_all_instances: false } };
	const { cloud, until, events } = await startCloud({
		hostCount: 9,
		otherSettings,
		evacuatesAll: false,
	});
	beginWithUnmarkedVm(cloud, 'n01');
	for (const host of ['n01', 'n02', 'n03']) cloud.machine(host).fail('off', 20);
	await until(() => events.some(({ group }) => group?.ends));
	assert.match(events.at(-1)?.text ?? '', /left with unprotected VMs: n01/);
});

test('a stray guest beside an unmarked VM keeps the alarm about its rack open', async () => {
	const otherSettings = { room: { evacuate_all_instances: false } };
	const story = await startCloud({ hostCount: 9, otherSettings, evacuatesAll: false });
	const { cloud, until, wait, events, pages } = story;
	beginWithUnmarkedVm(cloud, 'n01');
	cloud.nova.moveSeconds = 40;
	for (const host of ['n01', 'n02', 'n03']) cloud.machine(host).fail('off', 20);
	const moving = () => cloud.nova.evacuations.find(({ from }) => from === 'n01')?.vm;
	await until(moving);
	await wait(10);
	evacuate(cloud.nova, moving() ?? assert.fail(), 'admin');
	await wait(1500);
	assert.ok(pages().some(({ code }) => code === 'evacuated-twice'));
	assert.deepEqual(
		events.flatMap(({ group, text }) => (group?.ends ? text : [])),
		[],
	);
});

/** `evacuate_vms: auto` on the simulator: the stories of the real lab, and each of its conditions. */

import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { acknowledge } from '#cli/operate/acknowledge.ts';
import { maintenance } from '#cli/operate/overrides/maintenance.ts';
import { pause } from '#cli/operate/overrides/pause.ts';
import { recover } from '#cli/operate/recover.ts';
import { restartVms } from '#cli/operate/restart-vms/command.ts';
import { returnHost } from '#cli/operate/return/command.ts';
import { evacuate, refusals } from '#cli/simulator/evacuation.ts';
import { requestOnVm } from '#cli/simulator/vm-requests.ts';
import { testAutoEvacuations } from '#test/system/forty-vms/auto-evacuations.ts';
import { openLab } from '#test/system/forty-vms/simulated-lab.ts';
import { startCloud } from './operated-cloud.ts';

describe('with evacuate_vms: auto', () =>
	testAutoEvacuations(openLab, (title, story) => void test(title, story)));

type Variant = Parameters<typeof startCloud>[0];

/** n01 crashes, and Masakari gives up, because no other host has room. Nothing else has happened yet. */
async function afterMasakariGaveUp(variant: Variant = {}) {
	const otherSettings = { evacuate_vms: 'auto', vm_disks: 'shared', ...variant.otherSettings };
	const story = await startCloud({ ...variant, otherSettings });
	const { cloud, own, events } = story;
	const { nova } = cloud;
	nova.fullHosts = new Set(cloud.hosts);
	cloud.machine('n01').fail('hung', 20);
	await story.until(() => cloud.masakari.rows[0]?.status === 'failed');
	/** hostmonitor's evacuations, oldest first, with their times in seconds. */
	const requests = () =>
		own
			.flatMap((vm) => vm.actions.map(({ name, user, at = 0 }) => ({ vm, name, user, at })))
			.filter(({ name, user }) => name === 'evacuate' && user === 'hostmonitor')
			.sort((a, b) => a.at - b.at);
	const alerts = () =>
		events
			.filter(({ host, level }) => host === 'n01' && level === 'critical')
			.map(({ text }) => text);
	/** On all hosts, or only on one. */
	const makeRoom = (only?: string) => {
		nova.fullHosts = new Set(cloud.hosts.filter((host) => only && host !== only));
	};
	return { ...story, requests, alerts, makeRoom };
}

type Story = Awaited<ReturnType<typeof afterMasakariGaveUp>>;

test('without evacuate_vms, hostmonitor evacuates nothing', async () => {
	const story = await afterMasakariGaveUp({ otherSettings: { evacuate_vms: 'manual' } });
	story.makeRoom();
	await story.wait(300);
	assert.deepEqual(story.requests(), []);
});

test('the pauses of evacuate_vms grow while there is no room, and after a day it alerts again', async () => {
	const { wait, until, requests, alerts, cloud } = await afterMasakariGaveUp({ vmCount: 1 });
	await until(() => requests().length === 5);
	await wait(60);
	const times = requests().map(({ at }) => at);
	const pauses = times.slice(1).map((at, i) => at - (times[i] ?? 0));
	for (const [i, seconds] of pauses.entries())
		assert.ok(seconds >= Math.min(60 * 2 ** i, 180) && seconds < 300, `${pauses}`);
	assert.equal(alerts().length, 1);

	const key = 'hosts/n01';
	const { Value, ModifyIndex } = cloud.kv.read(key) ?? assert.fail();
	const incident = JSON.parse(atob(Value ?? ''));
	incident.auto_evacuation.began_at -= 86_400_000;
	cloud.kv.putCas(key, JSON.stringify(incident), ModifyIndex);
	await wait(1100);
	assert.equal(requests().length, times.length);
	assert.match(alerts()[1] ?? '', /cannot bring all its VMs back without you/);
});

test('after hours without room, twenty VMs leave few further records, and begin to move within five minutes', async () => {
	const { wait, requests, makeRoom, until, copies, cloud } = await afterMasakariGaveUp({
		vmCount: 20,
	});
	while (cloud.nova.evacuations.length < 500) await wait(600);
	const before = requests().length;
	await wait(1800);
	const inVain = requests().length;
	assert.ok(inVain - before <= 10, `${inVain - before} requests`);
	// The worst moment is just after an attempt.
	await until(() => requests().length > inVain);
	makeRoom();
	const roomAt = cloud.time.seconds;
	await until(() => copies().every((count) => count === 1));
	const waits = requests()
		.slice(inVain + 1)
		.map(({ at }) => Math.round(at - roomAt));
	assert.ok(
		waits.slice(0, 5).every((seconds) => seconds <= 300),
		`${waits}`,
	);
	assert.equal(waits.length, 20);
});

test('while there is no room, each VM has its turn in each round', async () => {
	const { own, until, wait, requests } = await afterMasakariGaveUp({ vmCount: 4 });
	await wait(900);
	const before = requests().length;
	await until(() => requests().length > before);
	await wait(300);
	const tried = requests()
		.slice(before)
		.map(({ vm }) => vm);
	assert.deepEqual(new Set(tried), new Set(own));
});

test('a VM that is planned again is not evacuated after another has failed on its destination', async () => {
	const { cloud, own, makeRoom, until, wait, requests } = await afterMasakariGaveUp({ vmCount: 3 });
	const { nova } = cloud;
	nova.answerSeconds = 2;
	makeRoom('n02');
	await until(() => own.some(({ host }) => host === 'n02'));
	const [spoiled, changed = assert.fail()] = own.filter(({ host }) => host === 'n01');
	nova.rebuildErrors.set('n02', 'The request you have made requires authentication.');
	nova.moveSeconds = 1;
	// Between the batch's plan and its last look at this VM, an owner locks it.
	nova.onListing = () =>
		cloud.time.after(1, () => nova.update(changed, { isLocked: !changed.isLocked }));
	await until(() => requests().some(({ vm }) => vm === spoiled));
	nova.onListing = () => {};
	await wait(300);
	assert.ok(!requests().some(({ vm }) => vm === changed));
});

const hangs: Readonly<Record<string, readonly [(story: Story) => unknown, RegExp]>> = {
	'its destination dies just before the request': [
		({ cloud, makeRoom }) => {
			makeRoom('n02');
			cloud.nova.onAction = () => cloud.machine('n02').enter('off');
		},
		/a host that failed just then: n02\. .*delete_queue .*\$q\.n02.*--state error vm1/,
	],
	'its destination reboots during the rebuild': [
		async ({ cloud, makeRoom, until }) => {
			makeRoom('n02');
			await until(() => cloud.nova.evacuations.some(({ to }) => to === 'n02'));
			cloud.machine('n02').stopFor('hung', 30);
		},
		/hangs on n02\. .*check with virsh/,
	],
	'its owner rebuilds it on the dead host': [
		({ cloud, own }) => own.map((vm) => requestOnVm(cloud.nova, vm, 'rebuild', 'owner')),
		/is no evacuation, and waits for n01.*--state error vm1/,
	],
};
for (const [what, [happen, step]] of Object.entries(hangs))
	test(`a VM that stays in REBUILD because ${what} is told within ten minutes`, async () => {
		const story = await afterMasakariGaveUp({
			vmCount: 1,
			hostCount: 5,
			otherSettings: { storm: { at_once: 9 } },
		});
		const { cloud, own, until, wait, alerts, run } = story;
		for (const vm of cloud.nova.vms.filter(({ host }) => host !== 'n01')) cloud.nova.deleteVm(vm);
		// It is forced down long before the request.
		cloud.machine('n05').enter('off');
		await wait(150);
		await until(() => own[0]?.status === 'ERROR');
		await happen(story);
		await until(() => own[0]?.status === 'REBUILD');
		await wait(570);
		assert.match(alerts().at(-1) ?? '', step);
		assert.match((await run(restartVms, 'n01')).text, step);
	});

test('a VM for which Nova has rejected a named host is evacuated without an alert about a stray guest', async () => {
	const { cloud, own, makeRoom, wait, until, copies, alerts } = await afterMasakariGaveUp({
		vmCount: 1,
	});
	evacuate(cloud.nova, own[0] ?? assert.fail(), 'admin', 'n02');
	await wait(120);
	makeRoom();
	await until(() => copies()[0] === 1);
	assert.equal(alerts().length, 1);
});

test('a VM whose rebuild hangs holds no other, also if those find room only later', async () => {
	const { cloud, makeRoom, until, wait, requests, copies } = await afterMasakariGaveUp({
		vmCount: 3,
	});
	makeRoom('n02');
	await until(() => requests().length === 1);
	cloud.nova.heldRebuilds.add(`${requests()[0]?.vm.id} n02`);
	makeRoom('none');
	await wait(90);
	makeRoom();
	await wait(300);
	assert.deepEqual(copies().sort(), [0, 1, 1]);
});

for (const [what, error] of Object.entries(refusals))
	test(`a VM that a destination has refused for its ${what} is tried again without an alert`, async () => {
		const story = await afterMasakariGaveUp({ vmCount: 1 });
		const { rebuildErrors } = story.cloud.nova;
		rebuildErrors.set('n02', error);
		story.makeRoom('n02');
		await story.until(() => story.requests().length === 4);
		rebuildErrors.clear();
		await story.until(() => story.copies()[0] === 1);
		assert.equal(story.alerts().length, 1);
	});

test('a failure on a destination stops evacuate_vms until an operator has looked', async () => {
	const { cloud, makeRoom, wait, run, requests, alerts, copies } = await afterMasakariGaveUp({
		vmCount: 4,
	});
	cloud.nova.rebuildErrors.set('n02', 'The request you have made requires authentication.');
	makeRoom('n02');
	await wait(600);
	assert.equal(requests().length, 1);
	assert.match(alerts().join(), /without you/);
	cloud.nova.rebuildErrors.clear();
	await run(acknowledge, 'n01');
	await wait(300);
	assert.deepEqual(copies().sort(), [0, 1, 1, 1]);
});

test('the VMs that found no room are started on their host once it is back in service', async () => {
	const { cloud, own, wait, run, copies, alerts } = await afterMasakariGaveUp();
	await wait(100);
	cloud.machine('n01').bootSeconds = 45;
	cloud.machine('n01').enter('booting');
	await wait(600);
	assert.deepEqual(copies(), [0, 0]);
	assert.match(alerts().at(-1) ?? '', /hostmonitor return n01/);
	assert.ok((await run(returnHost, 'n01')).ok);
	await wait(90);
	assert.deepEqual(
		own.map((vm) => [...vm.copies.keys()]),
		[['n01'], ['n01']],
	);
});

test('no further alert comes while the VMs of a host that return has started are about to run', async () => {
	const { cloud, wait, run, copies, alerts } = await afterMasakariGaveUp();
	cloud.machine('n01').bootSeconds = 60;
	await wait(300);
	assert.ok((await run(returnHost, 'n01 --power-on')).ok);
	await wait(240);
	assert.deepEqual([copies(), alerts().slice(1)], [[1, 1], []]);
});

test('no VM is sent while Nova has a host up that has just died', async () => {
	const { cloud, makeRoom, wait, run } = await afterMasakariGaveUp({
		otherSettings: { evacuate_vms: 'manual' },
	});
	makeRoom('n02');
	cloud.machine('n02').enter('hung');
	await wait(30);
	assert.match((await run(restartVms, 'n01')).text, /Nova could still send the VM there/);
});

test('a Nova that is too slow for a fresh proof gets no evacuation, and an alert says that it needs you', async () => {
	const { cloud, makeRoom, wait, requests, alerts } = await afterMasakariGaveUp({ vmCount: 1 });
	cloud.nova.answerSeconds = 17;
	makeRoom();
	await wait(2100);
	assert.deepEqual(requests(), []);
	assert.match(alerts().join(), /without you/);
});

test('the all-clear names a VM that Masakari could not unlock', async () => {
	const { cloud, own, makeRoom, until, events } = await afterMasakariGaveUp({ vmCount: 1 });
	cloud.nova.update(own[0] ?? assert.fail(), { isLocked: true });
	makeRoom();
	await until(() => events.at(-1)?.kind === 'host-recovered');
	assert.match(events.at(-1)?.text ?? '', /Left locked by Masakari: vm1/);
});

test('evacuate_vms repeats a queued request only once its destination is proven off', async () => {
	const { cloud, own, makeRoom, wait, until, requests, copies } = await afterMasakariGaveUp({
		vmCount: 1,
	});
	const [{ nova, power }, vm = assert.fail()] = [cloud, own[0]];
	makeRoom('n02');
	power.slowBmcSeconds.set('n02', 1000);
	cloud.machine('n02').enter('hung');
	evacuate(nova, vm, 'admin');
	await wait(120);
	makeRoom();
	requestOnVm(nova, vm, 'resetState', 'admin');
	await wait(400);
	assert.deepEqual(requests(), []);
	power.slowBmcSeconds.delete('n02');
	await until(() => copies()[0] === 1);
});

const lockKey = 'devices/restart-vms-n01/';

/** There is room, and a round has read KV and Nova, and has begun to read a slow BMC. */
async function whileRoundReadsBmc() {
	const story = await afterMasakariGaveUp();
	story.cloud.power.slowBmcSeconds.set('n01', 4);
	story.makeRoom();
	await story.until(() => story.cloud.kv.read(lockKey));
	await story.wait(2);
	return story;
}

const stops: Readonly<Record<string, (story: Story) => unknown>> = {
	'a pause': ({ run }) => run(pause, '--reason test'),
	'a maintenance': ({ run }) => run(maintenance, 'n01 --reason test'),
	'an acknowledgement': ({ run }) => run(acknowledge, 'n01'),
	'mode: observe': ({ cloud }) => {
		for (const one of cloud.controllers) one.settings = { ...one.settings, mode: 'observe' };
	},
	'a BMC that stops answering': ({ cloud }) => cloud.power.slowBmcSeconds.set('n01', 1000),
};
for (const [what, stop] of Object.entries(stops))
	test(`${what} stops evacuate_vms between its plan and its request`, async () => {
		const story = await whileRoundReadsBmc();
		await stop(story);
		await story.wait(400);
		assert.deepEqual(story.requests(), []);
	});

test("evacuate_vms does not take an operator's word for a proof", async () => {
	const story = await startCloud({ otherSettings: { evacuate_vms: 'auto', vm_disks: 'shared' } });
	const { cloud, run, until, wait, copies, events } = story;
	cloud.nova.fullHosts = new Set(cloud.hosts);
	cloud.power.slowBmcSeconds.set('n01', 1000);
	cloud.machine('n01').enter('off');
	await wait(240);
	assert.ok((await run(recover, 'n01 --is-off --reason test')).ok);
	await until(() => cloud.masakari.rows[0]?.status === 'failed');
	cloud.nova.fullHosts = new Set();
	await wait(400);
	assert.deepEqual(copies(), [0, 0]);
	assert.ok(!events.some(({ text }) => text.includes('is trying')));
});

test('evacuate_vms moves the VMs with HA_Enabled first', async () => {
	const { own, makeRoom, until, requests, copies } = await afterMasakariGaveUp({ vmCount: 7 });
	const last = Object.assign(own.at(-1) ?? assert.fail(), { isHaEnabled: true });
	makeRoom();
	await until(() => copies().every((count) => count === 1));
	assert.deepEqual([requests()[0]?.vm.id, requests().length], [last.id, 7]);
});

test('evacuate_vms leaves the VMs that Masakari is configured to skip', async () => {
	const story = await afterMasakariGaveUp({ evacuatesAll: false });
	Object.assign(story.own[1] ?? assert.fail(), { isHaEnabled: true });
	story.makeRoom();
	await story.until(() => story.alerts().length === 2);
	assert.deepEqual(story.copies(), [0, 1]);
});

test('evacuate_vms leaves a VM that has had a stray guest, also after an operator has looked', async () => {
	const story = await afterMasakariGaveUp({ vmCount: 1 });
	const { cloud, own, makeRoom, until, wait, run, requests, alerts } = story;
	const [vm = assert.fail()] = own;
	makeRoom('n02');
	await until(() => requests().length > 0);
	requestOnVm(cloud.nova, vm, 'resetState', 'admin');
	await until(() => alerts().some((text) => text.includes('without you')));
	vm.copies.clear();
	await run(acknowledge, 'n01');
	await wait(400);
	assert.equal(requests().length, 1);
	assert.ok((await run(restartVms, 'n01')).ok);
});

test('evacuate_vms leaves a VM that two destinations have died of', async () => {
	const { cloud, own, makeRoom, until, wait, requests } = await afterMasakariGaveUp({
		vmCount: 1,
		otherSettings: { storm: { at_once: 9, per_hour: 9 } },
	});
	for (const host of ['n02', 'n03']) {
		for (const vm of cloud.nova.vmsOn(host)) cloud.nova.deleteVm(vm);
		makeRoom(host);
		await until(() => cloud.nova.evacuations.some(({ vm, to }) => vm === own[0] && to === host));
		cloud.machine(host).enter('off');
	}
	makeRoom('n04');
	await wait(900);
	assert.equal(requests().length, 2);
});

test('a credential without the right causes a second alert', async () => {
	const { cloud, until, alerts } = await afterMasakariGaveUp();
	await until(() => alerts().length === 1);
	cloud.nova.allowsVmActions = false;
	await until(() => alerts().length === 2);
	assert.match(alerts()[1] ?? '', /without you.*restart-vms n01/);
});

test('restart-vms and the other controllers leave the VMs to the one that is evacuating', async () => {
	const { makeRoom, until, run, requests, copies } = await afterMasakariGaveUp({ vmCount: 12 });
	makeRoom();
	await until(() => requests().length > 0);
	assert.match((await run(restartVms, 'n01')).text, /is working on n01, or evacuate_vms is/);
	await until(() => copies().every((count) => count === 1));
	assert.equal(requests().length, 12);
});

/** Returns the controller that has the lock of n01's VMs, and the session of that lock. */
function lockOf({ cloud }: Story) {
	const { Value, Session = '' } = cloud.kv.read(lockKey) ?? assert.fail();
	return { controller: String(JSON.parse(atob(Value ?? '')).controller), session: Session };
}

test('another controller goes on if the one that is evacuating dies', async () => {
	const story = await afterMasakariGaveUp({ vmCount: 7 });
	const { cloud, makeRoom, until, requests, copies } = story;
	makeRoom();
	await until(() => requests().length > 1);
	cloud.machine(lockOf(story).controller).enter('off');
	await until(() => copies().every((count) => count === 1));
	assert.equal(requests().length, 7);
});

test('a controller that has lost its lock makes no further request', async () => {
	const story = await whileRoundReadsBmc();
	story.cloud.kv.destroySession(lockOf(story).session);
	story.cloud.kv.acquire(lockKey, '{}', story.cloud.kv.read('controllers/c1')?.Session ?? '');
	await story.wait(40);
	assert.deepEqual(story.requests(), []);
});

const endsOfTrying: Record<string, (story: Story) => unknown> = {
	'the host boots': ({ cloud }) => cloud.machine('n01').enter('booting'),
	'the host boots without its storage network': ({ cloud }) => {
		cloud.networks.cut('n01', cloud.time.seconds, Infinity, ['storage']);
		cloud.machine('n01').enter('booting');
	},
	'its BMC stops answering': ({ cloud }) => {
		cloud.power.bmcReading = (host) => (host === 'n01' ? 'nothing' : 'on');
	},
};
for (const [what, happen] of Object.entries(endsOfTrying))
	test(`the promised second alert comes if ${what} while there is no room`, async () => {
		const story = await afterMasakariGaveUp();
		await story.wait(300);
		assert.match(story.alerts().join(), /alerts you again if it has to stop/);
		happen(story);
		await story.wait(900);
		const [, promised = assert.fail(), ...further] = story.alerts();
		assert.doesNotMatch(promised, /alerts you again/);
		// A host that is up again must be returned first, which is a further step.
		assert.deepEqual(
			further.map((text) => text.includes('run: hostmonitor return n01 &&')),
			what === 'the host boots' ? [true] : [],
		);
	});

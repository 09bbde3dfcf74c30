/** Hosts that die during a migration, on the simulator: the stories of the real lab, and some that need exact timing (I26). */

import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { requestLiveMigration } from '#cli/simulator/live-migration.ts';
import type { SimulatedStep } from '#cli/simulator/virtual-vm.ts';
import { requestOnVm } from '#cli/simulator/vm-requests.ts';
import {
	pagesOf,
	readGuests,
	untilAllClear,
	untilGuests,
	untilListed,
	untilPage,
	untilPageSays,
	untilState,
	untilStatus,
} from '#test/system/forty-vms/full-host.ts';
import type { LabSetup } from '#test/system/forty-vms/lab.ts';
import {
	crashIn,
	migrationSetup,
	runStep,
	testMigrations,
	untilSeenStopped,
	withVmOn,
} from '#test/system/forty-vms/migrations.ts';
import { openLab, type SimulatedLab } from '#test/system/forty-vms/simulated-lab.ts';

describe('a host that dies during a migration', () =>
	testMigrations(openLab, (title, story) => void test(title, story)));

const open = (place: 'host' | 's1', setup: Partial<LabSetup> = {}) =>
	withVmOn(place, openLab('n1', { ...migrationSetup, hasSharedDisks: true, ...setup }), {
		bootsFromImage: true,
	});

const wait = ({ cloud: { time } }: SimulatedLab, seconds: number) =>
	time.runUntil(time.seconds + seconds);

const dbOf = ({ cloud }: SimulatedLab) =>
	cloud.nova.vms.find(({ name }) => name === 'db') ?? assert.fail();

async function resizeAndRevert(lab: SimulatedLab, to: string) {
	await lab.migrate('db', 'cold', to);
	await untilState(lab, 'db', 'resized');
	await lab.request('db', 'revertResize');
}

const harmless: readonly (readonly [
	dies: 'source' | 'destination',
	step: SimulatedStep,
	how: 'live' | 'cold' | 'revert',
])[] = [
	['destination', 'verify', 'cold'],
	['destination', 'send-finish', 'cold'],
	['destination', 'finish', 'cold'],
	['source', 'pre-live', 'live'],
	['source', 'prep', 'cold'],
	['source', 'resize', 'cold'],
	['source', 'finish', 'cold'],
	['source', 'verify', 'cold'],
	['source', 'revert', 'revert'],
	['destination', 'pre-live', 'live'],
	['destination', 'copy-memory', 'live'],
	['destination', 'prep', 'cold'],
];
for (const [dies, step, how] of harmless)
	test(`a ${dies} that dies in the step ${step} is evacuated without a page, and the VM has one guest`, async () => {
		const lab = await open(dies === 'source' ? 'host' : 's1');
		const to = dies === 'source' ? 's1' : 'n1';
		const begin = () => (how === 'revert' ? resizeAndRevert(lab, to) : lab.migrate('db', how, to));
		(await crashIn(step, lab, begin))();
		await untilStatus(lab, 'finished');
		await wait(lab, 900);
		assert.deepEqual([pagesOf(lab), dbOf(lab).copies.size], [[], 1]);
		assert.ok(lab.readEvents().some(({ level }) => level === 'info'));
	});

for (const task of ['rescuing', 'shelving_image_uploading', 'pausing', 'suspending'])
	test(`a VM with the task ${task} counts as down until it runs again, and is not called stopped`, async () => {
		const lab = await open('host');
		lab.cloud.nova.update(dbOf(lab), { task });
		await lab.crash();
		await untilListed(lab);
		assert.match((await lab.run('vms')).text, /\bdb\b/);
		const { text } = await untilAllClear(lab);
		assert.deepEqual([pagesOf(lab), await readGuests(lab)], [[], ['s1']]);
		assert.doesNotMatch(text, /stopped/);
	});

test('the event of a host names a VM whose disk Nova was deleting after a shelve', async () => {
	const lab = await open('host');
	await lab.createVms('web', 'shop', 1);
	lab.cloud.nova.update(dbOf(lab), { task: 'shelving_offloading' });
	await lab.crash();
	assert.match((await untilAllClear(lab)).text, /NAME-shelved: db\b/);
});

for (const [what, change, endsOn] of [
	[
		'Nova 26 leaves it on its source',
		(lab) => Object.assign(lab.cloud.nova, { leavesVmOnSource: true }),
		's1',
	],
	['that host boots', (lab) => wait(lab, 20).then(() => lab.start()), 'n1'],
	[
		'Nova answers only after it has put the VM there',
		async (lab) => {
			lab.cloud.nova.isAway = true;
			await wait(lab, 90);
			lab.cloud.nova.isAway = false;
		},
		's2',
	],
] as const satisfies [string, (lab: SimulatedLab) => unknown, string][])
	test(`one page repairs a VM whose guest has switched to a host that dies, if ${what}`, async () => {
		const lab = await open('s1');
		(await crashIn('switched', lab, () => lab.migrate('db', 'live', 'n1')))();
		await change(lab);
		const page = await untilPageSays(lab, /restart-vms/);
		await runStep(page, lab);
		await untilGuests(lab, endsOn);
		await lab.until('the all-clear', () => lab.readEvents().at(-1)?.level === 'info');
		assert.equal(pagesOf(lab).at(-1), page);
	});

test('a resize of a VM on volumes does not hold its source', async () => {
	const lab = await open('host');
	dbOf(lab).hasDiskFile = false;
	await crashIn('copy-disk', lab, () => lab.migrate('db', 'cold', 's1'));
	await untilAllClear(lab);
	assert.deepEqual([pagesOf(lab), await readGuests(lab)], [[], ['s2']]);
});

test('a source that boots restores the disk of its resize, which ends the mark', async () => {
	const lab = await open('host');
	await crashIn('copy-disk', lab, () => lab.migrate('db', 'cold', 's1'));
	await untilPage(lab, 'held-by-migration');
	await lab.start();
	await lab.until('the all-clear', () => lab.readEvents().at(-1)?.level === 'info');
	assert.deepEqual([pagesOf(lab).length, await readGuests(lab)], [1, ['n1']]);
});

test('without fencing the host is evacuated, and gets a page in place of its all-clear', async () => {
	const lab = await open('host', { fencing: 'none' });
	await crashIn('switched', lab, () => lab.migrate('db', 'live', 's1'));
	assert.match((await untilPage(lab, 'migration-interrupted')).text, /on s1, remove any guest/);
	await untilGuests(lab, 's1,s2');
	await wait(lab, 600);
	assert.deepEqual(
		lab.readEvents().filter(({ kind }) => kind === 'host-recovered'),
		[],
	);
	await lab.destroyGuest('db', 's1');
	assert.ok((await lab.run('acknowledge', ['--yes'])).ok);
	await untilAllClear(lab);
});

test('a migration that begins after the last reading of the VMs keeps the host on until it has ended', async () => {
	const lab = await open('host');
	const { nova, networks, time } = lab.cloud;
	networks.cut('n1', time.seconds, Infinity, ['storage']);
	await untilListed(lab);
	const vm = dbOf(lab);
	// The migration begins after each reading of the list, so that only the last check before a request sees it.
	nova.onListing = () => {
		vm.task = null;
		time.after(0, () => Object.assign(vm, { task: 'migrating' }));
	};
	vm.task = 'migrating';
	await wait(lab, 300);
	assert.equal(lab.cloud.machine('n1').state, 'running');
	nova.onListing = () => {};
	nova.update(vm, { task: null });
	await untilGuests(lab, 's1');
});

for (const moment of ['down', 'back'])
	test(`a mark that KV loses while its host is ${moment} is set again, and the VM is not started`, async () => {
		const lab = await open('host');
		await crashIn('switched', lab, () => lab.migrate('db', 'live', 's1'));
		await untilPage(lab, 'held-by-migration');
		if (moment === 'back') {
			await lab.start();
			await untilSeenStopped(lab);
			await wait(lab, 3600);
		}
		const { kv } = lab.cloud;
		for (const { Key, ModifyIndex } of kv.readAll().entries) kv.deleteCas(Key, ModifyIndex);
		await wait(lab, 1200);
		await lab.run('restart-vms', ['--yes']);
		assert.deepEqual([await readGuests(lab), await lab.readStatuses()], [['s1'], []]);
		assert.match((await lab.hostmonitor('status')).text, /CRITICAL.*migration/);
	});

test('a migration that has merely failed is no outage, also after Consul has had one', async () => {
	const lab = await open('host');
	const { nova, networks } = lab.cloud;
	const db = dbOf(lab);
	db.copies.set('n1', { isBroken: true });
	requestLiveMigration(nova, db, 's1');
	await wait(lab, 60);
	assert.equal(nova.migrations.at(-1)?.status, 'error');
	requestOnVm(nova, db, 'stop', 'owner');
	await wait(lab, 900);
	networks.stalledNetworks.add('management');
	await wait(lab, 300);
	networks.stalledNetworks.clear();
	await wait(lab, 600);
	assert.doesNotMatch((await lab.hostmonitor('status')).text, /migration/);
});

test('a reset alone ends neither a hold, nor the alert about a stuck VM', async () => {
	for (const [place, to, code] of [
		['host', 's1', 'held-by-migration'],
		['s1', 'n1', 'migration-interrupted'],
	] as const) {
		const lab = await open(place);
		(await crashIn('switched', lab, () => lab.migrate('db', 'live', to)))();
		await untilPage(lab, code);
		requestOnVm(lab.cloud.nova, dbOf(lab), 'resetToActive', 'admin');
		await wait(lab, 120);
		assert.match((await lab.hostmonitor('status')).text, new RegExp(`CRITICAL.*\\[${code}\\]`));
	}
});

test('a VM that is migrated elsewhere after its destination has died is not taken for stuck', async () => {
	const lab = await open('s1');
	(await crashIn('copy-memory', lab, () => lab.migrate('db', 'live', 'n1')))();
	await untilState(lab, 'db', 'active');
	await lab.holdStep('db', 'copy-memory');
	await lab.migrate('db', 'live', 's2');
	await wait(lab, 900);
	assert.deepEqual(pagesOf(lab), []);
});

test('recover for several hosts does not end the hold of one that was migrating a VM', async () => {
	const lab = await open('host');
	await crashIn('switched', lab, () => lab.migrate('db', 'live', 's1'));
	await lab.hang('s2');
	await untilPage(lab, 'held-by-migration');
	const { text } = await lab.hostmonitor('recover', 'n1', 's2', '--reason', 'rack', '--yes');
	assert.match(text, /another safety rule applies.*on s1, remove any guest/);
	await wait(lab, 300);
	assert.deepEqual(await lab.readStatuses(), []);
});

test("an owner's reboot of a stopped VM on a dead host makes that VM count as down", async () => {
	const lab = await open('host');
	await lab.request('db', 'stop');
	await untilState(lab, 'db', 'stopped');
	await lab.crash();
	await untilListed(lab);
	await lab.request('db', 'reboot');
	assert.match((await lab.run('vms')).text, /\bdb\b/);
});

test('a reset during the hold keeps the mark of an unfinished disk through the boot, which then restores nothing', async () => {
	const lab = await open('host');
	await crashIn('copy-disk', lab, () => lab.migrate('db', 'cold', 's1'));
	await untilPage(lab, 'held-by-migration');
	requestOnVm(lab.cloud.nova, dbOf(lab), 'resetToActive', 'admin');
	await wait(lab, 120);
	await lab.start();
	await wait(lab, 600);
	assert.match((await untilPage(lab, 'migration-interrupted')).text, /unfinished disk/);
	assert.deepEqual(await readGuests(lab), ['']);
});

test('a later migration does not end the mark of a guest that has switched', async () => {
	const lab = await open('host');
	lab.cloud.nova.resumesVms = true;
	const release = await crashIn('switched', lab, () => lab.migrate('db', 'live', 's1'));
	await untilPage(lab, 'held-by-migration');
	release();
	await lab.start();
	await untilGuests(lab, 'n1,s1');
	await wait(lab, 30);
	await lab.migrate('db', 'live', 's2');
	await wait(lab, 600);
	assert.match((await lab.hostmonitor('status')).text, /CRITICAL.*\[migration-interrupted\]/);
	assert.match((await lab.run('acknowledge')).text, /add --yes/);
});

for (const [place, to] of [
	['host', 's1'],
	['s1', 'n1'],
] as const)
	test(`a migration to ${to} is found although its host has rebooted before Nova has answered`, async () => {
		const lab = await open(place);
		const { nova } = lab.cloud;
		const release = await crashIn('switched', lab, () => lab.migrate('db', 'live', to));
		release();
		nova.isAway = true;
		await wait(lab, 40);
		await lab.start();
		await lab.until('the return', async () => (await lab.readList())?.back_at);
		nova.isAway = false;
		await untilPage(lab, 'migration-interrupted');
	});

test('each of two stuck VMs pages when its repair changes, and the repair of one pages for no other', async () => {
	const lab = await open('s1');
	const { nova } = lab.cloud;
	const web = Object.assign(nova.addVm('s1'), { name: 'web', hasDiskFile: true });
	const [ofDb, ofWeb] = [
		await lab.holdStep('db', 'copy-disk'),
		await lab.holdStep('web', 'copy-disk'),
	];
	for (const name of ['db', 'web']) await lab.migrate(name, 'cold', 'n1');
	await wait(lab, 10);
	await lab.crash();
	await lab.setRoom(['s2']);
	const pagesAfter = async (change: () => unknown) => {
		change();
		await wait(lab, 600);
		return pagesOf(lab).length;
	};
	const counts = [
		await pagesAfter(() => {}),
		await pagesAfter(ofDb.release),
		await pagesAfter(ofWeb.release),
		await pagesAfter(() => nova.deleteVm(web)),
	];
	assert.deepEqual(counts, [1, 2, 3, 3]);
});

test('a held host pages again if a further VM of it begins to migrate', async () => {
	const lab = await open('host');
	const { nova, networks, time } = lab.cloud;
	const web = Object.assign(nova.addVm('n1'), { name: 'web' });
	nova.update(dbOf(lab), { task: 'migrating' });
	networks.cut('n1', time.seconds, Infinity, ['storage']);
	await untilPage(lab, 'held-by-migration');
	nova.update(web, { task: 'migrating' });
	await lab.until('a second page', () => pagesOf(lab)[1]?.text.includes('VM web'));
});

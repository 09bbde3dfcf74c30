/** `storm.recover_after` on the simulator (I20). `block-after.test.ts` has the form that only blocks. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { recover } from '#cli/operate/recover.ts';
import { Cloud } from '#cli/simulator/cloud.ts';
import { Programs } from '#cli/simulator/programs.ts';
import { reasons } from '#core/messages/reasons.ts';
import { hostNames } from '#test/simulated/scenarios/scenario.ts';
import { loadConfigFor } from '#test/simulated/search/world/setup.ts';
import { startCloud } from './operated-cloud.ts';

const rack = hostNames(3);
const [failsAt, dueAt] = [40, 340];
const storage = ['storage'];

interface Story {
	readonly hasCeph?: boolean;
	/** The networks that the rack loses. By default all. */
	readonly lost?: readonly string[];
	readonly change?: (cloud: Cloud) => unknown;
	/** Happens when a power-off is committed, and not yet sent. */
	readonly afterCommit?: (cloud: Cloud) => unknown;
	readonly hostCount?: number;
	readonly until?: number;
}

async function play({
	hasCeph = true,
	hostCount = 9,
	lost,
	change,
	afterCommit,
	until = dueAt + 120,
}: Story) {
	const { settings } = await loadConfigFor({
		fencing: 'power-off',
		features: hasCeph ? ['recover-after', 'block'] : ['recover-after'],
	});
	const cloud = new Cloud(1, hostNames(hostCount), settings);
	const actions: { action: string; host: string; at: number }[] = [];
	cloud.journal.on('action', (action, host) =>
		actions.push({ action, host, at: cloud.time.seconds }),
	);
	for (const host of rack) cloud.networks.cut(host, failsAt, Infinity, lost);
	const pages: string[] = [];
	new Programs(cloud).startChecks(({ level, text }) => level === 'critical' && pages.push(text));
	let rounds = 0;
	const startRound = cloud.startFencingProcess.bind(cloud);
	cloud.startFencingProcess = (name, job) => {
		if (rounds++ === 0) afterCommit?.(cloud);
		return startRound(name, job);
	};
	change?.(cloud);
	await cloud.time.runUntil(until);
	assert.deepEqual(cloud.bugs, []);
	const all = (name: string) => actions.filter(({ action }) => action === name);
	const hostsOf = (name: string) => [...new Set(all(name).map(({ host }) => host))].sort();
	return { cloud, actions, pages, rounds, all, hostsOf };
}

const silenceBmcs = ({ power }: Cloud) => Object.assign(power, { bmcReading: () => 'nothing' });

function repair({ networks }: Cloud, hosts = rack): void {
	for (const host of hosts) networks.reconnect(host);
}

const recovered: readonly (readonly [string, Story, 'power-off' | 'block'])[] = [
	['behind a dead switch', {}, 'power-off'],
	['without Ceph', { hasCeph: false }, 'power-off'],
	['that has lost only storage', { lost: storage }, 'power-off'],
	['whose BMCs are silent', { change: silenceBmcs }, 'block'],
	[
		'whose forecast is late',
		{ change: ({ nova }) => Object.assign(nova, { forecast: {} }) },
		'power-off',
	],
];

for (const [title, story, action] of recovered) {
	test(`recover_after brings back the VMs of a rack ${title}, as its only page has said`, async () => {
		const { cloud, pages, all, hostsOf } = await play(story);
		assert.equal(pages.length, 1, pages.join('\n'));
		assert.match(pages.join(), /evacuating at \S+T00:0[56]:00Z, unless you run hostmonitor pause/);
		assert.deepEqual([hostsOf(action), hostsOf('report')], [rack, rack]);
		const times = all(action).map(({ at }) => at);
		assert.ok(
			Math.min(...times) > dueAt && Math.max(...times) - Math.min(...times) < 15,
			`${times}`,
		);
		for (const { id, copies } of cloud.nova.vms)
			assert.equal([...copies.keys()].filter((host) => cloud.nova.canWrite(host)).length, 1, id);
	});
}

const held: readonly (readonly [string, Story, objection: string])[] = [
	[
		'it still runs, and Ceph cannot be asked',
		{ hasCeph: false, lost: storage },
		reasons.mayReachItsDisks,
	],
	[
		'its BMCs are silent, and it cannot be blocked',
		{ hasCeph: false, change: silenceBmcs },
		reasons.bmcSilent,
	],
	[
		'a firewall hides it from Consul and Nova, while its VMs write',
		{
			lost: ['management'],
			change: ({ networks }) =>
				rack.map((host) => networks.cut(host, failsAt, Infinity, undefined, 'firewall')),
		},
		reasons.stillConnectedToCeph,
	],
	[
		'Nova still has it up',
		{ change: ({ nova }) => Object.assign(nova, { downSeconds: 3600 }) },
		reasons.notDownInNova,
	],
	[
		'Nova is away',
		{ change: ({ nova, time }) => time.at(200, () => Object.assign(nova, { isAway: true })) },
		reasons.novaDoesNotAnswer,
	],
	[
		'Ceph is away',
		{ change: ({ ceph, time }) => time.at(200, () => Object.assign(ceph, { isAway: true })) },
		reasons.cephUnreadable('no answer'),
	],
	[
		'Ceph cannot write',
		{ change: ({ ceph }) => Object.assign(ceph, { canWrite: false }) },
		reasons.cephCannotWrite('inactive'),
	],
	[
		'Ceph has seen it at another address',
		{
			change: (cloud) => {
				for (const host of rack) cloud.ceph.clientAddresses.set(host, 'router');
				cloud.recordCephClients('storage');
			},
		},
		reasons.unknownCephClient('router'),
	],
	[
		'its VMs would not fit',
		{
			change: ({ nova }) =>
				Object.assign(nova, { forecast: { n01: false, n02: false, n03: false } }),
		},
		reasons.vmsWouldNotFit,
	],
	[
		'its VMs could be sent to a host without storage',
		{
			lost: storage,
			change: (cloud) => cloud.put('maintenance/n03', { version: 1, ...cloud.newOverride() }),
		},
		reasons.failedDestinations(['n03']),
	],
];

for (const [title, story, objection] of held) {
	test(`recover_after leaves a rack alone if ${title}`, async () => {
		const { cloud, rounds } = await play({ ...story, until: dueAt + 70 });
		assert.equal(
			cloud.controller('c1').lastPlan?.stormHoldEnds.byHost.get('n01')?.objection,
			objection,
		);
		assert.equal(rounds, 0);
	});
}

const withdrawn: readonly (readonly [string, Story['afterCommit'] & {}])[] = [
	[
		'Ceph has a client at an unknown address',
		({ ceph }) => ceph.clientAddresses.set('n09', 'router'),
	],
	['Ceph has its sessions again', ({ ceph }) => Object.assign(ceph, { sessionSeconds: 3600 })],
	[
		'an operator pauses',
		(cloud) => cloud.put('paused', { version: 1, pauses: { ann: cloud.newOverride() } }),
	],
];

for (const [title, afterCommit] of withdrawn) {
	test(`recover_after sends no committed power-off if ${title}`, async () => {
		const { actions, rounds } = await play({ afterCommit });
		assert.deepEqual([rounds > 0, actions], [true, []]);
	});
}

test('recover_after sets no committed block if Ceph has the sessions of the rack again', async () => {
	const { actions, rounds } = await play({
		change: silenceBmcs,
		afterCommit: ({ ceph }) => Object.assign(ceph, { sessionSeconds: 3600 }),
		until: dueAt + 70,
	});
	assert.deepEqual([rounds > 0, actions], [true, []]);
});

test('a rack whose switch is back just after the commit keeps its power, and its incidents end', async () => {
	const { cloud, actions, rounds } = await play({ afterCommit: repair, until: dueAt + 200 });
	assert.deepEqual([rounds > 0, actions], [true, []]);
	assert.deepEqual({ ...cloud.controller('c1').lastPlan?.world.stored.incidents }, {});
});

test('recover_after waits for the last port of a switch that is back in time', async () => {
	const { actions } = await play({
		change: (cloud) => {
			cloud.time.at(dueAt - 5, () => repair(cloud, ['n01', 'n02']));
			cloud.time.at(dueAt + 45, () => repair(cloud, ['n03']));
		},
	});
	assert.deepEqual(actions, []);
});

for (const seconds of [-60, 15]) {
	test(`recover_after lets a rack boot whose power returns ${seconds} s after its time`, async () => {
		const { all } = await play({
			lost: [],
			change: (cloud) => {
				for (const machine of rack.map((host) => cloud.machine(host))) {
					machine.bootSeconds = 150;
					machine.fail('off', failsAt);
					cloud.time.at(dueAt + seconds, () => machine.enter('booting'));
				}
			},
		});
		assert.deepEqual(all('power-off'), []);
	});
}

test('recover_after leaves a rack that is off to the proof by its BMCs, since it may boot at any moment', async () => {
	const { cloud } = await play({
		lost: [],
		change: (each) => rack.map((host) => each.machine(host).fail('off', failsAt)),
		until: dueAt,
	});
	const { stormHoldEnds, holds } = cloud.controller('c1').lastPlan ?? assert.fail();
	assert.deepEqual([holds.size, stormHoldEnds.byHost.size], [rack.length, 0]);
});

test('a second page says why the announced recovery has not come', async () => {
	const { pages } = await play({
		change: ({ ceph }) => Object.assign(ceph, { canWrite: false }),
		until: dueAt + 500,
	});
	assert.equal(pages.length, 2);
	assert.match(pages[1] ?? '', /Ceph may be unable to write.*Not evacuating/);
});

test('a rack whose first power-off was withdrawn is reported at once after the next', async () => {
	const { all } = await play({
		lost: storage,
		afterCommit: ({ ceph, time }) => {
			ceph.canWrite = false;
			time.after(60, () => Object.assign(ceph, { canWrite: true }));
		},
		until: dueAt + 300,
	});
	const [offAt = 0, reportedAt = Infinity] = [all('power-off').at(-1)?.at, all('report')[2]?.at];
	assert.ok(reportedAt - offAt < 60, `${offAt} ${reportedAt}`);
});

test('a page names the hosts of a later storm, for which a rack that is off has to wait', async () => {
	const { pages } = await play({
		lost: storage,
		afterCommit: ({ networks, time, power }) => {
			power.slowPowerOffSeconds.set('n03', 40);
			for (const host of ['n08', 'n09']) networks.cut(host, time.seconds + 5, Infinity, storage);
		},
		hostCount: 15,
		until: dueAt + 240,
	});
	assert.match(
		pages.join('\n'),
		/for h in n0[89] n0[89]; do openstack compute service set --disable/,
	);
});

test('no host of a rack is reported until Nova has all of them down', async () => {
	const { all } = await play({
		lost: storage,
		change: ({ power }) => power.slowPowerOffSeconds.set('n03', 50),
		until: dueAt + 180,
	});
	const lastDownAt = Math.max(...all('force-down').map(({ at }) => at));
	assert.deepEqual(
		all('report').map(({ at }) => at > lastDownAt),
		[true, true, true],
	);
});

test('if one power-off of a rack fails, a page names the command that lets the others be reported', async () => {
	const { cloud, pages, hostsOf } = await play({
		lost: storage,
		change: ({ power }) => power.ignoringBmcs.add('n03'),
		until: dueAt + 240,
	});
	assert.deepEqual(hostsOf('report'), []);
	assert.match(pages.join('\n'), /openstack compute service set --disable n03 nova-compute/);
	cloud.nova.editService('n03', { isEnabled: false });
	await cloud.time.runUntil(cloud.time.seconds + 60);
	assert.deepEqual(hostsOf('report'), ['n01', 'n02']);
});

test('a rack that recover_after has powered off does not use up the hourly limit', async () => {
	const { hostsOf } = await play({
		change: (cloud) => cloud.machine('n09').fail('hung', 480),
		until: 570,
	});
	assert.deepEqual(hostsOf('report'), [...rack, 'n09']);
});

test('recover_after does not end the hourly limit for hosts that fail one after the other', async () => {
	const { hostsOf } = await play({
		lost: [],
		change: (cloud) => rack.map((host, i) => cloud.machine(host).fail('hung', failsAt + 150 * i)),
		until: 300 + dueAt + 90,
	});
	assert.deepEqual(hostsOf('power-off'), ['n01', 'n02']);
});

test('recover first names the other hosts without storage, and works once they are disabled', async () => {
	const { cloud, run, wait, until, own } = await startCloud({ vmCount: 6 });
	for (const host of rack) cloud.networks.cut(host, 20, Infinity, storage);
	await wait(150);
	const refused = await run(recover, 'n01 --reason switch');
	assert.equal(refused.ok, false);
	assert.match(refused.text, /for h in n02 n03; do openstack compute service set --disable/);
	for (const host of ['n02', 'n03']) cloud.nova.editService(host, { isEnabled: false });
	assert.ok((await run(recover, 'n01 --reason switch')).ok);
	await until(() => own.every(({ copies }) => copies.has('n04')));
});

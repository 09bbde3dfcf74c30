/** Tests each limit of a cycle with more failed hosts than it allows (`docs/known-issues.md#limits-of-size-and-speed`). */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { nextBmcFaults } from '#checks/fencing/bmc-faults.ts';
import { decidePipelineFindings } from '#checks/report/findings/pipeline/pipeline-findings.ts';
import {
	cloudSizeFindings,
	limitFindings,
} from '#checks/report/findings/protection/limit-findings.ts';
import { decideProtection } from '#checks/report/status/protection.ts';
import { bmcFaultsCodec } from '#core/codecs/bmc-faults.ts';
import { type Plan, plan } from '#core/decide/plan.ts';
import type { Settings } from '#core/model/settings.ts';
import { LargeCloud } from '#test/support/memory/large-cloud.ts';
import { putInKv } from '#test/support/memory/sandbox.ts';
import {
	closedGatesOf,
	defaultStorm,
	healthyExcept,
	hostNames,
	overrideOf,
	planAfter,
	plannedNotifications,
	powerOffFencing,
	viewOf,
	withSameHealth,
	withViews,
	worldOf,
} from '#test/support/memory/world.ts';

const [dead, withoutStorage] = ['down/down/down', 'up/up/down'];

const limitsOf = (current: Plan) =>
	Object.fromEntries(limitFindings(current).map(({ why }) => [why.limit, why.count]));

const countProtected = (current: Plan): number =>
	[...decideProtection(current, []).values()].filter((reason) => reason === null).length;

/** Adds a capacity forecast in which no running host has a local disk. */
const withoutOwnDisks = ({ world, ...rest }: Plan): Plan => ({
	...rest,
	world: {
		...world,
		readiness: { hostsWithoutBmc: new Set(), ownDisks: { ok: true, byName: {} } },
	},
});

interface Outage {
	readonly failed: number;
	readonly healths?: string;
	readonly isRunning?: boolean;
	readonly settings?: Partial<Settings>;
}

/** Returns a cloud whose first hosts failed together five minutes ago, and 20 that are healthy. */
async function cloudAfter({ failed, healths = dead, isRunning = false, settings }: Outage) {
	const cloud = new LargeCloud(failed + 20, settings);
	const hosts = cloud.hosts.slice(0, failed);
	for (const host of hosts) cloud.withLocalDisk.add(host);
	cloud.fail(hosts, healths, { isRunning });
	await cloud.cycleAfter(10);
	await cloud.cycleAfter(10);
	return { cloud, current: await cloud.cycleAfter(300) };
}

/** Fails the last host, and returns after how many seconds it is reported. */
async function secondsToReport(cloud: LargeCloud, healths = dead): Promise<number> {
	const host = cloud.hosts.at(-1) ?? '';
	cloud.fail([host], healths);
	for (let seconds = 0; seconds <= 90; seconds += 15) {
		await cloud.cycleAfter(15);
		if (cloud.reported.length === 0) continue;
		assert.deepEqual(cloud.reported, [host]);
		return seconds;
	}
	return Infinity;
}

const outages: readonly (readonly [string, Outage, Record<string, number>])[] = [
	['no other failure', { failed: 0 }, {}],
	['150 hosts that were retired', { failed: 150 }, { probes: 19 }],
	['150 hosts without storage', { failed: 150, healths: withoutStorage }, { probes: 19 }],
	[
		'300 running hosts behind a firewall',
		{ failed: 300, isRunning: true },
		{ probes: 169, heartbeats: 50 },
	],
	['1,100 dead hosts', { failed: 1100 }, { probes: 969, states: 100 }],
	[
		'20 hosts that are held for their local disks',
		{ failed: 20, settings: { holdsForDisks: true, storm: { ...defaultStorm, atOnce: 100 } } },
		{ 'vm-disks': 4 },
	],
];
for (const [name, outage, limits] of outages) {
	test(`a crash is reported in time beside ${name}`, async () => {
		const { cloud, current } = await cloudAfter(outage);
		assert.deepEqual(limitsOf(current), limits);
		assert.deepEqual(Object.values(current.view.networkErrors), [null, null, null]);
		assert.equal(countProtected(withoutOwnDisks(current)), 20);
		const critical = decidePipelineFindings(current).filter(({ level }) => level === 2);
		assert.equal(new Set(critical.map(({ host }) => host)).size, outage.failed);
		assert.equal(await secondsToReport(cloud), 45);
	});
}

test('with vm_disks: ask, a crash is reported beside more hosts that were shut down than have states', async () => {
	const outage = {
		failed: 1030,
		healths: 'left/left/left',
		settings: { holdsForDisks: true },
	} as const;
	assert.equal(await secondsToReport((await cloudAfter(outage)).cloud), 45);
});

test('a host that loses storage is reported beside more dead hosts than are probed', async () => {
	const { cloud } = await cloudAfter({ failed: 150 });
	assert.equal(await secondsToReport(cloud, withoutStorage), 60);
});

test('a crash is reported although a large switch fails in its grace period', async () => {
	const cloud = new LargeCloud(200);
	const [host = '', ...others] = cloud.hosts;
	cloud.fail([host]);
	await cloud.cycleAfter(10);
	await cloud.cycleAfter(20);
	cloud.fail(others.slice(0, 150), withoutStorage);
	for (let i = 0; i < 4; i++) await cloud.cycleAfter(10);
	assert.deepEqual(cloud.reported, [host]);
});

test('hosts that are not probed count towards their storm (I6)', async () => {
	const settings = { storm: { ...defaultStorm, atOnce: 140 } };
	const { cloud } = await cloudAfter({ failed: 150, healths: withoutStorage, settings });
	// The first host was never probed, and its port is the last to come back.
	const [late = '', ...others] = cloud.hosts;
	cloud.repair(others);
	await cloud.cycleAfter(10);
	assert.deepEqual(closedGatesOf(await cloud.cycleAfter(200), late), ['together']);
	assert.deepEqual(cloud.reported, []);
	await cloud.cycleAfter(110);
	await cloud.cycleAfter(10);
	assert.deepEqual(cloud.reported, [late]);
});

test('a host that is not probed is not reported, even after recover (I1)', () => {
	const reportedWith = (probe: 'silent' | 'skipped') => {
		// The matrix recovers it whatever the tenant network says.
		const probes = { 'n1/tenant': probe };
		const spec = {
			...healthyExcept({ n1: dead }),
			probes,
			kv: { recover: { n1: overrideOf(600) } },
		};
		return plannedNotifications(planAfter(60, spec));
	};
	assert.deepEqual([reportedWith('silent'), reportedWith('skipped')], [['n1'], []]);
});

test('recover gets a host probed and reported that was beyond the limit', async () => {
	const { cloud } = await cloudAfter({ failed: 150 });
	const [oldest = ''] = cloud.hosts;
	const at = cloud.open().clock.now();
	putInKv(cloud.sandbox, `recover/${oldest}`, { ...overrideOf(), at, until: at + 900_000 });
	await cloud.cycleAfter(10);
	await cloud.cycleAfter(50);
	assert.deepEqual(cloud.reported, [oldest]);
});

for (const [name, healths, power, readings] of [
	['have lost storage and have power', withoutStorage, 'on', 2],
	['are unreachable and have power', dead, 'on', 10],
	['are unreachable like their BMCs', dead, 'silent', 10],
	['are proven off during a pause', dead, 'off', 10],
] as const) {
	test(`held hosts that ${name} are read ${readings} times in five minutes, and other cycles write nothing`, async () => {
		const cloud = new LargeCloud(6, { fencing: powerOffFencing });
		const [host = '', other = ''] = cloud.hosts;
		const setPauses = (pauses: object) => putInKv(cloud.sandbox, 'paused', { version: 1, pauses });
		if (power === 'off') setPauses({ work: overrideOf(3600) });
		cloud.power = power;
		cloud.fail([host, other], healths);
		for (let i = 0; i < 40; i++) await cloud.cycleAfter(10);
		const { effects } = cloud.sandbox;
		const cycles: string[][] = [];
		for (let i = 0; i < 30; i++) {
			effects.length = 0;
			await cloud.cycleAfter(10);
			cycles.push([...effects]);
		}
		assert.equal(cycles.filter((cycle) => cycle.includes('fence')).length, readings);
		assert.ok(cycles.filter((cycle) => cycle.includes('putCas')).length <= 2 * readings);

		setPauses({});
		cloud.power = 'off';
		cloud.fail([host, other]);
		for (let i = 0; i < 40 && cloud.reported.length === 0; i++) await cloud.cycleAfter(10);
		assert.equal(cloud.reported.length, 1, 'a power loss is still noticed');
	});
}

test('while the ledger is full no host is protected, and a finding says why', () => {
	const many = withSameHealth(hostNames(1600, 'w'.repeat(240)), dead);
	const current = plan(
		withViews(worldOf({ hosts: { ...many, z: 'up/up/up' } }), { c1: viewOf({}) }),
	);
	const { code, why } = decideProtection(current, []).get('z') ?? assert.fail();
	assert.deepEqual([code, 'limit' in why && why.limit], ['limit-reached', 'ledger']);
});

test('the faults of 5,000 BMCs fit into one KV value, and none is left out', () => {
	const reading = { kind: 'error', error: 'the login was refused. '.repeat(10) } as const;
	const readings = new Map(hostNames(5000, 'w'.repeat(30)).map((host) => [host, reading]));
	const run = { readings, isUp: () => true, entryIdOf: () => 'e'.repeat(16), now: 2e12 };
	const first = nextBmcFaults(null, run);
	const stored = bmcFaultsCodec.encode(nextBmcFaults(first, { ...run, now: 3e12 }));
	assert.equal(Object.keys(stored.faults).length, 5000);
	assert.ok(Buffer.byteLength(JSON.stringify(stored)) < 512 * 1024);
});

for (const [count, nameLength, supported] of [
	[0, 10, undefined],
	[3999, 34, undefined],
	[4000, 34, 5000],
	[3000, 60, 3449],
] as const) {
	test(`${count} hosts with names of ${nameLength} characters are ${supported ? '' : 'not '}near the limit`, () => {
		const [found] = cloudSizeFindings(Array(count).fill('n'.repeat(nameLength)));
		assert.deepEqual(found?.why, supported && { hosts: count, supported });
	});
}

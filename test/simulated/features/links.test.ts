/** Tests the measuring of links from the first ping to the all-clear, in virtual time. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { sweepOf } from '#checks/links/schedule.ts';
import { eventInput } from '#checks/messages/events.ts';
import { metricsText } from '#checks/report/metrics/prometheus.ts';
import { createFencingSandbox } from '#test/support/memory/fencing.ts';
import { createPingedCloud, type LinkCondition } from '#test/support/memory/pinged-cloud.ts';
import { hostNames } from '#test/support/memory/world.ts';

const hosts = ['n1', 'n2', 'n3', 'n4'];
/** `RUNS=20` repeats most tests with more random losses and phases. */
const seeds = Array.from({ length: Number(process.env['RUNS'] ?? 1) }, (_, i) => i + 1);
const eachWay = (share: number): LinkCondition => ({ loss: 1 - (1 - share) ** 2 });
const onStorage = (owners: readonly string[], condition: LinkCondition) =>
	Object.fromEntries(owners.map((owner) => [`storage/${owner}`, condition]));

type Cloud = ReturnType<typeof createPingedCloud>;

/** Returns a cloud that has run for a while, so that a fault meets any phase of the checks. */
async function runningCloud(seed: number, names: readonly string[] = hosts): Promise<Cloud> {
	const cloud = createPingedCloud(names, seed);
	await cloud.run(20 + ((seed * 17) % 60));
	return cloud;
}

const eventsOf = ({ events }: Cloud) =>
	events.map((event) => {
		const { level, kind, link } = JSON.parse(eventInput(event, null).stdin);
		return `${level} ${kind} ${link}`;
	});

const kvWrites = ({ sandbox }: Cloud) =>
	sandbox.effects.filter((effect) => effect === 'putCas' || effect === 'deleteCas').length;

for (const [what, owner, condition, expected] of [
	['drops frames over 1,500 bytes', 'n1', { portMtu: 1500 }, '2 storage n1 mtu'],
	['loses 20 % each way', 'n1', eachWay(0.2), '2 storage n1 loss'],
	['loses 50 % each way', 'n1', eachWay(0.5), '2 storage n1 loss'],
	['loses 80 % each way', 'n1', eachWay(0.8), '2 storage n1 loss'],
	['loses 50 % in one direction', 'n1', { loss: 0.5 }, '2 storage n1 loss'],
	['has a dead member that no ping takes', 'n1', { tcpLoss: 0.5 }, '2 storage n1 loss'],
	[
		'has a dead member that all pings take',
		'n1',
		{ tcpLoss: 0.5, icmpShare: 0 },
		'2 storage n1 loss',
	],
	["is a controller's, and has a dead member", 'c2', { tcpLoss: 0.5 }, '1 storage c2 loss'],
	['loses half of its large frames', 'n1', { largeLoss: 0.5 }, '1 storage n1 full-size-loss'],
	[
		"drops the host's large frames only",
		'n1',
		{ portMtu: 1500, isPortMtuOneWay: true },
		'1 storage n1 full-size-loss',
	],
	["is a controller's, and loses 20 % each way", 'c2', eachWay(0.2), '1 storage c2 loss'],
	["is a controller's, and drops large frames", 'c2', { portMtu: 1500 }, '1 storage c2 mtu'],
] as const) {
	test(`a link that ${what} is named within two minutes, with one event and one all-clear`, async () => {
		for (const seed of seeds) {
			const cloud = await runningCloud(seed);
			cloud.conditions = onStorage([owner], condition);
			await cloud.run(120);
			assert.equal(cloud.findings.length, 1, `seed ${seed}`);
			await cloud.run(180);
			cloud.conditions = {};
			await cloud.run(120);
			assert.deepEqual(cloud.findings, [], `seed ${seed}`);
			await cloud.run(300);
			assert.deepEqual([...cloud.seen], [expected], `seed ${seed}`);
			const level = expected.startsWith('2') ? 'critical' : 'warning';
			assert.deepEqual(
				eventsOf(cloud),
				[`${level} link-degraded storage/${owner}`, `info link-back storage/${owner}`],
				`seed ${seed}`,
			);
			assert.equal(cloud.sandbox.kv.read('links/c1/'), null);
		}
	});
}

for (const [what, condition, writesNothing] of [
	['are good', {}, true],
	['belong to hosts with a smaller MTU', { hostMtu: 1500 }, true],
	['have ICMP filtered', { icmpShare: 0 }, true],
	['have large pings filtered', { maxIcmpBytes: 1024 }, true],
	['have a rate limit for ICMP', { icmpShare: 0.2 }, true],
	['have the gossip port filtered', { tcpLoss: 1 }, true],
	['are down', { loss: 1 }, true],
	['lose 1 % each way', eachWay(0.01), false],
	['lose 1 % each way behind a rate limit', { ...eachWay(0.01), icmpShare: 0.3 }, false],
] as const) {
	test(`links that ${what} cause no finding${writesNothing ? ' and no write' : ''}`, async () => {
		for (const owners of [['n1'], hosts]) {
			for (const seed of seeds) {
				const cloud = createPingedCloud(hosts, seed);
				cloud.conditions = onStorage(owners, condition);
				await cloud.run(900);
				assert.deepEqual([[...cloud.seen], cloud.lastResult?.exit], [[], 0], `seed ${seed}`);
				if (writesNothing) assert.equal(kvWrites(cloud), 0, `seed ${seed}`);
			}
		}
	});
}

for (const [what, seconds] of [
	['an outage of 10 s', 10],
	['a reboot', 180],
] as const) {
	test(`${what} causes no finding, whenever it begins, and hides no fault that follows`, async () => {
		for (let phase = 0; phase < 20; phase += 2) {
			const cloud = createPingedCloud(hosts);
			await cloud.run(20 + phase);
			cloud.conditions = onStorage(['n1'], { loss: 1 });
			await cloud.run(seconds);
			cloud.conditions = {};
			await cloud.run(90);
			assert.deepEqual([...cloud.seen], [], `phase ${phase}`);
			cloud.conditions = onStorage(['n1'], eachWay(0.5));
			await cloud.run(120);
			assert.deepEqual([...cloud.seen], ['2 storage n1 loss'], `phase ${phase}`);
		}
	});
}

test("a host with a smaller MTU is still named if its link loses that size's packets", async () => {
	const cloud = await runningCloud(1);
	cloud.conditions = onStorage(['n1'], { hostMtu: 4000, portMtu: 1500 });
	await cloud.run(140);
	assert.deepEqual([...cloud.seen], ['2 storage n1 mtu']);
	assert.equal(cloud.findings[0]?.why.mtu, 4000);
});

test('the bad links of two controllers are named, and no host is', async () => {
	for (const seed of seeds) {
		const cloud = await runningCloud(seed);
		cloud.conditions = onStorage(['c2', 'c3'], eachWay(0.3));
		await cloud.run(240);
		cloud.conditions = {};
		await cloud.run(120);
		assert.deepEqual([...cloud.seen].sort(), ['1 storage c2 loss', '1 storage c3 loss']);
	}
});

test("a host's bad link is named beside a controller's, also in a large cloud", async () => {
	const cloud = await runningCloud(1, hostNames(100));
	cloud.conditions = onStorage(['c2'], eachWay(0.3));
	await cloud.run(180);
	cloud.conditions = onStorage(['c2', 'n099'], eachWay(0.3));
	await cloud.run(180);
	assert.deepEqual([...cloud.seen], ['1 storage c2 loss', '2 storage n099 loss']);
});

for (const count of [4, 60]) {
	test(`${count} links that go bad together have one event and one all-clear, and no controller is blamed`, async () => {
		for (const seed of count > 4 ? [1] : seeds) {
			const names = hostNames(count);
			const cloud = await runningCloud(seed, names);
			cloud.conditions = onStorage(names, eachWay(0.3));
			await cloud.run(300);
			cloud.conditions = {};
			await cloud.run(300);
			assert.deepEqual(eventsOf(cloud), [
				'critical link-degraded storage',
				'info link-back storage',
			]);
			assert.doesNotMatch([...cloud.seen].join(), / c\d /);
		}
	});
}

test('a link that goes bad long after several others has a further event', async () => {
	const cloud = await runningCloud(1);
	for (const owners of [
		['n1', 'n2'],
		['n1', 'n2', 'n3'],
	]) {
		cloud.conditions = onStorage(owners, eachWay(0.3));
		await cloud.run(720);
	}
	assert.deepEqual(
		cloud.events.map(({ group }) => group?.hosts),
		[
			['n1', 'n2'],
			['n1', 'n2', 'n3'],
		],
	);
});

test('a degraded link that becomes useless has a second event, and both share the all-clear', async () => {
	const cloud = await runningCloud(1);
	for (const condition of [{ loss: 0.15 }, { loss: 0.6 }, { loss: 0.1 }, {}]) {
		cloud.conditions = onStorage(['n1'], condition);
		await cloud.run(300);
	}
	assert.deepEqual(eventsOf(cloud), [
		'warning link-degraded storage/n1',
		'critical link-degraded storage/n1',
		'info link-back storage/n1',
	]);
});

test('an outage of 10 s does not make a degraded link useless', async () => {
	const cloud = await runningCloud(1);
	for (let outage = 0; outage < 8; outage++) {
		cloud.conditions = onStorage(['n1'], { loss: 0.14 });
		await cloud.run(113);
		cloud.conditions = onStorage(['n1'], { loss: 1 });
		await cloud.run(10);
	}
	assert.deepEqual(eventsOf(cloud), ['warning link-degraded storage/n1']);
});

test('a bad link that is unplugged gets its all-clear only once it is good', async () => {
	const cloud = await runningCloud(1);
	for (const [condition, seconds] of [
		[eachWay(0.5), 120],
		[{ loss: 1 }, 900],
	] as const) {
		cloud.conditions = onStorage(['n1'], condition);
		await cloud.run(seconds);
	}
	assert.deepEqual([cloud.findings, cloud.events.length], [[], 1]);
	cloud.conditions = {};
	await cloud.run(300);
	assert.equal(eventsOf(cloud).at(-1), 'info link-back storage/n1');
});

test('where ICMP is filtered, loss is still named, and has its all-clear', async () => {
	const cloud = createPingedCloud(hosts);
	for (const loss of [0, 0.5, 0]) {
		cloud.conditions = onStorage(['n1'], { icmpShare: 0, loss });
		await cloud.run(240);
	}
	assert.deepEqual(eventsOf(cloud), [
		'critical link-degraded storage/n1',
		'info link-back storage/n1',
	]);
});

test('if fping is removed, the check passes, and a finding ends without an all-clear', async () => {
	const cloud = await runningCloud(1);
	cloud.conditions = onStorage(['n1'], eachWay(0.5));
	await cloud.run(120);
	cloud.withoutFping = new Set(['c1', 'c2', 'c3']);
	await cloud.run(900);
	assert.deepEqual([cloud.findings, cloud.events.length, cloud.lastResult?.exit], [[], 1, 0]);
	assert.match(cloud.lastResult?.text ?? '', /fping is not installed/);
});

for (const [what, condition, maxPerMinute] of [
	['at rest', {}, 2000],
	['with ICMP filtered everywhere', { icmpShare: 0 }, 5500],
	['while all storage links are bad', eachWay(0.3), 13_000],
] as const) {
	test(`with 1,000 hosts ${what}, a controller sends at most ${maxPerMinute} pings a minute`, async () => {
		const names = hostNames(1000);
		const cloud = createPingedCloud(names);
		cloud.conditions = onStorage(names, condition);
		await cloud.run(120);
		assert.ok(cloud.pings > 1500 && cloud.pings <= 2 * maxPerMinute, `${cloud.pings}`);
	});
}

test('three sweeps fill at most half of the neighbour table, and every link has its turn', () => {
	const links = hostNames(3000).map((host) => ({
		network: 'storage',
		host,
		key: host,
		address: host,
		port: 1,
	}));
	const sweptIn = (rounds: number) =>
		new Set(Array.from({ length: rounds }, (_, round) => sweepOf(links, round, 1024).swept).flat());
	assert.ok(sweptIn(3).size <= 512);
	assert.equal(sweptIn(18).size, links.length);
});

test('the finding counts the running VMs, and follows as they are moved away', async () => {
	const { nova, open } = createFencingSandbox('up/up/up');
	const vm = (name: string, status: string) => ({ id: name, name, status, fault: null });
	nova.vms = { n1: [vm('web', 'ACTIVE'), vm('db', 'ACTIVE'), vm('old', 'SHUTOFF')] };
	const cloud = createPingedCloud(hosts, 1, { nova: open().nova });
	cloud.conditions = onStorage(['n1'], eachWay(0.5));
	const counts = () => cloud.findings.map(({ why }) => 'vms' in why && why.vms);
	await cloud.run(120, () => cloud.findings.length > 0);
	assert.deepEqual(counts(), [2]);
	nova.vms = { n1: [] };
	await cloud.run(180);
	assert.deepEqual(counts(), [0]);
});

test('the metrics of a run leave out the links that cannot be measured', async () => {
	const cloud = createPingedCloud(hosts);
	cloud.conditions = { 'storage/n1': { icmpShare: 0 }, 'storage/n2': { hostMtu: 1500 } };
	await cloud.run(120, () => cloud.lastResult !== undefined);
	const text = metricsText(cloud.lastResult?.metrics?.() ?? []);
	assert.deepEqual(text.match(/^.*"storage".*$/gm), [
		'hostmonitor_links_measured{network="storage"} 3',
		'hostmonitor_network_loss_ratio{network="storage"} 0',
		'hostmonitor_network_round_trip_seconds{network="storage"} 0.0002',
	]);
});

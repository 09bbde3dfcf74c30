/** How Consul's health and the probes lead to a verdict, and which hosts are probed. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { withHostPower } from '#core/decide/fencing/power-loss.ts';
import { evaluateHosts } from '#core/decide/host/evaluate.ts';
import { hostsToProbe, probeAddress } from '#core/decide/host/probes.ts';
import { graceStartOf } from '#core/decide/host/state.ts';
import { currentSnapshots } from '#core/decide/network/snapshot.ts';
import { plan } from '#core/decide/plan.ts';
import { emptySnapshot } from '#core/model/snapshot.ts';
import {
	allUpSnapshotsOf,
	failedHostState,
	healthyExcept,
	healthyHosts,
	incidentOf,
	kvEntries,
	notifiedIncidentOf,
	overrideOf,
	planAfter,
	planFromView,
	plannedNotifications,
	powerOffFencing,
	readingOf,
	readsOf,
	settings,
	uptime,
	viewOf,
	type WorldSpec,
	withHosts,
	withViews,
	worldOf,
} from '#test/support/memory/world.ts';

const dead = healthyExcept({ n1: 'down/down/down' });
const storageDown = healthyExcept({ n1: 'up/up/down' });

for (const [healths, verdict] of [
	['up/up/down', 'recovery'],
	['down/down/up', 'none'],
	['up/up/unknown', 'undecided'],
	['up/up/suspect', 'undecided'],
	['up/up/left', 'recovery'],
	['down/down/alive', 'none'],
] as const) {
	test(`the vector ${healths} has the verdict ${verdict}`, () => {
		const world = withViews(worldOf(healthyExcept({ n1: healths })), { c2: viewOf(dead) });
		assert.equal(evaluateHosts(world).get('n1')?.verdict, verdict);
	});
}

for (const probe of ['answered', 'refused', 'silent', 'unsent'] as const) {
	test(`a host whose storage is down is ${probe === 'silent' ? '' : 'not '}failed if the probe result is ${probe}`, () => {
		const probes = { 'n1/storage': probe, 'n2/storage': 'answered' as const };
		const spec = { ...storageDown, probes };
		const result = planAfter(60, spec);
		assert.equal(result.hosts.get('n1')?.verdict === 'recovery', probe === 'silent');
		assert.deepEqual(plannedNotifications(result), probe === 'silent' ? ['n1'] : []);
	});
}

test('the only monitored host is failed if it does not answer a probe', () => {
	const spec = { hosts: { n1: 'up/up/down' }, probes: { 'n1/storage': 'silent' as const } };
	assert.deepEqual(plannedNotifications(planAfter(60, spec)), ['n1']);
});
test('a controller probes two reference hosts, and hosts that are failed for another, even on a network that it cannot read', () => {
	const world = withViews(worldOf({ ...dead, unreadable: ['storage'] }), { c2: viewOf(dead) });
	const targets = hostsToProbe(world, evaluateHosts(world));
	assert.deepEqual(targets['storage'], ['n1']);
	assert.equal(targets['tenant']?.length, 3);
	assert.equal(targets['tenant']?.at(-1), 'n1');
});
test('two reference hosts are probed on each network while all are healthy, so that a firewall is detected early', () => {
	const healthyWorld = worldOf();
	const targets = Object.values(hostsToProbe(healthyWorld, evaluateHosts(healthyWorld)));
	assert.deepEqual(
		targets.map((hosts) => hosts.length),
		[2, 2, 2],
	);
});
test('the reference hosts are probed first, and planned outages last', () => {
	const hosts = {
		n1: 'down/down/down',
		n2: 'left/left/left',
		n3: 'down/down/down',
		w1: 'up/up/up',
	};
	const world = worldOf({ hosts, kv: { maintenance: { n1: overrideOf() } } });
	const targets = new Set(hostsToProbe(world, evaluateHosts(world))['storage']);
	assert.deepEqual([...targets], ['w1', 'n3', 'n1', 'n2']);
});
test('no host is probed if agent_probe is off', () => {
	const world = withViews(worldOf({ ...dead, settings: { agentProbe: false } }), {
		c2: viewOf(dead),
	});
	assert.deepEqual(hostsToProbe(world, evaluateHosts(world)), {});
});
test('if no reference host answers, the controller counts as isolated and recovers no host (I5)', () => {
	const probes = { 'n1/storage': 'silent', 'w001/storage': 'silent' } as const;
	const noneAnswered = { ...probes, 'w002/storage': 'silent' } as const;
	assert.deepEqual(
		plannedNotifications(planAfter(60, { ...storageDown, probes: noneAnswered })),
		[],
	);
	const answered = { ...probes, 'w002/storage': 'answered' } as const;
	assert.deepEqual(plannedNotifications(planAfter(60, { ...storageDown, probes: answered })), [
		'n1',
	]);
});

test('a failed host is probed at its last address, and not at all if that has changed or is taken', () => {
	const world = worldOf(storageDown);
	const reading = world.reads['storage'];
	const node = reading?.ok && reading.nodes.get('n1');
	assert.ok(reading?.ok && node);
	assert.equal(probeAddress('n1', 'storage', world), 'n1');
	const moved = {
		...reading,
		nodes: new Map([...reading.nodes, ['n1', { ...node, address: 'x' }]]),
	};
	assert.equal(probeAddress('n1', 'storage', { ...world, reads: { storage: moved } }), null);
	const taken = { ...reading, liveAddresses: new Set([...reading.liveAddresses, 'n1']) };
	assert.equal(probeAddress('n1', 'storage', { ...world, reads: { storage: taken } }), null);
	assert.equal(probeAddress('n2', 'storage', { ...world, reads: { storage: taken } }), 'n2');
});

const forgotten = healthyExcept({ n1: 'absent/absent/absent' });
const planAfterVanishing = (kv: WorldSpec['kv'], views: Parameters<typeof withViews>[1] = {}) =>
	plan(withViews(worldOf({ ...forgotten, kv: { ...kv, snapshots: vanished } }), views));
const vanished = {
	management: { ...emptySnapshot, vanished: { n1: 'n1' }, servers: ['c1'] },
	tenant: { ...emptySnapshot, vanished: { n1: 'n1' } },
	storage: { ...emptySnapshot, vanished: { n1: 'n1' } },
};
test('a failed host that Consul forgets stays failed until Masakari is notified', () => {
	assert.deepEqual(plannedNotifications(planAfterVanishing({}, { c1: planAfter(30, dead).view })), [
		'n1',
	]);
	const unsent = incidentOf('n1', -600, { next_try: 0, attempt: { outcome: 'refused' } });
	assert.equal(
		graceStartOf(planAfterVanishing({ incidents: { n1: unsent } }).view.hosts.get('n1')),
		uptime,
	);
	assert.deepEqual(plannedNotifications(planAfterVanishing({})), []);
});
test('a vanished host stays failed for a controller that had it down there, unless any has seen it alive since', () => {
	const yesView = viewOf(dead);
	const sawAlive = plan(withViews(worldOf(allHealthy), { c1: yesView })).view;
	const elsewhere = withHosts(yesView, {
		n1: failedHostState(60, { outages: { management: 100 } }),
	});
	const servers = ['c1', 'c2', 'c3'];
	const snapshots = { ...vanished, management: { ...vanished.management, servers } };
	for (const [views, verdict] of [
		[{ c1: yesView }, 'recovery'],
		[{ c1: { ...yesView, bootId: 'boot-0' } }, 'recovery'],
		[{ c1: { ...sawAlive, bootId: 'boot-0' } }, 'undecided'],
		[{ c1: sawAlive, c2: yesView, c3: yesView }, 'undecided'],
		[{ c1: viewOf(allHealthy), c2: yesView, c3: yesView }, 'undecided'],
		[{ c1: yesView, c2: yesView, c3: sawAlive }, 'undecided'],
		[{ c1: elsewhere }, 'undecided'],
	] as const) {
		const world = withViews(worldOf({ ...forgotten, kv: { snapshots } }), views);
		assert.equal(evaluateHosts(world).get('n1')?.verdict, verdict, JSON.stringify(views));
	}
	const incidents = { n1: incidentOf('n1', -600, { next_try: 0 }) };
	const returned = worldOf({ ...forgotten, kv: { snapshots, incidents } });
	assert.equal(evaluateHosts(returned).get('n1')?.verdict, 'recovery');
	assert.equal(
		evaluateHosts(withViews(returned, { c3: sawAlive })).get('n1')?.verdict,
		'undecided',
	);
});
test('a vanished host does not stay failed once Masakari is notified or an operator forgets it', () => {
	const incidents = { n1: notifiedIncidentOf('n1', -600) };
	const { view } = planAfterVanishing(
		{ incidents },
		{ c1: planAfter(30, { ...dead, kv: { incidents } }).view },
	);
	assert.deepEqual(plannedNotifications(planAfterVanishing({}, { c1: view })), []);
	const unlisted = withViews(worldOf(forgotten), { c1: planAfter(30, dead).view });
	const snapshots = currentSnapshots(
		settings,
		{},
		{ ...unlisted.stored, snapshots: kvEntries({}) },
	);
	assert.deepEqual(plan({ ...unlisted, snapshots }).view.hosts, new Map());
});
test('a host that left and was forgotten stays forgotten while one network after another drops it (I4)', () => {
	const snapshots = allUpSnapshotsOf(readsOf({ n2: 'up/up/up' }));
	const views = { c1: planAfter(60, healthyExcept({ n1: 'left/left/left' })).view };
	for (const healths of ['left/left/left', 'left/left/absent']) {
		const result = planAfter(60, { ...healthyExcept({ n1: healths }), kv: { snapshots } }, views);
		assert.deepEqual([plannedNotifications(result), result.view.hosts], [[], new Map()]);
	}
});

test('a recovered host that is back without its storage agent is probed, so that it does not stay failed', () => {
	const incidents = { n1: notifiedIncidentOf('n1', -600) };
	const world = worldOf({ ...storageDown, kv: { incidents } });
	assert.equal(hostsToProbe(world, evaluateHosts(world))['storage']?.at(-1), 'n1');
});
const allHealthy: WorldSpec = { hosts: healthyHosts };

test('a host whose clone replaced it in the catalog is failed if gossip has it down and a probe goes unanswered', () => {
	const missingFromCatalog = {
		...readingOf({ n1: 'suspect', n2: 'up' }),
		registered: new Set(['n2']),
	};
	const reads = {
		management: missingFromCatalog,
		tenant: missingFromCatalog,
		storage: missingFromCatalog,
	};
	const verdictOf = (spec: WorldSpec) =>
		evaluateHosts(worldOf({ reads, ...spec })).get('n1')?.verdict;
	assert.equal(verdictOf({ probes: { 'n1/storage': 'silent' } }), 'recovery');
	assert.equal(verdictOf({ probes: { 'n1/storage': 'refused' } }), 'none');
	assert.equal(verdictOf({ settings: { agentProbe: false } }), 'undecided');
});

test('a host whose kernel accepts connections waits 60 s, even if its BMC reports it off (I1)', () => {
	const hangs = {
		...healthyExcept({ n1: 'down/down/down' }),
		probes: { 'n1/storage': 'accepted' },
		settings: { fencing: powerOffFencing },
	} as const;
	const { view } = planAfter(0, hangs);
	const readAsOff = withHostPower(view, 'n1', {
		answer: 'off',
		firstAt: uptime,
		lastAt: uptime + 3,
	});
	assert.equal(planFromView(hangs, 5, readAsOff).nextCycleAt, uptime + 60);
});

for (const [power, seconds, verdict] of [
	['off', 320, 'recovery'],
	['off', 290, 'undecided'],
	['on', 320, 'undecided'],
	['nothing', 320, 'undecided'],
] as const) {
	test(`a host that Consul has forgotten, and whose BMC reads ${power} for ${seconds} s, has the verdict ${verdict}`, () => {
		const result = planAfter(seconds, {
			...healthyExcept({ n1: 'absent/absent/absent' }),
			kv: { snapshots: allUpSnapshotsOf(readsOf(healthyHosts)) },
			powers: { n1: power },
			settings: { fencing: powerOffFencing },
		});
		assert.equal(result.hosts.get('n1')?.verdict, verdict);
	});
}

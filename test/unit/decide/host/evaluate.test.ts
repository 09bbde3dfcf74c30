import assert from 'node:assert/strict';
import { test } from 'node:test';
import { evaluateHosts } from '../../../../handlers/lib/decide/host/evaluate.ts';
import { hostsToProbe, probeAddress } from '../../../../handlers/lib/decide/host/probes.ts';
import {
	currentSnapshots,
	emptySnapshot,
} from '../../../../handlers/lib/decide/network/snapshot.ts';
import { plan } from '../../../../handlers/lib/decide/plan.ts';
import {
	beside,
	but,
	entries,
	fallen,
	type Given,
	gatesOf,
	incidentOf,
	notified,
	notifiedOf,
	planAfter,
	quiet,
	readingOf,
	readsOf,
	settings,
	snapshotsOf,
	uptime,
	viewOf,
	wordOf,
	worldOf,
} from '../../../fixtures/memory/world.ts';

const dead = but({ n1: 'down/down/down' });
const storage = but({ n1: 'up/up/down' });

for (const [healths, verdict] of [
	['up/up/down', 'recovery'],
	['down/down/up', 'none'],
	['up/up/unknown', 'undecided'],
	['up/up/suspect', 'undecided'],
	['up/up/left', 'recovery'],
	['down/down/alive', 'none'],
] as const) {
	test(`${healths}: ${verdict}`, () => {
		const world = beside(worldOf(but({ n1: healths })), { c2: viewOf(dead) });
		assert.equal(evaluateHosts(world).get('n1')?.verdict, verdict);
	});
}

for (const probe of ['answered', 'refused', 'silent', 'none'] as const) {
	test(`a host whose storage is down is ${probe === 'silent' ? '' : 'not '}dead if its door says: ${probe}`, () => {
		const probes = { 'n1/storage': probe, 'n2/storage': 'answered' as const };
		const given = { ...storage, probes: probes };
		const planned = planAfter(60, given);
		assert.equal(planned.hosts.get('n1')?.verdict === 'recovery', probe === 'silent');
		assert.deepEqual(notified(planned), probe === 'silent' ? ['n1'] : []);
	});
}

test('the only host that is watched is dead if its door is silent', () => {
	const given = { hosts: { n1: 'up/up/down' }, probes: { 'n1/storage': 'silent' as const } };
	assert.deepEqual(notified(planAfter(60, given)), ['n1']);
});
test('a controller knocks at who is due for another, also where it cannot read, and at two who are up', () => {
	const world = beside(worldOf({ ...dead, unreadable: ['storage'] }), { c2: viewOf(dead) });
	const doors = hostsToProbe(world, evaluateHosts(world));
	assert.deepEqual(doors['storage'], ['n1']);
	assert.equal(doors['tenant']?.length, 3);
	assert.equal(doors['tenant']?.[0], 'n1');
});
test('at rest two hosts that are up are knocked at on each network: a firewall shows before anybody dies', () => {
	const well = worldOf();
	const doors = Object.values(hostsToProbe(well, evaluateHosts(well)));
	assert.deepEqual(
		doors.map((hosts) => hosts.length),
		[2, 2, 2],
	);
});
test('hosts that are off on purpose are knocked at last: the limit of knocks must not cut the controller off', () => {
	const hosts = {
		n1: 'down/down/down',
		n2: 'left/left/left',
		n3: 'down/down/down',
		w1: 'up/up/up',
	};
	const world = worldOf({ hosts, kept: { maintenance: { n1: wordOf() } } });
	const doors = new Set(hostsToProbe(world, evaluateHosts(world))['storage']);
	assert.deepEqual([...doors], ['n3', 'w1', 'n1', 'n2']);
});
test('nobody knocks where agent_probe is off', () => {
	const world = beside(worldOf({ ...dead, settings: { agentProbe: false } }), { c2: viewOf(dead) });
	assert.deepEqual(hostsToProbe(world, evaluateHosts(world)), {});
});
test('if nobody who is up answers, the controller itself is cut off (I5)', () => {
	const probes = { 'n1/storage': 'silent', 'w001/storage': 'silent' } as const;
	const mute = { ...probes, 'w002/storage': 'silent' } as const;
	assert.deepEqual(notified(planAfter(60, { ...storage, probes: mute })), []);
	const answered = { ...probes, 'w002/storage': 'answered' } as const;
	assert.deepEqual(notified(planAfter(60, { ...storage, probes: answered })), ['n1']);
});

test('the door of a dead host is where it was last up; nobody knocks at a new address, or at a taken one', () => {
	const world = worldOf(storage);
	const reading = world.reads['storage'];
	const node = reading?.ok && reading.nodes.get('n1');
	assert.ok(reading?.ok && node);
	assert.equal(probeAddress('n1', 'storage', world), 'n1');
	const moved = { ...reading, nodes: new Map([...reading.nodes, ['n1', { ...node, door: 'x' }]]) };
	assert.equal(probeAddress('n1', 'storage', { ...world, reads: { storage: moved } }), null);
	const taken = { ...reading, livingAt: new Set([...reading.livingAt, 'n1']) };
	assert.equal(probeAddress('n1', 'storage', { ...world, reads: { storage: taken } }), null);
	assert.equal(probeAddress('n2', 'storage', { ...world, reads: { storage: taken } }), 'n2');
});

const forgotten = but({ n1: 'absent/absent/absent' });
const remembers = (kept: Given['kept'], views: Parameters<typeof beside>[1] = {}) =>
	plan(beside(worldOf({ ...forgotten, kept: { ...kept, snapshots: vanished } }), views));
const vanished = {
	management: { ...emptySnapshot, vanished: { n1: 'n1' }, servers: ['c1'] },
	tenant: { ...emptySnapshot, vanished: { n1: 'n1' } },
	storage: { ...emptySnapshot, vanished: { n1: 'n1' } },
};
test('a host that was due and that Consul forgot stays due until it is reported', () => {
	assert.deepEqual(notified(remembers({}, { c1: planAfter(30, dead).view })), ['n1']);
	const unsent = incidentOf('n1', -600, { next_try: 0, attempt: { outcome: 'refused' } });
	assert.equal(remembers({ incidents: { n1: unsent } }).view.hosts['n1']?.fell, uptime);
	assert.deepEqual(notified(remembers({})), []);
});
test('a host that vanishes is dead for whoever had it due there, unless anybody has seen it alive since', () => {
	const yes = viewOf(dead);
	const sawAlive = plan(beside(worldOf(quietly), { c1: yes })).view;
	const elsewhere = { ...yes, hosts: { n1: fallen(60, { outage: { management: 100 } }) } };
	const servers = ['c1', 'c2', 'c3'];
	const snapshots = { ...vanished, management: { ...vanished.management, servers } };
	for (const [views, verdict] of [
		[{ c1: yes }, 'recovery'],
		[{ c1: { ...yes, boot_id: 'boot-0' } }, 'recovery'],
		[{ c1: { ...sawAlive, boot_id: 'boot-0' } }, 'undecided'],
		[{ c1: sawAlive, c2: yes, c3: yes }, 'undecided'],
		[{ c1: viewOf(quietly), c2: yes, c3: yes }, 'undecided'],
		[{ c1: yes, c2: yes, c3: sawAlive }, 'undecided'],
		[{ c1: elsewhere }, 'undecided'],
	] as const) {
		const world = beside(worldOf({ ...forgotten, kept: { snapshots } }), views);
		assert.equal(evaluateHosts(world).get('n1')?.verdict, verdict, JSON.stringify(views));
	}
	const incidents = { n1: incidentOf('n1', -600, { next_try: 0 }) };
	const returned = worldOf({ ...forgotten, kept: { snapshots, incidents } });
	assert.equal(evaluateHosts(returned).get('n1')?.verdict, 'recovery');
	assert.equal(evaluateHosts(beside(returned, { c3: sawAlive })).get('n1')?.verdict, 'undecided');
});
test('once it is reported, an operator can forget it, too', () => {
	const incidents = { n1: notifiedOf('n1', -600) };
	const { view } = remembers(
		{ incidents },
		{ c1: planAfter(30, { ...dead, kept: { incidents } }).view },
	);
	assert.deepEqual(notified(remembers({}, { c1: view })), []);
	const unlisted = beside(worldOf(forgotten), { c1: planAfter(30, dead).view });
	const snapshots = currentSnapshots(settings, {}, { snapshots: entries({}) });
	assert.deepEqual(plan({ ...unlisted, snapshots }).view.hosts, {});
});
test('a host that left and was forgotten stays so while one network after the other loses it (I4)', () => {
	const snapshots = snapshotsOf(readsOf({ n2: 'up/up/up' }));
	const views = { c1: planAfter(60, but({ n1: 'left/left/left' })).view };
	for (const healths of ['left/left/left', 'left/left/absent']) {
		const planned = planAfter(60, { ...but({ n1: healths }), kept: { snapshots } }, views);
		assert.deepEqual([notified(planned), planned.view.hosts], [[], {}]);
	}
});

test('a host that was reported and is back without its storage agent is not dead for ever', () => {
	const incidents = { n1: notifiedOf('n1', -600) };
	const world = worldOf({ ...storage, kept: { incidents } });
	assert.equal(hostsToProbe(world, evaluateHosts(world))['storage']?.at(-1), 'n1');
});
test('only controllers that Raft knows have a voice', () => {
	const stranger = { x1: viewOf(quietly) };
	const views = { ...stranger, x2: viewOf(quietly), x3: viewOf(quietly) };
	assert.deepEqual(gatesOf(planAfter(30, dead, views)), []);
});
test('until the hub has been read for the first time, every live view counts (I1)', () => {
	const { tenant = emptySnapshot, storage: last = emptySnapshot } = worldOf(dead).snapshots;
	const kept = { snapshots: { tenant, storage: last } };
	const given = { ...dead, unreadable: ['management'], kept };
	const views = { c2: viewOf(quietly), c3: viewOf(quietly) };
	assert.deepEqual(gatesOf(planAfter(30, given, views)), ['outvoted']);
});
const quietly: Given = { hosts: quiet };

test('a host whose clone has its place in the catalog is dead if gossip and its door say so', () => {
	const lost = { ...readingOf({ n1: 'suspect', n2: 'up' }), registered: new Set(['n2']) };
	const reads = { management: lost, tenant: lost, storage: lost };
	const verdictOf = (given: Given) =>
		evaluateHosts(worldOf({ reads, ...given })).get('n1')?.verdict;
	assert.equal(verdictOf({ probes: { 'n1/storage': 'silent' } }), 'recovery');
	assert.equal(verdictOf({ probes: { 'n1/storage': 'refused' } }), 'none');
	assert.equal(verdictOf({ settings: { agentProbe: false } }), 'undecided');
});
test('living hosts are knocked at after silent ones and two that are up: a large switch must not hide a crash', () => {
	const world = worldOf({ hosts: { n1: 'up/up/down', n2: 'down/down/down', w1: 'up/up/up' } });
	const doors = new Set(hostsToProbe(world, evaluateHosts(world))['storage']);
	assert.deepEqual([...doors], ['n2', 'w1', 'n1']);
});

/** How a host's state changes from cycle to cycle, and when its grace period starts and ends. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { graceStartOf, lastOutageStart, returnedAt } from '#core/decide/host/state.ts';
import { plan } from '#core/decide/plan.ts';
import type { View } from '#core/model/view.ts';
import {
	closedGatesOf,
	healthyExcept,
	healthyHosts,
	hostNames,
	incidentOf,
	notifiedIncidentOf,
	planAfter,
	planAfterTimeline,
	planFromView,
	plannedNotifications,
	uptime,
	type WorldSpec,
	withSameHealth,
	worldOf,
} from '#test/support/memory/world.ts';

const dead = healthyExcept({ n1: 'down/down/down' });
const storageDown = healthyExcept({ n1: 'up/up/down' });

test('an unreachable host is recovered after 15 s, and the plan schedules that time', () => {
	const first = plan(worldOf(dead));
	assert.deepEqual([plannedNotifications(first), first.nextCycleAt], [[], uptime + 15]);
	assert.deepEqual(plannedNotifications(planFromView(dead, 14, first.view)), []);
	assert.deepEqual(plannedNotifications(planFromView(dead, 15, first.view)), ['n1']);
});
test('a new catalog index restarts the grace period, and the same index does not', () => {
	const { view } = plan(worldOf(dead));
	assert.deepEqual(plannedNotifications(planFromView({ ...dead, index: 101 }, 20, view)), []);
	assert.deepEqual(plannedNotifications(planFromView(dead, 600, view)), ['n1']);
	const partlyReachable = plan(worldOf(storageDown)).view;
	assert.deepEqual(
		plannedNotifications(planFromView({ ...storageDown, index: 101 }, 600, partlyReachable)),
		[],
	);
});
test('another network of the host that flaps does not start a new outage', () => {
	const flap = planAfterTimeline([
		[0, storageDown],
		[10, dead],
		[15, storageDown],
	]);
	assert.equal(lastOutageStart(flap.view.hosts.get('n1')), uptime);
});
test('a partly reachable host is recovered after four times confirm (I1)', () => {
	assert.deepEqual(plannedNotifications(planAfter(59, storageDown)), []);
	assert.deepEqual(plannedNotifications(planAfter(60, storageDown)), ['n1']);
});
test('the grace period restarts when a host becomes unreachable, however long storage was down before (I1)', () => {
	const after = (seconds: number) =>
		plannedNotifications(
			planAfterTimeline([
				[0, storageDown],
				[30, dead],
				[30 + seconds, dead],
			]),
		);
	assert.deepEqual([after(14), after(15)], [[], ['n1']]);
});
test('a single observation of a crashing host does not count as having seen it alive', () => {
	const dying = healthyExcept({ n1: 'down/up/up' });
	assert.equal(returnedAt(planAfterTimeline([[0, dying]]).view.hosts.get('n1')), null);
	assert.equal(
		returnedAt(
			planAfterTimeline([
				[0, dying],
				[10, dying],
			]).view.hosts.get('n1'),
		),
		uptime + 10,
	);
});
test('an unreadable network neither allows a recovery nor restarts the grace period', () => {
	const storageUnreadable = { ...dead, unreadable: ['storage'] };
	const steps = [
		[0, dead],
		[10, storageUnreadable],
		[20, storageUnreadable],
	] as const;
	assert.deepEqual(plannedNotifications(planAfterTimeline(steps)), []);
	assert.deepEqual(plannedNotifications(planAfterTimeline([...steps, [21, dead]])), ['n1']);
});
test('the grace period restarts in a restarted container, which has the same boot id and a lower uptime', () => {
	const { view } = planAfter(30, dead);
	const afterRestart = -uptime + 60;
	const first = planFromView(dead, afterRestart, view);
	assert.deepEqual(plannedNotifications(planFromView(dead, afterRestart + 15, first.view)), ['n1']);
});
test('after a reboot a host is still failed or back, and that is confirmed anew', () => {
	const rebooted = (view: View) => ({ ...view, bootId: 'boot-0' });
	const { view } = planAfter(30, dead);
	const first = planFromView(dead, 40, rebooted(view));
	assert.equal(graceStartOf(first.view.hosts.get('n1')), uptime + 40);
	const notifiedKv = { incidents: { n1: notifiedIncidentOf('n1', 20) } };
	const healthy = { ...healthyExcept({}), kv: notifiedKv };
	const back = rebooted(planFromView(healthy, 40, view).view);
	assert.equal(returnedAt(planFromView(healthy, 50, back).view.hosts.get('n1')), uptime + 50);
});
test("the time since a host's return restarts if the controller could not observe it meanwhile", () => {
	const healthy = { ...healthyExcept({}), kv: { incidents: { n1: incidentOf('n1', 20) } } };
	const steps = [
		[0, dead],
		[30, healthy],
		[40, { ...healthy, unreadable: ['storage'] }],
		[90, healthy],
	] as const;
	assert.equal(returnedAt(planAfterTimeline(steps).view.hosts.get('n1')), uptime + 90);
});
test("a host that was recovered since this controller's last cycle counts as back only from now (I2)", () => {
	const { view } = planAfter(0, { ...storageDown, probes: { 'n1/storage': 'answered' } });
	assert.equal(returnedAt(view.hosts.get('n1')), uptime);
	const notifiedKv = {
		...healthyExcept({}),
		kv: { incidents: { n1: notifiedIncidentOf('n1', 40) } },
	};
	assert.equal(returnedAt(planFromView(notifiedKv, 50, view).view.hosts.get('n1')), uptime + 50);
});
test('if the process was suspended during a probe, the host counts as back from the end of the probe', () => {
	const world = worldOf({ ...storageDown, probes: { 'n1/storage': 'answered' } });
	const { view } = plan({ ...world, probesEndedAt: uptime + 63 });
	assert.equal(returnedAt(view.hosts.get('n1')), uptime + 63);
});
test('a recovered host does not start a new outage after its networks were unreadable', () => {
	const kv = { incidents: { n2: notifiedIncidentOf('n2', -90_000) } };
	const old = { ...healthyExcept({ n2: 'down/down/down' }), kv };
	const twoDead = { ...healthyExcept({ n1: 'down/down/down', n2: 'down/down/down' }), kv };
	const steps = [
		[0, old],
		[10, { ...old, unreadable: ['storage'] }],
		[20, twoDead],
		[35, twoDead],
	] as const;
	assert.deepEqual(plannedNotifications(planAfterTimeline(steps)), ['n1']);
});
test('a tenant cluster without a leader does not prevent a recovery', () => {
	assert.deepEqual(plannedNotifications(planAfter(30, { ...dead, unreadable: ['tenant'] })), [
		'n1',
	]);
});

const answering = (n1: string): WorldSpec => ({
	...healthyExcept({ n1 }),
	probes: { 'n1/storage': 'answered' },
});
for (const [what, beforeCrash, healths, isReported] of [
	['management', 'left/up/up', 'left/down/down', true],
	['storage', 'up/up/left', 'down/down/left', false],
] as const) {
	test(`a host that crashes 5 min after its ${what} agent left is ${isReported ? 'recovered' : 'undecided'}`, () => {
		const crashed = healthyExcept({ n1: healths });
		const after = (seconds: number) =>
			planAfterTimeline([
				[0, answering(beforeCrash)],
				[seconds, answering(beforeCrash)],
				[seconds + 10, crashed],
				[seconds + 25, crashed],
			]);
		assert.deepEqual(closedGatesOf(after(280)), ['leaving']);
		assert.deepEqual(plannedNotifications(after(300)), isReported ? ['n1'] : []);
		assert.deepEqual(
			plannedNotifications(
				planFromView(healthyExcept({ n1: 'left/left/left' }), 340, after(300).view),
			),
			[],
		);
	});
}

test('a host that leaves management while its storage fails counts as shutting down, however long that takes', () => {
	const leaving = healthyExcept({ n1: 'left/up/down' });
	const steps = [0, 320].map((at) => [at, leaving] as const);
	assert.deepEqual(closedGatesOf(planAfterTimeline(steps)), ['leaving']);
});

test('an old answer to a probe does not hold the host for the other controllers', () => {
	const answered = { ...storageDown, probes: { 'n1/storage': 'answered' } } as const;
	const view = planAfterTimeline([
		[0, dead],
		[10, answered],
		[20, { ...storageDown, unreadable: ['storage'] }],
	]).view;
	assert.deepEqual(
		[view.hosts.get('n1')?.undecidedSince, view.hosts.get('n1')?.answersProbe],
		[uptime + 20, false],
	);
});

test('hosts without an agent do not crowd a failed host out of the view', () => {
	const hosts = { ...withSameHealth(hostNames(1500), 'left/up/up'), z1: 'down/down/down' };
	assert.deepEqual(plannedNotifications(planAfter(30, { hosts })), ['z1']);
});
test('a thousand hosts in maintenance do not crowd a failed host out of the view', () => {
	const consulMaint = { storage: hostNames(1100) };
	const before = { ...withSameHealth(hostNames(1100), 'down/down/down'), z1: 'up/up/up' };
	const hosts = { ...before, z1: 'down/down/down' };
	const steps = [
		[0, { hosts: before, consulMaint }],
		[20, { hosts, consulMaint }],
		[35, { hosts, consulMaint }],
	] as const;
	assert.deepEqual(plannedNotifications(planAfterTimeline(steps)), ['z1']);
});
test('no state is stored for a healthy host', () => {
	assert.deepEqual(plan(worldOf({ hosts: healthyHosts })).view.hosts, new Map());
});

test('a reported host stays failed, without holds, while a network is unreadable and its incident open', () => {
	const held: WorldSpec = {
		...healthyExcept({ n1: 'down/down/down' }),
		masakari: { ok: false, error: 'x' },
	};
	const unreadable = { ...held, unreadable: ['storage'] };
	const incident = notifiedIncidentOf('n1', 60);
	const steps = [
		[0, held],
		[50, unreadable],
		[100, { ...unreadable, kv: { incidents: { n1: incident } } }],
	] as const;
	const reported = planAfterTimeline(steps);
	assert.equal(reported.view.hosts.get('n1')?.status.kind, 'failed');
	assert.deepEqual(closedGatesOf(reported), []);

	const record = { ...incident, reason: 'returned', closed_at: reported.world.now + 1000 } as const;
	const closed = { ...unreadable, kv: { history: { '20261120T000000Z-n1': record } } };
	const { view } = planAfterTimeline([...steps, [200, closed]]);
	assert.equal(view.hosts.get('n1')?.status.kind, 'unseen');
});

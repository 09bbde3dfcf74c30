import assert from 'node:assert/strict';
import { test } from 'node:test';
import { plan } from '../../../../handlers/lib/decide/plan.ts';
import type { View } from '../../../../handlers/lib/model/kv.ts';
import {
	all,
	but,
	type Given,
	gatesOf,
	hostNames,
	incidentOf,
	later,
	notified,
	notifiedOf,
	planAfter,
	play,
	quiet,
	uptime,
	worldOf,
} from '../../../fixtures/memory/world.ts';

const dead = but({ n1: 'down/down/down' });
const storage = but({ n1: 'up/up/down' });

test('a dead host is reported after 15 s, and the plan says when to look', () => {
	const first = plan(worldOf(dead));
	assert.deepEqual([notified(first), first.next], [[], uptime + 15]);
	assert.deepEqual(notified(later(dead, 14, first.view)), []);
	assert.deepEqual(notified(later(dead, 15, first.view)), ['n1']);
});
test('another outage is confirmed anew, however it is read; the same one is not', () => {
	const { view } = plan(worldOf(dead));
	assert.deepEqual(notified(later({ ...dead, index: 101 }, 20, view)), []);
	assert.deepEqual(notified(later(dead, 600, view)), ['n1']);
	const living = plan(worldOf(storage)).view;
	assert.deepEqual(notified(later({ ...storage, index: 101 }, 600, living)), []);
});
test('another network of the host that flaps is no new outage', () => {
	const flap = play([
		[0, storage],
		[10, dead],
		[15, storage],
	]);
	assert.equal(flap.view.hosts['n1']?.began, uptime);
});
test('a host that is up on any network is reported after four times confirm (I1)', () => {
	assert.deepEqual(notified(planAfter(59, storage)), []);
	assert.deepEqual(notified(planAfter(60, storage)), ['n1']);
});
test('silence counts from its beginning, however long storage was down before (I1)', () => {
	const after = (seconds: number) =>
		notified(
			play([
				[0, storage],
				[30, dead],
				[30 + seconds, dead],
			]),
		);
	assert.deepEqual([after(14), after(15)], [[], ['n1']]);
});
test('one look at a host that is dying does not count as having seen it alive', () => {
	const dying = but({ n1: 'down/up/up' });
	assert.equal(play([[0, dying]]).view.hosts['n1']?.back, null);
	assert.equal(
		play([
			[0, dying],
			[10, dying],
		]).view.hosts['n1']?.back,
		uptime + 10,
	);
});
test('an unreadable network neither confirms nor resets', () => {
	const blind = { ...dead, unreadable: ['storage'] };
	const steps = [
		[0, dead],
		[10, blind],
		[20, blind],
	] as const;
	assert.deepEqual(notified(play(steps)), []);
	assert.deepEqual(notified(play([...steps, [21, dead]])), ['n1']);
});
test('a container that was restarted has its host boot id, and an uptime that begins anew', () => {
	const { view } = planAfter(30, dead);
	const young = -uptime + 60;
	const first = later(dead, young, view);
	assert.deepEqual(notified(later(dead, young + 15, first.view)), ['n1']);
});
test('a reboot keeps who was dead or back, and confirms it anew', () => {
	const rebooted = (view: View) => ({ ...view, boot_id: 'boot-0' });
	const { view } = planAfter(30, dead);
	const first = later(dead, 40, rebooted(view));
	assert.deepEqual(notified(first), []);
	assert.deepEqual(notified(later(dead, 55, first.view)), ['n1']);
	const told = { incidents: { n1: notifiedOf('n1', 20) } };
	const well = { ...but({}), kept: told };
	const back = rebooted(later(well, 40, view).view);
	assert.equal(later(well, 50, back).view.hosts['n1']?.back, uptime + 50);
});
test('who is back is confirmed anew by a controller that could not see it meanwhile', () => {
	const well = { ...but({}), kept: { incidents: { n1: incidentOf('n1', 20) } } };
	const steps = [
		[0, dead],
		[30, well],
		[40, { ...well, unreadable: ['storage'] }],
		[90, well],
	] as const;
	assert.equal(play(steps).view.hosts['n1']?.back, uptime + 90);
});
test('who was reported since this controller last looked is back only now (I2)', () => {
	const { view } = planAfter(0, { ...storage, probes: { 'n1/storage': 'answered' } });
	assert.equal(view.hosts['n1']?.back, uptime);
	const told = { ...but({}), kept: { incidents: { n1: notifiedOf('n1', 40) } } };
	assert.equal(later(told, 50, view).view.hosts['n1']?.back, uptime + 50);
});
test('a host whose door a stopped process found alive minutes later is back since then', () => {
	const world = worldOf({ ...storage, probes: { 'n1/storage': 'answered' } });
	const { view } = plan({ ...world, endedAt: uptime + 63 });
	assert.equal(view.hosts['n1']?.back, uptime + 63);
});
test('a host that was reported does not fall anew when its networks could not be read', () => {
	const kept = { incidents: { n2: notifiedOf('n2', -90_000) } };
	const old = { ...but({ n2: 'down/down/down' }), kept };
	const both = { ...but({ n1: 'down/down/down', n2: 'down/down/down' }), kept };
	const steps = [
		[0, old],
		[10, { ...old, unreadable: ['storage'] }],
		[20, both],
		[35, both],
	] as const;
	assert.deepEqual(notified(play(steps)), ['n1']);
});
test('a tenant cluster without a leader keeps nobody from being reported', () => {
	assert.deepEqual(notified(planAfter(30, { ...dead, unreadable: ['tenant'] })), ['n1']);
});

const living = (n1: string): Given => ({ ...but({ n1 }), probes: { 'n1/storage': 'answered' } });
for (const [what, alone, healths, isReported] of [
	['management', 'left/up/up', 'left/down/down', true],
	['storage', 'up/up/left', 'down/down/left', false],
] as const) {
	test(`a host whose ${what} agent left dies: ${isReported ? 'reported' : 'undecided'} if it lived on for 5 min`, () => {
		const died = but({ n1: healths });
		const after = (seconds: number) =>
			play([
				[0, living(alone)],
				[seconds, living(alone)],
				[seconds + 10, died],
				[seconds + 25, died],
			]);
		assert.deepEqual(gatesOf(after(280)), ['leaving']);
		assert.deepEqual(notified(after(300)), isReported ? ['n1'] : []);
		assert.deepEqual(notified(later(but({ n1: 'left/left/left' }), 340, after(300).view)), []);
	});
}

test('a host that leaves management as its storage dies shuts down, for as long as that takes', () => {
	const leaving = but({ n1: 'left/up/down' });
	const steps = [0, 320].map((at) => [at, leaving] as const);
	assert.deepEqual(gatesOf(play(steps)), ['leaving']);
});

test('an answer that is old does not hold the host for the other controllers', () => {
	const answered = { ...storage, probes: { 'n1/storage': 'answered' } } as const;
	const view = play([
		[0, dead],
		[10, answered],
		[20, { ...storage, unreadable: ['storage'] }],
	]).view;
	assert.deepEqual([view.hosts['n1']?.unsure, view.hosts['n1']?.answered], [uptime + 20, false]);
});

test('hosts without an agent do not crowd out a dead one', () => {
	const hosts = { ...all(hostNames(1500), 'left/up/up'), z1: 'down/down/down' };
	assert.deepEqual(notified(planAfter(30, { hosts })), ['z1']);
});
test('nor do a thousand hosts in maintenance', () => {
	const consulMaint = { storage: hostNames(1100) };
	const hosts = { ...all(hostNames(1100), 'down/down/down'), z1: 'down/down/down' };
	assert.deepEqual(notified(planAfter(30, { hosts, consulMaint })), ['z1']);
});
test('a host that is well is nobody to have an opinion on', () => {
	assert.deepEqual(plan(worldOf({ hosts: quiet })).view.hosts, {});
});

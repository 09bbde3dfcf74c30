/** The vote among controllers, and the grace period of a host that only the others see up. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { plan } from '#core/decide/plan.ts';
import type { View } from '#core/model/view.ts';
import {
	closedGatesOf,
	healthyExcept,
	healthyHosts,
	planAfter,
	planAfterTimeline,
	plannedNotifications,
	uptime,
	viewOf,
	type WorldSpec,
	withViews,
	worldOf,
} from '#test/support/memory/world.ts';

const dead = healthyExcept({ n1: 'down/down/down' });
const yesView = viewOf(dead);
const noView = viewOf({ hosts: healthyHosts });
/** The view of another controller that observes `spec` while n1 is failed for c1. */
const peerView = (spec: WorldSpec) =>
	plan(withViews(worldOf({ self: 'c9', ...spec }), { c1: yesView })).view;

const otherConfiguration = { ...yesView, digest: 'other' };
const restarted = peerView(healthyExcept({ n1: 'suspect/suspect/suspect' }));
const storageUnreadable = peerView({ ...dead, unreadable: ['storage'] });
/** A controller that saw n1 alive after it failed for c1, and now cannot read storage. */
const worldWithoutStorage = worldOf({
	hosts: healthyHosts,
	self: 'c9',
	unreadable: ['storage'],
	at: 10,
});
const sawAliveView = plan(
	withViews(worldWithoutStorage, { c1: yesView, c9: peerView({ hosts: healthyHosts }) }),
).view;
/** A controller that held n1 after a gap, and has been unable to read storage for this long. */
const heldAfterGap = (seconds: number) => {
	const [peer, hubOutage] = [
		{ ...dead, self: 'c9' },
		{ began: uptime - 100, ended: uptime - 5 },
	];
	const withoutStorage = { ...peer, unreadable: ['storage'] };
	return planAfterTimeline([
		[0, { ...peer, hubOutage }],
		[10, withoutStorage],
		[10 + seconds, withoutStorage],
	]).view;
};
const otherAndUnreadable = { ...storageUnreadable, digest: 'other' };
const aliveInGossip = peerView(healthyExcept({ n1: 'alive/alive/alive' }));
const storm = viewOf(healthyExcept({ n1: 'down/down/down', n2: 'down/down/down' }));
const left = viewOf(healthyExcept({ n1: 'left/left/left' }));
for (const [what, others, isReported] of [
	['no other controller is alive', {}, true],
	['both others have it failed', { c2: yesView, c3: yesView }, true],
	['one of two others sees it healthy', { c2: yesView, c3: noView }, true],
	['the only other one sees it healthy', { c2: noView }, false],
	['both others run Consul clients and see it healthy (I1)', { a: noView, b: noView }, false],
	['both others see it healthy (I1)', { c2: noView, c3: noView }, false],
	['both others were restarted and cannot evaluate it', { c2: restarted, c3: restarted }, true],
	['both others cannot read storage', { c2: storageUnreadable, c3: storageUnreadable }, true],
	[
		'both others cannot evaluate it now, and saw it alive before that (I1)',
		{ c2: sawAliveView, c3: sawAliveView },
		false,
	],
	[
		'the only other one held it after a gap, and has just lost storage',
		{ c2: heldAfterGap(10) },
		false,
	],
	[
		'the only other one held it after a gap, and lost storage long ago',
		{ c2: heldAfterGap(300) },
		true,
	],
	['one cannot read storage and one sees it healthy', { c2: storageUnreadable, c3: noView }, false],
	['one has another configuration', { c2: yesView, c3: otherConfiguration }, true],
	['both have another configuration', { c2: otherConfiguration, c3: otherConfiguration }, false],
	[
		'both have another configuration, and cannot evaluate it',
		{ c2: otherAndUnreadable, c3: otherAndUnreadable },
		false,
	],
	['both others saw it fail with another host (I6)', { c2: storm, c3: storm }, false],
	['both others saw it leave (I4)', { c2: left, c3: left }, false],
	['the gossip of both others has it alive (I5)', { c2: aliveInGossip, c3: aliveInGossip }, false],
] as const) {
	test(`a failed host is ${isReported ? 'recovered' : 'held'} if ${what}`, () => {
		const result = planAfter(30, dead, others);
		const expected = isReported ? [['n1'], []] : [[], ['outvoted']];
		assert.deepEqual([plannedNotifications(result), closedGatesOf(result)], expected);
	});
}
test('a view that does not parse votes no while its controller is alive, and is ignored otherwise', () => {
	const broken = { key: 'controllers/c2', error: 'no JSON' };
	const live = { unreadable: [{ ...broken, session: 's' }] };
	assert.deepEqual(closedGatesOf(planAfter(30, { ...dead, kv: live })), ['outvoted']);
	assert.deepEqual(plannedNotifications(planAfter(30, { ...dead, kv: { unreadable: [broken] } })), [
		'n1',
	]);
});
test('a controller that waits for votes evaluates again within a second', () => {
	const result = planAfter(30, dead, { c2: noView, c3: noView });
	assert.equal(result.nextCycleAt, result.world.uptime + 1);
});

const upOnTenantOnly = healthyExcept({ n1: 'down/up/down' });
const withoutTenant = (spec: WorldSpec): WorldSpec => ({ ...spec, unreadable: ['tenant'] });

test('a host that only the others see up gets the grace period of a partly reachable host (I1)', () => {
	const others = { c2: viewOf(upOnTenantOnly) };
	assert.deepEqual(plannedNotifications(planAfter(50, withoutTenant(upOnTenantOnly), others)), []);
	assert.deepEqual(plannedNotifications(planAfter(60, withoutTenant(upOnTenantOnly), others)), [
		'n1',
	]);
});

test('its grace period restarts when the others lose it, too', () => {
	const unreachable = healthyExcept({ n1: 'down/down/down' });
	const cycleAt = (at: number, c1: View) =>
		plan(
			withViews(worldOf({ ...withoutTenant(unreachable), at }), { c1, c2: viewOf(unreachable) }),
		);
	const first = cycleAt(
		0,
		planAfter(30, withoutTenant(upOnTenantOnly), { c2: viewOf(upOnTenantOnly) }).view,
	);
	assert.deepEqual(
		[plannedNotifications(first), plannedNotifications(cycleAt(15, first.view))],
		[[], ['n1']],
	);
});

test('a snapshot that no controller can update does not make a host partly reachable', () => {
	const others = { c2: viewOf(withoutTenant(upOnTenantOnly)) };
	assert.deepEqual(plannedNotifications(planAfter(20, withoutTenant(upOnTenantOnly), others)), [
		'n1',
	]);
});

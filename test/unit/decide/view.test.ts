/** The size limit of a view, and how long a controller yields to the others. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { decodeHolds } from '#core/codecs/holds.ts';
import { viewCodec, viewText } from '#core/codecs/view.ts';
import { failedSinceBoot } from '#core/decide/host/state.ts';
import { plan } from '#core/decide/plan.ts';
import { activeYield, statesThatFit } from '#core/decide/view.ts';
import type { HostState, Yield } from '#core/model/view.ts';
import { parseView } from '#core/schema/kv/stored.ts';
import {
	failedHostState,
	healthyHosts,
	hostNames,
	incidentOf,
	notifiedIncidentOf,
	overrideOf,
	planAfter,
	planFromView,
	plannedNotifications,
	storedOf,
	uptime,
	withSameHealth,
	withViews,
	worldOf,
} from '#test/support/memory/world.ts';
import { slow } from '#test/support/suites/slow.ts';

test('with 10,000 failed hosts none is recovered, and the view fits into KV (I6)', slow, () => {
	const names = hostNames(10_000).map((name) => `compute-rack-12-unit-${name}`);
	const spec = { hosts: withSameHealth(names, 'down/down/down'), index: 987_654_321 };
	const { view } = plan(worldOf(spec));
	const result = planFromView(spec, 10, view);
	assert.deepEqual(plannedNotifications(result), []);
	assert.ok(viewText(result.view).length < 512 * 1024);
	parseView(viewCodec.encode(result.view), 'controllers/c1');
});

/** Returns a state of about 700 bytes. */
const largeState = (changes: Partial<HostState> = {}) =>
	failedHostState(600, {
		holds: decodeHolds({
			together: 'x'.repeat(200),
			masakari: 'y'.repeat(200),
			clock: 'z'.repeat(100),
		}),
		...changes,
	});
const back = { status: { kind: 'alive', since: uptime - 9 } } as const;
test('if not all states fit, the least important are dropped', () => {
	const alive = Object.fromEntries(hostNames(500, 'a').map((h) => [h, largeState(back)]));
	const dead = Object.fromEntries(hostNames(500, 'b').map((host) => [host, largeState()]));
	// This host was back, and has failed again.
	const again = {
		again: largeState({
			status: { ...failedSinceBoot, since: uptime - 600, previousReturn: uptime - 900 },
		}),
	};
	const kv = { incidents: { c1: incidentOf('c1', -60) }, recover: { c2: overrideOf(600) } };
	const urgent = { c1: largeState(back), c2: largeState(back) };
	const states = new Map(Object.entries({ ...alive, ...dead, ...again, ...urgent }));
	const fitting = statesThatFit(states, { stored: storedOf(kv) });
	const text = viewText({ ...view, hosts: fitting });
	assert.ok(text.length < 512 * 1024 && text.length > 400 * 1024, `${text.length} bytes`);
	const names = [...fitting.keys()];
	for (const host of [...Object.keys(dead), 'again', 'c1', 'c2']) assert.ok(names.includes(host));
	assert.ok(names.filter((name) => name.startsWith('a0')).length < 400);
});

const view = planAfter(30, { hosts: { ...healthyHosts, n1: 'down/down/down' } }).view;
const yieldOf = (yielding: Yield, incidents = {}) =>
	activeYield(withViews(worldOf({ kv: { incidents } }), { c1: { ...view, yielding } }));
const reason = 'Masakari resets its connections';
for (const { name, storedYield, incidents, isOver } of [
	{ name: 'until its time is over', storedYield: { until: uptime + 1, reason }, isOver: false },
	{ name: 'no longer once its time is over', storedYield: { until: uptime, reason }, isOver: true },
	{
		name: 'until Masakari turns out to have accepted its POST',
		storedYield: { until: uptime + 60, reason, host: 'n1' },
		incidents: { n1: notifiedIncidentOf('n1', -30) },
		isOver: true,
	},
	{
		name: 'no longer after a restart of its container has reset the uptime',
		storedYield: { until: uptime + 86_400, reason },
		isOver: true,
	},
]) {
	test(`a controller yields ${name}`, () => {
		assert.deepEqual(yieldOf(storedYield, incidents), isOver ? null : storedYield);
	});
}
test('a yield from before a reboot is over', () => {
	const old = { ...view, bootId: 'boot-0', yielding: { until: uptime + 40, reason } };
	assert.equal(activeYield(withViews(worldOf(), { c1: old })), null);
});
test('a controller that yields leaves a failed host to the others until the yield ends', () => {
	const dead = { hosts: { ...healthyHosts, n1: 'down/down/down' } };
	const yielding = { ...view, yielding: { until: uptime + 40, reason } };
	const result = planFromView(dead, 10, yielding);
	assert.deepEqual([plannedNotifications(result), result.nextCycleAt], [[], uptime + 40]);
	assert.deepEqual(plannedNotifications(planFromView(dead, 40, yielding)), ['n1']);
});

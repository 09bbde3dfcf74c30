import assert from 'node:assert/strict';
import { test } from 'node:test';
import { plan } from '../../../handlers/lib/decide/plan.ts';
import { activeYield, statesThatFit } from '../../../handlers/lib/decide/view.ts';
import type { HostState, Yield } from '../../../handlers/lib/model/kv.ts';
import { parseView } from '../../../handlers/lib/schema/kv/stored.ts';
import {
	all,
	beside,
	fallen,
	hostNames,
	incidentOf,
	later,
	notified,
	notifiedOf,
	planAfter,
	quiet,
	storedOf,
	uptime,
	wordOf,
	worldOf,
} from '../../fixtures/memory/world.ts';

test('10,000 dead hosts: nobody is reported, and Consul takes the view (I6)', () => {
	const names = hostNames(10_000).map((name) => `compute-rack-12-unit-${name}`);
	const given = { hosts: all(names, 'down/down/down'), index: 987_654_321 };
	const { view } = plan(worldOf(given));
	const planned = later(given, 10, view);
	assert.deepEqual(notified(planned), []);
	assert.ok(JSON.stringify(planned.view).length < 512 * 1024);
	parseView(planned.view, 'controllers/c1');
});

/** Opinions that take 700 bytes each. */
const long = (changes: Partial<HostState> = {}) =>
	fallen(600, { held: { together: 'x'.repeat(250), masakari: 'y'.repeat(250) }, ...changes });
test('if more opinions are formed than fit, those go first that matter least', () => {
	const living = Object.fromEntries(
		hostNames(500, 'a').map((h) => [h, long({ back: uptime - 9 })]),
	);
	const dead = Object.fromEntries(hostNames(500, 'b').map((host) => [host, long()]));
	// It was back, and fell again.
	const again = { again: long({ back: uptime - 900 }) };
	const kept = { incidents: { c1: incidentOf('c1', -60) }, recover: { c2: wordOf(600) } };
	const urgent = { c1: long({ back: uptime - 9 }), c2: long({ back: uptime - 9 }) };
	const opinions = new Map(Object.entries({ ...living, ...dead, ...again, ...urgent }));
	const fitting = statesThatFit(opinions, { stored: storedOf(kept) });
	const text = JSON.stringify(fitting);
	assert.ok(text.length < 512 * 1024 && text.length > 400 * 1024, `${text.length} bytes`);
	const names = Object.keys(fitting);
	for (const host of [...Object.keys(dead), 'again', 'c1', 'c2']) assert.ok(names.includes(host));
	assert.ok(names.filter((name) => name.startsWith('a0')).length < 400);
});

const view = planAfter(30, { hosts: { ...quiet, n1: 'down/down/down' } }).view;
const standsBack = (stands_back: Yield, incidents = {}) =>
	activeYield(beside(worldOf({ kept: { incidents } }), { c1: { ...view, stands_back } }));
const reason = 'Masakari resets its connections';
for (const { name, given, incidents, isOver } of [
	{ name: 'until its time is over', given: { until: uptime + 1, reason }, isOver: false },
	{ name: 'no longer', given: { until: uptime, reason }, isOver: true },
	{
		name: 'until Masakari turns out to have its POST',
		given: { until: uptime + 60, reason, host: 'n1' },
		incidents: { n1: notifiedOf('n1', -30) },
		isOver: true,
	},
	{
		name: 'not for days after a restart of its container, with an uptime that begins anew',
		given: { until: uptime + 86_400, reason },
		isOver: true,
	},
]) {
	test(`a controller stands back ${name}`, () => {
		assert.deepEqual(standsBack(given, incidents), isOver ? null : given);
	});
}
test('what a controller stood back for in another life of the machine is over', () => {
	const old = { ...view, boot_id: 'boot-0', stands_back: { until: uptime + 40, reason } };
	assert.equal(activeYield(beside(worldOf(), { c1: old })), null);
});
test('a controller that stands back leaves a dead host to the others until then', () => {
	const dead = { hosts: { ...quiet, n1: 'down/down/down' } };
	const back = { ...view, stands_back: { until: uptime + 40, reason } };
	const planned = later(dead, 10, back);
	assert.deepEqual([notified(planned), planned.next], [[], uptime + 40]);
	assert.deepEqual(notified(later(dead, 40, back)), ['n1']);
});

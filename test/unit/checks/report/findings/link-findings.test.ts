/** Tests which findings the controllers' link reports cause, and how `status` and events show them. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { decideTriggers } from '#checks/events/decide/event-triggers.ts';
import { linkFindings } from '#checks/report/findings/hosts/link-findings.ts';
import { withHostGroups } from '#checks/report/findings/pipeline/host-groups.ts';
import { decidePipelineFindings } from '#checks/report/findings/pipeline/pipeline-findings.ts';
import { plainText } from '#cli/cli/output.ts';
import { statusOutput } from '#cli/operate/status-output.ts';
import { defaultMatrix } from '#core/model/matrix.ts';
import { emptySnapshot } from '#core/model/snapshot.ts';
import { findingLinePattern } from '#test/support/findings.ts';
import { badLink, goodLink, reportsOf } from '#test/support/memory/links.ts';
import {
	healthyExcept,
	networks,
	notifiedIncidentOf,
	now,
	overrideOf,
	planAfter,
	type WorldSpec,
} from '#test/support/memory/world.ts';

const [bad, good] = [badLink(), goodLink()];
const mild = badLink({ loss_percent: 12, is_useless: false });
const agreed = { c1: { n1: bad }, c2: { n1: bad } };
const [allBad, allGood] = [
	{ n1: bad, n2: bad, n3: bad },
	{ n1: good, n2: good, n3: good },
];

const withReports = (...args: Parameters<typeof reportsOf>): WorldSpec => ({
	kv: { links: reportsOf(...args) },
});
const ofThree = (reports: Parameters<typeof reportsOf>[0]) =>
	withReports(reports, 'storage', { hosts: 3 });
const withAgreed = (spec: WorldSpec): WorldSpec => ({
	...spec,
	kv: { ...spec.kv, links: reportsOf(agreed) },
});

const summariesOf = (plan: Parameters<typeof linkFindings>[0]) =>
	linkFindings(plan).map(({ level, host, why }) =>
		'controller' in why ? `${level} controller ${why.controller}` : `${level} ${host}`,
	);

const rows: readonly (readonly [string, WorldSpec, readonly string[]])[] = [
	['two controllers find it useless', withReports(agreed), ['2 n1']],
	['the third finds it good', withReports({ ...agreed, c3: { n1: good } }), ['2 n1']],
	['two of four find it good', withReports({ ...agreed, c3: { n1: good }, c4: { n1: good } }), []],
	['only one controller finds it bad', withReports({ c1: { n1: bad } }), []],
	['only one finds it useless', withReports({ c1: { n1: bad }, c2: { n1: mild } }), ['1 n1']],
	['the reports are old', withReports(agreed, 'storage', { at: now - 600_000 }), []],
	['the matrix ignores the network', withReports(agreed, 'tenant'), ['1 n1']],
	['the network is no longer monitored', withReports(agreed, 'backup'), []],
	[
		'the host is in maintenance',
		withAgreed({ kv: { maintenance: { n1: overrideOf() } } }),
		['1 n1'],
	],
	['recoveries are paused', withAgreed({ kv: { pauses: { ann: overrideOf() } } }), ['1 n1']],
	['the mode is observe', withAgreed({ settings: { mode: 'observe' } }), ['1 n1']],
	['gossip has lost the host there', withAgreed(healthyExcept({ n1: 'up/up/down' })), ['2 n1']],
	['the host has crashed since', withAgreed(healthyExcept({ n1: 'down/down/down' })), []],
	[
		'the host has been reported',
		withAgreed({ kv: { incidents: { n1: notifiedIncidentOf('n1', -10) } } }),
		[],
	],
	[
		'one controller loses packets to all',
		ofThree({ c1: allBad, c2: allGood }),
		['1 controller c1'],
	],
	['no other controller measures', ofThree({ c1: allBad }), ['1 controller c1']],
	[
		'two lose packets to all, and the third has only begun to measure',
		ofThree({ c1: allBad, c2: allBad, c3: { n1: goodLink(0), n2: goodLink(0) } }),
		[],
	],
	['all lose packets to all', ofThree({ c1: allBad, c2: allBad }), ['2 n1', '2 n2', '2 n3']],
	[
		'a controller that runs VMs has the bad link',
		ofThree({ n1: { n2: bad, n3: bad }, c2: { ...allGood, n1: bad }, c3: { ...allGood, n1: bad } }),
		['2 n1'],
	],
];
for (const [what, spec, expected] of rows) {
	test(`if ${what}, the findings about links are: ${expected.join(', ') || 'none'}`, () => {
		assert.deepEqual(summariesOf(planAfter(0, spec)), expected);
	});
}

test('the only controller of a cloud needs no second', () => {
	const { hosts, world } = planAfter(10, withReports({ c1: { n1: bad } }));
	const management = { ...(world.snapshots['management'] ?? emptySnapshot), servers: ['c1'] };
	const snapshots = { ...world.snapshots, management };
	assert.deepEqual(summariesOf({ hosts, world: { ...world, snapshots } }), ['2 n1']);
});

test('two useless links are critical if the matrix recovers only a host that lacks both', () => {
	const actions = { ...defaultMatrix(networks).actions, 'up/up/down': 'none' } as const;
	const settings = { matrix: { sequence: networks, actions } };
	const report = { hosts: 23, links: { n1: bad } };
	const both = { version: 1, at: now, networks: { tenant: report, storage: report } } as const;
	assert.deepEqual(summariesOf(planAfter(0, withAgreed({ settings }))), ['1 n1']);
	const plan = planAfter(0, { settings, kv: { links: { c1: both, c2: both } } });
	assert.deepEqual(summariesOf(plan), ['2 n1', '2 n1']);
});

test('a report changes no decision', () => {
	const spec = healthyExcept({ n1: 'up/up/down' });
	const [{ world: _, ...without }, { world: __, ...withReport }] = [
		planAfter(90, spec),
		planAfter(90, withAgreed(spec)),
	];
	assert.notDeepEqual(without.steps, []);
	assert.deepEqual(withReport, without);
});

test('the agent is blamed only on the networks where the link is not', () => {
	const probes = { 'n1/tenant': 'answered', 'n1/storage': 'answered' } as const;
	const blamedOn = (health: string) =>
		decidePipelineFindings(
			planAfter(40, withAgreed({ ...healthyExcept({ n1: health }), probes })),
		).flatMap(({ code, why }) => (code === 'agent-dead' ? [why.networks] : []));
	assert.deepEqual([blamedOn('up/up/down'), blamedOn('up/down/down')], [[], [['tenant']]]);
});

test('the bad links of one network are one finding, with the level of the worst and all VMs', () => {
	const vms = (count: number) => ({ vms: { count, at: now } });
	const links = { n1: { ...mild, ...vms(3) }, n2: { ...bad, ...vms(4) } };
	const plan = planAfter(0, withReports({ c1: links, c2: links }));
	const [found, ...others] = withHostGroups(decidePipelineFindings(plan), plan);
	assert.deepEqual([found?.level, found?.group?.names, others], [2, ['n1', 'n2'], []]);
	assert.match(found?.summary ?? '', /\b7 VMs/);
});

test('status shows the link as degraded, and beside it that the host is about to be evacuated', () => {
	const degraded = plainText(statusOutput(planAfter(10, withAgreed({}))));
	assert.match(degraded, findingLinePattern('link-degraded', 2, 'n1'));
	assert.match(degraded, /^n1 +up +up +degraded +on /m);
	const failed = plainText(
		statusOutput(planAfter(20, withAgreed(healthyExcept({ n1: 'up/up/down' })))),
	);
	assert.match(failed, findingLinePattern('to-be-reported', 1, 'n1'));
});

test('a host with a bad link is not back, and one in maintenance has no event', () => {
	assert.equal(
		decideTriggers(planAfter(40, withAgreed({}))).hosts?.summaryOf('n1').isHealthy,
		false,
	);
	const inMaintenance = withAgreed({ kv: { maintenance: { n1: overrideOf() } } });
	assert.deepEqual(decideTriggers(planAfter(40, inMaintenance)).links?.triggers, []);
});

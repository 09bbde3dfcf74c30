/** Tests which hosts share a finding, and that checks, `status` and metrics show the same groups. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { decideTriggers } from '#checks/events/decide/event-triggers.ts';
import { checkOutput } from '#checks/report/check-output.ts';
import { withHostGroups } from '#checks/report/findings/pipeline/host-groups.ts';
import { decidePipelineFindings } from '#checks/report/findings/pipeline/pipeline-findings.ts';
import { decideMetrics } from '#checks/report/metrics/metrics.ts';
import { plainText } from '#cli/cli/output.ts';
import { composeJsonStatus, statusOutput } from '#cli/operate/status-output.ts';
import { type Plan, plan } from '#core/decide/plan.ts';
import { reachCheckId } from '#core/model/reach-checks.ts';
import { findingLinePattern } from '#test/support/findings.ts';
import {
	type HealthByHost,
	healthyExcept,
	hostNames,
	planAfter,
	planAfterTimeline,
	withSameHealth,
} from '#test/support/memory/world.ts';

const [dead, withoutStorage] = ['down/down/down', 'up/up/down'];
const groupedIn = (plan: Plan) => withHostGroups(decidePipelineFindings(plan), plan);
const summariesOf = (plan: Plan) =>
	groupedIn(plan).map(({ level, code, host, group }) => `${level} ${code} ${group?.names ?? host}`);

const rows: readonly (readonly [string, HealthByHost, readonly string[]])[] = [
	['dead hosts share a finding', { n1: dead, n2: dead }, ['2 held-by-together n1,n2']],
	[
		'a dead host is not grouped with running ones, and comes first',
		{ n1: 'down/up/down', n2: withoutStorage, n3: dead },
		['2 held-by-together n3', '2 held-by-together n1,n2'],
	],
	[
		'hosts that the matrix leaves alone share a finding for each network',
		{ n1: 'down/up/up', n2: 'down/up/up', n3: 'up/down/up' },
		['1 left-alone n1,n2', '1 left-alone n3'],
	],
];
for (const [title, hosts, expected] of rows)
	test(title, () => assert.deepEqual(summariesOf(planAfter(40, healthyExcept(hosts))), expected));

test('hosts whose reach checks fail on an unreadable network share the first finding', () => {
	const { world } = planAfter(20, { unreadable: ['storage'] });
	const passing = { n1: [], n2: [], n3: [reachCheckId('storage', 1)] };
	const allReachChecks = new Map<string, readonly string[]>(Object.entries(passing));
	assert.deepEqual(summariesOf(plan({ ...world, allReachChecks })), [
		'2 host-cut-off n1,n2',
		'2 network-unreadable null',
	]);
});

test('a group has its rack if the names show one, and its hosts in natural order', () => {
	const groupOf = (stems: readonly string[]) => {
		const names = stems.flatMap((stem) => [10, 9, 8].map((n) => `${stem}${n}`));
		const failed = withSameHealth(names.slice(0, 3), withoutStorage);
		const hosts = { ...withSameHealth(names, 'up/up/up'), ...failed };
		return groupedIn(planAfter(40, { hosts }))[0]?.group;
	};
	assert.deepEqual(groupOf(['r7-n', 'r8-n']), {
		names: ['r7-n8', 'r7-n9', 'r7-n10'],
		networks: ['storage'],
		unreachable: false,
		racks: ['r7'],
	});
	assert.deepEqual(groupOf(['gpu-', 'compute-'])?.racks, []);
});

test('1,000 hosts without storage are one line, one trigger and one series, and a dead host another', () => {
	const names = hostNames(1000);
	const probes = Object.fromEntries(
		names.slice(131).map((host) => [`${host}/storage`, 'unsent'] as const),
	);
	const outage = { hosts: { ...withSameHealth(names, withoutStorage), z: 'up/up/up' }, probes };
	const crash = { ...outage, hosts: { ...outage.hosts, z: dead } };
	const plan = planAfterTimeline([
		[0, outage],
		[400, crash],
		[500, crash],
	]);

	assert.equal(plainText(statusOutput(plan)).match(/^CRITICAL/gm)?.length, 2);
	const lines = checkOutput(groupedIn(plan), '').text.split('\n');
	assert.match(lines[1] ?? '', findingLinePattern('to-be-reported', 2, 'z'));
	assert.match(lines[2] ?? '', findingLinePattern('held-by-together', 2, '952 more'));
	assert.ok(plainText(statusOutput(plan, [], { showAll: true })).includes('n999, n1000'));

	const { triggers } = decideTriggers(plan);
	assert.deepEqual(
		triggers.flatMap(({ kind, host, group }) =>
			kind === 'host-waits' ? [host ?? group?.hosts.length] : [],
		),
		['z', 1000],
	);
	assert.deepEqual(decideMetrics(plan, '').find(({ name }) => name === 'outage_hosts')?.samples, [
		{ labels: { host: 'z', networks: 'management,tenant,storage' }, value: 1 },
		{ labels: { networks: 'storage' }, value: 1000 },
	]);

	const { findings, groups } = composeJsonStatus(plan, []);
	assert.deepEqual(
		groups.map((group) => group.names),
		[names],
	);
	assert.equal(findings.filter(({ host }) => host !== null).length, 1001);
	assert.ok(findings.some(({ host, why }) => host === 'n999' && 'unprobed' in why));
});

test('hosts that were shut down have no count of VMs, and Nova is not blamed for that', () => {
	const [single, group] = [['n1'], ['n1', 'n2']].map((hosts) => {
		const plan = planAfter(7300, healthyExcept(withSameHealth(hosts, 'left/left/left')));
		return groupedIn(plan)[0]?.summary ?? '';
	});
	assert.match(single ?? '', /^n1 .*: any VMs left there /);
	assert.match(group ?? '', /^2 hosts .*: any VMs left there /);
});

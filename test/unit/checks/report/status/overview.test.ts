/** Tests how `hostmonitor status` combines, deduplicates and groups findings. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { textForPeers } from '#checks/messages/findings.ts';
import type { Finding } from '#checks/model/finding.ts';
import { finding } from '#checks/report/findings/findings.ts';
import { decideOverview, groupFindings } from '#checks/report/status/overview.ts';
import { summarizeFinding } from '#test/support/findings.ts';
import { now, overrideOf, planAfter, servers, viewOf } from '#test/support/memory/world.ts';

const healthyView = viewOf({});
const controllers = Object.fromEntries(servers.map((name) => [name, healthyView]));

test("another controller's wrong clock or password is reported, but the same error only once", () => {
	const clock = textForPeers(finding('clock-wrong', 2, { seconds: 95 }));
	const refused = finding('masakari-unreadable', 2, { error: '401' });
	const notifiers = { c2: [clock], c3: [textForPeers(refused)], c7: ['of one that is gone'] };
	const c3 = { ...healthyView, yielding: { until: 9999, reason: '401' } };
	const plan = planAfter(60, { kv: { notifiers } }, { ...controllers, c3 });
	assert.deepEqual(decideOverview(plan, [refused]).findings, [
		refused,
		finding('controller-cannot-notify', 1, { controller: 'c2', error: clock }),
	]);
});

test('a problem that leaves all hosts unprotected is one finding', () => {
	const { findings } = decideOverview(planAfter(0, {}), []);
	assert.deepEqual(findings.map(summarizeFinding), ['1 no-controller-works: hostmonitor status']);
});

test('a suggested command uses the configured KV prefix', () => {
	const plan = planAfter(60, { kv: { lockedAt: now - 600_000 } }, controllers);
	const { findings, protection } = decideOverview(plan, [], 'site');
	assert.deepEqual(findings.map(summarizeFinding), ['2 lock-stuck: consul kv delete site/lock']);
	assert.equal(protection.get('n1')?.fix, 'consul kv delete site/lock');
});

test('an unprotected host is reported even if an unrelated error mentions its name', () => {
	const kv = { maintenance: { n1: overrideOf() }, notifiers: { c2: ['n1 refuses'] } };
	const { findings } = decideOverview(planAfter(60, { kv }, controllers), []);
	assert.deepEqual(
		findings.map(({ code }) => code),
		['controller-cannot-notify', 'held-by-maintenance'],
	);
});

const hostLost = (name: string, network = 'storage') =>
	finding('host-lost', 2, { gone: true, name, ill: { [network]: 'unknown' } });
const returnWaits = (name: string, error: string) => finding('return-waits', 1, { name, error });
const hostReported = (name: string) =>
	finding('host-reported', 1, { name, uuid: `of ${name}`, status: 'new', vms: null });
const recoverIgnored = finding('recover-ignored', 1, { name: 'n1', key: 'hostmonitor/recover/n1' });

for (const [what, findings, expected] of [
	[
		'hosts with the same problem share a line',
		[hostLost('n1'), hostLost('N2')],
		['host-lost n1 N2'],
	],
	[
		'hosts with different affected networks get separate lines',
		[hostLost('n1'), hostLost('n2', 'tenant')],
		['host-lost n1', 'host-lost n2'],
	],
	[
		'hosts share a line although their notifications differ',
		[hostReported('n1'), hostReported('n2')],
		['host-reported n1 n2'],
	],
	[
		"hosts share a line if their errors differ only in the host's name",
		[returnWaits('n1', 'no n1'), returnWaits('n2', 'no n2'), returnWaits('n3', '500')],
		['return-waits n1 n2', 'return-waits n3'],
	],
	[
		'only the worst finding of a host is shown',
		[returnWaits('n1', '500'), hostLost('N1')],
		['host-lost n1'],
	],
	[
		'an ignored recover is shown even if its host has a worse finding',
		[recoverIgnored, hostLost('n1')],
		['host-lost n1', 'recover-ignored n1'],
	],
] satisfies [string, Finding[], string[]][]) {
	test(`grouping findings: ${what}`, () => {
		const lines = groupFindings(findings).map(({ first, others }) =>
			[first.code, first.host, ...others].join(' '),
		);
		assert.deepEqual(lines, expected);
	});
}

test('a stray guest is shown beside the failed evacuation of its host', () => {
	const overlaps = [{ id: 'a', name: 'a', hosts: ['n2'] }];
	const findings = [
		finding('recovery-failed', 2, { name: 'n1', uuid: 'u', status: 'failed', vms: null }),
		finding('evacuated-twice', 2, { name: 'n1', overlaps }),
	];
	const codes = groupFindings(findings).map(({ first }) => first.code);
	assert.deepEqual(codes.sort(), ['evacuated-twice', 'recovery-failed']);
});

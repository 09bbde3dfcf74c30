import assert from 'node:assert/strict';
import { test } from 'node:test';
import { textForOthers } from '../../../handlers/lib/messages/findings.ts';
import type { Finding } from '../../../handlers/lib/model/finding.ts';
import { finding } from '../../../handlers/lib/report/findings.ts';
import { decideOverview, groupFindings } from '../../../handlers/lib/report/overview.ts';
import { brief } from '../../fixtures/findings.ts';
import { now, planAfter, servers, viewOf, wordOf } from '../../fixtures/memory/world.ts';

const well = viewOf({});
const controllers = Object.fromEntries(servers.map((name) => [name, well]));

test("another controller's wrong clock or password is told here, and the same twice is not", () => {
	const clock = textForOthers(finding('clock-wrong', 2, { seconds: 95 }));
	const refused = finding('masakari-unreadable', 2, { error: '401' });
	const notifiers = { c2: [clock], c3: [textForOthers(refused)], c7: ['of one that is gone'] };
	const c3 = { ...well, stands_back: { until: 9999, reason: '401' } };
	const planned = planAfter(60, { kept: { notifiers } }, { ...controllers, c3 });
	assert.deepEqual(decideOverview(planned, [refused]).findings, [
		refused,
		finding('controller-cannot-notify', 1, { controller: 'c2', error: clock }),
	]);
});

test('what keeps every host from being protected is one finding', () => {
	const { findings } = decideOverview(planAfter(0, {}), []);
	assert.deepEqual(findings.map(brief), ['1 no-controller-works: hostmonitor status']);
});

test("a command names a key with the cloud's own prefix", () => {
	const planned = planAfter(60, { kept: { lockedAt: now - 600_000 } }, controllers);
	const { findings, protection } = decideOverview(planned, [], 'site');
	assert.deepEqual(findings.map(brief), ['2 lock-stuck: consul kv delete site/lock']);
	assert.equal(protection.get('n1')?.fix, 'consul kv delete site/lock');
});

test('a host that is not protected is told, also if an error mentions its name', () => {
	const kept = { maintenance: { n1: wordOf() }, notifiers: { c2: ['n1 refuses'] } };
	const { findings } = decideOverview(planAfter(60, { kept }, controllers), []);
	assert.deepEqual(
		findings.map(({ code }) => code),
		['controller-cannot-notify', 'held-by-maintenance'],
	);
});

const lost = (name: string, network = 'storage') =>
	finding('host-lost', 2, { gone: true, name, ill: { [network]: 'unknown' } });
const waits = (name: string, error: string) => finding('return-waits', 1, { name, error });
const reported = (name: string) =>
	finding('host-reported', 1, { name, uuid: `of ${name}`, status: 'new', vms: null });
const ignored = finding('recover-ignored', 1, { name: 'n1', key: 'hostmonitor/recover/n1' });

for (const [what, findings, expected] of [
	['hosts with the same trouble share a line', [lost('n1'), lost('N2')], ['host-lost n1 N2']],
	[
		'hosts that are ill on different networks do not',
		[lost('n1'), lost('n2', 'tenant')],
		['host-lost n1', 'host-lost n2'],
	],
	['notifications may differ', [reported('n1'), reported('n2')], ['host-reported n1 n2']],
	[
		"errors may differ only in the host's name",
		[waits('n1', 'no n1'), waits('n2', 'no n2'), waits('n3', '500')],
		['return-waits n1 n2', 'return-waits n3'],
	],
	['of one host only the worst is shown', [waits('n1', '500'), lost('N1')], ['host-lost n1']],
	[
		'a recover that has no effect is shown all the same',
		[ignored, lost('n1')],
		['host-lost n1', 'recover-ignored n1'],
	],
] satisfies [string, Finding[], string[]][]) {
	test(`on a screen: ${what}`, () => {
		const lines = groupFindings(findings).map(({ first, others }) =>
			[first.code, first.host, ...others].join(' '),
		);
		assert.deepEqual(lines, expected);
	});
}

/** Tests which points of the checklist block `mode: act`, and which only inform. */

import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { plainText } from '#cli/cli/output.ts';
import {
	type ChecklistFacts,
	checklistSection,
	decideChecklist,
} from '#cli/configure/checklist.ts';
import { fromRoot } from '#cli/repository.ts';
import type { CloudForecast } from '#core/capacity/forecast.ts';
import { reportWithoutForecast } from '#core/report/checks/capacity-check.ts';
import { finding } from '#core/report/findings/findings.ts';
import type { UnprotectedFinding } from '#core/report/status/protection.ts';
import { minimalConfig } from '#dev/docs/settings.ts';
import { configErrorsOf, minimalConfig as configText } from '#test/fixtures/samples/config.ts';

const now = Date.parse('2026-03-01T12:00:00Z');
const forecast = (short: CloudForecast['short'] = []) => ({
	read_at: now,
	doubt: null,
	outlook: {
		hosts_to_spare: 2,
		short,
		pairs: [],
		hosts: 3,
		vms: 9,
		vms_never_moved: 0,
		vms_with_own_disk: 0,
	},
});
const shortage = (without_room: number) =>
	forecast([{ host: 'n1', vms: 3, without_room, at_least: 0, at_most: 2 }]);
const hosts = (...reasons: (UnprotectedFinding | null)[]) => ({
	protection: new Map(reasons.map((reason, i) => [`n${i + 1}`, reason])),
});
const unseen = {
	reason: 'unseen',
	...finding('host-unseen', 1, { name: 'n2', networks: ['storage'] }),
} as const;
const inMaintenance = { ...unseen, reason: 'maintenance' } as const;
const found = (...findings: ChecklistFacts['findings']) => ({ findings });
const otherMonitor = (minutesAgo: number) =>
	found(finding('other-monitor', 1, { of: 'n1', at: now - minutesAgo * 60_000 }));
const error = 'refused';

type Changes = Partial<ChecklistFacts> & { readonly keys?: object };

/** Decides on a cloud in which every point is ok, but for these changes. */
const decide = ({ keys, ...changes }: Changes = {}) =>
	decideChecklist({
		config: minimalConfig({
			vm_disks: 'shared',
			events: { run: ['mail'] },
			fencing: { mode: 'power-off' },
			masakari: { wait: '3m' },
			...keys,
		}),
		...hosts(null, null, null),
		findings: [],
		isPaused: false,
		identities: { verified: ['n1', 'n2', 'n3'], unverified: [] },
		capacity: forecast(),
		now,
		...changes,
	});

const waits = (wait: string, keys = {}) => ({ keys: { masakari: { wait }, ...keys } });
const noForceDown = { fencing: { mode: 'power-off', force_down: false } };

/** Each row has the points that are not ok. */
const rows: readonly (readonly [what: string, changes: Changes, expected: string])[] = [
	['a complete cloud', {}, ''],
	['an unprotected host', hosts(null, unseen), 'hosts open'],
	['a host in maintenance', hosts(null, inMaintenance), 'hosts note'],
	['only hosts in maintenance', hosts(inMaintenance), 'hosts open'],
	['no host', hosts(), 'hosts open'],
	['no observation', { protection: null }, 'hosts open'],
	[
		'an unmonitored host',
		found(finding('host-unmonitored', 1, { name: 'n9', lacks: 'agents' })),
		'hosts open',
	],
	[
		'other settings on a controller',
		found(finding('configuration-differs', 1, { controller: 'c2' })),
		'hosts open',
	],
	['no alarms', { keys: { events: {} } }, 'alarms open'],
	['only metrics', { keys: { events: {}, metrics_dir: '/m' } }, ''],
	['events that are not loaded', found(finding('events-not-loaded', 1, {})), 'alarms open'],
	['undeclared disks', { keys: { vm_disks: undefined } }, 'disks open'],
	['local disks', { keys: { vm_disks: 'local' } }, 'disks note'],
	['vm_disks: ask', { keys: { vm_disks: 'ask' } }, 'disks note'],
	[
		'VMs that Nova does not list',
		found(finding('vms-unlisted', 1, { of: 'n1', error })),
		'disks open',
	],
	['no fencing', { keys: { fencing: {} }, identities: undefined }, 'bmcs note'],
	['an unreadable BMC', found(finding('bmc-unreadable', 1, { name: 'n1', error })), 'bmcs open'],
	["another host's BMC", found(finding('bmc-foreign', 1, { name: 'n1' })), 'bmcs open'],
	['BMCs that were not read', { identities: undefined }, 'bmcs note'],
	['a BMC without an identity', { identities: { verified: [], unverified: ['n1'] } }, 'bmcs note'],
	['a foreign notification 59 min ago', otherMonitor(59), 'monitor open'],
	['a foreign notification an hour ago', otherMonitor(60), 'monitor note'],
	['no list of notifications', found(finding('masakari-unreadable', 2, { error })), 'monitor open'],
	['a shortage', { capacity: shortage(1) }, 'capacity open'],
	['a shortage only in the worst order', { capacity: shortage(0) }, 'capacity note'],
	[
		'no forecast',
		{ capacity: reportWithoutForecast({ kind: 'not-read', about: [] }, null) },
		'capacity note',
	],
	['no Keystone', { capacity: null }, 'capacity note'],
	['an unknown wait', { keys: { masakari: {} } }, 'wait note'],
	['no wait, with forced_down', waits('0s'), ''],
	['no wait in mode observe', waits('0s', { mode: 'observe' }), 'wait note'],
	['no wait and no fencing', waits('0s', { fencing: {} }), 'bmcs note, wait open'],
	[
		'no wait, and a Nova that refuses',
		{ ...waits('0s'), ...found(finding('nova-refuses', 1, { request: 'PUT', error })) },
		'wait open',
	],
	['a wait of 60 s without forced_down', waits('60s', noForceDown), 'wait open'],
	['a wait of 120 s without forced_down', waits('120s', noForceDown), 'wait note'],
	['a wait of 121 s without forced_down', waits('121s', noForceDown), ''],
];

for (const [what, changes, expected] of rows) {
	test(`${what}: ${expected || 'all points are ok'}`, () => {
		const { points, ready, verdict } = decide(changes);
		const notOk = points.filter(({ state }) => state !== 'ok');
		assert.equal(notOk.map(({ name, state }) => `${name} ${state}`).join(', '), expected);
		assert.equal(ready, !expected.includes('open'));
		assert.ok(verdict.startsWith(ready ? 'ready to act' : 'not ready to act'), verdict);
		assert.ok(points.every(({ state, next }) => state !== 'open' || next));
	});
}

test('any critical finding means not ready, and a warning does not', () => {
	assert.deepEqual(decide(found(finding('session-refused', 2, { error }))).missing, [
		'session-refused',
	]);
	assert.ok(decide(found(finding('keys-unknown', 1, { keys: ['x'] }))).ready);
});

test('a cloud that is ready is told what keeps it from acting', () => {
	assert.equal(decide().verdict, 'ready to act');
	assert.match(decide({ keys: { mode: 'observe' } }).verdict, /^ready to act.* set mode: act$/);
	assert.match(decide({ isPaused: true }).verdict, /^ready to act.* hostmonitor resume$/);
});

test('the manual shows a real checklist', () => {
	const text = plainText(
		checklistSection(decide({ keys: { mode: 'observe', vm_disks: undefined, masakari: {} } })),
	);
	const page = readFileSync(fromRoot('docs/checklist.md'), 'utf8');
	assert.ok(page.includes(text), text);
});

test('masakari.wait leaves the digest unchanged', () => {
	assert.equal(minimalConfig({ masakari: { wait: '0s' } }).digest, minimalConfig().digest);
});

for (const wait of ['180', '0', 'soon', '2d']) {
	test(`masakari.wait: ${wait} is refused`, async () => {
		const errors = await configErrorsOf(configText.replace('monitor', `monitor, wait: ${wait}`));
		assert.match(
			errors.join('\n'),
			/^[^\n]*masakari\.wait: .*expected a duration with its unit.*$/,
		);
	});
}

/** Tests the Prometheus metrics: their values, their text format and the counters. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { finding } from '#checks/report/findings/findings.ts';
import { checkRunMetrics, decideMetrics, masakariMetrics } from '#checks/report/metrics/metrics.ts';
import { metricsText } from '#checks/report/metrics/prometheus.ts';
import { decideProtection } from '#checks/report/status/protection.ts';
import { addIncrements, incrementsOf } from '#core/decide/totals.ts';
import type { Incident } from '#core/model/incident.ts';
import {
	healthyExcept,
	healthyHosts,
	incidentOf,
	masakariOf,
	notifiedIncidentOf,
	now,
	overrideOf,
	planAfter,
	viewOf,
	type WorldSpec,
} from '#test/support/memory/world.ts';

const healthyView = viewOf({ hosts: healthyHosts });
const dead = healthyExcept({ n1: 'down/down/down' });

/** Returns the exported sample lines that start with `name`, without the prefix `hostmonitor_`. */
function sampleLines(name: string, spec: WorldSpec): string[] {
	const plan = planAfter(30, spec, { c2: healthyView, c3: healthyView });
	const protection = decideProtection(plan, []);
	const metrics = [...decideMetrics(plan, '0.1.0'), ...masakariMetrics(masakariOf([]), protection)];
	const lines = metricsText(metrics).split('\n');
	return lines.flatMap((line) => {
		return line.startsWith(`hostmonitor_${name}`) ? [line.slice('hostmonitor_'.length)] : [];
	});
}

const nowSeconds = now / 1000;
const cases: readonly (readonly [name: string, spec: WorldSpec, expected: readonly string[]])[] = [
	['build_info', {}, ['build_info{version="0.1.0",configuration="same"} 1']],
	['paused', {}, ['paused 0']],
	['paused', { kv: { pauses: { night: overrideOf() } } }, ['paused 1']],
	['paused', { kv: { pauses: { night: overrideOf(-60) } } }, ['paused 0']],
	['hosts_protected', {}, ['hosts_protected 23']],
	['hosts_unprotected', {}, []],
	[
		'hosts_unprotected',
		healthyExcept({ n1: 'up/up/absent' }),
		['hosts_unprotected{reason="unseen"} 1'],
	],
	['hosts_held', {}, []],
	['fencing_total', {}, ['fencing_total{result="proven"} 0', 'fencing_total{result="failed"} 0']],
	['hosts_held', dead, ['hosts_held{gate="outvoted"} 1']],
	['hosts_unrecovered', {}, ['hosts_unrecovered 0']],
	['hosts_unrecovered', dead, ['hosts_unrecovered 1']],
	[
		'network_readable',
		{ unreadable: ['storage'] },
		[
			'network_readable{network="management"} 1',
			'network_readable{network="tenant"} 1',
			'network_readable{network="storage"} 0',
		],
	],
	[
		'hosts{network="storage"',
		dead,
		[
			'hosts{network="storage",state="up"} 22',
			'hosts{network="storage",state="down"} 1',
			'hosts{network="storage",state="left"} 0',
			'hosts{network="storage",state="vanished"} 0',
			'hosts{network="storage",state="unknown"} 0',
		],
	],
	[
		'incident',
		{ ...dead, kv: { incidents: { n1: incidentOf('n1', -60) } } },
		[`incident_opened_timestamp_seconds{host="n1",state="notifying"} ${nowSeconds - 60}`],
	],
	[
		'incident',
		{
			...dead,
			kv: { incidents: { n1: notifiedIncidentOf('n1', -60, { masakari_status: 'failed' }) } },
		},
		[`incident_opened_timestamp_seconds{host="n1",state="failed"} ${nowSeconds - 60}`],
	],
	...(
		[
			['failed', { vms: { total: 2, running: 1, failed: 1, why: ['vm-1'] } }],
			['alive', { nova: { since: now, down_at: now, reports: 2 } }],
		] as const
	).map(([state, changes]) => {
		const incident = notifiedIncidentOf('n1', -60, { masakari_status: 'finished', ...changes });
		const spec = { ...dead, kv: { incidents: { n1: incident } } };
		const line = `incident_opened_timestamp_seconds{host="n1",state="${state}"} ${nowSeconds - 60}`;
		return ['incident', spec, [line]] as const;
	}),
];
for (const [name, spec, expected] of cases) {
	test(`metrics: ${expected[0] ?? `no ${name}`}`, () =>
		assert.deepEqual(sampleLines(name, spec), expected));
}

test("metrics: whether Masakari is up, and the clock's offset from it", () => {
	const text = (offsetMs: number | null) =>
		metricsText(masakariMetrics({ ...masakariOf([]), offsetMs }, new Map())).split('\n');
	assert.deepEqual(
		text(1500).filter((line) => !line.startsWith('#')),
		[
			'hostmonitor_masakari_up 1',
			'hostmonitor_clock_offset_seconds 1.5',
			'hostmonitor_hosts_protected 0',
		],
	);
	assert.ok(!text(null).join().includes('clock_offset'));
	const down = metricsText(masakariMetrics({ ok: false, error: 'refused' }, new Map()));
	assert.match(down, /^hostmonitor_masakari_up 0$/m);
});

test('metrics: a check counts its findings by code and level', () => {
	const lost = ['n1', 'n2'].map((name) => finding('host-lost', 2, { gone: true, name, ill: {} }));
	const findings = [finding('no-tls', 1, {}), ...lost];
	const text = metricsText(checkRunMetrics('x', { exit: 2, findings, startedAt: 0, endedAt: 0 }));
	assert.deepEqual(text.match(/^hostmonitor_check_findings.*/gm), [
		'hostmonitor_check_findings{check="x",level="critical",code="host-lost"} 2',
		'hostmonitor_check_findings{check="x",level="warning",code="no-tls"} 1',
	]);
});

test('metrics: labels are escaped, and a check exports its own run', () => {
	const text = metricsText(
		checkRunMetrics('a"b\\c\n', { exit: 2, startedAt: 5000, endedAt: 5250 }),
	);
	assert.equal(
		text.replace(/^(# HELP \w+) .+/gm, '$1'),
		[
			'# HELP hostmonitor_check_last_run_timestamp_seconds',
			'# TYPE hostmonitor_check_last_run_timestamp_seconds gauge',
			'hostmonitor_check_last_run_timestamp_seconds{check="a\\"b\\\\c\\n"} 5',
			'# HELP hostmonitor_check_duration_seconds',
			'# TYPE hostmonitor_check_duration_seconds gauge',
			'hostmonitor_check_duration_seconds{check="a\\"b\\\\c\\n"} 0.25',
			'# HELP hostmonitor_check_status',
			'# TYPE hostmonitor_check_status gauge',
			'hostmonitor_check_status{check="a\\"b\\\\c\\n"} 2',
		].join('\n'),
	);
});

const open = incidentOf('n1', -60);
const accepted = notifiedIncidentOf('n1', -60);
const fencingInProgress = {
	mode: 'power-off',
	round: 1,
	controller: 'c1',
	offs: 1,
	readings: 2,
	failures: 0,
	next_try: now,
} as const;
const endings: readonly (readonly [Incident, Incident, readonly string[]])[] = [
	[open, open, []],
	[open, accepted, ['notifications accepted']],
	[accepted, { ...accepted, masakari_status: 'running' }, []],
	[accepted, { ...accepted, masakari_status: 'finished' }, ['recoveries finished']],
	[
		{ ...open, fencing: fencingInProgress },
		{ ...open, fencing: { ...fencingInProgress, readings: 3 } },
		[],
	],
	[
		{ ...open, fencing: fencingInProgress },
		{ ...open, fencing: { ...fencingInProgress, proven_at: now } },
		['fencing proven'],
	],
	[
		{ ...open, fencing: fencingInProgress },
		{ ...open, fencing: { ...fencingInProgress, failures: 1 } },
		['fencing failed'],
	],
];
for (const [before, after, expected] of endings) {
	test(`metrics: ${expected[0] ?? 'nothing'} is counted when it ends`, () =>
		assert.deepEqual(
			incrementsOf(before, after).map((increment) => increment.join(' ')),
			expected,
		));
}

test('metrics: totals add up', () => {
	const first = addIncrements(null, [['recoveries', 'failed']]);
	const second = addIncrements(first, [
		['recoveries', 'failed'],
		['fencing', 'proven'],
	]);
	assert.deepEqual(second, {
		version: 1,
		notifications: {},
		recoveries: { failed: 2 },
		fencing: { proven: 1 },
	});
});

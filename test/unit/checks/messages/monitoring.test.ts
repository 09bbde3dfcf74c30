/**
 * Tests the shipped Prometheus alerts and the dashboard with promtool, on metrics that the
 * product's code computes.
 */

import assert from 'node:assert/strict';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { execa } from 'execa';
import { capacityMetrics } from '#checks/capacity/metrics.ts';
import { textForPeers } from '#checks/messages/findings.ts';
import type { Finding } from '#checks/model/finding.ts';
import { finding } from '#checks/report/findings/findings.ts';
import {
	decideMasakariFindings,
	notifierFaults,
} from '#checks/report/findings/protection/masakari-findings.ts';
import { sweepMetrics } from '#checks/report/metrics/link-metrics.ts';
import { checkRunMetrics, decideMetrics, masakariMetrics } from '#checks/report/metrics/metrics.ts';
import { metricsText } from '#checks/report/metrics/prometheus.ts';
import { decideProtection } from '#checks/report/status/protection.ts';
import { fromRoot } from '#cli/repository.ts';
import { withNonPowerProof } from '#core/decide/fencing/proof.ts';
import type { Incident } from '#core/model/incident.ts';
import type { View } from '#core/model/view.ts';
import { anchorOf } from '#dev/docs/markdown.ts';
import { badLink, reportsOf } from '#test/support/memory/links.ts';
import {
	allUpSnapshotsOf,
	healthyExcept,
	healthyHosts,
	incidentOf,
	masakariOf,
	notifiedIncidentOf,
	now,
	overrideOf,
	planAfter,
	readsOf,
	viewOf,
	type WorldSpec,
	withSameHealth,
	worldOf,
} from '#test/support/memory/world.ts';

const folder = fromRoot('consul.d/monitoring');
const alerts = join(folder, 'alerts.yaml');
const controllers = ['c1', 'c2', 'c3'];

/** The world that one controller observes, or `silent` if its checks have stopped running. */
type ControllerInput =
	(WorldSpec & { readonly offsetMs?: number; readonly findings?: readonly Finding[] }) | 'silent';

const masakariIn = ({ masakari, offsetMs = 300 }: Exclude<ControllerInput, 'silent'>) =>
	masakari ?? { ...masakariOf(Object.keys(healthyHosts)), offsetMs };

/** Returns the findings that keep a controller from notifying Masakari. */
const faultsIn = (spec: Exclude<ControllerInput, 'silent'>) =>
	notifierFaults(decideMasakariFindings(worldOf(spec), masakariIn(spec), null));

/** Returns the views of the other controllers. `seenBy` returns null for one that is down. */
function viewsOf(self: string, seenBy: (name: string) => WorldSpec | null): Record<string, View> {
	const others = controllers.filter((name) => name !== self);
	return Object.fromEntries(
		others.flatMap((name) => {
			const spec = seenBy(name);
			return spec ? [[name, viewOf(spec)]] : [];
		}),
	);
}

/** Returns the metrics that a controller's checks write for node_exporter. */
function metricsTextOf(
	self: string,
	spec: Exclude<ControllerInput, 'silent'>,
	others: WorldSpec,
	views = viewsOf(self, () => others),
): string {
	const notifiers = Object.fromEntries(
		Object.keys(views).map((name) => [name, faultsIn(others).map(textForPeers)]),
	);
	const kv = { notifiers, ...spec.kv };
	const plan = planAfter(40, { ...spec, kv, self }, views);
	const masakari = masakariIn(spec);
	const protection = decideProtection(plan, faultsIn(spec));
	const result = { exit: 0, startedAt: 0, endedAt: 500 };
	const checks = [
		...checkRunMetrics('pipeline', { ...result, findings: spec.findings ?? [] }),
		...checkRunMetrics('masakari', result),
	];
	return metricsText([
		...decideMetrics(plan, '0.2.0'),
		...masakariMetrics(masakari, protection),
		...checks,
	]);
}

/** Returns those metrics as promtool series, with one sample a minute. Time begins at 0. */
function seriesOf(instance: string, input: ControllerInput, others: WorldSpec, minutes: number) {
	const text = metricsTextOf(instance, input === 'silent' ? {} : input, others);
	return text.split('\n').flatMap((line) => {
		const [, name = '', labels = '', value = ''] = /^(\w+)(?:\{(.*)\})? (\S+)$/.exec(line) ?? [];
		if (name === '') return [];
		const all = [`instance="${instance}"`, ...(labels ? [labels] : [])].join();
		const step = name.includes('last_run') && input !== 'silent' ? 60 : 0;
		const first = name.includes('timestamp') ? 0 : value;
		return [{ series: `${name}{${all}}`, values: `${first}+${step}x${minutes}` }];
	});
}

const correlated = healthyExcept(withSameHealth(['n1', 'n2'], 'down/down/down'));
const down = healthyExcept({ n1: 'down/down/down' });
const incident = (
	masakari_status: 'new' | 'failed' | 'finished',
	more: Partial<Incident> = {},
) => ({
	...down,
	kv: { incidents: { n1: notifiedIncidentOf('n1', -60, { masakari_status, ...more }) } },
});
const blockOfN1 = { name: 'n1', address: 'n1' };
const sendsHeartbeats = incident('finished', { nova: { since: 0, down_at: 0, reports: 2 } });
const start = { controller: 'c1', now };
const runsWhileBlocked = {
	...down,
	kv: {
		incidents: {
			n1: withNonPowerProof(sendsHeartbeats.kv.incidents.n1, 'block', start, 'power-off'),
		},
	},
	findings: [finding('host-blocked', 2, blockOfN1)],
};
const refused: WorldSpec = { masakari: { ok: false, error: '401' } };
const unseen = healthyExcept({ n1: 'up/up/absent' });
const left = healthyExcept({ n1: 'left/left/left' });
const lost = {
	...healthyExcept({ n1: 'absent/absent/absent' }),
	kv: { snapshots: allUpSnapshotsOf(readsOf(healthyHosts)) },
};
const locked = { ...down, kv: { lockedAt: now - 600_000 } };
const withBadLinks = (network: string, ...hosts: string[]) => {
	const links = Object.fromEntries(hosts.map((host) => [host, badLink()]));
	return { kv: { links: reportsOf({ c1: links, c2: links }, network) } };
};
const disabled = {
	masakari: masakariOf(Object.keys(healthyHosts), [], { n1: { segment_enabled: false } }),
};

const cases: readonly (readonly [
	what: string,
	minutes: number,
	fires: readonly string[],
	first: ControllerInput,
	others?: ControllerInput,
])[] = [
	['everything is healthy', 250, [], {}, {}],
	['a host is dead and held for a minute', 1, [], correlated, correlated],
	['a host is dead and held', 20, ['HostNotRecovered'], correlated, correlated],
	['only one controller sees a host as failed', 20, [], down, {}],
	[
		'Masakari does not accept a notification',
		20,
		['HostNotRecovered'],
		{ ...down, kv: { incidents: { n1: incidentOf('n1', -60) } } },
	],
	['a host is recovered', 20, ['HostRecovered'], incident('finished')],
	[
		'a recovery is stalled',
		20,
		['RecoveryFailed'],
		incident('new', { notified_at: now - 600_000 }),
	],
	['a recovery failed', 20, ['RecoveryFailed'], incident('failed')],
	['a fenced host still sends heartbeats', 20, ['VmsRunTwice'], sendsHeartbeats],
	['a blocked host still sends heartbeats', 20, ['HostBlocked', 'HostRecovered'], runsWhileBlocked],
	[
		'a host is back with stopped VMs',
		20,
		['VmsDown'],
		{ findings: [finding('vms-stopped', 2, { name: 'n1', forced_down: false, stopped: 2 })] },
	],
	[
		'Ceph has lost a block',
		20,
		['BlockMissing'],
		{ findings: [finding('block-missing', 2, blockOfN1)] },
	],
	[
		"the VMs' Ceph key may not blocklist",
		20,
		['CephCapsMissing'],
		{ findings: [finding('ceph-caps-missing', 2, { name: 'n1', user: 'client.nova' })] },
	],
	['a storage link is useless', 20, ['LinkUnusable'], withBadLinks('storage', 'n1')],
	['several are', 20, ['LinkUnusable'], withBadLinks('storage', 'n1', 'n2', 'n3')],
	['a tenant link is useless', 20, ['LinkDegraded'], withBadLinks('tenant', 'n1')],
	['a host left a minute ago', 30, [], left],
	['a host left and did not return', 130, ['HostNotRecovered'], { ...left, at: 7200 }],
	['a host is dead, and the lock is stuck', 20, ['HostNotRecovered', 'NobodyWorks'], locked],
	['Consul no longer lists a host', 20, ['HostNotRecovered'], lost],
	['a host has no agent for storage', 10, [], unseen],
	['a host has had no agent for storage for 30 min', 30, ['HostsUnprotected'], unseen],
	['the checks of one controller have stopped', 30, ['ControllerFails'], 'silent', {}],
	['the checks of all controllers have stopped', 30, ['NobodyWorks'], 'silent'],
	["Masakari's password has expired", 30, ['NobodyWorks'], refused],
	['one controller cannot read storage', 30, ['ControllerFails'], { unreadable: ['storage'] }, {}],
	['no controller can read storage', 30, ['NobodyWorks'], { unreadable: ['storage'] }],
	['no controller can read tenant', 30, ['ControllerFails'], { unreadable: ['tenant'] }],
	['all clocks are wrong', 30, ['NobodyWorks'], { offsetMs: 60_000 }],
	['a segment is disabled', 30, ['HostsUnprotected'], disabled],
	['a new configuration is rolled out', 20, [], { digest: 'new' }, {}],
	[
		'only one controller gets the new configuration',
		50,
		['ConfigurationsDiffer'],
		{ digest: 'new' },
		{},
	],
	["one controller's clock is wrong", 20, ['ClockDrifts'], { offsetMs: 60_000 }, {}],
	['recoveries are paused for an hour', 60, [], { kv: { pauses: { night: overrideOf() } } }],
	['a pause is forgotten', 300, ['Paused'], { kv: { pauses: { night: overrideOf() } } }],
];

const promtoolVersion = await execa('promtool', ['--version'], { reject: false });
const skip = promtoolVersion.failed && "promtool is missing: it is in Debian's package prometheus";

/** Runs promtool on a temporary file with this content. */
async function runPromtool(argv: readonly string[], content: unknown) {
	const directory = mkdtempSync(join(tmpdir(), 'promtool-'));
	try {
		const file = join(directory, 'file.yaml');
		writeFileSync(file, JSON.stringify(content));
		return await execa('promtool', [...argv, file], { all: true, reject: false, timeout: 60_000 });
	} finally {
		rmSync(directory, { recursive: true });
	}
}

test('each problem fires only its own alerts, and none fires in a healthy cloud', {
	skip,
}, async () => {
	const tests = cases.map(([name, minutes, fires, first, others = first]) => {
		const world = others === 'silent' ? {} : others;
		return {
			name,
			interval: '1m',
			input_series: controllers.flatMap((self, i) =>
				seriesOf(self, i === 0 ? first : others, world, minutes),
			),
			promql_expr_test: [
				{
					expr: 'count by (alertname) (ALERTS{alertstate="firing"})',
					eval_time: `${minutes}m`,
					exp_samples: fires.map((alert) => {
						return { labels: `{alertname="Hostmonitor${alert}"}`, value: 1 };
					}),
				},
			],
		};
	});

	const result = await runPromtool(['test', 'rules'], {
		rule_files: [alerts],
		evaluation_interval: '5m',
		tests,
	});

	assert.equal(result.exitCode, 0, result.all);
});

test("a group's alert outlasts flaps, and a host that dies meanwhile has its own", {
	skip,
}, async () => {
	const [group, single] = ['networks="storage"', 'host="n1",networks="management,storage"'];
	const input_series = controllers.flatMap((self) =>
		[
			['check_last_run_timestamp_seconds', 'check="pipeline"', '0+60x30'],
			['outage_hosts', group, '9 9 9 stale _ 9 9 9 stale _ 9 9 9 stale'],
			['outage_hosts', single, '_x5 1 1 1 stale'],
		].map(([name, labels, values]) => {
			return { series: `hostmonitor_${name}{instance="${self}",${labels}}`, values };
		}),
	);
	const firing = { 0: [], 4: [group], 7: [group, single], 9: [group], 16: [group], 19: [] };
	const promql_expr_test = Object.entries(firing).map(([minute, outages]) => ({
		expr: 'count by (host, networks) (ALERTS{alertstate="firing"})',
		eval_time: `${minute}m`,
		exp_samples: outages.map((labels) => ({ labels: `{${labels}}`, value: 1 })),
	}));
	const result = await runPromtool(['test', 'rules'], {
		rule_files: [alerts],
		evaluation_interval: '1m',
		tests: [{ interval: '1m', input_series, promql_expr_test }],
	});
	assert.equal(result.exitCode, 0, result.all);
});

/** How long each controller is down for its upgrade, and how long until the next one follows. */
const stageMinutes = 5;

/** Returns the world of the n-th controller at a stage of the upgrade; null while it is down. */
function upgradedAt(n: number, stage: number): WorldSpec | null {
	if (stage === 2 * n + 1) return null;
	return stage <= 2 * n ? {} : { digest: 'new' };
}

test('no alert fires during a rolling upgrade', { skip }, async () => {
	const stages = [...Array(2 * controllers.length + 1).keys()];
	const samples: Record<string, string[]> = {};
	for (const [n, self] of controllers.entries()) {
		let text = '';
		for (const stage of stages) {
			const spec = upgradedAt(n, stage);
			// While a controller is down, node_exporter keeps serving its last file.
			if (spec) {
				const views = viewsOf(self, (name) => upgradedAt(controllers.indexOf(name), stage));
				text = metricsTextOf(self, spec, {}, views);
			}
			for (const [, name, labels, value = ''] of text.matchAll(/^(\w+)(?:\{(.*)\})? (\S+)$/gm)) {
				const series = `${name}{${[`instance="${self}"`, ...(labels ? [labels] : [])].join()}}`;
				samples[series] ??= Array(stages.length * stageMinutes).fill('_');
				for (let minute = stage * stageMinutes; minute < (stage + 1) * stageMinutes; minute++) {
					const lastRun = 60 * (spec ? minute : stage * stageMinutes - 1);
					samples[series][minute] = name?.includes('last_run') ? `${lastRun}` : value;
				}
			}
		}
	}
	const series = Object.entries(samples).map(([name, values]) => {
		return { series: name, values: values.join(' ') };
	});
	assert.ok(
		series.some(({ values }) => values.includes('_')),
		'the configuration changes',
	);
	const minutes = [...Array(stages.length * stageMinutes).keys()];
	const result = await runPromtool(['test', 'rules'], {
		rule_files: [alerts],
		evaluation_interval: '1m',
		tests: [
			{
				interval: '1m',
				input_series: series,
				promql_expr_test: minutes.map((minute) => {
					const expr = 'count by (alertname) (ALERTS{alertstate="firing"})';
					return { expr, eval_time: `${minute}m`, exp_samples: [] };
				}),
			},
		],
	});
	assert.equal(result.exitCode, 0, result.all);
});

test('a capacity shortage fires one warning after an hour, unless the forecast is outdated', {
	skip,
}, async () => {
	const warning = { labels: '{alertname="HostmonitorNoRoom",severity="warning"}', value: 1 };
	const rows = [
		{ minutes: 50, vms: 3, step: 60, fires: [] },
		{ minutes: 70, vms: 3, step: 60, fires: [warning] },
		{ minutes: 70, vms: 0, step: 60, fires: [] },
		{ minutes: 70, vms: 3, step: 0, fires: [] },
	];
	const expr = 'count by (alertname, severity) (ALERTS{alertstate="firing",alertname=~".*Room"})';
	const tests = rows.map(({ minutes, vms, step, fires }) => ({
		interval: '1m',
		input_series: controllers.flatMap((self) => [
			{
				series: `hostmonitor_vms_without_room{instance="${self}",host="n1"}`,
				values: `${vms}+0x70`,
			},
			{
				series: `hostmonitor_room_read_timestamp_seconds{instance="${self}"}`,
				values: `0+${step}x70`,
			},
		]),
		promql_expr_test: [{ expr, eval_time: `${minutes}m`, exp_samples: fires }],
	}));
	const result = await runPromtool(['test', 'rules'], {
		rule_files: [alerts],
		evaluation_interval: '1m',
		tests,
	});
	assert.equal(result.exitCode, 0, result.all);
});

/** The parts of the dashboard that hold queries. */
interface Dashboard {
	readonly panels: readonly {
		readonly title: string;
		readonly targets?: readonly { readonly expr: string }[];
	}[];
}
const dashboard: Dashboard = JSON.parse(readFileSync(join(folder, 'dashboard.json'), 'utf8'));
const queries = dashboard.panels.flatMap(({ targets = [] }) => targets.map(({ expr }) => expr));

test('every query of the dashboard is valid PromQL', { skip }, async () => {
	const rules = queries.map((expr, i) => ({ record: `panel:${i}`, expr }));
	const result = await runPromtool(['check', 'rules'], { groups: [{ name: 'panels', rules }] });
	assert.equal(result.exitCode, 0, result.all);
});

test('the alerts and the dashboard use only metrics that the checks export', () => {
	const text = [readFileSync(alerts, 'utf8'), ...queries].join('\n');
	const totals = {
		version: 1,
		notifications: { a: 1 },
		recoveries: { a: 1 },
		fencing: { a: 1 },
	} as const;
	const plan = planAfter(40, healthyExcept({ n1: 'down/down/down', n2: 'up/up/absent' }));
	const stored = { ...plan.world.stored, totals: { value: totals, index: 7 } };
	const exported = [
		...decideMetrics({ ...plan, world: { ...plan.world, stored } }, '0.2.0'),
		...masakariMetrics(masakariOf([]), decideProtection(plan, [])),
		...sweepMetrics([]),
		...capacityMetrics({ read_at: 0, outlook: null, doubt: null }),
		...checkRunMetrics('pipeline', { exit: 0, startedAt: 0, endedAt: 0 }),
	].map(({ name }) => `hostmonitor_${name}`);
	const used = new Set(text.match(/hostmonitor_\w+/g));
	assert.deepEqual(
		[...used].filter((name) => !exported.includes(name)),
		[],
	);
});

test('each alert links to an existing section of the runbook', () => {
	const page = readFileSync(fromRoot('docs/runbook.md'), 'utf8');
	const anchors = [...page.matchAll(/^#+ .*$/gm)].map(([heading]) => anchorOf(heading));
	const text = readFileSync(alerts, 'utf8');
	const urls = [...text.matchAll(/runbook_url: \S+#(\S+)/g)].map(([, anchor = '']) => anchor);
	assert.equal(urls.length, text.match(/- alert:/g)?.length);
	assert.deepEqual(
		urls.filter((anchor) => !anchors.includes(anchor)),
		[],
	);
});

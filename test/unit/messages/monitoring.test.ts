import assert from 'node:assert/strict';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { test } from 'node:test';
import { execa } from 'execa';
import { textForOthers } from '../../../handlers/lib/messages/findings.ts';
import type { Incident } from '../../../handlers/lib/model/incident.ts';
import type { View } from '../../../handlers/lib/model/kv.ts';
import { capacityMetrics } from '../../../handlers/lib/report/capacity-check.ts';
import {
	decideMasakariFindings,
	notifierFaults,
} from '../../../handlers/lib/report/masakari-check.ts';
import {
	checkMetrics,
	decideMetrics,
	masakariMetrics,
} from '../../../handlers/lib/report/metrics.ts';
import { metricsText } from '../../../handlers/lib/report/prometheus.ts';
import { decideProtection } from '../../../handlers/lib/report/protection.ts';
import {
	all,
	but,
	type Given,
	incidentOf,
	masakariOf,
	notifiedOf,
	now,
	planAfter,
	quiet,
	readsOf,
	snapshotsOf,
	viewOf,
	wordOf,
	worldOf,
} from '../../fixtures/memory/world.ts';
import { anchorOf } from '../../harness/night/nights.ts';

const folder = resolve(import.meta.dirname, '../../../consul.d/monitoring');
const alerts = join(folder, 'alerts.yaml');
const controllers = ['c1', 'c2', 'c3'];

/** What one controller shows: a world, or nothing any more. */
type Shown = (Given & { readonly offsetMs?: number }) | 'silent';

const masakariIn = ({ masakari, offsetMs = 300 }: Exclude<Shown, 'silent'>) =>
	masakari ?? { ...masakariOf(Object.keys(quiet)), offsetMs };

/** What keeps a controller from telling Masakari. */
const faultsIn = (given: Exclude<Shown, 'silent'>) =>
	notifierFaults(decideMasakariFindings(worldOf(given), masakariIn(given), null));

/** What the others publish that see this; null of one that is away. */
function viewsOf(self: string, seenBy: (name: string) => Given | null): Record<string, View> {
	const others = controllers.filter((name) => name !== self);
	return Object.fromEntries(
		others.flatMap((name) => {
			const given = seenBy(name);
			return given ? [[name, viewOf(given)]] : [];
		}),
	);
}

/** Everything that a controller's checks leave for node_exporter. */
function textOf(
	self: string,
	given: Exclude<Shown, 'silent'>,
	others: Given,
	views = viewsOf(self, () => others),
): string {
	const notifiers = Object.fromEntries(
		Object.keys(views).map((name) => [name, faultsIn(others).map(textForOthers)]),
	);
	const kept = { notifiers, ...given.kept };
	const planned = planAfter(40, { ...given, kept, self }, views);
	const masakari = masakariIn(given);
	const protection = decideProtection(planned, faultsIn(given));
	const ran = { exit: 0, startedAt: 0, endedAt: 500 };
	const checks = ['pipeline', 'masakari'].flatMap((name) => checkMetrics(name, ran));
	return metricsText([
		...decideMetrics(planned, '0.2.0'),
		...masakariMetrics(masakari, protection),
		...checks,
	]);
}

/** The same as Prometheus stores it, one sample a minute. In these tests, time begins at 0. */
function seriesOf(instance: string, shown: Shown, others: Given, minutes: number) {
	const text = textOf(instance, shown === 'silent' ? {} : shown, others);
	return text.split('\n').flatMap((line) => {
		const [, name = '', labels = '', value = ''] = /^(\w+)(?:\{(.*)\})? (\S+)$/.exec(line) ?? [];
		if (name === '') return [];
		const all = [`instance="${instance}"`, ...(labels ? [labels] : [])].join();
		const step = name.includes('last_run') && shown !== 'silent' ? 60 : 0;
		const first = name.includes('timestamp') ? 0 : value;
		return [{ series: `${name}{${all}}`, values: `${first}+${step}x${minutes}` }];
	});
}

const together = but(all(['n1', 'n2'], 'down/down/down'));
const down = but({ n1: 'down/down/down' });
const incident = (
	masakari_status: 'new' | 'failed' | 'finished',
	more: Partial<Incident> = {},
) => ({
	...down,
	kept: { incidents: { n1: notifiedOf('n1', -60, { masakari_status, ...more }) } },
});
const refused: Given = { masakari: { ok: false, error: '401' } };
const unseen = but({ n1: 'up/up/absent' });
const left = but({ n1: 'left/left/left' });
const lost = {
	...but({ n1: 'absent/absent/absent' }),
	kept: { snapshots: snapshotsOf(readsOf(quiet)) },
};
const locked = { ...down, kept: { lockedAt: now - 600_000 } };
const disabled = {
	masakari: masakariOf(Object.keys(quiet), [], { n1: { segment_enabled: false } }),
};

const cases: readonly (readonly [
	what: string,
	minutes: number,
	fires: readonly string[],
	first: Shown,
	others?: Shown,
])[] = [
	['all is well', 250, [], {}, {}],
	['a host is dead and held for a minute', 1, [], together, together],
	['a host is dead and held', 20, ['HostNotRecovered'], together, together],
	['only one controller takes a host for dead', 20, [], down, {}],
	[
		'Masakari does not take a notification',
		20,
		['HostNotRecovered'],
		{ ...down, kept: { incidents: { n1: incidentOf('n1', -60) } } },
	],
	['a host is recovered', 20, ['HostRecovered'], incident('finished')],
	[
		'a recovery stands still',
		20,
		['RecoveryFailed'],
		incident('new', { notified_at: now - 600_000 }),
	],
	['a recovery failed', 20, ['RecoveryFailed'], incident('failed')],
	[
		'a host lives that was powered off',
		20,
		['VmsRunTwice'],
		incident('finished', { nova: { since: 0, down_at: 0, reports: 2 } }),
	],
	['a host left a minute ago', 30, [], left],
	['a host left and did not return', 130, ['HostNotRecovered'], { ...left, at: 7200 }],
	['a host is dead, and somebody keeps the lock', 20, ['HostNotRecovered', 'NobodyWorks'], locked],
	['Consul lost sight of a host', 20, ['HostNotRecovered'], lost],
	['a host has no agent for storage', 10, [], unseen],
	['a host has had none for a while', 30, ['HostsUnprotected'], unseen],
	['one controller is silent', 30, ['ControllerFails'], 'silent', {}],
	['all controllers are silent', 30, ['NobodyWorks'], 'silent'],
	["Masakari's password has expired", 30, ['NobodyWorks'], refused],
	['one controller cannot read storage', 30, ['ControllerFails'], { unreadable: ['storage'] }, {}],
	['nobody can read storage', 30, ['NobodyWorks'], { unreadable: ['storage'] }],
	['nobody can read tenant', 30, ['ControllerFails'], { unreadable: ['tenant'] }],
	['all clocks are wrong', 30, ['NobodyWorks'], { offsetMs: 60_000 }],
	['a segment is disabled', 30, ['HostsUnprotected'], disabled],
	['a new configuration is rolled out', 20, [], { digest: 'new' }, {}],
	['it stays on one controller', 50, ['ConfigurationsDiffer'], { digest: 'new' }, {}],
	["one controller's clock is wrong", 20, ['ClockDrifts'], { offsetMs: 60_000 }, {}],
	['recoveries are paused for an hour', 60, [], { kept: { pauses: { night: wordOf() } } }],
	['a pause is forgotten', 300, ['Paused'], { kept: { pauses: { night: wordOf() } } }],
];

const found = await execa('promtool', ['--version'], { reject: false });
const skip = found.failed && "promtool is missing: it is in Debian's package prometheus";

/** Runs promtool on a file that holds this. */
async function promtool(argv: readonly string[], content: unknown) {
	const directory = mkdtempSync(join(tmpdir(), 'promtool-'));
	try {
		const file = join(directory, 'file.yaml');
		writeFileSync(file, JSON.stringify(content));
		return await execa('promtool', [...argv, file], { all: true, reject: false, timeout: 60_000 });
	} finally {
		rmSync(directory, { recursive: true });
	}
}

test('one problem fires one alert, and none fires while all is well', { skip }, async () => {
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

	const ran = await promtool(['test', 'rules'], {
		rule_files: [alerts],
		evaluation_interval: '5m',
		tests,
	});

	assert.equal(ran.exitCode, 0, ran.all);
});

/** Minutes that each controller is away while it is upgraded, and until the next one follows. */
const away = 5;

/** What a controller that is upgraded as the n-th shows at each stage of the upgrade; null while it is away. */
function upgradedAt(n: number, stage: number): Given | null {
	if (stage === 2 * n + 1) return null;
	return stage <= 2 * n ? {} : { digest: 'new' };
}

test('nothing fires during a rolling upgrade', { skip }, async () => {
	const stages = [...Array(2 * controllers.length + 1).keys()];
	const samples: Record<string, string[]> = {};
	for (const [n, self] of controllers.entries()) {
		let text = '';
		for (const stage of stages) {
			const given = upgradedAt(n, stage);
			// Of one that is away, node_exporter goes on showing the last file.
			if (given) {
				const views = viewsOf(self, (name) => upgradedAt(controllers.indexOf(name), stage));
				text = textOf(self, given, {}, views);
			}
			for (const [, name, labels, value = ''] of text.matchAll(/^(\w+)(?:\{(.*)\})? (\S+)$/gm)) {
				const series = `${name}{${[`instance="${self}"`, ...(labels ? [labels] : [])].join()}}`;
				samples[series] ??= Array(stages.length * away).fill('_');
				for (let minute = stage * away; minute < (stage + 1) * away; minute++) {
					const lastRun = 60 * (given ? minute : stage * away - 1);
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
	const minutes = [...Array(stages.length * away).keys()];
	const ran = await promtool(['test', 'rules'], {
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
	assert.equal(ran.exitCode, 0, ran.all);
});

test('missing room is one warning after an hour, unless the reading is old', { skip }, async () => {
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
	const ran = await promtool(['test', 'rules'], {
		rule_files: [alerts],
		evaluation_interval: '1m',
		tests,
	});
	assert.equal(ran.exitCode, 0, ran.all);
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

test('Prometheus understands each query of the dashboard', { skip }, async () => {
	const rules = queries.map((expr, i) => ({ record: `panel:${i}`, expr }));
	const ran = await promtool(['check', 'rules'], { groups: [{ name: 'panels', rules }] });
	assert.equal(ran.exitCode, 0, ran.all);
});

test('alerts and dashboard ask only for what the checks tell', () => {
	const text = [readFileSync(alerts, 'utf8'), ...queries].join('\n');
	const totals = {
		version: 1,
		notifications: { a: 1 },
		recoveries: { a: 1 },
		fencing: { a: 1 },
	} as const;
	const planned = planAfter(40, but({ n1: 'down/down/down', n2: 'up/up/absent' }));
	const stored = { ...planned.world.stored, totals: { value: totals, index: 7 } };
	const told = [
		...decideMetrics({ ...planned, world: { ...planned.world, stored } }, '0.2.0'),
		...masakariMetrics(masakariOf([]), decideProtection(planned, [])),
		...capacityMetrics({ read_at: 0, outlook: null, doubt: null }),
		...checkMetrics('pipeline', { exit: 0, startedAt: 0, endedAt: 0 }),
	].map(({ name }) => `hostmonitor_${name}`);
	const asked = new Set(text.match(/hostmonitor_\w+/g));
	assert.deepEqual(
		[...asked].filter((name) => !told.includes(name)),
		[],
	);
});

test('each alert names a section of the runbook that is there', () => {
	const page = readFileSync(join(folder, '../../checks/README.md'), 'utf8');
	const anchors = [...page.matchAll(/^#+ .*$/gm)].map(([heading]) => anchorOf(heading));
	const text = readFileSync(alerts, 'utf8');
	const urls = [...text.matchAll(/runbook_url: \S+#(\S+)/g)].map(([, anchor = '']) => anchor);
	assert.equal(urls.length, text.match(/- alert:/g)?.length);
	assert.deepEqual(
		urls.filter((anchor) => !anchors.includes(anchor)),
		[],
	);
});

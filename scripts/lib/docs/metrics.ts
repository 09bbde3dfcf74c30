/** Generates docs/reference/metrics.md from the metrics' help texts and from alerts.yaml. */

import { parse } from 'yaml';
import { snapshotLists } from '../../../handlers/lib/decide/network/snapshot.ts';
import { gateCodes } from '../../../handlers/lib/model/hold.ts';
import { finalStatuses } from '../../../handlers/lib/model/incident.ts';
import { helpTexts, type MetricName } from '../../../handlers/lib/report/prometheus.ts';
import { code, page, plainText, requireDescriptions, table } from './markdown.ts';
import { readRepositoryFile } from './repository.ts';

/** By metric, the check that writes it, and its labels. */
export const metricSources: Readonly<
	Record<MetricName, readonly [check: string, ...labels: string[]]>
> = {
	hosts: ['pipeline', 'network', 'state'],
	hosts_unrecovered: ['pipeline'],
	outage_hosts: ['pipeline', 'host', 'networks', 'rack'],
	hosts_held: ['pipeline', 'gate'],
	incident_opened_timestamp_seconds: ['pipeline', 'host', 'state'],
	build_info: ['pipeline', 'version', 'configuration'],
	network_readable: ['pipeline', 'network'],
	paused: ['pipeline'],
	notifications_total: ['pipeline', 'result'],
	recoveries_total: ['pipeline', 'result'],
	fencing_total: ['pipeline', 'result'],
	masakari_up: ['masakari'],
	clock_offset_seconds: ['masakari'],
	hosts_protected: ['masakari'],
	hosts_unprotected: ['masakari', 'reason'],
	room_known: ['room'],
	room_read_timestamp_seconds: ['room'],
	hosts_to_spare: ['room'],
	vms_without_room: ['room', 'host'],
	vms_never_moved: ['room'],
	check_last_run_timestamp_seconds: ['each', 'check'],
	check_duration_seconds: ['each', 'check'],
	check_status: ['each', 'check'],
	check_findings: ['each', 'check', 'level', 'code'],
};

const codeList = (names: readonly string[]) => names.map(code).join(', ');

const labelValues: readonly (readonly [label: string, values: string])[] = [
	[
		'`state` of `hostmonitor_hosts`',
		`${codeList(snapshotLists)}: the lists of a [snapshot](kv.md#networksnetwork).`,
	],
	[
		'`state` of an incident',
		"`fencing` or `notifying` until Masakari has the notification, and then Masakari's status of it. These replace that status: `stalled` (no progress, or the host must be powered off first), `failed` (also if some VMs do not run), `alive` (the host was taken to be powered off, and has run since) and `acknowledged`.",
	],
	[
		'Labels of `hostmonitor_outage_hosts`',
		'`networks` lists the lost networks, with commas. Only a single host has `host`. A group has `rack` if the names of its hosts show that they share one.',
	],
	['`gate`', `${codeList(gateCodes)}. Each has a [finding](findings.md) \`held-by-GATE\`.`],
	[
		'`reason`',
		'A gate that would hold the host; `dead` (it has already failed), `unseen` (its health is unknown on a network), `moved` (its address has changed), `matrix` (the matrix would not evacuate it), `bmc` (its BMC has a fault) or `ceph` (its VMs could not write after an evacuation). `controllers`, `lock`, `notifiers` and `networks` affect all hosts: no controller is running, the lock is stuck, no controller can notify Masakari, or a network is unreadable.',
	],
	[
		'`result` of notifications',
		'`accepted`, `refused`, `unsent` (the request did not reach Masakari) or `ambiguous` (it is unknown whether Masakari took it).',
	],
	['`result` of recoveries', `Masakari's final status: ${codeList(finalStatuses)}.`],
	['`result` of fencing', '`proven` (the host is proven off) or `failed` (one step failed).'],
];

function metricsTable(): string {
	const described = Object.entries(metricSources).filter(([name]) => helpTexts[name as MetricName]);
	requireDescriptions(
		Object.keys(helpTexts),
		described.map(([name]) => name),
		'scripts/lib/docs/metrics.ts',
	);
	return table(
		['Metric', 'Type', 'Labels', 'Check', 'Meaning'],
		described.map(([name, [check, ...labels]]) => [
			code(`hostmonitor_${name}`),
			name.endsWith('_total') ? 'counter' : 'gauge',
			codeList(labels),
			check,
			plainText(helpTexts[name as MetricName]),
		]),
	);
}

interface Rule {
	readonly alert?: string;
	readonly for?: string;
	readonly labels?: { readonly severity?: string };
	readonly annotations?: { readonly summary?: string; readonly runbook_url?: string };
}

/** Replaces Prometheus' template expressions with placeholders. */
const withPlaceholders = (template: string) =>
	template
		.replace(/\{\{ with \$labels\.host \}\}.*\{\{ end \}\}/, 'HOST (or N hosts)')
		.replace(/\{\{ \$labels\.(\w+) \}\}/g, (_, label: string) => label.toUpperCase())
		.replace(/\{\{ if .*?\}\}(.*?)(\{\{ else \}\}.*?)?\{\{ end \}\}/g, '$1')
		.replace(/\{\{.*?\}\}/g, 'N');

function alertsTable(): string {
	const { groups }: { groups: { rules: Rule[] }[] } = parse(
		readRepositoryFile('consul.d/monitoring/alerts.yaml'),
	);
	const rows = groups
		.flatMap(({ rules }) => rules)
		.flatMap(({ alert, for: delay, labels, annotations }) => {
			if (alert === undefined) return [];
			const runbook = annotations?.runbook_url?.replace(/^.*\/doc\/hostmonitor\//, '../../');
			const summary = plainText(withPlaceholders(annotations?.summary ?? ''));
			return [
				[`[${code(alert)}](${runbook})`, labels?.severity ?? '', delay ?? 'at once', summary],
			];
		});
	return table(['Alert', 'Severity', 'Fires after', 'Summary'], rows);
}

export const metricsPage = (): string =>
	page(
		'Metrics and alerts',
		'handlers/lib/report/prometheus.ts, alerts.yaml and scripts/lib/docs/metrics.ts',
		[
			'[Monitoring](../monitoring.md) explains how to collect these metrics and load the alerts.',
			'## Metrics',
			'If `metrics_dir` is set, each check on each controller writes its metrics there. `hostmonitor metrics` prints all but `hostmonitor_check_*`. The counters are stored in KV and cover the whole cloud, so every controller reports the same value: take their `max`, not their `sum`.',
			metricsTable(),
			'### Label values',
			table(['Label', 'Values'], labelValues),
			'## Alerts',
			'The rules are in [`alerts.yaml`](../../consul.d/monitoring/alerts.yaml). Each name links to its entry in the runbook.',
			alertsTable(),
		],
	);

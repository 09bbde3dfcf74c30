/** The Prometheus text format, and the names and help texts of all metrics. */

export const helpTexts = {
	hosts: 'Number of monitored hosts, by network and state.',
	hosts_unrecovered:
		'Number of hosts that have or may have failed, are not being evacuated, and need an operator.',
	outage_hosts:
		'Number of hosts that need an operator. Hosts that failed together share one series.',
	vms_down:
		'Number of VMs that ran when their host failed and are not known to run again, by state. Those that may still run are unknown.',
	hosts_held: 'Number of failed hosts that are not evacuated, by the safety rule that holds them.',
	incident_opened_timestamp_seconds:
		'Unix time at which an incident was opened. Only incidents that are open or still need an operator have a series.',
	links_degraded:
		'Number of links that are up, but lose packets. Links that share a finding share one series, without the label host.',
	link_loss_ratio: 'Share of the pings that a degraded link loses, from 0 to 1.',
	build_info: 'Always 1. The labels are the running version and the hash of its configuration.',
	network_readable: "1 if this controller can query the network's Consul cluster, else 0.",
	paused: '1 if an operator has paused recoveries, else 0.',
	notifications_total:
		'Attempts of all controllers to notify Masakari of a failed host, by result.',
	recoveries_total: 'Evacuations that have ended, by the status with which they ended.',
	fencing_total: 'Hosts confirmed to be powered off (proven), and fencing steps that failed.',
	masakari_up: '1 if this controller can query Masakari, else 0.',
	clock_offset_seconds: "Seconds by which this controller's clock is ahead of Masakari's.",
	hosts_protected: 'Number of hosts that would be evacuated if one of them failed now.',
	hosts_unprotected: 'Number of hosts that would not be evacuated if they failed now, by reason.',
	room_known: '1 if the last capacity check produced a forecast, else 0.',
	room_read_timestamp_seconds: 'Unix time at which the last capacity check finished.',
	hosts_to_spare:
		'Number of hosts that can fail before a VM no longer fits elsewhere: 0, 1, or 2 for two or more.',
	vms_without_room: 'Number of VMs that would not fit on other hosts if this host failed now.',
	vms_never_moved: 'Number of VMs that no evacuation would move, whatever the spare capacity.',
	links_measured: 'Number of hosts whose link this controller can measure on the network.',
	network_loss_ratio:
		"Share of the full-size pings to those hosts that were lost in the check's last run.",
	network_round_trip_seconds: 'Median round trip of those pings, in seconds.',
	check_last_run_timestamp_seconds: 'Unix time at which the last run of the check started.',
	check_duration_seconds: 'Duration of the last run of the check, in seconds.',
	check_status: 'Result of the check: 0 passing, 1 warning, 2 critical, 3 the check itself failed.',
	check_findings: 'Number of findings of the check, by code and level.',
};

/** A metric's name without the prefix `hostmonitor_`. */
export type MetricName = keyof typeof helpTexts;

const escapes: Readonly<Record<string, string>> = { '\\': '\\\\', '"': '\\"', '\n': '\\n' };
const quoted = (text: string) => `"${text.replace(/[\\"\n]/g, (char) => escapes[char] ?? char)}"`;

/** Renders metrics without a trailing newline. A metric without samples is left out. */
export function metricsText(metrics: readonly Metric[]): string {
	const lines = metrics.flatMap(({ name, type, samples }) => {
		if (samples.length === 0) return [];
		const fullName = `hostmonitor_${name}`;
		const values = samples.map(({ labels = {}, value }) => {
			const pairs = Object.entries(labels).map(([label, text]) => `${label}=${quoted(text)}`);
			return `${fullName}${pairs.length > 0 ? `{${pairs.join(',')}}` : ''} ${value}`;
		});
		return [`# HELP ${fullName} ${helpTexts[name]}`, `# TYPE ${fullName} ${type}`, ...values];
	});
	return lines.join('\n');
}

/** One value of a metric. Its labels distinguish it from the other values. */
export interface Sample {
	readonly labels?: Readonly<Record<string, string>>;
	readonly value: number;
}

export interface Metric {
	readonly name: MetricName;
	readonly type: 'gauge' | 'counter';
	readonly samples: readonly Sample[];
}

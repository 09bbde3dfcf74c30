/** The Prometheus text format, and the names and help texts of all metrics. */

const helpTexts = {
	hosts: 'Monitored hosts by network and state.',
	hosts_unrecovered: 'Hosts that are dead, or may be, and need somebody to see to it.',
	hosts_held: 'Dead hosts that are not recovered, by the gate that holds them.',
	incident_opened_timestamp_seconds:
		'When each incident began that is open, or still needs a person.',
	build_info: 'The version that runs, and a digest of its configuration.',
	network_readable: 'Whether this controller can read the network.',
	paused: 'Whether somebody has paused recoveries.',
	notifications_total: 'Attempts to tell Masakari of a dead host, by result.',
	recoveries_total: "Recoveries that have ended, by Masakari's word.",
	fencing_total: 'Power-offs that were proven, and steps towards them that failed.',
	masakari_up: 'Whether Masakari answers.',
	clock_offset_seconds: "By how much this controller's clock is ahead of Masakari's.",
	hosts_protected: 'Hosts that would be recovered if they died now.',
	hosts_unprotected: 'Hosts that would not, by reason.',
	room_known: 'Whether the last reading could tell if VMs would find room.',
	room_read_timestamp_seconds: 'When that reading ended.',
	hosts_to_spare: 'How many hosts may die before a VM finds no room: 0, 1, or 2 for two or more.',
	vms_without_room: 'VMs that would find no room if their host died now.',
	vms_never_moved: 'VMs that no recovery moves, however much room there is.',
	check_last_run_timestamp_seconds: 'When the check last began.',
	check_duration_seconds: 'How long it took.',
	check_status: '0 passing, 1 warning, 2 critical, 3 cannot tell.',
	check_findings: 'What the check has found, by code and level.',
};

/** A metric's name without the prefix `hostmonitor_`. */
export type MetricName = keyof typeof helpTexts;

export { helpTexts as metricHelpTexts };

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

/** A metric with all its samples. */
export interface Metric {
	readonly name: MetricName;
	readonly type: 'gauge' | 'counter';
	readonly samples: readonly Sample[];
}

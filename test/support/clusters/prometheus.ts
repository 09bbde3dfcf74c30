/**
 * Runs Debian's Prometheus and node_exporter for a test cloud, with the alert rules of
 * `consul.d/monitoring/`.
 */

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { root } from '#cli/repository.ts';
import { eventually } from '../eventually.ts';
import { claimCloudNumber, hostAddress, withParentDeathSignal } from '../processes.ts';

const bin = join(root, '.cache/prometheus/usr/bin');

/** One element of a query's result. */
export interface Sample {
	readonly labels: Readonly<Record<string, string>>;
	readonly value: number;
}

/** A firing alert. */
interface Alert {
	readonly labels: Readonly<Record<string, string>>;
	readonly annotations: Readonly<Record<string, string>>;
}

/** A running Prometheus. */
export interface Prometheus {
	query(expression: string): Promise<Sample[]>;
	firing(): Promise<Alert[]>;
	close(): Promise<void>;
}

/** It is below the ephemeral ports, and no service of this machine is likely to use it. */
const port = 19_090;

/** Shortens the rules' `for` durations and ranges: each minute becomes a second. */
const speedUpRules = (rules: string) =>
	rules
		.replace(/for: (\d+)m$/gm, 'for: $1s')
		.replace(/\[(\d+)m\]/g, '[$1s]')
		.replace(/for: (\d+)h$/gm, (_, hours: string) => `for: ${Number(hours) * 60}s`);

/**
 * Starts Prometheus, and one node_exporter for each controller's `metrics` directory. They are
 * scraped every second.
 */
export async function startPrometheus(
	dir: string,
	controllers: readonly { readonly name: string; readonly metrics: string }[],
): Promise<Prometheus> {
	mkdirSync(dir);
	// The addresses are reserved: another suite could take a free port before these programs bind it.
	const claim = await claimCloudNumber();
	const addressOf = (host: number) => `${hostAddress(0, claim.number, host)}:${port}`;
	const start = (name: string, ...args: string[]) => {
		const [command = '', ...rest] = withParentDeathSignal([join(bin, name), ...args]);
		return spawn(command, rest, { stdio: 'ignore' });
	};
	const exporters = controllers.map(({ name, metrics }, index) => {
		const address = addressOf(index + 2);
		const process = start(
			'prometheus-node-exporter',
			...['--collector.disable-defaults', '--collector.textfile'],
			`--collector.textfile.directory=${metrics}`,
			`--web.listen-address=${address}`,
		);
		return { process, target: { targets: [address], labels: { instance: name } } };
	});
	const rules = readFileSync(join(root, 'consul.d/monitoring/alerts.yaml'), 'utf8');
	writeFileSync(join(dir, 'alerts.yaml'), speedUpRules(rules));
	const config = {
		global: { scrape_interval: '1s', evaluation_interval: '1s' },
		rule_files: ['alerts.yaml'],
		scrape_configs: [{ job_name: 'node', static_configs: exporters.map(({ target }) => target) }],
	};
	writeFileSync(join(dir, 'prometheus.yml'), JSON.stringify(config));
	const address = addressOf(1);
	const prometheus = start(
		'prometheus',
		`--config.file=${join(dir, 'prometheus.yml')}`,
		`--storage.tsdb.path=${join(dir, 'data')}`,
		`--web.listen-address=${address}`,
	);
	const get = async (path: string): Promise<unknown> => {
		const answer = await fetch(`http://${address}/api/v1/${path}`);
		const { status, data, error } = (await answer.json()) as Record<string, unknown>;
		if (status !== 'success') throw new Error(`${path}: ${error}`);
		return data;
	};
	await eventually(() => get('alerts'), { what: 'Prometheus' });
	return {
		query: async (expression) => {
			const data = await get(`query?query=${encodeURIComponent(expression)}`);
			const { result } = data as {
				result: { metric: Sample['labels']; value: [number, string] }[];
			};
			return result.map(({ metric, value }) => ({ labels: metric, value: Number(value[1]) }));
		},
		firing: async () => {
			const { alerts } = (await get('alerts')) as { alerts: (Alert & { state: string })[] };
			return alerts.filter(({ state }) => state === 'firing');
		},
		close: async () => {
			for (const process of [prometheus, ...exporters.map((exporter) => exporter.process)]) {
				const exited = once(process, 'exit');
				process.kill();
				await exited;
			}
			claim.release();
		},
	};
}

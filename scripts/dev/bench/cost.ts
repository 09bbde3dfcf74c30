/**
 * `npm run bench -- cost [--base DIST] [HOSTS…]` measures each check and command in the recommended
 * configuration, at rest and with a rack down. All CPU times include the fence agents and other children.
 * `--base` measures another release's folder `dist` in the same run, and adds the ratios to it.
 *
 * It exits with 1 if the forecast of a large outage, or the requests of a command, exceed their limits.
 */

import { rmSync } from 'node:fs';
import { resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { fromRoot } from '#cli/repository.ts';
import { requestForecast } from '#core/io/forecast-file.ts';
import { type CheckName, checkLimits } from '#core/model/time-limits.ts';
import { parseDuration } from '#core/schema/primitives.ts';
import type { MeasuredRun } from '#test/support/clusters/large-installation.ts';
import { runMainAndExit } from '../demo/terminal.ts';
import { type RecommendedCloud, startRecommendedCloud } from './recommended-cloud.ts';

const defaultSizes = [10, 500, 5000];
const rackSize = 40;
const maxCycleGapMs = 20_000;
const limits = { forecastFactor: 4, requests: 10 };
/** A forecast is stopped after this time, and then counts with the CPU time that it has used. */
const forecastTimeoutSeconds = 45;

/** By what was measured, such as `at rest: status`, its figures by unit. */
type Figures = Map<string, Readonly<Record<string, number>>>;

const figuresOf = ({ cpuSeconds, childCpuSeconds, peakMb, requests, kvWrites }: MeasuredRun) => ({
	s: cpuSeconds + childCpuSeconds,
	MB: peakMb,
	requests,
	writes: kvWrites,
});

/**
 * The commands that read the cloud. The others only write a key, or do not depend on its size. `host` fails
 * with the rack, and `emptyHost` has been drained.
 */
const commandsOf = (
	host: string,
	healthyHost: string,
	emptyHost: string,
): Readonly<Record<string, string[]>> => ({
	status: ['status'],
	hosts: ['hosts'],
	'hosts, of one host': ['hosts', healthyHost],
	explain: ['explain', host],
	'explain, empty host': ['explain', emptyHost],
	vms: ['vms'],
	history: ['history'],
	'history --vms': ['history', '--vms'],
	'history --vms --csv': ['history', '--vms', '--csv'],
	'history --by-project': ['history', '--by-project'],
	'maintenance --dry-run': ['maintenance', host, '--reason', 'bench', '--dry-run'],
	'recover --dry-run': ['recover', host, '--reason', 'bench', '--dry-run'],
	'recover --power-off --dry-run': [
		'recover',
		host,
		'--power-off',
		'--reason',
		'bench',
		'--dry-run',
	],
	'drain --dry-run': ['drain', healthyHost, '--reason', 'bench', '--dry-run'],
	'maintenance --clear --move-back --dry-run': [
		'maintenance',
		'--clear',
		emptyHost,
		'--move-back',
		'--dry-run',
	],
	'restart-vms --dry-run': ['restart-vms', host, '--dry-run'],
	'return --dry-run': ['return', host, '--dry-run'],
	metrics: ['metrics'],
	validate: ['validate'],
});

/** Measures one run of each check but `links`, which takes 45 s, and of each command. */
async function measureEach(state: string, cloud: RecommendedCloud, figures: Figures) {
	const record = (name: string, run: MeasuredRun) => {
		figures.set(`${state}: ${name}`, figuresOf(run));
		console.error(`${cloud.names.length} hosts, ${state}: ${name}: ${run.text.split('\n')[0]}`);
	};
	// Consul runs no check here, and without a cycle now and then the controller would count as failed.
	let cycledAt = performance.now();
	const cycleIfDue = async () => {
		if (performance.now() - cycledAt < maxCycleGapMs) return;
		await cloud.runCheck('pipeline');
		cycledAt = performance.now();
	};
	for (const name of ['pipeline', 'events', 'fencing', 'room', 'masakari'] as const) {
		await cycleIfDue();
		// A process that finds its own output at the agent would go on for minutes.
		if (name === 'events') await cloud.setCheckOutput(name, '');
		record(`check ${name}`, await cloud.runCheck(name));
	}
	for (const [name, argv] of Object.entries(
		commandsOf(cloud.names[0] ?? '', cloud.names.at(-2) ?? '', cloud.names.at(-1) ?? ''),
	)) {
		await cycleIfDue();
		const run = await cloud.run('scripts/hostmonitor', ...argv);
		// An earlier release may lack the command.
		if (run.exitCode !== 64) record(name, run);
	}
}

/** The checks whose process makes several runs, with their arguments in the agent's file. */
const repeatingChecks = [
	['pipeline', '--for', '50s'],
	['events'],
	['room', 'if-due'],
	['links'],
] as const;

const intervalSecondsOf = (name: CheckName) =>
	(parseDuration(checkLimits[name].interval) ?? 0) / 1000;
const forecastIntervalSeconds = 600;

/** Adds up a controller's use of one core: the CPU time of each check's process, over the time until the next. */
async function measureRest(cloud: RecommendedCloud, figures: Figures) {
	const single = (name: CheckName) => figures.get(`at rest: check ${name}`) ?? {};
	const rates = new Map<string, number>();
	const [startedAt, before] = [performance.now(), await cloud.readCounters()];
	await Promise.all(
		repeatingChecks.map(async ([name, ...args]) => {
			// This first process ends after one run, and gives the agent the output that the next one needs.
			await cloud.setCheckOutput(name, '');
			await cloud.runCheck(name);
			const run = await cloud.runCheck(name, ...args);
			rates.set(name, figuresOf(run).s / (run.wallSeconds + intervalSecondsOf(name)));
		}),
	);
	const writes = (await cloud.readCounters()).kvWrites - before.kvWrites;
	let writesPerSecond = writes / ((performance.now() - startedAt) / 1000);
	for (const name of ['masakari', 'fencing'] as const) {
		rates.set(name, (single(name)['s'] ?? 0) / intervalSecondsOf(name));
		writesPerSecond += (single(name)['writes'] ?? 0) / intervalSecondsOf(name);
	}
	rates.set(
		'room',
		(rates.get('room') ?? 0) + (single('room')['s'] ?? 0) / forecastIntervalSeconds,
	);
	for (const [name, rate] of rates) figures.set(`share of a core: ${name}`, { '%': 100 * rate });
	const total = [...rates.values()].reduce((a, b) => a + b);
	figures.set('share of a core: all checks', {
		'%': 100 * total,
		'writes/min': 60 * writesPerSecond,
	});
}

/** Measures the forecast with a third of the hosts down, if their VMs fit, and if they do not. */
async function measureForecasts(cloud: RecommendedCloud, figures: Figures) {
	const third = cloud.names.slice(0, Math.floor(cloud.names.length / 3));
	const forecast = async () =>
		figuresOf(await cloud.runWithin(forecastTimeoutSeconds, 'checks/room'));
	for (const percent of [75, 60]) {
		cloud.setMemoryUse(percent / 100);
		const healthy = await forecast();
		requestForecast(cloud.file('cache'), third, Date.now());
		const { s } = await forecast();
		rmSync(cloud.file('cache/room-request.json'));
		figures.set(`forecast, a third down, ${percent} % full`, { s, 'x healthy': s / healthy.s });
	}
}

async function measureCloud(hostCount: number, dist: string): Promise<Figures> {
	const figures: Figures = new Map();
	const cloud = await startRecommendedCloud(hostCount, dist);
	try {
		await cloud.addHistory(cloud.names.slice(0, -1).slice(-200));
		await measureEach('at rest', cloud, figures);
		await measureRest(cloud, figures);
		await measureForecasts(cloud, figures);
		await cloud.crash(cloud.names.slice(0, Math.min(rackSize, Math.floor(hostCount / 3))));
		// The second cycle makes the first reading of the rack's BMCs, which costs more than the later ones.
		for (const name of ['pipeline', 'masakari'] as const) await cloud.runCheck(name);
		figures.set('a rack down: check pipeline, once', figuresOf(await cloud.runCheck('pipeline')));
		await measureEach('a rack down', cloud, figures);
	} finally {
		await cloud.close();
	}
	return figures;
}

function printFigures(hostCount: number, figures: Figures, base: Figures | undefined): void {
	console.log(`\n${hostCount} hosts${base ? ', and in brackets the ratio to the base' : ''}`);
	for (const [name, byUnit] of figures) {
		const cells = Object.entries(byUnit).map(([unit, value]) => {
			const ofBase = base?.get(name)?.[unit];
			const ratio = ofBase ? ` (${(value / ofBase).toFixed(2)})` : '';
			return `${value.toFixed(Number.isInteger(value) || value >= 50 ? 0 : 2)} ${unit}${ratio}`.padEnd(
				22,
			);
		});
		console.log(`  ${name.padEnd(56)}${cells.join('').trimEnd()}`);
	}
}

function exceededLimits(figures: Figures): string[] {
	const quick = ['at rest: explain, empty host', 'at rest: maintenance --dry-run'];
	return [...figures].flatMap(([name, { 'x healthy': factor = 0, requests = 0 }]) =>
		factor > limits.forecastFactor || (quick.includes(name) && requests > limits.requests)
			? name
			: [],
	);
}

async function main(): Promise<number> {
	const { values, positionals } = parseArgs({
		options: { base: { type: 'string' } },
		allowPositionals: true,
	});
	let exitCode = 0;
	for (const size of positionals.length > 0 ? positionals.map(Number) : defaultSizes) {
		// Side by side, so that other load on this machine affects both.
		const [figures, base] = await Promise.all([
			measureCloud(size, fromRoot('dist')),
			values.base === undefined ? undefined : measureCloud(size, resolve(values.base)),
		]);
		printFigures(size, figures, base);
		for (const name of exceededLimits(figures)) {
			console.log(`  OVER ITS LIMIT: ${name}`);
			exitCode = 1;
		}
	}
	return exitCode;
}

runMainAndExit('bench', main);

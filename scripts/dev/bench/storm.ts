/**
 * `npm run bench -- storm [HOSTS…]` measures a cycle and `status` while more and more hosts are dead, on
 * real Consul servers. It exits with 1 if an outage costs too much, compared with the same run's
 * healthy cloud.
 */

import {
	type LargeInstallation,
	type MeasuredRun,
	startLargeInstallation,
} from '#test/support/clusters/large-installation.ts';
import { runMainAndExit } from '../demo/terminal.ts';

const defaultSizes = [100, 1000, 5000];

/** The worst run against the healthy one; ten times the hosts against a tenth; any run's memory. */
const limits = { outageFactor: 3, allDeadFactor: 4, tenfoldFactor: 12, peakMb: 400 };

const executables = ['cycle', 'status'] as const;

interface Row extends Record<(typeof executables)[number], MeasuredRun> {
	readonly hosts: number;
	readonly dead: number;
	/** With fencing, and with 200 recoveries in the history. */
	readonly isLoaded: boolean;
	/** A cycle that starts a fence agent for each held host. */
	readonly bmcCycle?: MeasuredRun | undefined;
}

/** Throws if the run has timed out, because its cost would then be too low. */
async function completeRun(run: () => Promise<MeasuredRun>): Promise<MeasuredRun> {
	const result = await run();
	if (/\[(hub-silent|check-failed|check-late)\]|^hostmonitor.*:/.test(result.text))
		throw new Error(`this machine may be too busy: ${result.text}`);
	return result;
}

/** The first run may compile code or store what has changed, and any may be slowed by other processes. */
async function cheapestOf(run: () => Promise<MeasuredRun>): Promise<MeasuredRun> {
	const runs: MeasuredRun[] = [];
	while (runs.length < 4) runs.push(await completeRun(run));
	const cheapest = runs.reduce((a, b) => (a.cpuSeconds < b.cpuSeconds ? a : b));
	return { ...cheapest, peakMb: Math.max(...runs.map(({ peakMb }) => peakMb)) };
}

async function measure(cloud: LargeInstallation, dead: number, isLoaded: boolean): Promise<Row> {
	const { names, kv } = cloud;
	// The single dead host is measured within its grace period.
	cloud.configure({ hasFencing: isLoaded, confirm: '10m' });
	if (isLoaded) await cloud.addHistory(names.slice(-200));
	else await kv.remove('history/?recurse');
	// Its cost is mostly that of starting programs, so of all limits only that of memory applies to it.
	const bmcCycle = isLoaded && dead > 1 ? await completeRun(cloud.runCycle) : undefined;
	const cycle = await cheapestOf(async () => {
		if (isLoaded) await cloud.recordBmcsAsRead();
		return cloud.runCycle();
	});
	const status = await cheapestOf(cloud.runStatus);
	return { hosts: names.length, dead, isLoaded, cycle, bmcCycle, status };
}

const header = [
	'hosts',
	'dead',
	'fencing',
	'cycle: s',
	'MB',
	'probes',
	'logins',
	'requests',
	'KV writes',
	'status: s',
	'MB',
];

const printCells = (cells: readonly (string | number)[]) =>
	console.log(cells.map((cell) => `${cell}`.padStart(10)).join(''));

function printRow({ hosts, dead, isLoaded, cycle, bmcCycle, status }: Row): void {
	const cost = ({ cpuSeconds, peakMb }: MeasuredRun) => [cpuSeconds.toFixed(2), peakMb.toFixed(0)];
	const counts = [cycle.probes, cycle.bmcLogins, cycle.requests, cycle.kvWrites];
	printCells([hosts, dead, isLoaded ? 'yes' : 'no', ...cost(cycle), ...counts, ...cost(status)]);
	if (!bmcCycle?.bmcLogins) return;
	const [seconds, megabytes] = cost(bmcCycle);
	const figures = `${seconds} s, ${megabytes} MB, ${bmcCycle.kvWrites} KV writes`;
	console.log(`  a cycle that reads ${bmcCycle.bmcLogins} BMCs: ${figures}`);
}

async function measureCloud(hostCount: number): Promise<Row[]> {
	const cloud = await startLargeInstallation(hostCount);
	const rows: Row[] = [];
	const counts = new Set([0, 1, Math.min(40, hostCount), Math.round(hostCount / 3), hostCount]);
	try {
		for (const dead of [...counts].sort((a, b) => a - b)) {
			await cloud.crash(cloud.names.slice(rows.at(-1)?.dead ?? 0, dead));
			for (const isLoaded of [false, true]) {
				const row = await measure(cloud, dead, isLoaded);
				printRow(row);
				rows.push(row);
			}
		}
	} finally {
		await cloud.close();
	}
	return rows;
}

/** Returns each comparison with its value and its limit. */
function comparisonsOf(rows: readonly Row[], sizes: readonly number[]) {
	return executables.flatMap((name) => {
		const worstOf = (matches: (row: Row) => boolean) =>
			Math.max(...rows.filter(matches).map((row) => row[name].cpuSeconds));
		const worstAt = (size: number) => worstOf(({ hosts }) => hosts === size);
		const ofOutages = sizes.flatMap((size) =>
			[false, true].flatMap((isLoaded) => {
				const worstWith = (matches: (dead: number) => boolean) =>
					worstOf((row) => row.hosts === size && row.isLoaded === isLoaded && matches(row.dead));
				const healthy = worstWith((dead) => dead === 0);
				const cloud = `${name}, ${size} hosts${isLoaded ? ' with fencing' : ''}`;
				return [
					[
						`${cloud}: some dead against healthy`,
						worstWith((dead) => dead < size) / healthy,
						limits.outageFactor,
					],
					[
						`${cloud}: all dead against healthy`,
						worstWith((dead) => dead === size) / healthy,
						limits.allDeadFactor,
					],
				] as const;
			}),
		);
		const ofSizes = sizes
			.filter((size) => sizes.includes(size / 10))
			.map((size) => {
				const text = `${name}: ${size} hosts against ${size / 10}`;
				return [text, worstAt(size) / worstAt(size / 10), limits.tenfoldFactor] as const;
			});
		const runs = rows.flatMap((row) => (name === 'cycle' ? [row.cycle, row.bmcCycle] : row[name]));
		const peakMb = Math.max(...runs.map((run) => run?.peakMb ?? 0));
		return [...ofOutages, ...ofSizes, [`${name}: peak MB`, peakMb, limits.peakMb] as const];
	});
}

async function main(): Promise<number> {
	const sizes = process.argv.length > 2 ? process.argv.slice(2).map(Number) : defaultSizes;
	const rows: Row[] = [];
	printCells(header);
	for (const size of sizes) rows.push(...(await measureCloud(size)));
	const comparisons = comparisonsOf(rows, sizes);
	console.log();
	for (const [text, value, limit] of comparisons)
		console.log(
			`${text}: ${value.toFixed(1)}, ${value <= limit ? 'limit' : 'OVER ITS LIMIT OF'} ${limit}`,
		);
	return comparisons.every(([, value, limit]) => value <= limit) ? 0 : 1;
}

runMainAndExit('bench', main);

#!/usr/bin/env tsx

/**
 * `npm run bench` measures hostmonitor's own CPU time and latency, on real Consul agents and with
 * the Node of our packages. Machines differ, so each number is compared with a baseline from the
 * same run. It takes 15 minutes on an idle machine, and exits with 1 if a limit is exceeded.
 *
 * An argument selects one benchmark: `status` for `hostmonitor status`, `reaches` for the hosts'
 * reach checks, `room` for the capacity forecast, `drain` for `hostmonitor drain`.
 *
 * `npm run bench -- year [ROW…]` runs only on request. It simulates a year of faults, and compares
 * hostmonitor's decisions with a model of masakari-monitors. `SEED=1,2,3` gives the mean of three years.
 *
 *     --kinds          adds a line for each kind of fault
 *     --bond           leaves out the cloud with three cables
 *     --publish        stores the rows' figures for the manual, and draws docs/year.svg anew
 *     --wait SECONDS   sets Masakari's wait in all rows
 *     --vms COUNT      sets the number of VMs on a host, which is 20
 *     --slow-switches  doubles the time in which a switch restarts
 *
 * So does `npm run bench -- guests`, which needs root and 35 minutes. It measures the downtime of
 * real guests, beside masakari-monitors. `threads` times the evacuation of forty VMs on a real Nova.
 *
 * And so does `npm run bench -- storm [HOSTS…]`, which needs root. It measures large outages.
 * `npm run bench -- cost [--base DIST] [HOSTS…]` measures each check and command in the recommended configuration.
 * `npm run bench -- rack` simulates each command that can name a rack, for 1 and for 40 hosts.
 * `npm run bench -- trouble [--base DIST]` measures whether trouble in one place slows work elsewhere.
 */

import { join } from 'node:path';
import { execa } from 'execa';
import { root } from '#cli/repository.ts';
import { fencingToolsDir } from '#test/support/fence/bmc.ts';
import { runBundled } from '#test/support/simulator/bundle.ts';
import { measureCapacityCheck } from './bench/capacity.ts';
import { measureController } from './bench/controller.ts';
import { measureDrain } from './bench/drain.ts';
import { measureReachChecks } from './bench/reach-checks.ts';
import { startSizedCloud } from './bench/size.ts';
import { fetchNode } from './build/cached.ts';
import { openPrinter, type Printer, runMainAndExit } from './demo/terminal.ts';

const median = (numbers: readonly number[]): number =>
	numbers.toSorted((a, b) => a - b)[numbers.length >> 1] ?? Number.NaN;

type Row = readonly [what: string, value: number];

const barWidth = 30;

/**
 * Prints a baseline and a measurement as two bars. Returns whether the measurement is at most
 * `limit`.
 */
function printAndCheckLimit(
	title: string,
	unit: string,
	rows: readonly [Row, Row],
	max = Infinity,
): boolean {
	const largest = Math.max(...rows.map(([, value]) => value));
	const lines = rows.map(([label, value]) => {
		const bar = '█'.repeat(Math.max(1, Math.round((barWidth * value) / largest)));
		return `  ${label.padEnd(24)}${`${value.toFixed(2)} ${unit}`.padStart(8)}  ${bar}`;
	});
	const isWithinLimit = rows[1][1] <= max;
	const limitText = `  ${isWithinLimit ? 'limit' : 'OVER ITS LIMIT OF'} ${max.toFixed(2)} ${unit}`;
	console.log(`\n${title}\n${lines.join('\n')}${max === Infinity ? '' : limitText}\n`);
	return isWithinLimit;
}

type SizedCloud = Awaited<ReturnType<typeof startSizedCloud>>;

/** Starts a cloud of 10 hosts and a larger one. */
async function startTwoClouds(hostCount: number, node: string, { log }: Printer) {
	log('sizes', `two clouds, of 10 and ${hostCount} hosts`);
	const [small, large] = await Promise.all([
		startSizedCloud(10, node),
		startSizedCloud(hostCount, node),
	]);
	/** Returns the medians. The clouds take turns, so that other load on this machine affects both. */
	async function compare(rounds: number, measure: (cloud: SizedCloud) => Promise<number>) {
		const [ofSmall, ofLarge]: [number[], number[]] = [[], []];
		for (let round = 1; round <= rounds; round++) {
			ofSmall.push(await measure(small));
			ofLarge.push(await measure(large));
			log('sizes', `round ${round} of ${rounds}`);
		}
		const label = `${hostCount.toLocaleString('en')} hosts`;
		return [
			['10 hosts', median(ofSmall)],
			[label, median(ofLarge)],
		] as const;
	}
	return { compare, close: () => Promise.all([small.close(), large.close()]) };
}

/** Returns whether `status` for 1,000 hosts takes at most five times the CPU time of 10 hosts. */
async function benchmarkStatus(node: string, printer: Printer): Promise<boolean> {
	const { compare, close } = await startTwoClouds(1000, node, printer);
	const rows = await compare(5, (cloud) => cloud.measureStatus());
	await close();
	return printAndCheckLimit('Processor time of `hostmonitor status`', 's', rows, 5 * rows[0][1]);
}

/** Returns whether a cycle without changes takes at most three times as long with 10,000 hosts. */
async function benchmarkScaling(node: string, printer: Printer): Promise<boolean> {
	const { compare, close } = await startTwoClouds(10_000, node, printer);
	const observations = await compare(5, (cloud) => cloud.measureObservation());
	const cycles = await compare(1, async (cloud) => 1000 * (await cloud.measureCycle()));
	await close();
	printAndCheckLimit('Processor time of the full evaluation, once a minute', 's', observations);
	const title = 'Processor time of a further evaluation, if nothing has changed';
	return printAndCheckLimit(title, 'ms', cycles, 3 * cycles[0][1]);
}

/** Returns whether the reach checks cause no write to Consul's catalog while the cloud is idle. */
async function benchmarkReachChecks({ log }: Printer): Promise<boolean> {
	log('reaches', 'the checks of 1000 hosts');
	const {
		cpuPercentWithoutChecks,
		cpuPercentWithChecks,
		checks,
		connectionsPerSecond,
		catalogWrites,
	} = await measureReachChecks();
	printAndCheckLimit("A controller's three agents while nothing happens, of one core", '%', [
		['alone', cpuPercentWithoutChecks],
		['reached by 1,000 hosts', cpuPercentWithChecks],
	]);
	console.log(
		`  ${checks} checks, ${connectionsPerSecond} connections a second, ${catalogWrites} writes to the catalog in a minute\n`,
	);
	return catalogWrites === 0;
}

/**
 * Returns whether later capacity forecasts of a large cloud read little from Nova, and stay cheap
 * when the cloud is nearly full.
 */
async function benchmarkCapacity(node: string, { log }: Printer): Promise<boolean> {
	const { first, later } = await measureCapacityCheck(node, () => 32_768);
	log('room', `1,000 hosts, 20,000 VMs: ${later.summary}`);
	// Few hosts have capacity for a large VM, so each host failure is simulated with several orders
	// of its VMs.
	const nearlyFull = await measureCapacityCheck(node, (host) => (host < 6 ? 20_480 : 9216));
	log('room', `the same, nearly full: ${nearlyFull.later.summary}`);
	const listedPercent = (100 * later.rows) / first.rows;
	return [
		printAndCheckLimit(
			'VMs and hypervisors that Nova has to list',
			'%',
			[
				['first reading', 100],
				['100 VMs have changed', listedPercent],
			],
			1,
		),
		printAndCheckLimit(
			'Processor time of the check `room`',
			's',
			[
				['first reading', first.seconds],
				['later reading', later.seconds],
			],
			first.seconds,
		),
		printAndCheckLimit(
			'The same of a later reading',
			's',
			[
				['a fifth is free', later.seconds],
				['nearly full', nearlyFull.later.seconds],
			],
			5 * later.seconds,
		),
	].every(Boolean);
}

/** Returns whether a drain takes at most 1.2 times as long as its migrations. */
async function benchmarkDrain(): Promise<boolean> {
	const { aloneSeconds, drainSeconds } = await measureDrain();
	const rows = [
		["Nova's migrations alone", aloneSeconds],
		['hostmonitor drain', drainSeconds],
	] as const;
	return printAndCheckLimit('Emptying a host of 40 VMs, simulated', 's', rows, 1.2 * aloneSeconds);
}

/** Installs what a benchmark on real programs needs, and runs it in its wrapper. */
async function benchmarkInLab(name: string, setup: string, wrapper: string): Promise<number> {
	const run = execa({ cwd: root, stdio: 'inherit' });
	await run`bash test/support/setup/${setup}`;
	const { exitCode = 1 } = await run({
		reject: false,
	})`sh test/support/bin/${wrapper} node --import tsx scripts/dev/bench/${name}.ts`;
	return exitCode;
}

/** An installed ipmitool parses this folder's list of vendors at each start. The unpacked one would not find it. */
const withVendorList = ['sh', '-c', 'mount --bind "$0" /usr/share/misc && exec "$@"'].concat(
	join(fencingToolsDir, 'usr/share/misc'),
);

/** The mounts of `prefix` end with the namespace. */
async function benchmarkInNamespace(
	name: string,
	args: readonly string[],
	prefix: readonly string[] = [],
): Promise<number> {
	const node = join(await fetchNode(), 'bin/node');
	const { exitCode = 1 } = await execa({
		cwd: root,
		stdio: 'inherit',
		reject: false,
	})`sh test/support/bin/partition ${prefix} ${node} --import tsx scripts/dev/bench/${name}.ts ${args}`;
	return exitCode;
}

async function main(): Promise<number> {
	if (process.argv[2] === 'guests') return await benchmarkInLab('guests', 'guests', 'partition');
	if (process.argv[2] === 'threads')
		return await benchmarkInLab('threads', 'openstack', 'openstack');
	if (process.argv[2] === 'storm')
		return await benchmarkInNamespace('storm', process.argv.slice(3));
	if (process.argv[2] === 'cost') {
		for (const setup of ['fencing', 'fping'])
			await execa({ cwd: root, stdio: 'inherit' })`sh test/support/setup/${setup}`;
		return await benchmarkInNamespace('cost', process.argv.slice(3), withVendorList);
	}
	if (process.argv[2] === 'trouble') {
		if (process.argv.includes('--real-nova'))
			await execa({ cwd: root, stdio: 'inherit' })`sh test/support/setup/openstack`;
		return await benchmarkInNamespace('trouble', process.argv.slice(3));
	}
	if (process.argv[2] === 'year')
		return await runBundled('scripts/dev/bench/year/main.ts', process.argv.slice(3));
	if (process.argv[2] === 'drain') return (await benchmarkDrain()) ? 0 : 1;
	if (process.argv[2] === 'rack') return await runBundled('scripts/dev/bench/rack.ts', []);
	const printer = openPrinter({ isJson: false });
	if (process.argv[2] === 'reaches') return (await benchmarkReachChecks(printer)) ? 0 : 1;
	const node = join(await fetchNode(), 'bin/node');
	if (process.argv[2] === 'room') return (await benchmarkCapacity(node, printer)) ? 0 : 1;
	const isStatusOk = await benchmarkStatus(node, printer);
	if (process.argv[2] === 'status') return isStatusOk ? 0 : 1;
	const { idleCpuPercent, baselineCpuPercent, latencySeconds, baselineLatencySeconds } =
		await measureController(node, printer);
	const [latency, baselineLatency] = [median(latencySeconds), median(baselineLatencySeconds)];
	const isLatencyOk = printAndCheckLimit(
		"From Consul's catalog to Masakari, beside `confirm`",
		's',
		[
			['two minimal scripts', baselineLatency],
			['hostmonitor', latency],
		],
		1.5 * baselineLatency,
	);
	const isIdleCpuOk = printAndCheckLimit(
		"A controller's processor while nothing happens, of one core",
		'%',
		[
			['Node, started as often', baselineCpuPercent],
			['hostmonitor', idleCpuPercent],
		],
		6 * baselineCpuPercent,
	);
	const isScalingOk = await benchmarkScaling(node, printer);
	const areReachChecksOk = await benchmarkReachChecks(printer);
	const isCapacityOk = await benchmarkCapacity(node, printer);
	const results = [
		areReachChecksOk,
		isCapacityOk,
		isStatusOk,
		isLatencyOk,
		isIdleCpuOk,
		isScalingOk,
	];
	return (await benchmarkDrain()) && results.every(Boolean) ? 0 : 1;
}

runMainAndExit('bench', main);

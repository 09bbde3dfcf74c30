#!/usr/bin/env tsx
/**
 * `npm run bench`: what hostmonitor itself takes, on real Consul agents and with the Node of our packages. Each number
 * stands beside one that was measured in the same run, since machines differ. Takes ten minutes on a machine that does
 * nothing else; exits 1 if a limit is broken. `npm run bench -- status` measures only `hostmonitor status`,
 * `-- reaches` only the hosts' own checks, and `-- room` only the forecast.
 */
import { join } from 'node:path';
import { measureRoom } from '../test/harness/bench/capacity.ts';
import { measureController } from '../test/harness/bench/controller.ts';
import { measureReaches } from '../test/harness/bench/reach-checks.ts';
import { openSized } from '../test/harness/bench/size.ts';
import { openTeller, runDemo, type Teller } from '../test/harness/demo/terminal.ts';
import { fetchNode } from './lib/build/cached.ts';

const median = (numbers: readonly number[]): number =>
	numbers.toSorted((a, b) => a - b)[numbers.length >> 1] ?? Number.NaN;

type Row = readonly [what: string, value: number];

const barWidth = 30;

/** Two rows of a table, with bars. Gives whether the second one keeps its limit, if it has one. */
function report(title: string, unit: string, rows: readonly [Row, Row], most = Infinity): boolean {
	const longest = Math.max(...rows.map(([, value]) => value));
	const lines = rows.map(([what, value]) => {
		const bar = '█'.repeat(Math.max(1, Math.round((barWidth * value) / longest)));
		return `  ${what.padEnd(24)}${`${value.toFixed(2)} ${unit}`.padStart(8)}  ${bar}`;
	});
	const isKept = rows[1][1] <= most;
	const limit = `  ${isKept ? 'limit' : 'OVER ITS LIMIT OF'} ${most.toFixed(2)} ${unit}`;
	console.log(`\n${title}\n${lines.join('\n')}${most === Infinity ? '' : limit}\n`);
	return isKept;
}

const sizes = [10, 10_000] as const;
const rounds = 5;

/** Both sizes in turn: whatever else this machine does meets both. */
async function measureSizes(node: string, { tell }: Teller) {
	tell('sizes', `two clouds, of ${sizes.join(' and ')} hosts`);
	const clouds = await Promise.all([openSized(sizes[0], node), openSized(sizes[1], node)]);
	const [small, large] = clouds;
	const looks: [number[], number[]] = [[], []];
	for (let round = 1; round <= rounds; round++) {
		looks[0].push(await small.measureLook());
		looks[1].push(await large.measureLook());
		tell('size', `round ${round} of ${rounds}`);
	}
	const cycles = [await small.measureCycle(), await large.measureCycle()] as const;
	for (const { close } of clouds) await close();
	return { looks: [median(looks[0]), median(looks[1])] as const, cycles };
}

/** Gives whether `status` of a hundred times as many hosts keeps its limit. */
async function reportStatus(node: string, { tell }: Teller): Promise<boolean> {
	tell('status', 'two clouds, of 10 and 1000 hosts');
	const [small, large] = await Promise.all([openSized(10, node), openSized(1000, node)]);
	const times: [number[], number[]] = [[], []];
	for (let round = 1; round <= rounds; round++) {
		times[0].push(await small.measureStatus());
		times[1].push(await large.measureStatus());
	}
	await Promise.all([small.close(), large.close()]);
	const rows = [
		['10 hosts', median(times[0])],
		['1,000 hosts', median(times[1])],
	] as const;
	return report('Processor time of `hostmonitor status`', 's', rows, 5 * rows[0][1]);
}

/** Gives whether the hosts' own checks leave the catalog alone while nothing happens. */
async function reportReaches({ tell }: Teller): Promise<boolean> {
	tell('reaches', 'the checks of 1000 hosts');
	const { without, withChecks, checks, connections, writes } = await measureReaches();
	report("A controller's three agents while nothing happens, of one core", '%', [
		['alone', without],
		['reached by 1,000 hosts', withChecks],
	]);
	console.log(
		`  ${checks} checks, ${connections} connections a second, ${writes} writes to the catalog in a minute\n`,
	);
	return writes === 0;
}

/** Gives whether later readings of a large cloud spare Nova, and stay cheap when the cloud is full. */
async function reportRoom(node: string, { tell }: Teller): Promise<boolean> {
	const { first, later } = await measureRoom(node, () => 32_768);
	tell('room', `1,000 hosts, 20,000 VMs: ${later.said}`);
	// Few hosts take a large VM, so each death has to be played in several orders.
	const full = await measureRoom(node, (host) => (host < 6 ? 20_480 : 9216));
	tell('room', `the same, nearly full: ${full.later.said}`);
	const share = (100 * later.rows) / first.rows;
	return [
		report(
			'VMs and hypervisors that Nova has to list',
			'%',
			[
				['first reading', 100],
				['100 VMs have changed', share],
			],
			1,
		),
		report(
			'Processor time of the check `room`',
			's',
			[
				['first reading', first.seconds],
				['later reading', later.seconds],
			],
			first.seconds,
		),
		report(
			'The same of a later reading',
			's',
			[
				['a fifth is free', later.seconds],
				['nearly full', full.later.seconds],
			],
			5 * later.seconds,
		),
	].every(Boolean);
}

async function main(): Promise<number> {
	const teller = openTeller(false);
	if (process.argv[2] === 'reaches') return (await reportReaches(teller)) ? 0 : 1;
	const node = join(await fetchNode(), 'bin/node');
	if (process.argv[2] === 'room') return (await reportRoom(node, teller)) ? 0 : 1;
	const isStatusKept = await reportStatus(node, teller);
	if (process.argv[2] === 'status') return isStatusKept ? 0 : 1;
	const { rest, restOfNode, ways, minimalWays } = await measureController(node, teller);
	const [way, minimalWay] = [median(ways), median(minimalWays)];
	const isWayKept = report(
		"From Consul's catalog to Masakari, beside `confirm`",
		's',
		[
			['two minimal scripts', minimalWay],
			['hostmonitor', way],
		],
		1.5 * minimalWay,
	);
	const isRestKept = report(
		"A controller's processor while nothing happens, of one core",
		'%',
		[
			['Node, started as often', restOfNode],
			['hostmonitor', rest],
		],
		1,
	);
	const { looks, cycles } = await measureSizes(node, teller);
	const rowsOf = ([small, large]: readonly [number, number], unit = 1): [Row, Row] => [
		['10 hosts', small * unit],
		['10,000 hosts', large * unit],
	];
	report('Processor time of the look that begins each minute', 's', rowsOf(looks));
	const isSizeKept = report(
		'Processor time of a cycle while nothing has changed since',
		'ms',
		rowsOf(cycles, 1000),
		3 * cycles[0] * 1000,
	);
	const isQuiet = await reportReaches(teller);
	const isRoomKept = await reportRoom(node, teller);
	return isQuiet && isRoomKept && isStatusKept && isWayKept && isRestKept && isSizeKept ? 0 : 1;
}

runDemo('bench', main);

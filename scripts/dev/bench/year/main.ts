/**
 * Runs the simulated year for each selected row, and prints the table. `scripts/dev/bench.ts` bundles
 * this file, and documents its usage.
 */

import { parseArgs } from 'node:util';
import { defaultThreads } from '#cli/simulator/masakari-engine.ts';
import { messageOf } from '#core/base/errors.ts';
import { countText } from '#core/messages/text.ts';
import {
	assumptions,
	drawSamples,
	type FaultKind,
	faultKinds,
	hosts,
	operatorSeconds,
	type Wiring,
} from './faults.ts';
import { publish, publishedSeeds } from './published.ts';
import { type Row, rows, simulatorOf } from './rows.ts';
import { deadSwitchSeconds, type Result, shortOutageSeconds, type Tally, tally } from './tally.ts';

const [defaultWaitSeconds, defaultVms] = [180, '20'];

/** Throws for arguments that are not valid. */
function parseRequest(args: string[]) {
	const { values, positionals: names } = parseArgs({
		args,
		allowPositionals: true,
		options: {
			kinds: { type: 'boolean' },
			bond: { type: 'boolean' },
			publish: { type: 'boolean' },
			'slow-switches': { type: 'boolean' },
			wait: { type: 'string' },
			vms: { type: 'string', default: defaultVms },
		},
	});
	const unknown = names.find((name) => !rows.some((row) => row.name === name));
	if (unknown !== undefined)
		throw new Error(
			`unknown row ${unknown}. Choose from: ${rows.map(({ name }) => name).join(' ')}`,
		);
	const parseInteger = (what: string, text: string, min: number) => {
		if (Number.isSafeInteger(Number(text)) && Number(text) >= min) return Number(text);
		throw new Error(`${what} must be an integer of at least ${min}`);
	};
	const wirings: Wiring[] = values.bond ? ['bond'] : ['bond', 'cables'];
	const seeds = (process.env['SEED'] ?? '1')
		.split(',')
		.map((text) => parseInteger('SEED', text, 0));
	const isVariant =
		values['slow-switches'] || values.wait !== undefined || values.vms !== defaultVms;
	if (values.publish && (isVariant || seeds.join() !== publishedSeeds.join()))
		throw new Error(
			`--publish needs SEED=${publishedSeeds.join()}, and none of --wait, --vms and --slow-switches`,
		);
	return {
		selected: rows.filter(({ name }) => names.length === 0 || names.includes(name)),
		seeds,
		publishes: values.publish,
		wirings,
		printsKinds: values.kinds,
		restartFactor: values['slow-switches'] ? 2 : 1,
		waitSeconds: values.wait === undefined ? null : parseInteger('--wait', values.wait, 0),
		vmsPerHost: parseInteger('--vms', values.vms, 1),
	};
}
type Request = ReturnType<typeof parseRequest>;

const printCells = (cells: readonly string[]) => console.log(`| ${cells.join(' | ')} |`);

function printHeader(titles: readonly string[]): void {
	printCells(titles);
	console.log(`|${'---|'.repeat(titles.length)}`);
}

const columns: Readonly<Record<string, (figures: Tally) => string>> = {
	'VM-minutes down': ({ downMinutes }) => downMinutes.toFixed(0),
	'Running twice': ({ twiceMinutes }) => twiceMinutes.toFixed(0),
	'With two writers': ({ twoWritersMinutes }) => twoWritersMinutes.toFixed(1),
	'Needless restarts': ({ needlessRestarts }) => needlessRestarts.toFixed(1),
	'Needless reports': ({ needless }) => {
		const parts = [needless.blip, needless.link, needless.switch];
		const total = parts.reduce((sum, part) => sum + part);
		return `${total.toFixed(1)} (${parts.map((part) => part.toFixed(1)).join(' + ')})`;
	},
	'Evacuated behind a dead switch': ({ behindDeadSwitch }) => behindDeadSwitch.toFixed(1),
	'Dead hosts that waited for an operator': ({ dead, waitedForOperator, waitedAlone }) =>
		`${waitedForOperator.toFixed(1)} of ${dead.toFixed(0)} (${waitedAlone.toFixed(1)} alone)`,
	'Rebooted unreported': ({ rebootedUnreported }) => rebootedUnreported.toFixed(1),
	'Seconds to the notification: median / worst': ({ seconds }) =>
		seconds ? `${seconds.median.toFixed(0)} / ${seconds.worst.toFixed(0)}` : '-',
	Pages: ({ pages }) => pages.toFixed(1),
	'Waited without a page': ({ waitedWithoutPage }) => waitedWithoutPage.toFixed(1),
	'VMs left to the operator': ({ leftToOperator }) => leftToOperator.toFixed(1),
};

async function runRow(row: Row, request: Request): Promise<void> {
	const { seeds, vmsPerHost, restartFactor } = request;
	const waitSeconds = request.waitSeconds ?? row.waitSeconds ?? defaultWaitSeconds;
	const { threads = defaultThreads } = row;
	const simulate = await simulatorOf(row, { waitSeconds, threads, vmsPerHost });
	const runKind = async (kind: FaultKind, wiring: Wiring) => {
		const results: Result[] = [];
		for (const sample of seeds.flatMap((seed) => drawSamples(kind, wiring, seed, restartFactor))) {
			const weight = sample.weight / seeds.length;
			results.push({ sample: { ...sample, weight }, outcome: await simulate(sample) });
		}
		return results;
	};
	const year = new Map<FaultKind, Result[]>();
	for (const wiring of request.wirings) {
		const print = (name: string, results: readonly Result[] = []) => {
			const figures = Object.values(columns).map((textOf) => textOf(tally(results)));
			printCells([name, wiring, `${waitSeconds} s`, String(threads), ...figures]);
		};
		for (const kind of faultKinds) {
			if (kind.isNetworkFault || !year.has(kind)) year.set(kind, await runKind(kind, wiring));
			if (request.printsKinds) print(`${row.name}: ${kind.name}`, year.get(kind));
		}
		const results = [...year.values()].flat();
		print(row.name, results);
		if (request.publishes) publish(row.name, wiring, year);
	}
}

function printDefinitionsAndSources(): void {
	const definitions = [
		`Needless report: a running host was reported or powered off, although its link was back within ${shortOutageSeconds} s or its switch within ${deadSwitchSeconds / 60} min. In brackets: blips + link faults + switch faults.`,
		'Needless restart: such a host was powered off or blocked, or Nova moved its VMs.',
		'Behind a dead switch: a running host was reported or powered off, and its switch stayed down for longer.',
		`Waited for an operator: a dead host was not reported within ${operatorSeconds / 60} min. Alone: no other host had an outage.`,
		'Pages: critical events. masakari-monitors sends none.',
		'Waited without a page: dead hosts that waited for an operator, and that no page named.',
		'Running twice: an old copy has its disk or the tenant network, even if it is blocked in Ceph. That does not count as down.',
		"With two writers: those of these minutes in which neither a block nor Ceph's exclusive lock stops the old copy's writes.",
		`Beside every monitor, other monitoring pages as soon as a VM is down or runs twice. The operator repairs all VMs ${operatorSeconds / 60} min later. The column Pages has only hostmonitor's own.`,
		'floor: a monitor that knows the future, fences at once, and evacuates no host needlessly.',
		"upstream-60x1: a model of masakari-monitors' rule that polls every 60 s, and needs 1 sample.",
	];
	console.log(`\n${definitions.map((text) => `- ${text}`).join('\n')}\n`);
	printHeader(['Fault', 'Per year', 'Samples', 'Source']);
	for (const { name, perYear, sampleCount, source } of faultKinds)
		printCells([name, perYear.toFixed(1), String(sampleCount), source]);
	console.log(`\n${assumptions.map((text) => `- ${text}`).join('\n')}`);
}

async function main(args: string[]): Promise<number> {
	let request: Request;
	try {
		request = parseRequest(args);
	} catch (error) {
		console.error(messageOf(error));
		return 64;
	}
	const { seeds, vmsPerHost, selected } = request;
	const cloud = `${hosts.length} hosts in four racks, each with ${countText(vmsPerHost, 'VM')}`;
	console.log(`A simulated year of ${cloud}. The mean of the seeds: ${seeds.join(', ')}\n`);
	printHeader(['Rule', 'Wiring', "Masakari's wait", 'Threads', ...Object.keys(columns)]);
	for (const row of selected) await runRow(row, request);
	printDefinitionsAndSources();
	return 0;
}

process.exitCode = await main(process.argv.slice(2));

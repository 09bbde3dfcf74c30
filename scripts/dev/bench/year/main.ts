/**
 * Runs the simulated year for each selected row, and prints the table. `scripts/dev/bench.ts` bundles
 * this file, and documents its usage.
 */

import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { loadConfig } from '#core/io/config/load-config.ts';
import type { Settings } from '#core/model/settings.ts';
import {
	assumptions,
	drawSamples,
	type FaultKind,
	faultKinds,
	hosts,
	networks,
	operatorSeconds,
	type Sample,
	unpagedSeconds,
	type Wiring,
} from './faults.ts';
import { type Polling, simulateHostmonitor, simulateUpstream } from './simulate.ts';
import {
	deadSwitchSeconds,
	type Outcome,
	type Result,
	shortOutageSeconds,
	type Tally,
	tally,
} from './tally.ts';

/** `config` has the lines that a row adds to a minimal hostmonitor.yaml. */
type Row = { readonly name: string } & (
	| { readonly kind: 'upstream'; readonly polling: Polling }
	| { readonly kind: 'hostmonitor'; readonly config: readonly string[] }
);

const [fencing, confirm, startVms] = [
	'fencing: { mode: power-off }',
	'confirm: 15s',
	'start_vms: auto',
];

const rows: readonly Row[] = [
	{ name: 'upstream-60x1', kind: 'upstream', polling: { intervalSeconds: 60, sampleCount: 1 } },
	{ name: 'upstream-10x3', kind: 'upstream', polling: { intervalSeconds: 10, sampleCount: 3 } },
	{ name: 'default', kind: 'hostmonitor', config: [] },
	{ name: 'power-off', kind: 'hostmonitor', config: [fencing] },
	{
		name: 'power-off-kdump-block',
		kind: 'hostmonitor',
		config: ['fencing: { mode: power-off, kdump: true, block: storage }'],
	},
	{
		name: 'dark-racks-110s',
		kind: 'hostmonitor',
		config: [
			'fencing: { mode: power-off, kdump: true, block: storage, block_after: 10m }',
			'grace_period: 110s',
		],
	},
	{ name: 'confirm-15s', kind: 'hostmonitor', config: [confirm] },
	{ name: 'power-off-confirm-15s', kind: 'hostmonitor', config: [fencing, confirm] },
	{ name: 'start-vms', kind: 'hostmonitor', config: [startVms] },
	{ name: 'power-off-start-vms', kind: 'hostmonitor', config: [fencing, startVms] },
];

/** Loads a real configuration file, so that the rows follow the product's defaults. */
async function loadSettings(config: readonly string[]): Promise<Settings> {
	const directory = mkdtempSync(join(tmpdir(), 'hostmonitor-year-'));
	const file = join(directory, 'hostmonitor.yaml');
	const agents = networks.map((name) => `  ${name}: { http_addr: "unix:///run/${name}.sock" }`);
	try {
		const lines = ['networks:', ...agents, 'masakari: { cloud: monitor }', ...config];
		writeFileSync(file, `${lines.join('\n')}\n`);
		return (await loadConfig(file)).settings;
	} finally {
		rmSync(directory, { recursive: true });
	}
}

async function simulatorOf(row: Row): Promise<(sample: Sample) => Promise<Outcome>> {
	const settings = await loadSettings(row.kind === 'upstream' ? [] : row.config);
	if (row.kind === 'upstream') return (sample) => simulateUpstream(sample, settings, row.polling);
	return (sample) => simulateHostmonitor(sample, settings);
}

type ResultsByWiring = Readonly<Record<Wiring, readonly Result[]>>;

const printCells = (cells: readonly string[]) => console.log(`| ${cells.join(' | ')} |`);

function printHeader(titles: readonly string[]): void {
	printCells(titles);
	console.log(`|${'---|'.repeat(titles.length)}`);
}

function describeLeftVms({ leftToOperator, leftWithoutPage }: Tally): string {
	const unpaged = leftWithoutPage > 0 ? ` (${leftWithoutPage.toFixed(1)} unpaged)` : '';
	return `${leftToOperator.toFixed(1)}${unpaged}`;
}

function printFigures(name: string, results: ResultsByWiring): void {
	const [bond, cables] = [tally(results.bond), tally(results.cables)];
	const needlessCells = [bond, cables].map(({ needless }) => {
		const parts = [needless.blip, needless.link, needless.switch];
		const total = parts.reduce((sum, part) => sum + part);
		return `${total.toFixed(1)} (${parts.map((part) => part.toFixed(1)).join(' + ')})`;
	});
	const { dead, waitedForOperator, waitedAlone, rebootedUnreported, seconds } = bond;
	const rebooted =
		rebootedUnreported > 0 ? `; ${rebootedUnreported.toFixed(1)} rebooted first` : '';
	printCells([
		name,
		...needlessCells,
		`${bond.behindDeadSwitch.toFixed(1)} / ${cables.behindDeadSwitch.toFixed(1)}`,
		`${waitedForOperator.toFixed(1)} of ${dead.toFixed(0)} (${waitedAlone.toFixed(1)} alone)${rebooted}`,
		seconds ? `${seconds.median.toFixed(0)} / ${seconds.worst.toFixed(0)}` : '-',
		`${bond.pages.toFixed(0)} / ${cables.pages.toFixed(0)}`,
		bond.waitedWithoutPage.toFixed(1),
		`${bond.downMinutes.toFixed(0)} / ${cables.downMinutes.toFixed(0)}`,
		[bond, cables].map(describeLeftVms).join(' / '),
		`${bond.twiceMinutes.toFixed(0)} / ${cables.twiceMinutes.toFixed(0)}`,
	]);
}

async function runRow(row: Row, seed: number, printsKinds: boolean): Promise<void> {
	const simulate = await simulatorOf(row);
	const runKind = async (kind: FaultKind, wiring: Wiring) => {
		const results: Result[] = [];
		for (const sample of drawSamples(kind, wiring, seed))
			results.push({ sample, outcome: await simulate(sample) });
		return results;
	};
	const year: Record<Wiring, Result[]> = { bond: [], cables: [] };
	for (const kind of faultKinds) {
		const bond = await runKind(kind, 'bond');
		const cables = kind.isNetworkFault ? await runKind(kind, 'cables') : bond;
		if (printsKinds) printFigures(`${row.name}: ${kind.name}`, { bond, cables });
		year.bond.push(...bond);
		year.cables.push(...cables);
	}
	printFigures(row.name, year);
}

function printDefinitionsAndSources(): void {
	const definitions = [
		`Needless: a living host was reported or powered off, although its link was back within ${shortOutageSeconds} s or its switch within ${deadSwitchSeconds / 60} min. In brackets: blips + link faults + switch faults.`,
		'Behind a dead switch: a living host was reported or powered off, and its switch stayed down for longer.',
		`Waited for an operator: a dead host was not reported within ${operatorSeconds / 60} min. Alone: no other host had an outage.`,
		'Pages: critical events. masakari-monitors sends none.',
		'Waited without a page: dead hosts that waited for an operator, and that no page named.',
		'Down: no copy of the VM ran with both its disk and the tenant network. Run twice: it served, and a second copy had one of the two. That is not counted as down.',
		`The operator repairs all VMs ${operatorSeconds / 60} min after a page. Beside masakari-monitors, other monitoring is assumed to page as soon as a VM is down or runs twice.`,
		`Unpaged: hostmonitor sent no page in time, and the VM was repaired after ${unpagedSeconds / 60} min.`,
		"upstream-60x1: a model of masakari-monitors' rule that polls every 60 s, and needs 1 sample.",
	];
	console.log(`\n${definitions.map((text) => `- ${text}`).join('\n')}\n`);
	printHeader(['Fault', 'Per year', 'Samples', 'Source']);
	for (const { name, perYear, sampleCount, source } of faultKinds)
		printCells([name, perYear.toFixed(1), String(sampleCount), source]);
	console.log(`\n${assumptions.map((text) => `- ${text}`).join('\n')}`);
}

async function main(args: readonly string[]): Promise<number> {
	const names = args.filter((arg) => arg !== '--kinds');
	const unknown = names.find((name) => !rows.some((row) => row.name === name));
	if (unknown !== undefined) {
		console.error(`unknown row ${unknown}. Choose from: ${rows.map(({ name }) => name).join(' ')}`);
		return 64;
	}
	const seed = Number(process.env['SEED'] ?? 1);
	if (!Number.isSafeInteger(seed)) {
		console.error('SEED must be an integer');
		return 64;
	}
	console.log(`A simulated year of ${hosts.length} hosts in four racks, with seed ${seed}\n`);
	printHeader([
		'Rule',
		'Needless evacuations: one bond',
		'Three cables',
		'Evacuated behind a dead switch: bond / cables',
		'Dead hosts that waited for an operator',
		'Seconds to the notification: median / worst',
		'Pages: bond / cables',
		'Waited without a page',
		'VM-minutes down: bond / cables',
		'VMs left to the operator: bond / cables',
		'VM-minutes run twice: bond / cables',
	]);
	for (const row of rows.filter(({ name }) => names.length === 0 || names.includes(name)))
		await runRow(row, seed, args.includes('--kinds'));
	printDefinitionsAndSources();
	return 0;
}

process.exitCode = await main(process.argv.slice(2));

/**
 * `npm run bench -- trouble [--base DIST] [--real-nova] [PART…]` measures whether trouble in one place slows
 * work elsewhere. Each figure is a ratio of two measurements of the same run, and the exit code is 1 if one is
 * over its limit. The parts are `rack`, `rabbitmq`, `deadline`, `rehearse` and `status`.
 *
 * `--base` also measures another release's folder `dist`. `--real-nova` plays `rack` on the real Nova and Masakari.
 */

import { mkdirSync } from 'node:fs';
import { resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { fromRoot } from '#cli/repository.ts';
import { checkLimits } from '#core/model/time-limits.ts';
import { parseDuration } from '#core/schema/primitives.ts';
import {
	type LargeInstallation,
	startLargeInstallation,
} from '#test/support/clusters/large-installation.ts';
import { runMainAndExit } from '../demo/terminal.ts';
import { timeCheck, timeHandler } from './trouble/hanging-vhost.ts';
import { type HeldRackFigures, measureHeldRack } from './trouble/held-rack.ts';
import { startRealNova } from './trouble/real-nova.ts';
import { openSlowNova } from './trouble/slow-nova.ts';

/** `value` may be at most `limit` times `usual`. It is Infinity if the work was never done. */
interface Ratio {
	readonly what: string;
	readonly value: number;
	readonly usual: number;
	readonly limit: number;
}

function ratiosOfHeldRack(ask: HeldRackFigures, shared: HeldRackFigures): Ratio[] {
	const pairOf = (key: keyof HeldRackFigures) => ({ value: ask[key], usual: shared[key] });
	return [
		{ what: 'seconds to report a crash, ask / shared', ...pairOf('seconds'), limit: 1.2 },
		{ what: 'lists of VMs a minute, ask / shared', ...pairOf('listsPerMinute'), limit: 3 },
	];
}

/** Returns the ratios of each `dist`. Models of Nova run side by side, and the stories on the real one take turns. */
async function measureRacks(dists: readonly string[], hasRealNova: boolean): Promise<Ratio[][]> {
	if (!hasRealNova) {
		const measure = (dist: string, disks: 'ask' | 'shared') =>
			measureHeldRack(dist, disks, openSlowNova);
		return Promise.all(
			dists.map(async (dist) =>
				ratiosOfHeldRack(...(await Promise.all([measure(dist, 'ask'), measure(dist, 'shared')]))),
			),
		);
	}
	const { openApis, close } = await startRealNova();
	try {
		const ratios: Ratio[][] = [];
		for (const dist of dists) {
			const ask = await measureHeldRack(dist, 'ask', openApis);
			ratios.push(ratiosOfHeldRack(ask, await measureHeldRack(dist, 'shared', openApis)));
		}
		return ratios;
	} finally {
		await close();
	}
}

async function medianOf(count: number, measure: () => Promise<number>): Promise<number> {
	const values: number[] = [];
	while (values.length < count) values.push(await measure());
	return values.sort((a, b) => a - b)[count >> 1] ?? Number.NaN;
}

async function cpuSecondsOf(cloud: LargeInstallation, ...argv: string[]): Promise<number> {
	const { cpuSeconds, exitCode, text } = await cloud.run('scripts/hostmonitor', ...argv);
	// `status` ends with 1 or 2 for its findings.
	if ((exitCode ?? Infinity) > 2) throw new Error(text);
	return cpuSeconds;
}

const smallCloudSize = 37;

/** The parts that need only a small cloud. */
const smallParts: Readonly<Record<string, (cloud: LargeInstallation) => Promise<Ratio>>> = {
	rabbitmq: async (cloud) => {
		const measure = async (hangs: boolean) => (await timeHandler(cloud, { hangs })).goneSeconds;
		return {
			what: 'seconds to delete queues, beside a hanging vhost / usual',
			usual: await medianOf(5, () => measure(false)),
			value: await measure(true),
			limit: 2,
		};
	},
	deadline: async (cloud) => ({
		what: 'seconds of the check masakari, with a hanging vhost / its timeout',
		usual: (parseDuration(checkLimits.masakari.timeout) ?? 0) / 1000,
		value: (await timeCheck(cloud)).endSeconds,
		limit: 1,
	}),
	rehearse: async (cloud) => ({
		what: 'CPU seconds of rehearse, 3,100 hosts / 40',
		usual: await cpuSecondsOf(cloud, 'rehearse', '--hosts', '40'),
		value: await cpuSecondsOf(cloud, 'rehearse', '--hosts', '3100'),
		limit: 2,
	}),
	status: async (cloud) => {
		for (const name of ['pipeline', 'masakari']) await cloud.run(`checks/${name}`);
		// Only the agents get this variable. Without a home either, a command has no place for compiled code.
		delete cloud.env['CACHE_DIRECTORY'];
		const home = cloud.file('home');
		mkdirSync(home, 0o700);
		const [withHome, without]: [number[], number[]] = [[], []];
		for (let i = 0; i < 9; i++) {
			cloud.env['HOME'] = home;
			withHome.push(await cpuSecondsOf(cloud, 'status'));
			delete cloud.env['HOME'];
			without.push(await cpuSecondsOf(cloud, 'status'));
		}
		return {
			what: 'CPU seconds of status, with a home / without',
			value: Math.min(...withHome),
			usual: Math.min(...without),
			limit: 0.6,
		};
	},
};

function ratioText({ what, value, usual, limit }: Ratio): string {
	const text = (number: number) => (number === Infinity ? 'never' : number.toPrecision(3));
	return `${what}: ${text(value)} / ${text(usual)} = ${text(value / usual)}, limit ${limit}`;
}

async function main(): Promise<number> {
	const { values, positionals } = parseArgs({
		options: { base: { type: 'string' }, 'real-nova': { type: 'boolean', default: false } },
		allowPositionals: true,
	});
	const allParts = ['rack', ...Object.keys(smallParts)];
	const parts = positionals.length > 0 ? positionals : allParts;
	if (!parts.every((part) => allParts.includes(part))) {
		console.error(`Choose from: ${allParts.join(' ')}`);
		return 64;
	}
	const dists = [fromRoot('dist'), ...(values.base === undefined ? [] : [resolve(values.base)])];
	let exitCode = 0;
	const report = (ratio: Ratio, isBase: boolean) => {
		const isOver = !isBase && !(ratio.value <= ratio.limit * ratio.usual);
		console.log(`${isBase ? 'base' : 'this'}  ${ratioText(ratio)}${isOver ? ': OVER' : ''}`);
		if (isOver) exitCode = 1;
	};
	if (parts.includes('rack'))
		for (const [i, ratios] of (await measureRacks(dists, values['real-nova'])).entries())
			for (const ratio of ratios) report(ratio, i > 0);
	for (const measure of parts.flatMap((part) => smallParts[part] ?? []))
		for (const [i, dist] of dists.entries()) {
			const cloud = await startLargeInstallation(smallCloudSize, { dist });
			report(await measure(cloud).finally(cloud.close), i > 0);
		}
	return exitCode;
}

runMainAndExit('bench', main);

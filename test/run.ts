/** `npm test`: chooses suites from `support/suites/table.ts`, sets them up, and runs them side by side. */

import { root } from '#cli/repository.ts';
import { messageOf } from '#core/base/errors.ts';
import {
	minutesSince,
	type OnEnd,
	runSuites,
	runVisibly,
	secondsSince,
} from './support/suites/execute.ts';
import {
	formatMinutes,
	labelOf,
	readMinutes,
	recordMinutes,
	saveMinutes,
} from './support/suites/minutes.ts';
import { type Request, readRequest, usage } from './support/suites/request.ts';
import { openResults } from './support/suites/results.ts';
import { type ChosenSuite, setups } from './support/suites/suite.ts';

/** Each of these variables makes a suite test less, or something else, than its row says. */
const variations = [
	...['QUICK', 'SHARD', 'GUEST_TESTS', 'OPENSTACK_TESTS', 'LAB', 'KEEP', 'MUTANT', 'REPLAY'],
	...['SEED', 'GUEST_SEED', 'STORIES', 'SCHEDULES', 'RUNS', 'OPENSTACK', 'ENGINES', 'PATIENCE'],
	'CONSUL_BIN',
].filter((name) => process.env[name]);

const recordIfPassed: OnEnd = (suite, { hasPassed, minutes }) => {
	if (hasPassed && variations.length === 0) recordMinutes(suite, minutes);
};

/** By set-up: whether it has worked. Each is started only once, also if two callers need it. */
const startedSetups = new Map<string, Promise<boolean>>();

async function runSetup(name: string, command: string): Promise<boolean> {
	const hasWorked = (await runVisibly(command)) === 0;
	if (!hasWorked) console.error(`The set-up "${name}" failed: ${command}`);
	return hasWorked;
}

/** Installs what the suites need, and returns whether that worked. */
async function setUp(chosen: readonly ChosenSuite[]): Promise<boolean> {
	const needed = new Set<string>(chosen.flatMap(({ setup }) => setup));
	for (const [name, command] of Object.entries(setups)) {
		if (!needed.has(name)) continue;
		if (!startedSetups.has(name)) startedSetups.set(name, runSetup(name, command));
		if (!(await startedSetups.get(name))) return false;
	}
	return true;
}

/**
 * The suites that compute run first. Meanwhile the linters are installed and run, and the real programs
 * are installed, because much of a set-up is waiting for downloads. The suites that depend on timing come
 * last, and have the machine to themselves. They are left out if a linter has failed.
 */
async function runAll(chosen: readonly ChosenSuite[], onEnd = recordIfPassed): Promise<number> {
	const startMs = performance.now();
	const linters = chosen.filter(({ name }) => name.startsWith('lint'));
	const computing = chosen.filter(
		(suite) => suite.kind === 'computing' && !linters.includes(suite),
	);
	const realTime = chosen.filter(({ kind }) => kind === 'real-time');
	const lint = async () =>
		(await setUp(linters)) && (await runSuites(linters, startMs, onEnd)).length === 0;
	console.log(`Suites: ${chosen.map(({ name }) => name).join(', ') || 'none'}`);
	const linting = lint();
	if (!(await setUp(computing))) return 1;
	const [failed, isSetUp, isLinted] = await Promise.all([
		runSuites(computing, startMs, onEnd),
		setUp(realTime),
		linting,
	]);
	if (!isSetUp || !isLinted) return 1;
	failed.push(...(await runSuites(realTime, startMs, onEnd)));
	console.log(`The suites and their set-up took ${secondsSince(startMs)}.`);
	if (failed.length > 0) console.log(`Failed: ${failed.map(({ name }) => name).join(', ')}`);
	console.log(`suites: ${chosen.length - failed.length} passed, ${failed.length} failed`);
	return failed.length > 0 ? 1 : 0;
}

/** Runs `--release` or `--all`, which pass only if all their suites have passed on the same code. */
async function runWithResults({ chosen, release, resume = false }: Request): Promise<number> {
	const results = await openResults(root, release ? 'release' : 'all', resume);
	const obstacles = [
		...variations.map((name) => `Unset ${name}: it changes what the suites test.`),
		...(!results.code.isCommitted
			? ['The gate tests one commit. Commit or remove the changes that `git status` shows.']
			: []),
	];
	if (release && obstacles.length > 0) {
		console.error(obstacles.join('\n'));
		return 64;
	}
	const isOpen = (suite: ChosenSuite) => !results.hasPassed(suite);
	await runAll(chosen.filter(isOpen), async (suite, ending) => {
		await recordIfPassed(suite, ending);
		await results.add(suite, ending);
	});
	const openCount = chosen.filter(isOpen).length;
	console.log(`\n${results.table(chosen)}\n`);
	console.log(
		openCount === 0
			? `All ${chosen.length} suites have passed.`
			: `${openCount} of ${chosen.length} suites have not passed. --resume runs only those.`,
	);
	return openCount === 0 ? 0 : 1;
}

/** Runs one suite with its output in the terminal. */
async function runAlone(suite: ChosenSuite, args: readonly string[]): Promise<number> {
	if (!(await setUp([suite]))) return 1;
	const startMs = performance.now();
	const exitCode = await runVisibly(suite.command, args);
	const ending = { hasPassed: exitCode === 0, minutes: minutesSince(startMs) };
	if (args.length === 0) await recordIfPassed(suite, ending);
	return exitCode;
}

function listOf(chosen: readonly ChosenSuite[]): string {
	const minutes = readMinutes();
	const rows = chosen.map((suite) => {
		const { tier, part, isPart, proves } = suite;
		const tierText = part && !isPart ? `${part.wholeIn}, part in ${tier}` : tier;
		return [labelOf(suite), tierText, formatMinutes(minutes, labelOf(suite)), proves];
	});
	return [['SUITE', 'TIER', 'MINUTES', 'PROVES'], ...rows]
		.map(
			([label = '', tier = '', figure = '', proves]) =>
				`${label.padEnd(35)}${tier.padEnd(24)}${figure.padStart(7)}  ${proves}`,
		)
		.join('\n');
}

async function main(): Promise<number> {
	const request = await readRequest(process.argv.slice(2)).catch((error: unknown) => {
		console.error(`${messageOf(error)}\n\n${usage}`);
	});
	if (!request) return 64;
	const { chosen, args, ci, release, night, all } = request;
	if (request['save-minutes']) {
		saveMinutes();
		return 0;
	}
	if (request.list) {
		console.log(request.json ? JSON.stringify(chosen.map(({ name }) => name)) : listOf(chosen));
		return 0;
	}
	// A run that stands for a whole tier must not pass by skipping OpenStack.
	if (ci || release || night || all) process.env['HOSTMONITOR_REQUIRE_OPENSTACK'] = '1';
	if (release || all) return runWithResults(request);
	const [only] = chosen;
	if (!only || chosen.length > 1 || (only.shards && args.length === 0)) return runAll(chosen);
	return runAlone(only, args);
}

process.exitCode = await main();

/** `npm test`: chooses suites from `support/suites/table.ts`, sets them up, and runs them side by side. */

import { parseArgs } from 'node:util';
import { execa } from 'execa';
import { root } from '#cli/repository.ts';
import { messageOf } from '#core/base/errors.ts';
import { type ChosenSuite, runSuites, runVisibly, secondsSince } from './support/suites/execute.ts';
import { openPassedSuites } from './support/suites/passed.ts';
import { suitesCovering, suitesNamed, suitesUpTo } from './support/suites/select.ts';
import { type Suite, setups, type Tier } from './support/suites/suite.ts';
import { suites } from './support/suites/table.ts';

const usage = `usage: npm test -- [SUITE… | --changed REF | --ci | --all [--resume]] [--list [--json]] [-- ARGUMENT…]

  SUITE…         these suites, in full; by default the fast ones, which need no root
  --changed REF  the suites of CI that cover what differs from the git revision REF
  --ci [SUITE…]  what .ci/run runs on every commit, or only these of its suites
  --all          every suite, in full
  --resume       with --all: leave out those that an earlier --all has passed on the same code
  --list         print the suites instead of running them; alone, it prints all
  -- ARGUMENT…   passed on to the suite, if only one is chosen`;

async function changedFiles(ref: string): Promise<string[]> {
	const git = async (...args: string[]) =>
		(await execa('git', args, { cwd: root, timeout: 60_000 })).stdout.split('\0').filter(Boolean);
	return [
		...(await git('diff', '-z', '--name-only', '--no-renames', '--end-of-options', ref, '--')),
		...(await git('ls-files', '-z', '--others', '--exclude-standard')),
	];
}

/** The nightly suites are only named, because they can take hours. */
async function suitesForChangesSince(ref: string): Promise<string[]> {
	const covering = suitesCovering(await changedFiles(ref));
	const nightly = covering.filter((name) => suites[name]?.tier === 'nightly');
	const partial = covering.filter((name) => suites[name]?.commandInCi);
	if (partial.length > 0)
		console.error(`CI has only a part of these. For the rest: npm test -- ${partial.join(' ')}`);
	if (nightly.length > 0)
		console.error(`The change also touches nightly suites: npm test -- ${nightly.join(' ')}`);
	return covering.filter((name) => !nightly.includes(name));
}

/** Returns a suite as a run of this tier has it. In its own tier, a suite skips its slow tests. */
function asRunIn(tier: Tier, name: string, suite: Suite): ChosenSuite {
	const command = (tier === 'ci' && suite.commandInCi) || suite.command;
	const isQuick = tier === suite.tier && tier !== 'nightly';
	return { ...suite, name, command, env: isQuick ? { QUICK: '1' } : {} };
}

/** Throws if the arguments are not as `usage` says. */
async function readRequest(argv: readonly string[]) {
	const end = argv.includes('--') ? argv.indexOf('--') : argv.length;
	const flag = { type: 'boolean' } as const;
	const { values, positionals } = parseArgs({
		args: argv.slice(0, end),
		allowPositionals: true,
		options: {
			changed: { type: 'string' },
			ci: flag,
			all: flag,
			resume: flag,
			list: flag,
			json: flag,
		},
	});
	const unknown = positionals.find((name) => suitesNamed(name).length === 0);
	if (unknown !== undefined) throw new Error(`there is no suite "${unknown}": see --list`);
	const selections = [
		...(positionals.length > 0 ? [positionals.flatMap(suitesNamed)] : []),
		...(values.changed === undefined ? [] : [await suitesForChangesSince(values.changed)]),
		...(values.ci && positionals.length === 0 ? [suitesUpTo('ci')] : []),
		...(values.all ? [suitesUpTo('nightly')] : []),
	];
	if (selections.length > 1) throw new Error('choose the suites in only one way');
	if (values.resume && !values.all) throw new Error('--resume needs --all');
	const [names = suitesUpTo(values.list ? 'nightly' : 'default')] = selections;
	const isAsInCi = values.ci || values.changed !== undefined;
	const tier = isAsInCi ? 'ci' : selections.length > 0 ? 'nightly' : 'default';
	const chosen = Object.entries(suites)
		.filter(([name]) => names.includes(name))
		.map(([name, suite]) => asRunIn(tier, name, suite));
	const args = argv.slice(end + 1);
	if (args.length > 0 && chosen.length !== 1) throw new Error('arguments need exactly one suite');
	return { ...values, chosen, args };
}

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
async function runAll(
	chosen: readonly ChosenSuite[],
	onPass = (_name: string) => {},
): Promise<number> {
	const startMs = performance.now();
	const linters = chosen.filter(({ name }) => name === 'lint');
	const computing = chosen.filter(({ kind, name }) => kind === 'computing' && name !== 'lint');
	const realTime = chosen.filter(({ kind }) => kind === 'real-time');
	const lint = async () =>
		(await setUp(linters)) && (await runSuites(linters, startMs, onPass)).length === 0;
	console.log(`Suites: ${chosen.map(({ name }) => name).join(', ') || 'none'}`);
	const linting = lint();
	if (!(await setUp(computing))) return 1;
	const [failed, isSetUp, isLinted] = await Promise.all([
		runSuites(computing, startMs, onPass),
		setUp(realTime),
		linting,
	]);
	if (!isSetUp || !isLinted) return 1;
	failed.push(...(await runSuites(realTime, startMs, onPass)));
	console.log(`The suites and their set-up took ${secondsSince(startMs)}.`);
	if (failed.length > 0) console.log(`Failed: ${failed.map(({ name }) => name).join(', ')}`);
	console.log(`suites: ${chosen.length - failed.length} passed, ${failed.length} failed`);
	return failed.length > 0 ? 1 : 0;
}

async function main(): Promise<number> {
	const request = await readRequest(process.argv.slice(2)).catch((error: unknown) => {
		console.error(`${messageOf(error)}\n\n${usage}`);
	});
	if (!request) return 64;
	const { chosen, args } = request;
	if (request.list) {
		const lines = chosen.map(
			({ name, tier, commandInCi, proves }) =>
				name.padEnd(36) + `${tier}${commandInCi ? ' (part)' : ''}`.padEnd(11) + proves,
		);
		console.log(request.json ? JSON.stringify(chosen.map(({ name }) => name)) : lines.join('\n'));
		return 0;
	}
	// A run that stands for a whole tier must not pass by skipping OpenStack.
	if (request.ci || request.all) process.env['HOSTMONITOR_REQUIRE_OPENSTACK'] = '1';
	if (request.all) {
		const passed = await openPassedSuites(root);
		return runAll(
			chosen.filter(({ name }) => !(request.resume && passed.has(name))),
			passed.add,
		);
	}
	const [only] = chosen;
	if (!only || chosen.length > 1 || (only.shards && args.length === 0)) return runAll(chosen);
	return (await setUp(chosen)) ? runVisibly(only.command, args, only.env) : 1;
}

process.exitCode = await main();

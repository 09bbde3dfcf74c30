/** `npm test`: chooses suites from `support/suites/table.ts`, sets them up, and runs them side by side. */

import { mkdirSync, readFileSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { execa } from 'execa';
import { root } from '#cli/repository.ts';
import { messageOf } from '#core/base/errors.ts';
import { runSideBySide } from './support/suites/schedule.ts';
import { suitesCovering, suitesNamed, suitesUpTo } from './support/suites/select.ts';
import { type Suite, setups } from './support/suites/suite.ts';
import { suites } from './support/suites/table.ts';

const usage = `usage: npm test -- [SUITE… | --changed REF | --ci | --all] [--list [--json]] [-- ARGUMENT…]

  SUITE…         these suites; by default the fast ones, which need no root
  --changed REF  the suites of CI that cover what differs from the git revision REF
  --ci           what .ci/run runs on every commit
  --all          every suite, in full
  --list         print the suites instead of running them; alone, it prints all
  -- ARGUMENT…   passed on to the suite, if only one is chosen`;

const logs = join(root, '.cache/logs');
/** How many lines of a failed suite's log are printed. */
const shownLines = 200;

type ChosenSuite = Suite & { readonly name: string };

async function changedFiles(ref: string): Promise<string[]> {
	const git = async (...args: string[]) =>
		(await execa('git', args, { cwd: root, timeout: 60_000 })).stdout.split('\0').filter(Boolean);
	return [
		...(await git('diff', '-z', '--name-only', '--no-renames', '--end-of-options', ref, '--')),
		...(await git('ls-files', '-z', '--others', '--exclude-standard')),
	];
}

/** The nightly tier is left out: nearly any change would select hours of it. */
async function suitesForChangesSince(ref: string): Promise<string[]> {
	const covering = suitesCovering(await changedFiles(ref));
	return suitesUpTo('ci').filter((name) => covering.includes(name));
}

/** Throws if the arguments are not as `usage` says. */
async function readRequest(argv: readonly string[]) {
	const end = argv.includes('--') ? argv.indexOf('--') : argv.length;
	const flag = { type: 'boolean' } as const;
	const { values, positionals } = parseArgs({
		args: argv.slice(0, end),
		allowPositionals: true,
		options: { changed: { type: 'string' }, ci: flag, all: flag, list: flag, json: flag },
	});
	const unknown = positionals.find((name) => suitesNamed(name).length === 0);
	if (unknown !== undefined) throw new Error(`there is no suite "${unknown}": see --list`);
	const selections = [
		...(positionals.length > 0 ? [positionals.flatMap(suitesNamed)] : []),
		...(values.changed === undefined ? [] : [await suitesForChangesSince(values.changed)]),
		...(values.ci ? [suitesUpTo('ci')] : []),
		...(values.all ? [suitesUpTo('nightly')] : []),
	];
	if (selections.length > 1) throw new Error('choose the suites in only one way');
	const [names = suitesUpTo(values.list ? 'nightly' : 'default')] = selections;
	const chosen = Object.entries(suites)
		.filter(([name]) => names.includes(name))
		.map(([name, suite]): ChosenSuite => {
			const command = (values.ci && suite.commandInCi) || suite.command;
			return { ...suite, name, command };
		});
	const args = argv.slice(end + 1);
	if (args.length > 0 && chosen.length !== 1) throw new Error('arguments need exactly one suite');
	return { ...values, chosen, args };
}

/** Runs a shell command in the foreground, and returns its exit code. */
async function runVisibly(command: string, args: readonly string[] = []): Promise<number> {
	const options = { cwd: root, stdio: 'inherit', reject: false } as const;
	return (await execa('sh', ['-c', `${command} "$@"`, 'sh', ...args], options)).exitCode ?? 1;
}

const secondsSince = (startMs: number) => `${((performance.now() - startMs) / 1000).toFixed(0)} s`;

/** Adds up the output of the shell's `times`, such as `1m2.5s 0m0.3s`. */
const cpuSecondsIn = (times: string): number =>
	[...times.matchAll(/(\d+)m([\d.]+)s/g)].reduce(
		(sum, [, minutes, seconds]) => sum + 60 * Number(minutes) + Number(seconds),
		0,
	);

/** Runs a suite with its output in a log, and prints one line. Returns whether it passed. */
async function runLogged({ name, command, cores }: ChosenSuite): Promise<boolean> {
	const startMs = performance.now();
	const log = join(logs, `${name.replace('/', '-')}.log`);
	const niceness = cores === 'spare' ? '15' : '0';
	const { failed, stdout: times } = await execa(
		'nice',
		[
			'-n',
			niceness,
			'sh',
			'-c',
			`${command} >"$1" 2>&1; status=$?; times; exit $status`,
			'sh',
			log,
		],
		{ cwd: root, env: { NO_COLOR: '1' }, stdin: 'ignore', reject: false },
	);
	const output = readFileSync(log, 'utf8');
	if (failed) {
		const failures = output.split('failing tests:\n').at(-1) ?? output;
		console.log(`\n${failures.split('\n').slice(-shownLines).join('\n')}\nThe whole log: ${log}`);
	}
	const tests = /^\S+ pass (\d+)$/m.exec(output)?.[1];
	const count = tests === undefined ? '' : `, ${tests} tests`;
	const cpu = `${cpuSecondsIn(times).toFixed(0)} s of CPU`;
	console.log(`${failed ? '✖' : '✔'} ${name}: ${secondsSince(startMs)}, ${cpu}${count}`);
	return !failed;
}

async function runAll(chosen: readonly ChosenSuite[]): Promise<number> {
	const startMs = performance.now();
	const failed: string[] = [];
	mkdirSync(logs, { recursive: true });
	await runSideBySide(chosen, availableParallelism(), async (suite) => {
		if (!(await runLogged(suite))) failed.push(suite.name);
	});
	console.log(`The suites took ${secondsSince(startMs)}.`);
	if (failed.length > 0) console.log(`Failed: ${failed.join(', ')}`);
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
		const lines = chosen.map(({ name, tier, proves }) => name.padEnd(36) + tier.padEnd(9) + proves);
		console.log(request.json ? JSON.stringify(chosen.map(({ name }) => name)) : lines.join('\n'));
		return 0;
	}
	// A run that stands for a whole tier must not pass by skipping OpenStack.
	if (request.ci || request.all) process.env['HOSTMONITOR_REQUIRE_OPENSTACK'] = '1';
	const needed = new Set<string>(chosen.flatMap(({ setup }) => setup));
	for (const [name, command] of Object.entries(setups)) {
		if (!needed.has(name) || (await runVisibly(command)) === 0) continue;
		console.error(`The set-up "${name}" failed, so no suite was run: ${command}`);
		return 1;
	}
	const [only] = chosen;
	return only && chosen.length === 1 ? runVisibly(only.command, args) : runAll(chosen);
}

process.exitCode = await main();

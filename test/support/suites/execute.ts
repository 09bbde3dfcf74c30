/** Runs suites as shell commands, and prints their progress and their results. */

import { existsSync, mkdirSync, readFileSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { join } from 'node:path';
import { execa } from 'execa';
import { root } from '#cli/repository.ts';
import { runSideBySide } from './schedule.ts';
import type { ChosenSuite } from './suite.ts';

/** How a suite has ended. Its shards run side by side, so its minutes are those of the slowest. */
export interface Ending {
	readonly hasPassed: boolean;
	readonly minutes: number;
}

export type OnEnd = (suite: ChosenSuite, ending: Ending) => void | Promise<void>;

const logs = join(root, '.cache/logs');
/** How many lines of a failed suite's log are printed. */
const shownLines = 200;
/** A terminal has one line of progress, which is rewritten. A pipe gets a new one each time. */
const [clearLine, progressMs] = process.stdout.isTTY ? ['\r\x1b[K', 1000] : ['', 20_000];

const logOf = (name: string) => join(logs, `${name.replace(/[/ ]/g, '-')}.log`);
const readLog = (name: string) =>
	existsSync(logOf(name)) ? readFileSync(logOf(name), 'utf8') : '';

export const minutesSince = (startMs: number) => (performance.now() - startMs) / 60_000;

export const secondsSince = (startMs: number) =>
	`${((performance.now() - startMs) / 1000).toFixed(0)} s`;

/** Runs a shell command in the foreground, and returns its exit code. */
export async function runVisibly(command: string, args: readonly string[] = []) {
	const options = { cwd: root, stdio: 'inherit', reject: false } as const;
	return (await execa('sh', ['-c', `${command} "$@"`, 'sh', ...args], options)).exitCode ?? 1;
}

/** Adds up the output of the shell's `times`, such as `1m2.5s 0m0.3s`. */
const cpuSecondsIn = (times: string): number =>
	[...times.matchAll(/(\d+)m([\d.]+)s/g)].reduce(
		(sum, [, minutes, seconds]) => sum + 60 * Number(minutes) + Number(seconds),
		0,
	);

/** Runs a suite with its output in a log, and prints one line. Returns whether it passed. */
async function runLogged({ name, command, env }: ChosenSuite): Promise<boolean> {
	const startMs = performance.now();
	const { failed, stdout: times } = await execa(
		'sh',
		['-c', `(${command}) >"$1" 2>&1; status=$?; times; exit $status`, 'sh', logOf(name)],
		{ cwd: root, env: { ...env, NO_COLOR: '1' }, stdin: 'ignore', reject: false },
	);
	const output = readLog(name);
	if (failed) {
		const failures = (output.split('failing tests:\n').at(-1) ?? output).split('\n');
		console.log(`\n${failures.slice(-shownLines).join('\n')}\nThe whole log: ${logOf(name)}`);
	}
	const counts = [...output.matchAll(/^\S+ (pass|skipped) ([1-9]\d*)$/gm)].map(
		([, outcome, count]) => `${count} ${outcome === 'pass' ? 'tests' : outcome}`,
	);
	const figures = [secondsSince(startMs), `${cpuSecondsIn(times).toFixed(0)} s of CPU`, ...counts];
	console.log(`${clearLine}${failed ? '✖' : '✔'} ${name}: ${figures.join(', ')}`);
	return !failed;
}

function printProgress(running: Iterable<string>, startMs: number): void {
	const states = [...running].map((name) => {
		const done = readLog(name).match(/^ *[✔✖] /gm)?.length;
		return done ? `${name} (${done} done)` : name;
	});
	const line = `  ${secondsSince(startMs)}: running ${states.join(', ')}`;
	if (clearLine) process.stdout.write(clearLine + line.slice(0, process.stdout.columns - 1));
	else console.log(line);
}

function shardsOf(suite: ChosenSuite): ChosenSuite[] {
	const { shards, name, env } = suite;
	if (shards === undefined) return [suite];
	return Array.from({ length: shards }, (_, i) => {
		const SHARD = `${i + 1}/${shards}`;
		return { ...suite, name: `${name} ${SHARD}`, env: { ...env, SHARD } };
	});
}

/** Runs the suites side by side, and returns those that failed. */
export async function runSuites(
	chosen: readonly ChosenSuite[],
	startMs: number,
	onEnd: OnEnd = () => {},
): Promise<ChosenSuite[]> {
	const [running, failed] = [new Set<string>(), new Set<ChosenSuite>()];
	const jobs = chosen.flatMap((suite) => shardsOf(suite).map((shard) => ({ ...shard, suite })));
	const minutesByJob = new Map<ChosenSuite, number>();
	mkdirSync(logs, { recursive: true });
	const timer = setInterval(printProgress, progressMs, running, startMs);
	await runSideBySide(jobs, availableParallelism(), async (job) => {
		const jobStartMs = performance.now();
		running.add(job.name);
		if (!(await runLogged(job))) failed.add(job.suite);
		running.delete(job.name);
		minutesByJob.set(job, minutesSince(jobStartMs));
		const shards = jobs.filter(({ suite }) => suite === job.suite);
		const minutes = shards.flatMap((shard) => minutesByJob.get(shard) ?? []);
		if (minutes.length < shards.length) return;
		await onEnd(job.suite, { hasPassed: !failed.has(job.suite), minutes: Math.max(...minutes) });
	});
	clearInterval(timer);
	return [...failed];
}

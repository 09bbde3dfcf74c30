#!/usr/bin/env tsx
/**
 * Fault injection on real Consul: `npm test -- nemesis -- --rounds 30 --seed N`. In each round
 * hosts die, while controllers, agents and Masakari suffer faults that the seed selects. Each round
 * must end with exactly the expected notifications. Prints one line per round, and the command that
 * repeats a failed one.
 */

import { parseArgs } from 'node:util';
import { stoppedPostTimes } from '#test/support/clusters/notifications.ts';
import { startAudit } from './notification-audit.ts';
import { chooseRound, describeRound, type Round } from './rounds.ts';
import { roundOptions, runRound, startNemesisCloud } from './run-round.ts';

const usage = `usage: npm test -- nemesis -- [--rounds N] [--seed N] [--round K]

  --rounds N  how many, default 30
  --seed N    what goes wrong when, default 1
  --round K   only this round of the seed`;

/** The seed, and the numbers of the rounds to run. */
interface RunOptions {
	readonly seed: number;
	readonly roundNumbers: readonly number[];
}

/** Parses the arguments. Returns null if they are invalid. */
function parseRunOptions(argv: readonly string[]): RunOptions | null {
	const isValidNumber = (text: string | undefined, min: number) =>
		text === undefined || (/^\d{1,9}$/.test(text) && Number(text) >= min);
	const stringOption = { type: 'string' } as const;
	try {
		const options = { rounds: stringOption, seed: stringOption, round: stringOption };
		const { rounds, seed, round } = parseArgs({ args: [...argv], options }).values;
		if (!isValidNumber(rounds, 1) || !isValidNumber(seed, 0) || !isValidNumber(round, 1))
			return null;
		if (rounds !== undefined && round !== undefined) return null;
		const all = Array.from({ length: Number(rounds ?? 30) }, (_, i) => i + 1);
		return {
			seed: Number(seed ?? 1),
			roundNumbers: round === undefined ? all : [Number(round)],
		};
	} catch {
		return null;
	}
}

/** Formats an error with all of its causes. */
function formatError(error: unknown): string {
	if (!(error instanceof Error)) return String(error);
	return `${error.stack}${error.cause === undefined ? '' : `\ncaused by ${formatError(error.cause)}`}`;
}

async function runRounds({ seed, roundNumbers }: RunOptions): Promise<boolean> {
	const startedAt = performance.now();
	const secondsSince = (ms: number) => ((performance.now() - ms) / 1000).toFixed(1);
	console.log(`seed ${seed}, ${roundNumbers.length} rounds`);
	const cloud = await startNemesisCloud();
	const audit = startAudit(cloud);
	const rounds = roundNumbers.map((number): Round => chooseRound(seed, number, roundOptions));
	let passed = 0;
	for (const round of rounds) {
		process.stdout.write(`round ${round.number}: ${describeRound(round)}`);
		const roundStartedAt = performance.now();
		const failed = await runRound(cloud, round, audit).then(
			() => null,
			(error: unknown) => formatError(error),
		);
		console.log(
			`: ${failed === null ? 'passed' : 'FAILED'} after ${secondsSince(roundStartedAt)} s`,
		);
		if (failed !== null) {
			console.error(failed);
			for (const { host } of round.deaths)
				console.error(host, stoppedPostTimes(cloud.masakari, host));
			const repeatCommand = `npm test -- nemesis -- --seed ${seed} --round ${round.number}`;
			console.error(`seed ${seed}, round ${round.number} failed; repeat it with: ${repeatCommand}`);
			break;
		}
		passed += 1;
	}
	await cloud.close();
	const failed = passed < rounds.length ? 1 : 0;
	const notRun = rounds.length - passed - failed;
	const notRunText = notRun > 0 ? `, ${notRun} not run` : '';
	console.log(`seed ${seed}, ${secondsSince(startedAt)} s in all`);
	console.log(`${passed} passed, ${failed} failed${notRunText}`);
	return failed === 0;
}

const runOptions = parseRunOptions(process.argv.slice(2));
if (runOptions === null) {
	console.error(usage);
	process.exit(64);
}
runRounds(runOptions).then(
	// Exits explicitly, because the pending waits of a failed round would keep the process alive.
	(hasPassed) => process.exit(hasPassed ? 0 : 1),
	(error: unknown) => {
		console.error(`nemesis: ${formatError(error)}`);
		process.exit(1);
	},
);

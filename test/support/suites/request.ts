/** The command line of `npm test`: which suites it asks for, and what to do with them. */

import { parseArgs } from 'node:util';
import { readCoverage, readFilesChangedSince } from './changed.ts';
import { nights } from './nights.ts';
import { asRunIn, slowSuites, suitesNamed, suitesUpTo } from './select.ts';
import type { Tier } from './suite.ts';

export const usage = `usage: npm test -- [SUITE… | --quick | --changed REF | --ci | --release | --night DAY | --all] [OPTION…] [-- ARGUMENT…]

  SUITE…          these suites, whole; by default the fast ones, which need no root
  --quick         a verdict in three minutes: lint, types, and a part of the unit tests and kept stories
  --changed REF   the suites up to the tier \`changed\` that cover what differs from the git revision REF
  --ci [SUITE…]   what .ci/run runs on every commit, or only these of its suites
  --release       the gate that a commit must pass to be released
  --night DAY     the slow suites whose turn it is on this day of the week, whole
  --all           every suite, whole

  --resume        with --release or --all: leave out the suites that have passed on the same code
  --list          print the suites with their minutes instead of running them; alone, it prints all
  --json          with --list: print only their names, as JSON
  --save-minutes  write the minutes that were measured in this checkout to minutes.json
  -- ARGUMENT…    passed on to the suite, if only one is chosen`;

const [text, flag] = [{ type: 'string' }, { type: 'boolean' }] as const;
const options = {
	...{ quick: flag, changed: text, ci: flag, release: flag, night: text, all: flag },
	...{ resume: flag, list: flag, json: flag, 'save-minutes': flag },
};

/** The slow suites are only named, because they can take hours. */
async function readChangedSuites(ref: string): Promise<string[]> {
	const covering = readCoverage()(await readFilesChangedSince(ref));
	const slow = covering.filter((name) => slowSuites.includes(name));
	if (slow.length > 0)
		console.error(`CI runs these only in part, or not at all: npm test -- ${slow.join(' ')}`);
	return covering.filter((name) => suitesUpTo('changed').includes(name));
}

function parseNight(day: string): readonly string[] {
	const found = Object.entries(nights).find(([name]) => name === day.toLowerCase());
	if (!found) throw new Error(`--night ${day}: expected one of ${Object.keys(nights).join(', ')}`);
	return found[1];
}

function parseSuiteName(name: string): string[] {
	const found = suitesNamed(name);
	if (found.length === 0) throw new Error(`there is no suite "${name}": see --list`);
	return found;
}

export type Request = Awaited<ReturnType<typeof readRequest>>;

/** Throws if the arguments are not as `usage` says. */
export async function readRequest(argv: readonly string[]) {
	const end = argv.includes('--') ? argv.indexOf('--') : argv.length;
	const { values, positionals } = parseArgs({
		args: argv.slice(0, end),
		allowPositionals: true,
		options,
	});
	const selections: [Tier, readonly string[]][] = [];
	const { quick, changed, ci, release, night, all } = values;
	if (positionals.length > 0)
		selections.push([ci ? 'ci' : 'weekly', positionals.flatMap(parseSuiteName)]);
	else if (ci) selections.push(['ci', suitesUpTo('ci')]);
	if (quick) selections.push(['quick', suitesUpTo('quick')]);
	if (changed !== undefined) selections.push(['changed', await readChangedSuites(changed)]);
	if (release) selections.push(['release', suitesUpTo('release')]);
	if (night !== undefined) selections.push(['weekly', parseNight(night)]);
	if (all) selections.push(['weekly', suitesUpTo('weekly')]);
	if (selections.length > 1) throw new Error('choose the suites in only one way');
	if (values.resume && !release && !all) throw new Error('--resume needs --release or --all');
	const defaultTier = values.list ? 'weekly' : 'default';
	const [tier, names] = selections[0] ?? [defaultTier, suitesUpTo(defaultTier)];
	const [chosen, args] = [asRunIn(tier, names), argv.slice(end + 1)];
	if (args.length > 0 && chosen.length !== 1) throw new Error('arguments need exactly one suite');
	return { ...values, chosen, args };
}

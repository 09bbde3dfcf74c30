/**
 * `npm run search` bundles `search.ts`, which then runs much faster. `usage.ts` has the options.
 * `MUTANT=NAME` first breaks the product as that row of `mutations/mutants.yaml` says.
 */

import { mutate, readMutants } from '#test/mutations/table.ts';
import { readSources } from '#test/support/repository.ts';
import { runBundled } from '#test/support/simulator/bundle.ts';
import { usage } from './usage.ts';

function changedFileOf(name: string) {
	const mutant = readMutants().find((row) => row.name === name);
	if (!mutant) throw new Error(`no mutant is called ${name}`);
	return mutate(mutant, readSources());
}

if (process.argv.some((argument) => argument === '--help' || argument === '-h')) {
	console.log(usage);
	process.exit();
}

const { MUTANT } = process.env;
const changed = MUTANT ? changedFileOf(MUTANT) : undefined;
process.exitCode = await runBundled(
	process.argv.includes('--choose-quick')
		? 'test/simulated/search/choose-quick.ts'
		: 'test/simulated/search/search.ts',
	process.argv.slice(2),
	changed,
);

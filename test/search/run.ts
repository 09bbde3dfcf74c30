/**
 * `npm run search` bundles `search.ts`, which then runs much faster. Its header has the options.
 * `MUTANT=NAME` first breaks the product as that row of `mutations/mutants.yaml` says.
 */

import { readSources } from '../fixtures/repository.ts';
import { runBundled } from '../fixtures/simulator/bundle.ts';
import { mutate, readMutants } from '../mutations/table.ts';

function changedFileOf(name: string) {
	const mutant = readMutants().find((row) => row.name === name);
	if (!mutant) throw new Error(`no mutant is called ${name}`);
	return mutate(mutant, readSources());
}

const { MUTANT } = process.env;
const changed = MUTANT ? changedFileOf(MUTANT) : undefined;
process.exitCode = await runBundled('search/search.ts', process.argv.slice(2), changed);

#!/usr/bin/env tsx
/**
 * `npm run test:defenceless`: plays the attacks of `attacks/attacks.test.ts` where nothing stops them. Each patch below
 * test/mutations that names an attack is applied to one copy of the tree. Every attack has to succeed there, so that
 * its test fails by an assertion. A test that stays green proves nothing.
 */
import { execa } from 'execa';
import { applyPatch, loadMutants, type Mutant, runTests, withCopy } from '../mutations/mutants.ts';
import { consulBinary } from '../stand/consul/agent.ts';

const file = 'test/attacks/attacks.test.ts';
const timeoutMs = 600_000;
/** What is only named by a check, since nothing of ours stops it. */
const unstoppable = /which nothing stops/;

/** How the tests end on a copy of the tree that all of these are taken out of. */
const playWithout = (defences: readonly Mutant[]) =>
	withCopy(async (dir) => {
		for (const { name, patch } of defences) {
			const refused = await applyPatch(dir, patch);
			if (refused) throw new Error(`${name}: its patch does not apply any more: ${refused}`);
		}
		await execa(process.execPath, ['--import', 'tsx', 'scripts/build.ts'], { cwd: dir });
		// The copy has none of its own, and much that is waited for will never come.
		Object.assign(process.env, { CONSUL_BIN: consulBinary(), PATIENCE: '45' });
		return runTests(dir, file, [], timeoutMs);
	});

async function main(): Promise<void> {
	const defences = (await loadMutants()).filter(({ attacks }) => attacks.length > 0);
	const { ended, output } = await playWithout(defences);
	const failures = defences
		.flatMap(({ attacks }) => attacks)
		.filter((attack) => !ended.some(({ title }) => title === attack))
		.map((attack) => `no test "${attack}" ran`);
	for (const { title, end, error } of ended.filter((test) => !unstoppable.test(test.title))) {
		const { what } = defences.find(({ attacks }) => attacks.includes(title)) ?? {};
		if (what === undefined) failures.push(`no patch says what stops "${title}"`);
		else if (end === 'asserted') console.log(`${title}\n\tsucceeds. ${what}`);
		else failures.push(`"${title}" ${end}: ${error ?? 'its attack does not succeed'}`);
	}
	if (failures.length > 0) throw new Error([output, ...failures].join('\n'));
}

try {
	await main();
} catch (error) {
	console.error(error instanceof Error ? error.message : error);
	process.exitCode = 1;
}

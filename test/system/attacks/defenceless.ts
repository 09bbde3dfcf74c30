/**
 * Runs the tests of `attacks.test.ts` on a copy of the tree whose defences are removed, by all
 * mutants that name an attack. Every attack has to succeed there, so that its test fails by an
 * assertion. A test that still passes proves nothing about the defence.
 */

import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { execa } from 'execa';
import { messageOf } from '#core/base/errors.ts';
import { type Mutant, mutate, readMutants } from '#test/mutations/table.ts';
import { runTests, withCopy } from '#test/mutations/working-copy.ts';
import { consulBinary } from '#test/support/consul/agent.ts';
import { readSources } from '#test/support/repository.ts';

/** The titles of attacks that hostmonitor cannot stop, and only reports. */
const unstoppableTitle = /which nothing stops/;

const runAttacksWith = (mutants: readonly Mutant[]) =>
	withCopy(async (dir) => {
		const sources = new Map(readSources());
		for (const mutant of mutants) {
			const { file, text } = mutate(mutant, sources);
			sources.set(file, text);
			await writeFile(join(dir, file), text);
		}
		await execa(process.execPath, ['--import', 'tsx', 'scripts/dev/build.ts'], { cwd: dir });
		// The copy has no Consul binary. Many waits will time out, so their timeout is shortened.
		Object.assign(process.env, { CONSUL_BIN: consulBinary(), PATIENCE: '45' });
		return runTests(dir, 'test/system/attacks/attacks.test.ts', []);
	});

async function main(): Promise<void> {
	const mutants = readMutants().filter(({ attacks }) => attacks.length > 0);
	const { results, output } = await runAttacksWith(mutants);
	const failures = mutants
		.flatMap(({ attacks }) => attacks)
		.filter((attack) => !results.some(({ title }) => title === attack))
		.map((attack) => `no test "${attack}" ran`);
	for (const { title, outcome, error } of results.filter(
		(result) => !unstoppableTitle.test(result.title),
	)) {
		const { breaks } = mutants.find(({ attacks }) => attacks.includes(title)) ?? {};
		if (breaks === undefined) failures.push(`no mutant removes the defence against "${title}"`);
		else if (outcome === 'assertion-failed') console.log(`${title}\n\tsucceeds. ${breaks}`);
		else failures.push(`"${title}" ${outcome}: ${error ?? 'its attack does not succeed'}`);
	}
	if (failures.length > 0) throw new Error([output, ...failures].join('\n'));
}

try {
	await main();
} catch (error) {
	console.error(messageOf(error));
	process.exitCode = 1;
}

/**
 * `npm test [PART…]`: runs these parts side by side, all by default, and says what each took. What real clusters do is
 * mostly waiting, so the parts that compute run beside them, one after the other, and two at a time once the story is over.
 */
import { execa } from 'execa';

/** Files below this folder, each a process of its own, and what its environment adds. */
interface Part {
	readonly file: string;
	readonly env?: Readonly<Record<string, string>>;
}

const waiting: Readonly<Record<string, Part>> = {
	story: { file: 'story.test.ts' },
	integration: { file: 'integration/all.ts' },
};
const computing: Readonly<Record<string, Part>> = {
	units: { file: 'unit/all.ts' },
	simulation: { file: 'simulation/run.ts', env: { RUNS: '1' } },
	// A second process would take longer to warm up than to play its share.
	model: { file: 'model/model.test.ts', env: { SCHEDULES: '100', WORKERS: '1' } },
};

/** A part that takes longer hangs, however busy the machine is. */
const hangsMs = 1_800_000;

const begin = performance.now();
const secondsSince = (ms: number) => `${((performance.now() - ms) / 1000).toFixed(0)} s`;

/** One line for a part that passed. For one that did not, what failed stands above it. */
async function run(name: string, { file, env = {} }: Part): Promise<void> {
	const since = performance.now();
	const args = ['--import', 'tsx', '--test-reporter=spec', `--test-timeout=${hangsMs}`];
	const path = `${import.meta.dirname}/${file}`;
	const ran = await execa(process.execPath, [...args, path], {
		env: { NO_COLOR: '1', ...env },
		all: true,
		reject: false,
		timeout: hangsMs,
	});
	const tests = /^\S+ pass (\d+)$/m.exec(ran.all)?.[1];
	const count = tests === undefined ? '' : `, ${tests} tests`;
	if (ran.failed) {
		process.exitCode = 1;
		const [said, failures = said] = ran.all.split('failing tests:\n');
		console.log(`\n${failures}`);
	}
	console.log(`${ran.failed ? '✖' : '✔'} ${name}: ${secondsSince(since)}${count}`);
}

const wanted = process.argv.slice(2);
const known = [...Object.keys(waiting), ...Object.keys(computing)];
const unknown = wanted.find((name) => !known.includes(name));
if (unknown !== undefined) {
	console.error(`there is no part "${unknown}": npm test -- [${known.join('] [')}]`);
	process.exit(64);
}
const chosen = (parts: Readonly<Record<string, Part>>) =>
	Object.entries(parts).filter(([name]) => wanted.length === 0 || wanted.includes(name));

const queue = chosen(computing);
const inTurn = async () => {
	for (let next = queue.shift(); next; next = queue.shift()) await run(...next);
};
const clusters = chosen(waiting).map(([name, part]) => run(name, part));
await Promise.all([...clusters, inTurn(), clusters[0]?.then(inTurn)]);
console.log(`npm test took ${secondsSince(begin)}`);

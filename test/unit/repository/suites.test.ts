/** The table of suites, and how `npm test` chooses and schedules them. */

import assert from 'node:assert/strict';
import { readdirSync, readFileSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { test } from 'node:test';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { root } from '#cli/repository.ts';
import manifest from '#package.json' with { type: 'json' };
import { formerNames } from '#test/support/suites/former-names.ts';
import { canStart, runSideBySide } from '#test/support/suites/schedule.ts';
import { suitesCovering, suitesNamed, suitesUpTo } from '#test/support/suites/select.ts';
import { suites } from '#test/support/suites/table.ts';

const files = ['handlers', 'checks', 'scripts', 'consul.d', 'test', '.github', 'docs'].flatMap(
	(folder) =>
		readdirSync(join(root, folder), { recursive: true, encoding: 'utf8' }).map((file) =>
			join(folder, file),
		),
);

test('every path that a suite covers exists', () => {
	const prefixes = Object.values(suites).flatMap(({ covers }) => covers);
	const stale = prefixes.filter((prefix) => !files.some((file) => file.startsWith(prefix)));
	assert.deepEqual(stale, []);
});

test('every test file is run by a suite, which a change of that file selects', () => {
	const isImported = (file: string) =>
		files
			.filter((other) => dirname(other) === dirname(file) && other.endsWith('.ts'))
			.some((other) => readFileSync(join(root, other), 'utf8').includes(`'./${basename(file)}'`));
	const isRun = (file: string) => {
		const commands = suitesCovering([file]).map((name) => suites[name]?.command);
		const names = [file, `${dirname(file)}/*.test.ts`, `${dirname(file)}/all.ts`];
		return isImported(file) || names.some((name) => commands.join().includes(name));
	};
	// `test/unit/all.ts` loads the unit tests.
	const others = files.filter((file) => /^test\/(?!unit\/).*\.test\.ts$/.test(file));
	assert.deepEqual(
		others.filter((file) => !isRun(file)),
		[],
	);
});

test('every `test:` script is an alias for suites of the table', () => {
	for (const [script, command] of Object.entries(manifest.scripts)) {
		if (!script.startsWith('test:')) continue;
		const [, names = ''] = /npm test -- (.+)$/.exec(command) ?? assert.fail(script);
		for (const name of names.split(' ').filter((argument) => !argument.startsWith('--'))) {
			assert.notDeepEqual(suitesNamed(name), [], script);
		}
	}
});

test('a name selects one suite, or a whole family', () => {
	assert.deepEqual(suitesNamed('model'), ['model']);
	assert.ok(suitesNamed('releases').includes('releases/0.5.0'));
});

test('the former name of a suite or a family still selects it', () => {
	assert.deepEqual(suitesNamed('units'), ['unit']);
	assert.deepEqual(suitesNamed('node'), ['unit/node-20', 'unit/node-22', 'unit/node-24']);
	assert.deepEqual(
		Object.values(formerNames).filter((name) => !suites[name]),
		[],
	);
});

test('each suite is named after a folder', () => {
	const hasFolder = (name: string) =>
		['test', 'test/simulated', 'test/system'].some((parent) =>
			files.includes(join(parent, name.replace(/\/.*/, ''))),
		);
	assert.deepEqual(
		Object.keys(suites).filter((name) => !hasFolder(name)),
		[],
	);
});

test('CI runs the default suites, and one for each real component', () => {
	const components = [
		'openstack',
		'fencing',
		'hosts',
		'partition',
		'cloud',
		'status/page',
		'ceph',
		'links',
		'events/receivers',
	];
	const missing = [...suitesUpTo('default'), ...components, 'scenarios/trace'].filter(
		(name) => !suitesUpTo('ci').includes(name),
	);
	assert.deepEqual(missing, []);
});

for (const [changed, selected] of [
	[[], []],
	[['docs/development/code.md'], ['unit']],
	[['.github/workflows/test.yml'], ['lint', 'unit']],
	[['checks/lib/messages/hosts.ts'], ['unit', 'features', 'integration']],
	[['checks/lib/links/tcp.ts'], ['unit', 'features', 'links', 'integration']],
	[['scripts/dev/new.py'], ['lint', 'unit']],
	[['package-lock.json'], Object.keys(suites)],
] as const) {
	test(`a change of [${changed}] selects ${selected.length} suites`, () => {
		assert.deepEqual(suitesCovering(changed), selected);
	});
}

const [half, whole] = [{ cores: 0.5 }, { cores: 1 }];
const onHosts = { ...half, exclusive: 'hosts' } as const;

for (const [what, suite, running, expected] of [
	['that needs more than the machine has runs alone', { cores: 4 }, [], true],
	['starts if its cores are free', half, [whole, half], true],
	['waits if its cores are reserved', whole, [whole, half], false],
	['waits for its exclusive resource', onHosts, [onHosts], false],
] as const) {
	test(`on two cores, a suite ${what}`, () => assert.equal(canStart(suite, running, 2), expected));
}

test('every suite runs once, and the cores are never overbooked', async () => {
	const wanted = [{ cores: 1 }, { cores: 2 }, { cores: 1 }];
	const started: object[] = [];
	let busy = 0;
	const loads: number[] = [];
	await runSideBySide(wanted, 2, async (suite) => {
		started.push(suite);
		busy += suite.cores;
		loads.push(busy);
		await nextTurn();
		busy -= suite.cores;
	});
	assert.deepEqual(started, [wanted[0], wanted[2], wanted[1]]);
	assert.deepEqual(loads, [1, 2, 2]);
});

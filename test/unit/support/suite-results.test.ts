/** What `--release` and `--all` remember of their suites, and the table with which they end. */

import assert from 'node:assert/strict';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { execa } from 'execa';
import { inDirectory } from '#test/fixtures/samples/config.ts';
import { openResults } from '#test/support/suites/results.ts';

const whole = (name: string) => ({ name, isPart: false });
const [unit, hosts, partOfHosts] = [whole('unit'), whole('hosts'), { name: 'hosts', isPart: true }];
const passed = { hasPassed: true, minutes: 1.5 };
const failed = { hasPassed: false, minutes: 12 };

async function createCheckout(name: string): Promise<string> {
	const checkout = inDirectory(name);
	mkdirSync(checkout);
	writeFileSync(join(checkout, '.gitignore'), '.cache/\n');
	const git = execa({ cwd: checkout, env: { GIT_CONFIG_GLOBAL: '/dev/null' } });
	await git`git init`;
	await git`git add .`;
	await git`git -c user.name=ann -c user.email=ann@example.org commit -m first`;
	return checkout;
}

test('a suite counts as passed until any file changes', async () => {
	const checkout = await createCheckout('changing');
	for (const file of ['new.ts', '.gitignore']) {
		await (await openResults(checkout, 'release', false)).add(unit, passed);
		const resumed = await openResults(checkout, 'release', true);
		assert.deepEqual([unit, hosts].map(resumed.hasPassed), [true, false]);
		writeFileSync(join(checkout, file), '.cache/\ndist/\n');
		const changed = await openResults(checkout, 'release', true);
		assert.deepEqual([changed.hasPassed(unit), changed.code.isCommitted], [false, false], file);
	}
});

test('only a resumed run takes over earlier results, and a part does not stand for its suite', async () => {
	const checkout = await createCheckout('resumed');
	await (await openResults(checkout, 'release', false)).add(partOfHosts, passed);
	const resumed = await openResults(checkout, 'release', true);
	assert.deepEqual([partOfHosts, hosts].map(resumed.hasPassed), [true, false]);
	assert.equal((await openResults(checkout, 'release', false)).hasPassed(partOfHosts), false);
});

test('a suite does not count if a file has changed while it ran', async (t) => {
	const logged = t.mock.method(console, 'error', () => {});
	const checkout = await createCheckout('edited');
	const results = await openResults(checkout, 'release', false);
	writeFileSync(join(checkout, 'new.ts'), '');
	await results.add(unit, passed);
	assert.equal(results.hasPassed(unit), false);
	assert.match(logged.mock.calls[0]?.arguments[0], /result of unit does not count/);
});

test("the table has each suite's last result with its minutes and commit, and hides no failure", async () => {
	const checkout = await createCheckout('table');
	const first = await openResults(checkout, 'release', false);
	await first.add(unit, passed);
	await first.add(partOfHosts, failed);
	await first.add(whole('ceph'), failed);
	const resumed = await openResults(checkout, 'release', true);
	await resumed.add(partOfHosts, passed);
	const { commit } = resumed.code;
	assert.deepEqual(resumed.table([unit, partOfHosts, whole('ceph'), whole('guests')]).split('\n'), [
		'| Suite        | Result                | Minutes | Commit   |',
		'| ------------ | --------------------- | ------- | -------- |',
		`| unit         | passed                | 1.5     | ${commit} |`,
		`| hosts (part) | passed after 1 failed | 1.5     | ${commit} |`,
		`| ceph         | failed                | 12.0    | ${commit} |`,
		'| guests       | not run               |         |          |',
	]);
});

/** Tests that the cleanup of a test cloud kills all of its processes, and no others. */

import assert from 'node:assert/strict';
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { CLOUD_MARK_VARIABLE, killMarked } from '#test/support/processes.ts';

/** Starts a process with this mark that would run for a minute. */
function startMarked(mark: string): ChildProcess {
	const child = spawn('sleep', ['60'], { env: { ...process.env, [CLOUD_MARK_VARIABLE]: mark } });
	// `spawn` returns in the middle of exec, when /proc may still show an empty environment.
	const deadline = Date.now() + 30_000;
	while (!readFileSync(`/proc/${child.pid}/environ`, 'utf8').includes(mark)) {
		assert.ok(Date.now() < deadline, 'the mark did not appear in the environment');
	}
	return child;
}
const pidsOf = (running: readonly ChildProcess[]) => running.map(({ pid }) => pid ?? assert.fail());

test('a process that starts during the cleanup is killed by a later pass; other clouds keep running', async (t) => {
	const mark = `test-${process.pid}`;
	const other = startMarked(`${mark}-other`);
	t.after(() => other.kill('SIGKILL'));
	const running = [startMarked(mark)];
	let passes = 0;
	killMarked(mark, () => {
		const listed = pidsOf([...running, other]);
		// Starts a process after the list was made, so the first two passes each miss one.
		if (++passes <= 2) running.push(startMarked(mark));
		return listed;
	});
	const signals = await Promise.all(
		running.map(async (child) => child.signalCode ?? (await once(child, 'exit'))[1]),
	);
	assert.deepEqual(signals, ['SIGKILL', 'SIGKILL', 'SIGKILL']);
	assert.equal(other.signalCode ?? other.exitCode, null);
});

import assert from 'node:assert/strict';
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { CLOUD_MARK, killMarked } from '../../harness/processes.ts';

/** A process that would go on for a minute. */
function start(mark: string): ChildProcess {
	const child = spawn('sleep', ['60'], { env: { ...process.env, [CLOUD_MARK]: mark } });
	// `spawn` returns in the middle of exec, when /proc may still show an empty environment.
	const deadline = Date.now() + 30_000;
	while (!readFileSync(`/proc/${child.pid}/environ`, 'utf8').includes(mark)) {
		assert.ok(Date.now() < deadline, 'the process does not show its mark');
	}
	return child;
}
const pidsOf = (running: readonly ChildProcess[]) => running.map(({ pid }) => pid ?? assert.fail());

test('what a cloud starts while it is being ended is found by a later pass; others live', async (t) => {
	const mark = `test-${process.pid}`;
	const other = start(`${mark}-other`);
	t.after(() => other.kill('SIGKILL'));
	const running = [start(mark)];
	let passes = 0;
	killMarked(mark, () => {
		const before = pidsOf([...running, other]);
		// Only after the list was made: the first two passes miss it.
		if (++passes <= 2) running.push(start(mark));
		return before;
	});
	const ended = await Promise.all(
		running.map(async (one) => one.signalCode ?? (await once(one, 'exit'))[1]),
	);
	assert.deepEqual(ended, ['SIGKILL', 'SIGKILL', 'SIGKILL']);
	assert.equal(other.signalCode ?? other.exitCode, null);
});

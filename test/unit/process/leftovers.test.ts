/** What a run has begun, and no longer waits for, must not keep its process alive. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { execa } from 'execa';
import { root } from '#cli/repository.ts';

test('a handler aborts at its deadline what it has left behind, and keeps its exit code', async () => {
	const script = `
		import { runHandler } from '#core/process/run.ts';
		await runHandler('test', 0.5, async ({ signal }) => {
			const work = setInterval(() => {}, 1000);
			signal.addEventListener('abort', () => (clearInterval(work), console.log('aborted')));
			return 'done';
		});`;
	const args = ['--import', 'tsx', '--input-type=module', '--eval', script];
	const { stdout } = await execa(process.execPath, args, { cwd: root, timeout: 120_000 });
	assert.equal(stdout, 'aborted');
});

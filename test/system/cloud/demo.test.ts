/**
 * Tests that an interrupted demo leaves no processes or files behind. `npm run demo` itself tests
 * the complete run.
 */

import assert from 'node:assert/strict';
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { fromRoot } from '#cli/repository.ts';
import { waitTimeoutMs } from '#dev/demo/observer.ts';
import { eventually } from '#test/support/eventually.ts';
import { CLOUD_MARK_VARIABLE } from '#test/support/processes.ts';

/** Returns the pids of the running processes that this demo has started. */
function readPidsStartedBy({ pid }: ChildProcess): readonly string[] {
	return readdirSync('/proc').filter((name) => {
		try {
			return readFileSync(`/proc/${name}/environ`, 'latin1').includes(
				`${CLOUD_MARK_VARIABLE}=${pid}-`,
			);
		} catch {
			return false; // Not a process, or it has exited meanwhile.
		}
	});
}

for (const signal of ['SIGINT', 'SIGTERM'] as const) {
	test(`${signal} ends the demo and every process that it started`, async (t) => {
		const dir = mkdtempSync(join(tmpdir(), 'hostmonitor-demo-'));
		t.after(() => rmSync(dir, { recursive: true, force: true, maxRetries: 5 }));
		const script = fromRoot('scripts/dev/demo.ts');
		const demo = spawn(process.execPath, ['--import', 'tsx', script, '--json'], {
			env: { ...process.env, TMPDIR: dir },
			stdio: ['ignore', 'pipe', 'inherit'],
		});
		const exited = once(demo, 'exit');
		t.after(() => demo.kill());
		let stdout = '';
		demo.stdout.on('data', (chunk: Buffer) => {
			stdout += String(chunk);
		});
		const cloudDirs = () =>
			readdirSync(dir).filter((name) => name.startsWith('hostmonitor-cloud-'));
		await eventually(() => readPidsStartedBy(demo).length > 1, { timeoutMs: waitTimeoutMs });
		assert.equal(cloudDirs().length, 1);
		demo.kill(signal);
		assert.deepEqual(await exited, [signal === 'SIGINT' ? 130 : 143, null]);
		// A process that got SIGKILL is still listed until it is scheduled again.
		await eventually(() => readPidsStartedBy(demo).length === 0, {
			timeoutMs: waitTimeoutMs,
			what: "the end of the demo's processes",
		});
		assert.deepEqual(cloudDirs(), []);
		const lines = stdout.trim().split('\n');
		const [first] = lines.map((line) => JSON.parse(line).event);
		assert.equal(first, 'starting');
	});
}

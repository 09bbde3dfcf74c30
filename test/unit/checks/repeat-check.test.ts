/** Tests when the process of a check makes another run. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type CheckProcess, waitForNextRun } from '#checks/repeat-check.ts';

async function nextWith(changes: Partial<CheckProcess>) {
	const sleeps: number[] = [];
	const next = await waitForNextRun('OK', {
		intervalMs: 10_000,
		remainingMs: () => 60_000,
		isOutdated: () => false,
		readAgentOutput: async () => 'OK',
		sleep: async (ms) => sleeps.push(ms),
		...changes,
	});
	return [next, ...sleeps];
}

test("the next run begins after Consul's own interval", async () => {
	assert.deepEqual(await nextWith({}), ['rerun', 10_000]);
});

const ends: readonly (readonly [string, Partial<CheckProcess>])[] = [
	['its lifetime is over', { remainingMs: () => 9000 }],
	['its executable was replaced', { isOutdated: () => true }],
	['Consul has another result', { readAgentOutput: async () => 'WARNING' }],
	['the agent no longer has the check', { readAgentOutput: async () => undefined }],
	['the agent does not answer', { readAgentOutput: () => Promise.reject(new Error('refused')) }],
];

for (const [cause, changes] of ends) {
	test(`the process ends without a wait if ${cause}`, async () => {
		assert.deepEqual(await nextWith(changes), ['end']);
	});
}

/** The last checks before a power-off. `fence.test.ts` has whole rounds. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { isStillFailed, sendPowerOff } from '#core/act/fencing/fencing-round.ts';
import type { FenceJob } from '#core/model/fencing-job.ts';
import { createFencingSandbox, fencingIncidentOf } from '#test/support/memory/fencing.ts';
import { healthyExcept, planAfter, powerOffFencing, uptime } from '#test/support/memory/world.ts';

for (const [when, secondsAgo, isFailed] of [
	['before', 29, true],
	['after', 31, false],
] as const) {
	test(`a power-off is ${isFailed ? 'sent' : 'withdrawn'} if the host was last seen alive ${when} its commit expired`, () => {
		const n1 = fencingIncidentOf('n1', -60);
		const spec = { settings: { fencing: powerOffFencing }, kv: { incidents: { n1 } } };
		const current = planAfter(30, { ...healthyExcept({ n1: 'down/down/down' }), ...spec });
		const job: FenceJob = {
			kind: 'fence',
			action: 'power-off',
			host: 'n1',
			openedAt: n1.opened_at,
			round: 1,
			vector: n1.vector,
			commitExpiresAt: uptime - secondsAgo,
		};
		assert.equal(isStillFailed(job, current), isFailed);
	});
}

test('a power-off of two outlets is recorded once, and allowed anew for each outlet', async () => {
	const context = createFencingSandbox().open();
	const calls: string[] = [];
	const call = (name: string) => async () => calls.push(name) > 0;
	context.fence.powerOff = async (_host, isAllowed) => {
		for (const outlet of ['a', 'b']) if (await isAllowed?.()) calls.push(`off ${outlet}`);
		return { ok: true };
	};
	await sendPowerOff(context, 'n1', call('ask'), call('store'));
	assert.deepEqual(calls, ['ask', 'store', 'ask', 'off a', 'ask', 'off b']);
});

/** Tests the system clock, the boot id and shared abort signals. */

import assert from 'node:assert/strict';
import { uptime } from 'node:os';
import { test } from 'node:test';
import { allowManyListeners, readBootId, steadyClock, systemClock } from '#core/io/clock.ts';

test('the uptime is that of the machine, not of the process', () => {
	const [before, measured, after] = [uptime(), systemClock.uptime(), uptime()];
	assert.ok(before - 1 <= measured && measured <= after + 1);
	assert.ok(systemClock.uptime() > process.uptime());
});
test('the clock of a run follows a drift, and ignores a jump', () => {
	const time = { now: 50_000, uptime: 10 };
	const clock = steadyClock({ ...systemClock, now: () => time.now, uptime: () => time.uptime });
	const shownAfter = (now: number) => Object.assign(time, { now, uptime: 12 }) && clock.now();
	assert.deepEqual([52_007, 3_652_000, 0].map(shownAfter), [52_007, 52_000, 52_000]);
});
test('the boot id is a uuid, and does not change', () => {
	assert.match(readBootId(), /^[0-9a-f-]{36}$/);
	assert.equal(readBootId(), readBootId());
});
test('a timer runs until it is stopped', async () => {
	let calls = 0;
	await new Promise<void>((resolve) => {
		const stop = systemClock.every(1, () => {
			if (++calls < 3) return;
			stop();
			resolve();
		});
	});
	await systemClock.sleep(10);
	assert.equal(calls, 3);
});
test('a shared signal accepts many listeners without a warning', async () => {
	const warnings: Error[] = [];
	const onWarning = (warning: Error) => void warnings.push(warning);
	process.on('warning', onWarning);
	const signal = allowManyListeners(new AbortController().signal);
	for (let i = 0; i < 20; i++) signal.addEventListener('abort', () => {});
	await systemClock.sleep(1);
	process.off('warning', onWarning);
	assert.deepEqual(warnings, []);
});

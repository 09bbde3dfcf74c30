import assert from 'node:assert/strict';
import { uptime } from 'node:os';
import { test } from 'node:test';
import { readBootId, shareSignal, systemClock } from '../../../handlers/lib/io/clock.ts';

test('the uptime is that of the machine, not of the process', () => {
	const [before, ours, after] = [uptime(), systemClock.uptime(), uptime()];
	assert.ok(before - 1 <= ours && ours <= after + 1);
	assert.ok(systemClock.uptime() > process.uptime());
});
test('a boot has a name that stays', () => {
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
test('any number of calls may listen to a shared signal', async () => {
	const warnings: Error[] = [];
	const listen = (warning: Error) => void warnings.push(warning);
	process.on('warning', listen);
	const signal = shareSignal(new AbortController().signal);
	for (let i = 0; i < 20; i++) signal.addEventListener('abort', () => {});
	await systemClock.sleep(1);
	process.off('warning', listen);
	assert.deepEqual(warnings, []);
});

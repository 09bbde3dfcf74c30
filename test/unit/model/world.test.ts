/** How wall times are interpreted when clocks differ. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { correctedWallTime, isClockInSync, isInForce } from '#core/model/world.ts';
import { masakariOf, now, overrideOf } from '#test/support/memory/world.ts';

test('an override ends 10 s late rather than early, because clocks differ', () => {
	assert.deepEqual(
		[undefined, 1, -9, -10].map((until) => isInForce(overrideOf(until), now)),
		[true, true, true, false],
	);
});

const masakari = masakariOf(['n1']);
for (const [offsetMs, isInSync, time] of [
	[300, true, now],
	// Masakari's time is rounded down to seconds, so ours seems up to one second ahead.
	[6000, true, now],
	[6001, false, now - 6001],
	[-5000, true, now],
	[-5001, false, now + 5001],
	[null, true, now],
] as const) {
	test(`a clock that is ${offsetMs} ms ahead of Masakari's is ${isInSync ? 'in sync' : 'wrong'}`, () => {
		const facts = { ...masakari, offsetMs };
		assert.deepEqual([isClockInSync(facts), correctedWallTime(now, facts)], [isInSync, time]);
	});
}
test('the clock does not count as in sync unless Masakari was read', () => {
	for (const facts of [null, { ok: false, error: 'refused' } as const]) {
		assert.deepEqual([isClockInSync(facts), correctedWallTime(now, facts)], [false, now]);
	}
});

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { isClockInSync, isInForce, wallTime } from '../../../handlers/lib/model/world.ts';
import { masakariOf, now, wordOf } from '../../fixtures/memory/world.ts';

test('an override ends 10 s late rather than early: clocks differ', () => {
	assert.deepEqual(
		[undefined, 1, -9, -10].map((until) => isInForce(wordOf(until), now)),
		[true, true, true, false],
	);
});

const masakari = masakariOf(['n1']);
for (const [offsetMs, isRight, time] of [
	[300, true, now],
	// Masakari tells whole seconds: ours seems ahead by up to one.
	[6000, true, now],
	[6001, false, now - 6001],
	[-5000, true, now],
	[-5001, false, now + 5001],
	[null, true, now],
] as const) {
	test(`a clock that is ${offsetMs} ms ahead of Masakari's is ${isRight ? 'right' : 'wrong'}`, () => {
		const facts = { ...masakari, offsetMs };
		assert.deepEqual([isClockInSync(facts), wallTime(now, facts)], [isRight, time]);
	});
}
test('without Masakari nobody knows whether a clock is right', () => {
	for (const facts of [null, { ok: false, error: 'refused' } as const]) {
		assert.deepEqual([isClockInSync(facts), wallTime(now, facts)], [false, now]);
	}
});

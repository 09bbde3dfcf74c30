import assert from 'node:assert/strict';
import { test } from 'node:test';
import { UsageError } from '../../../handlers/lib/errors.ts';
import { systemClock } from '../../../handlers/lib/io/clock.ts';
import { parseFor, parseReason, say } from '../../../scripts/lib/cli/command.ts';

test('a reason is text on one line: nobody reads the rest in a check', () => {
	assert.equal(parseReason(' new disk\n'), 'new disk');
	for (const reason of [undefined, ' ', 'a\nb', 'a\u001b[2J', 'x'.repeat(4097)]) {
		assert.throws(() => parseReason(reason), UsageError);
	}
});

test('a hold ends when its duration is over, and without one when it is taken back', () => {
	assert.equal(parseFor('2h'), 7_200_000);
	assert.equal(parseFor(undefined), undefined);
	for (const text of ['', '2', '-1h', '8761h']) {
		assert.throws(() => parseFor(text), UsageError, text);
	}
});

test('what an operator says is said by the person behind sudo', () => {
	const operator = { clock: { ...systemClock, now: () => 1000 } };
	const { who, ...said } = say(operator, { SUDO_USER: 'ann' }, 'disk', 500);
	assert.match(who, /^ann@./);
	assert.deepEqual(said, { why: 'disk', at: 1000, until: 1500 });
	assert.match(say(operator, {}, 'disk').who, /^.+@./);
});

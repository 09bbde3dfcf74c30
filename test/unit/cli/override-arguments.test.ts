/** Tests the parsing of `--reason` and `--for`, and the override that is built from them. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
	createOverride,
	parseDurationOption,
	parseRequiredReason,
} from '#cli/cli/override-arguments.ts';
import { UsageError } from '#core/base/errors.ts';
import { systemClock } from '#core/io/clock.ts';

test('a reason must be one line of text, because checks show it on one line', () => {
	assert.equal(parseRequiredReason(' new disk\n'), 'new disk');
	for (const reason of [
		undefined,
		' ',
		'a\nb',
		'a\u001b[2J',
		'a\u202eb',
		'a\u2067b',
		'x'.repeat(4097),
	]) {
		assert.throws(() => parseRequiredReason(reason), UsageError);
	}
});

test('--for is a duration within bounds, and without it a hold has no end', () => {
	assert.equal(parseDurationOption('2h'), 7_200_000);
	assert.equal(parseDurationOption(undefined), undefined);
	for (const text of ['', '2', '-1h', '8761h']) {
		assert.throws(() => parseDurationOption(text), UsageError, text);
	}
});

test('an override is attributed to the user who called sudo', () => {
	const operator = { clock: { ...systemClock, now: () => 1000 } };
	const { who, ...override } = createOverride(operator, { SUDO_USER: 'ann' }, 'disk', 500);
	assert.match(who, /^ann@./);
	assert.deepEqual(override, { why: 'disk', at: 1000, until: 1500 });
	assert.match(createOverride(operator, {}, 'disk').who, /^.+@./);
});

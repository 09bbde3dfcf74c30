/** Tests the formatting of tables, times and durations. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { durationText, tableText } from '#cli/cli/tables.ts';
import { timeText } from '#core/messages/text.ts';

test('columns are as wide as their widest cell', () => {
	const rows = [
		['a', 'bb', 'c'],
		['ddd', 'e'],
	];
	assert.equal(tableText(rows), '  a    bb  c\n  ddd  e');
});

test('times are in whole seconds of UTC, durations in their largest whole unit', () => {
	assert.equal(timeText(Date.parse('2026-11-22T12:00:00.999Z')), '2026-11-22T12:00:00Z');
	assert.equal(timeText(1e300), 'never');
	assert.deepEqual([7_200_000, 90_000, 1500, 0].map(durationText), ['2h', '90s', '1500ms', '0ms']);
});

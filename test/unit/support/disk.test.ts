/** The oracle of the suite `guests`: what it reads from a guest's disk and consoles. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
	type DiskRecord,
	judgeDisk,
	parseConsoleLine,
	parseRecord,
} from '#test/support/guests/disk.ts';

const recordsOf = (copy: number, ...seconds: number[]): DiskRecord[] =>
	seconds.map((at, index) => ({ copy, number: index + 1, sawOtherWriter: false, at: at * 1000 }));
const linesOf = (...lines: string[]) => lines.flatMap((line) => parseConsoleLine(line) ?? []);
const clean = { copies: 2, sawOtherWriter: 0, lateWrites: 0, lostWrites: 0, refusedWrites: 0 };
const moved = [...recordsOf(1, 0, 1), ...recordsOf(2, 71, 72)];

for (const [what, records, lines, expected] of [
	['a move shows as downtime', moved, linesOf('00000001 00000002 +'), { downtimesSeconds: [70] }],
	[
		'a write of the old copy after the first of the new one is late, and ends no downtime',
		[...recordsOf(1, 0, 1, 80), ...recordsOf(2, 71, 72)],
		[],
		{ downtimesSeconds: [70], lateWrites: 1 },
	],
	[
		'an acknowledged record that the disk lacks is lost, and a refused one is not',
		moved,
		linesOf('00000001 00000000 +', '00000001 00000003 +', '00000001 00000004 -', '0000000'),
		{ downtimesSeconds: [70], lostWrites: 1, refusedWrites: 1 },
	],
] as const) {
	test(what, () => assert.deepEqual(judgeDisk(records, lines), { ...clean, ...expected }));
}

test("another id in the shared sector shows a second writer, once the copy's own write was stored", () => {
	const parse = (acknowledged: string) =>
		parseRecord(Buffer.from(`0700000002000000${acknowledged}00000009000000261227063509`, 'hex'));
	const at = Date.parse('2026-12-27T06:35:09Z');
	assert.deepEqual(parse('01'), { copy: 7, number: 2, sawOtherWriter: true, at });
	assert.equal(parse('00').sawOtherWriter, false);
});

/** Tests when the stored fault of a BMC begins and ends. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type BmcRun, nextBmcFaults, refutedForPeer } from '#checks/fencing/bmc-faults.ts';
import { bmcFaultsCodec } from '#core/codecs/bmc-faults.ts';
import { reasons } from '#core/messages/reasons.ts';
import type { BmcFault } from '#core/model/kv.ts';
import type { PowerReading } from '#core/model/power.ts';
import { parseBmcFaults } from '#core/schema/kv/stored.ts';

const [on, off] = [{ kind: 'on' }, { kind: 'off' }] as const;
const error = { kind: 'error', error: 'no answer' } as const;
const falseOff = { kind: 'false-off', isOwn: true, entry: 'a' } as const;
const foreign = { kind: 'foreign', owner: 'n2', entry: 'a' } as const;
const unusable = { kind: 'unusable', error: reasons.bmcUnreadable(error.error) } as const;
const silent = { ...unusable, silentSince: 1000, entry: 'a' } as const;
const longSilent = { ...unusable, silentSince: 1000, isLongSilent: true, entry: 'a' } as const;

const isUp = () => true;
const newEntry = { entryIdOf: () => 'b' };
const identity = (owner: string | null) => ({ owners: new Map([['n1', owner]]) });
const contradicted = new Set(['n1']);

/** A run ten minutes after `silentSince`, in which `n1` is down. */
const runOf = (reading: PowerReading | null, more: Partial<BmcRun>): BmcRun => ({
	readings: new Map([['n1', reading]]),
	entryIdOf: () => 'a',
	now: 601_000,
	...more,
});

type Row = readonly [
	string,
	BmcFault | null,
	PowerReading | null,
	Partial<BmcRun>,
	BmcFault | null,
];
const rows: readonly Row[] = [
	[
		'a false "off" of the own BMC is stored as that',
		null,
		off,
		{ contradicted, ...identity('n1') },
		falseOff,
	],
	[
		'the identity of a BMC does not vouch for the "off" of its fallback',
		null,
		{ ...off, source: 'fallback' },
		{ contradicted, ...identity('n1') },
		{ kind: 'false-off', entry: 'a' },
	],
	['a false "off" outlasts the failure of its host', falseOff, off, {}, falseOff],
	['a false "off" outlasts a run without time for it', falseOff, null, {}, falseOff],
	[
		'a false "off" outlasts a failed reading',
		falseOff,
		error,
		{},
		{ ...falseOff, isUnanswered: true },
	],
	['a false "off" ends with an "on"', falseOff, on, {}, null],
	['a false "off" ends with its entry', falseOff, off, newEntry, null],
	[
		'a false "off" outlasts an unreadable file',
		falseOff,
		off,
		{ entryIdOf: () => undefined },
		falseOff,
	],
	['a foreign BMC stays so without an identity', foreign, on, {}, foreign],
	['a foreign BMC ends with the own identity', foreign, on, identity('n1'), null],
	['a foreign BMC ends with an identity that proves nothing', foreign, on, identity(null), null],
	['a BMC that fails with its host is not timed', null, error, {}, unusable],
	['a BMC that fails while its host is up is timed', null, error, { isUp, now: 1000 }, silent],
	['a failed fallback is not timed', null, { ...error, source: 'fallback' }, { isUp }, unusable],
	['a silence becomes long while the host is up', silent, error, { isUp }, longSilent],
	['a silence does not become long while the host is down', silent, error, {}, silent],
	['a short silence ends with an "off"', silent, off, {}, null],
	[
		'a long silence outlasts an "off"',
		longSilent,
		off,
		{},
		{ ...longSilent, error: reasons.bmcLongSilent },
	],
	['a long silence ends with an "on"', longSilent, on, {}, null],
	['a long silence ends with its entry', longSilent, off, newEntry, null],
];
for (const [title, before, reading, more, expected] of rows) {
	test(title, () => {
		const after = nextBmcFaults(before && { faults: { n1: before } }, runOf(reading, more));
		assert.deepEqual(after.faults['n1'] ?? null, expected);
		const stored = bmcFaultsCodec.decode(bmcFaultsCodec.encode(after));
		assert.equal(nextBmcFaults(stored, runOf(reading, more)), stored, 'it is not written again');
	});
}

test('a false "off" that was stored without details stands, and is tied to the current entry', () => {
	const n1 = "its BMC says off, but it is up: it is another host's BMC";
	const before = parseBmcFaults({ version: 1, faults: { n1 } }, 'bmcs/c1');
	assert.deepEqual(nextBmcFaults(before, runOf(off, {})).faults, {
		n1: { kind: 'false-off', entry: 'a' },
	});
});

for (const [title, fault, isPeerDown, run, isEnded] of [
	['is left to it while it works', falseOff, false, runOf(on, { isUp }), false],
	[
		'ends if it no longer reaches the BMC',
		{ ...falseOff, isUnanswered: true },
		false,
		runOf(on, {}),
		true,
	],
	['ends with an "on" if it is down', falseOff, true, runOf(on, {}), true],
	['outlasts an "off" although it is down', falseOff, true, runOf(off, { isUp }), false],
	['with another entry stands while the host is down', falseOff, true, runOf(on, newEntry), false],
	[
		'with another entry ends while the host is up',
		falseOff,
		true,
		runOf(on, { ...newEntry, isUp }),
		true,
	],
] as const) {
	test(`another controller's finding ${title}`, () => {
		const ended = refutedForPeer({ faults: { n1: fault } }, run, { isPeerDown });
		assert.deepEqual(ended, isEnded ? ['n1'] : []);
	});
}

/**
 * Tests the decisions of checks/fencing: BMC faults, how they are stored, and the polling order.
 */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import fc from 'fast-check';
import type { PowerReading } from '../../../handlers/lib/decide/recovery/fencing.ts';
import { reasons } from '../../../handlers/lib/messages/reasons.ts';
import { checkOutput } from '../../../handlers/lib/report/check-output.ts';
import {
	countBmcs,
	decideBmcFindings,
	findBmcFaults,
	isAnyBmcContradicted,
	judgeReadingTimes,
	mergeBmcFaults,
	pollingOrder,
} from '../../../handlers/lib/report/fencing-check.ts';
import { summarizeFinding } from '../../fixtures/findings.ts';
import {
	closedGatesOf,
	healthyExcept,
	planAfter,
	powerOffFencing,
} from '../../fixtures/memory/world.ts';

const up = { management: 'up', storage: 'up' } as const;
const down = { management: 'down', storage: 'down' } as const;
const names = (count: number) => Array.from({ length: count }, (_, i) => `n${i}`);
const error = { kind: 'error', error: 'fence_x exited with 1' } as const;

const cases: readonly {
	name: string;
	reading: PowerReading | null;
	vector?: typeof up | typeof down;
	expected: readonly string[];
}[] = [
	{
		name: 'a BMC that reports on for a host that is up is not a fault',
		reading: { kind: 'on' },
		vector: up,
		expected: [],
	},
	{
		name: 'a BMC that reports on for a failed host is not a fault',
		reading: { kind: 'on' },
		vector: down,
		expected: [],
	},
	{
		name: 'a BMC that reports off for a failed host is not a fault',
		reading: { kind: 'off' },
		vector: down,
		expected: [],
	},
	{
		name: 'a BMC that reports off for a host that is up belongs to another host',
		reading: { kind: 'off' },
		vector: up,
		expected: ['2 bmc-foreign n1'],
	},
	{
		name: 'a BMC that does not answer is critical',
		reading: error,
		vector: up,
		expected: ['2 bmc-unreadable n1'],
	},
	{
		name: 'a BMC that was not polled causes no finding',
		reading: null,
		vector: up,
		expected: [],
	},
	{
		name: 'a fence agent for a host that no network lists is a warning',
		reading: { kind: 'on' },
		expected: ['1 bmc-without-host n1'],
	},
];
for (const { name, reading, vector, expected } of cases) {
	test(name, () => {
		const vectors = new Map(vector ? [['n1', vector]] : []);
		const readings = new Map([['n1', reading]]);
		const found = decideBmcFindings(readings, vectors, new Set(['n1']));
		assert.equal(isAnyBmcContradicted(readings, vectors), reading?.kind === 'off' && vector === up);
		assert.deepEqual(found.map(summarizeFinding), expected);
	});
}

test('a BMC that was not polled is only counted, and is not a fault', () => {
	const on = { kind: 'on' } as const;
	const readings = new Map<string, PowerReading | null>(names(2).map((host) => [host, null]));
	readings.set('n9', on);
	assert.deepEqual(countBmcs(readings), { total: 3, left: 2 });
});

test("a BMC's fault is kept until the BMC is polled again, or its host is gone", () => {
	const before = { version: 1, faults: { n1: 'old', n2: 'old', n3: 'old' } } as const;
	const readings = new Map<string, PowerReading | null>([
		['n1', null],
		['n2', { kind: 'on' } as const],
		['n4', error],
	]);
	const faults = findBmcFaults(readings, new Map());
	const after = mergeBmcFaults(before, readings, faults);
	assert.deepEqual(after.faults, {
		n1: 'old',
		n4: reasons.bmcUnreadable(error.error),
	});
	assert.equal(
		mergeBmcFaults(after, readings, faults),
		after,
		'unchanged faults are not written again',
	);
});

test('a BMC of another host keeps that fault while the host is failed, until it reports on', () => {
	// Compat 0.2.0: that release writes and reads exactly this text, whatever the messages show.
	const foreign = "its BMC says off, but it is up: it is another host's BMC";
	const before = { version: 1, faults: { n1: foreign } } as const;
	assert.deepEqual(
		findBmcFaults(new Map([['n1', { kind: 'off' }]]), new Map([['n1', up]])),
		before.faults,
	);
	const after = (reading: PowerReading) => {
		const readings = new Map([['n1', reading]]);
		return mergeBmcFaults(before, readings, findBmcFaults(readings, new Map([['n1', down]])))
			.faults;
	};
	assert.deepEqual([after({ kind: 'off' }), after(error)], [before.faults, before.faults]);
	assert.deepEqual(after({ kind: 'on' }), {});
	const bmcs = { c1: before };
	const input = {
		...healthyExcept({ n1: 'down/down/down' }),
		settings: { fencing: powerOffFencing },
		kv: { bmcs },
	};
	const plan = planAfter(60, input);
	assert.deepEqual(
		[closedGatesOf(plan), plan.steps],
		[['power'], []],
		'the reading of that BMC is no proof',
	);
});

test('every host is polled within the expected number of runs, at any start time (property)', () => {
	const times = fc.integer({ min: 1_700_000_000_000, max: 1_900_000_000_000 });
	const input = fc.record({
		hosts: fc.integer({ min: 0, max: 60 }),
		perPeriod: fc.integer({ min: 1, max: 20 }),
		startMs: times,
		intervalsMs: fc.infiniteStream(fc.integer({ min: 300_000, max: 410_000 })),
	});
	fc.assert(
		fc.property(input, ({ hosts, perPeriod, startMs, intervalsMs }) => {
			const all = names(hosts);
			const readings = new Set<string>();
			const end = startMs + (hosts / perPeriod + 1) * 410_000;
			for (let now = startMs; now <= end; now += intervalsMs.next().value) {
				const order = pollingOrder(all.toReversed(), now, { perPeriod, periodMs: 410_000 });
				assert.deepEqual(order.toSorted(), all.toSorted(), 'each host is in the order once');
				for (const host of order.slice(0, perPeriod)) readings.add(host);
			}
			assert.equal(readings.size, hosts);
		}),
	);
});

test('the output for a thousand broken BMCs fits into what Consul keeps of a check', () => {
	const hosts = Array.from({ length: 1000 }, (_, i) => `compute-${i}`);
	const readings = new Map(hosts.map((host) => [host, error]));
	const vectors = new Map(hosts.map((host) => [host, up]));
	const { exit, text } = checkOutput(decideBmcFindings(readings, vectors, new Set(hosts)), '');
	assert.equal(exit, 2);
	assert.ok(Buffer.byteLength(text) < 4096, `${Buffer.byteLength(text)} bytes`);
	assert.match(text, /^critical: .*\b1000\b/);
});

for (const [seconds, timeoutMs, mode, expected] of [
	[6, 10_000, 'off', []],
	[9, 10_000, 'off', ['bmc-slow']],
	[30, 60_000, 'off', ['bmc-slow']],
	[41, 60_000, 'off', ['fault']],
	[41, 60_000, 'verify', []],
] as const) {
	test(`a reading of ${seconds} s with a timeout of ${timeoutMs} ms in mode ${mode} gives [${expected}]`, () => {
		const runs = new Map([['n1', [{ began: 100, ended: 100 + seconds }]]]);
		const { tooSlow, warnings } = judgeReadingTimes(
			runs,
			{ mode, timeoutMs, readings: 3 },
			() => 1,
		);
		const faults = findBmcFaults(new Map([['n1', { kind: 'on' }]]), new Map(), tooSlow);
		const found = [...Object.keys(faults).map(() => 'fault'), ...warnings.map(({ code }) => code)];
		assert.deepEqual(found, expected);
	});
}

test('a host is not protected if its outlets take a minute to read in total', () => {
	const runs = new Map([['n1', [{ began: 100, ended: 116 }]]]);
	const settings = { mode: 'off', timeoutMs: 30_000, readings: 3 } as const;
	const faultsWith = (outlets: number) => judgeReadingTimes(runs, settings, () => outlets).tooSlow;
	assert.deepEqual([...faultsWith(3).keys()], []);
	assert.deepEqual([...faultsWith(4).keys()], ['n1']);
});

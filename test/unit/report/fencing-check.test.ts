import assert from 'node:assert/strict';
import { test } from 'node:test';
import fc from 'fast-check';
import type { PowerReading } from '../../../handlers/lib/decide/recovery/fencing.ts';
import { reasons } from '../../../handlers/lib/messages/reasons.ts';
import { reportText } from '../../../handlers/lib/report/check-output.ts';
import {
	addFaults,
	askingOrder,
	countAsked,
	decideBmcFindings,
	findFaults,
	isAnyDoubtful,
} from '../../../handlers/lib/report/fencing-check.ts';
import { brief } from '../../fixtures/findings.ts';
import { but, fencing, gatesOf, planAfter } from '../../fixtures/memory/world.ts';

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
	{ name: 'a host that is on is well', reading: { kind: 'on' }, vector: up, expected: [] },
	{ name: 'a dead host that is on is well', reading: { kind: 'on' }, vector: down, expected: [] },
	{ name: 'a dead host that is off is well', reading: { kind: 'off' }, vector: down, expected: [] },
	{
		name: "a BMC that says off of a host that is up is another host's",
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
		name: 'one that was not asked says nothing of itself',
		reading: null,
		vector: up,
		expected: [],
	},
	{
		name: 'a fence agent of a host that no network knows warns',
		reading: { kind: 'on' },
		expected: ['1 bmc-without-host n1'],
	},
];
for (const { name, reading, vector, expected } of cases) {
	test(name, () => {
		const vectors = new Map(vector ? [['n1', vector]] : []);
		const asked = new Map([['n1', reading]]);
		const found = decideBmcFindings(asked, vectors, new Set(['n1']));
		assert.equal(isAnyDoubtful(asked, vectors), reading?.kind === 'off' && vector === up);
		assert.deepEqual(found.map(brief), expected);
	});
}

test('what was not asked is a note, and no fault', () => {
	const on = { kind: 'on' } as const;
	const some = new Map<string, PowerReading | null>(names(2).map((host) => [host, null]));
	some.set('n9', on);
	assert.deepEqual(countAsked(some), { total: 3, left: 2 });
});

test('what was wrong with a BMC is remembered until it is asked again, or its host is gone', () => {
	const before = { version: 1, faults: { n1: 'old', n2: 'old', n3: 'old' } } as const;
	const asked = new Map<string, PowerReading | null>([
		['n1', null],
		['n2', { kind: 'on' } as const],
		['n4', error],
	]);
	const faults = findFaults(asked, new Map());
	const after = addFaults(before, asked, faults);
	assert.deepEqual(after.faults, {
		n1: 'old',
		n4: reasons.bmcUnreadable(error.error),
	});
	assert.equal(addFaults(after, asked, faults), after, 'the same is not written again');
});

test("a BMC that is known as another host's stays so while its host is dead, until it says on", () => {
	// As release 0.2.0 writes and reads it, whatever people are shown.
	const foreign = "its BMC says off, but it is up: it is another host's BMC";
	const before = { version: 1, faults: { n1: foreign } } as const;
	assert.deepEqual(
		findFaults(new Map([['n1', { kind: 'off' }]]), new Map([['n1', up]])),
		before.faults,
	);
	const after = (reading: PowerReading) => {
		const asked = new Map([['n1', reading]]);
		return addFaults(before, asked, findFaults(asked, new Map([['n1', down]]))).faults;
	};
	assert.deepEqual([after({ kind: 'off' }), after(error)], [before.faults, before.faults]);
	assert.deepEqual(after({ kind: 'on' }), {});
	const bmcs = { c1: before };
	const given = { ...but({ n1: 'down/down/down' }), settings: { fencing }, kept: { bmcs } };
	const planned = planAfter(60, given);
	assert.deepEqual([gatesOf(planned), planned.steps], [['power'], []], 'its word proves nothing');
});

test('every host is asked within as many runs as it takes, wherever the clock is (property)', () => {
	const times = fc.integer({ min: 1_700_000_000_000, max: 1_900_000_000_000 });
	const given = fc.record({
		hosts: fc.integer({ min: 0, max: 60 }),
		perPeriod: fc.integer({ min: 1, max: 20 }),
		begin: times,
		gaps: fc.infiniteStream(fc.integer({ min: 300_000, max: 410_000 })),
	});
	fc.assert(
		fc.property(given, ({ hosts, perPeriod, begin, gaps }) => {
			const all = names(hosts);
			const asked = new Set<string>();
			const end = begin + (hosts / perPeriod + 1) * 410_000;
			for (let now = begin; now <= end; now += gaps.next().value) {
				const order = askingOrder(all.toReversed(), now, { perPeriod, periodMs: 410_000 });
				assert.deepEqual(order.toSorted(), all.toSorted(), 'each of them once');
				for (const host of order.slice(0, perPeriod)) asked.add(host);
			}
			assert.equal(asked.size, hosts);
		}),
	);
});

test('a thousand broken BMCs fit in what Consul keeps of a check', () => {
	const hosts = Array.from({ length: 1000 }, (_, i) => `compute-${i}`);
	const asked = new Map(hosts.map((host) => [host, error]));
	const vectors = new Map(hosts.map((host) => [host, up]));
	const { exit, text } = reportText(decideBmcFindings(asked, vectors, new Set(hosts)), '');
	assert.equal(exit, 2);
	assert.ok(Buffer.byteLength(text) < 4096, `${Buffer.byteLength(text)} bytes`);
	assert.match(text, /^critical: .*\b1000\b/);
});

/** Which other hosts count as witnesses of a failed switch, and for how long (I6). */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Fencing } from '#core/model/incident.ts';
import {
	closedGatesOf,
	type HealthByHost,
	healthyExcept,
	type KvContents,
	notifiedIncidentOf,
	now,
	overrideOf,
	planAfterTimeline,
} from '#test/support/memory/world.ts';

const [up, down] = ['up/up/up', 'down/down/down'];

type Cycle = readonly [at: number, hosts: HealthByHost];

/** Whether the storm gate holds n1 after these cycles. */
const isHeldAfter = (cycles: readonly Cycle[], kv: KvContents = {}): boolean =>
	closedGatesOf(
		planAfterTimeline(cycles.map(([at, hosts]) => [at, { ...healthyExcept(hosts), kv }])),
	).includes('together');

const shutDown = { ...overrideOf(), who: 'shutdown' };
for (const [what, n2, seconds, maintenance, isWitness] of [
	['fails in the same moment', down, 15, overrideOf(), true],
	['fails a little earlier', down, 16, overrideOf(), false],
	['is shut down in the same moment', 'left/left/left', 1, overrideOf(), false],
	['is a controller that shuts down in the same moment', down, 1, shutDown, false],
] as const) {
	test(`a host in maintenance that ${what} ${isWitness ? 'is a' : 'is no'} witness`, () => {
		const cycles: Cycle[] = [
			[0, { n2 }],
			[seconds, { n1: down, n2 }],
		];
		assert.equal(isHeldAfter(cycles, { maintenance: { n2: maintenance } }), isWitness);
	});
}

test('a host in maintenance is still a witness when its port is back before that of its neighbour', () => {
	const cycles: Cycle[] = [
		[0, { n1: down, n2: down }],
		[100, { n1: down }],
		[399, { n1: down }],
	];
	assert.ok(isHeldAfter(cycles, { maintenance: { n2: overrideOf() } }));
});

for (const [what, earlier, failsAt, isHeld] of [
	['one host', { n2: down }, 60, false],
	['one host that gossip lost in the same moment', { n2: down }, 15, true],
	['two hosts', { n2: down, n3: down }, 60, true],
	['one host and itself', { n1: down, n2: down }, 60, true],
] as const) {
	test(`a host is ${isHeld ? '' : 'not '}held by an outage of ${what} that was over before it failed`, () => {
		const cycles: Cycle[] = [
			[0, earlier],
			[10, {}],
			[failsAt, { n1: down }],
		];
		assert.equal(isHeldAfter(cycles), isHeld);
	});
}

test("a host's own short outage does not tie its later crash to a host that has failed in between", () => {
	const cycles: Cycle[] = [
		[0, { n1: down }],
		[10, {}],
		[60, { n2: down }],
		[200, { n1: down, n2: down }],
	];
	assert.ok(!isHeldAfter(cycles));
});

const poweredOff: Fencing = {
	mode: 'power-off',
	round: 1,
	controller: 'c1',
	offs: 1,
	readings: 3,
	failures: 0,
	next_try: now,
	proven_at: now,
};
const blocked: Fencing = { ...poweredOff, last_result: { kind: 'proof', source: 'block' } };

for (const [what, fencing, reportedAt, meanwhile, isReleased] of [
	['proven off and reported before', poweredOff, 60, down, true],
	['reported only afterwards', poweredOff, 100, down, false],
	['reported without a proof', undefined, 60, down, false],
	['blocked, and may still run', blocked, 60, down, false],
	['seen again after its report', poweredOff, 60, up, false],
] as const) {
	test(`a neighbour that was ${what} holds a host for ${isReleased ? '' : 'over '}five minutes`, () => {
		const incidents = { n2: notifiedIncidentOf('n2', reportedAt, { ...(fencing && { fencing }) }) };
		const both = { n1: down, n2: down };
		const isHeldFor = (seconds: number) =>
			isHeldAfter(
				[
					[0, { n2: down }],
					[70, { n2: meanwhile }],
					[90, both],
					[90 + seconds, both],
				],
				{ incidents: { n2: { ...incidents.n2, failed_at: now } } },
			);
		assert.deepEqual([isHeldFor(299), isHeldFor(300)], [true, !isReleased]);
	});
}

test('a reported neighbour that is back on one network holds a host for over five minutes', () => {
	const n2 = notifiedIncidentOf('n2', 60, { fencing: poweredOff, failed_at: now });
	const both = { n1: down, n2: 'up/down/down' };
	const cycles: Cycle[] = [
		[0, { n2: down }],
		[90, { n1: down, n2: down }],
		[200, both],
		[390, both],
	];
	assert.ok(isHeldAfter(cycles, { incidents: { n2 } }));
});

// The ledger's index has periods of 120 s, and one of them ends 40 s into these stories.
for (const [first, second] of [
	['n1', 'n2'],
	['n2', 'n1'],
] as const) {
	test(`${second} is tied to ${first}, which has failed in the previous period of the index`, () => {
		const cycles: Cycle[] = [
			[30, { [first]: down }],
			[50, { n1: down, n2: down }],
		];
		assert.ok(isHeldAfter(cycles));
	});
}

const storageDown = 'up/up/down';
for (const [what, n1, n2, later, failsAt] of [
	['lost only storage, like the host itself', storageDown, storageDown, storageDown, 30],
	[
		'lost storage, and is on no other network',
		down,
		'absent/absent/down',
		'absent/absent/down',
		30,
	],
	['lost storage, and cannot be evaluated now', down, storageDown, 'up/suspect/suspect', 30],
	['may have lost storage in the same moment', down, 'up/up/suspect', 'up/up/suspect', 1],
] as const) {
	test(`a neighbour that ${what} is a witness`, () => {
		const cycles: Cycle[] = [
			[0, { n2 }],
			[failsAt, { n1, n2 }],
			[60, { n1, n2: later }],
		];
		assert.ok(isHeldAfter(cycles));
	});
}

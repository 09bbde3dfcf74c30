/** Which recoveries count towards `storm.per_hour`, and which hosts that limit holds (I6). */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { hostsCountedInRateLimit } from '#core/decide/gates/storm.ts';
import type { Fencing, Incident, NonPowerProof } from '#core/model/incident.ts';
import {
	closedGatesOf,
	healthyExcept,
	incidentOf,
	notifiedIncidentOf,
	now,
	planAfter,
	planAfterTimeline,
	powerOffFencing,
	worldOf,
} from '#test/support/memory/world.ts';

const failedAt = now - 1000_000;
const noPowerOff: Fencing = {
	mode: 'power-off',
	round: 1,
	controller: 'c1',
	offs: 0,
	readings: 3,
	failures: 0,
	next_try: failedAt,
};

const reported = (changes: Partial<Fencing>) =>
	notifiedIncidentOf('n2', -600, {
		failed_at: failedAt,
		fencing: { ...noPowerOff, proven_at: now - 600_000, ...changes },
	});
const fencing = (changes: Partial<Fencing>) =>
	incidentOf('n2', -600, { state: 'fencing', fencing: { ...noPowerOff, ...changes } });
const readOffAfter = (seconds: number) =>
	({ last_result: { kind: 'reading', at: failedAt + seconds * 1000 } }) as const;
const provenBy = (source: NonPowerProof) => ({ last_result: { kind: 'proof', source } }) as const;

/** The last column says how many seconds after n2 another host has failed, if one has. */
const rows: readonly (readonly [string, Incident, isCounted: boolean, otherAfter?: number])[] = [
	['was powered off in a storm', reported({ offs: 1, in_storm: true }), false],
	['lost its power alone', reported(readOffAfter(300)), true],
	['lost its power 120 s before another host', reported(readOffAfter(300)), false, 120],
	['lost its power 121 s before another host', reported(readOffAfter(300)), true, 121],
	['was read as off too soon for a storm', reported(readOffAfter(119)), true, 0],
	['was read as off late enough for a storm', reported(readOffAfter(120)), false, 0],
	['was switched off by an operator, with `verify`', reported({ mode: 'verify' }), false],
	['ran its crash kernel', reported(provenBy('crash-kernel')), true, 0],
	['was blocked after a power-off', reported({ ...provenBy('block'), offs: 1 }), true],
	['was blocked by block_after', reported(provenBy('block')), false],
	['has a committed power-off', fencing({ offs: 1 }), true],
	['has had only readings', fencing({}), false],
];

for (const [what, n2, isCounted, otherAfter] of rows) {
	test(`a host that ${what} ${isCounted ? 'counts' : 'does not count'} towards the hourly limit`, () => {
		const n3 = incidentOf('n3', -600, { failed_at: failedAt + (otherAfter ?? 0) * 1000 });
		const incidents = otherAfter === undefined ? { n2 } : { n2, n3 };
		const counted = hostsCountedInRateLimit(worldOf({ kv: { incidents } }));
		assert.deepEqual(counted, isCounted ? ['n2'] : []);
	});
}

const down = 'down/down/down';
const earlier = (host: string, seconds: number) =>
	({ ...notifiedIncidentOf(host, seconds), closed_at: now - 500_000, reason: 'returned' }) as const;
const twoOthers = { a: earlier('w001', -900), b: earlier('w002', -1800) };

for (const [what, history, gates] of [
	['one other host', { a: twoOthers.a }, []],
	['two other hosts', twoOthers, ['hourly-limit']],
] as const) {
	test(`a host that was recovered within the hour, like ${what}, is ${gates.length > 0 ? '' : 'not '}held`, () => {
		const kv = { history: { ...history, own: earlier('n1', -2700) } };
		assert.deepEqual(closedGatesOf(planAfter(30, { ...healthyExcept({ n1: down }), kv })), gates);
	});
}

test('the hourly limit does not hold a rack that is proven to have lost its power', () => {
	const spec = {
		...healthyExcept({ n1: down, n2: down }),
		settings: { fencing: powerOffFencing },
		powers: { n1: 'off', n2: 'off' },
		kv: { history: twoOthers },
	} as const;
	const cycles = Array.from({ length: 40 }, (_, i) => [10 * i, spec] as const);
	assert.deepEqual(closedGatesOf(planAfterTimeline(cycles)), []);
});

/** Controllers that are compute hosts too: their own failure, and the hub's quorum (I1, I11). */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { mapValues } from '#core/codecs/codec.ts';
import { initialFencing } from '#core/decide/fencing/fencing.ts';
import { evaluateHosts } from '#core/decide/host/evaluate.ts';
import { hostsToProbe } from '#core/decide/host/probes.ts';
import { holdsOn, type Plan } from '#core/decide/plan.ts';
import {
	allUpSnapshotsOf,
	healthyExcept,
	healthyHosts,
	incidentOf,
	overrideOf,
	planAfter,
	powerOffFencing,
	readsOf,
	type WorldSpec,
	worldOf,
} from '#test/support/memory/world.ts';

const gatesOfN1 = (result: Plan) => holdsOn('n1', result).map(({ gate }) => gate);
const storageDown = healthyExcept({ n1: 'up/up/down' });

test('a controller never probes its own address', () => {
	const isProbedBy = (self: string) => {
		const world = worldOf({ ...storageDown, self });
		return hostsToProbe(world, evaluateHosts(world))['storage']?.includes('n1');
	};
	assert.deepEqual([isProbedBy('n1'), isProbedBy('n2')], [false, true]);
});

/** n1 has this health. These voters of the hub are up, out of `voterCount`. */
function withVoters(health: string, live: readonly string[], voterCount: number): WorldSpec {
	const hosts = { ...healthyHosts, n1: health };
	const reads = readsOf(hosts);
	const liveVoters = new Map(live.map((name) => [name, name]));
	const hub = reads['management'];
	assert.ok(hub?.ok);
	return {
		hosts,
		reads: {
			...reads,
			management: { ...hub, voterCount, liveVoters, servers: new Set(['n1', ...live]) },
		},
		settings: { fencing: powerOffFencing },
	};
}

for (const [health, live, voterCount, isHeld] of [
	['up/up/down', ['n1', 'n2', 'n3'], 3, false],
	['up/up/down', ['n1', 'n2'], 3, true],
	['up/up/down', ['n1', 'n2'], 2, true],
	['up/up/down', ['n1'], 1, true],
	['up/up/down', ['n1', 'n2', 'n3'], 5, true],
	['up/up/down', ['n2', 'n3'], 3, false],
	['up/up/down', ['n2'], 3, true],
	['down/down/down', ['n2', 'n3'], 3, false],
] as const) {
	test(`n1 is ${health}, and ${live} of ${voterCount} voters are up: it ${isHeld ? 'keeps its power for the quorum' : 'is fenced'}`, () => {
		const result = planAfter(60, withVoters(health, live, voterCount));
		assert.deepEqual(gatesOfN1(result), isHeld ? ['quorum'] : []);
	});
}

test("a controller that cannot count the hub's voters powers no server off (I11)", () => {
	const snapshots = allUpSnapshotsOf(readsOf(healthyHosts));
	const gatesWith = (servers: readonly string[]) => {
		const kv = { snapshots: mapValues(snapshots, (snapshot) => ({ ...snapshot, servers })) };
		const settings = { fencing: powerOffFencing };
		return gatesOfN1(planAfter(60, { ...storageDown, unreadable: ['management'], settings, kv }));
	};
	assert.deepEqual([gatesWith(['n1', 'n2', 'n3']), gatesWith(['n2', 'n3'])], [['quorum'], []]);
});

test('a server whose power-off is committed does not count towards the quorum (I11)', () => {
	const fencing = {
		...initialFencing,
		mode: 'power-off',
		controller: 'c1',
		offs: 1,
		next_try: 0,
	} as const;
	const kv = { incidents: { n2: incidentOf('n2', -1, { state: 'fencing', fencing }) } };
	const result = planAfter(60, { ...withVoters('up/up/down', ['n1', 'n2', 'n3'], 3), kv });
	assert.deepEqual(gatesOfN1(result), ['quorum']);
});

test('recover does not allow a power-off that costs the quorum', () => {
	const kv = { recover: { n1: overrideOf(900) } };
	const result = planAfter(60, { ...withVoters('up/up/down', ['n1', 'n2'], 3), kv });
	assert.deepEqual(gatesOfN1(result), ['quorum']);
});

test('without a power-off the quorum is not at risk', () => {
	const result = planAfter(60, { ...withVoters('up/up/down', ['n1', 'n2'], 3), settings: {} });
	assert.deepEqual(gatesOfN1(result), []);
});

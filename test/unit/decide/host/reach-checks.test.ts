import assert from 'node:assert/strict';
import { test } from 'node:test';
import { evaluateHost, evaluateHosts } from '../../../../handlers/lib/decide/host/evaluate.ts';
import {
	hostsNeedingReachChecks,
	networksToReach,
	passingReachChecks,
} from '../../../../handlers/lib/decide/host/reach-checks.ts';
import { nextState } from '../../../../handlers/lib/decide/host/transition.ts';
import { emptySnapshot } from '../../../../handlers/lib/decide/network/snapshot.ts';
import type { ReachChecks } from '../../../../handlers/lib/model/health.ts';
import { defaultMatrix } from '../../../../handlers/lib/model/matrix.ts';
import { decideFindings } from '../../../../handlers/lib/report/pipeline-check.ts';
import { brief } from '../../../fixtures/findings.ts';
import { but, networks, planAfter, worldOf } from '../../../fixtures/memory/world.ts';
import { incident } from '../../../fixtures/samples/values.ts';

/** What one catalog has of n1: these checks pass, and one more does not. */
const says = (...passing: readonly string[]) =>
	passingReachChecks([
		...passing.map((id) => ({
			Node: 'N1',
			CheckID: `hostmonitor-reaches-${id}`,
			Status: 'passing',
		})),
		{ Node: 'N1', CheckID: 'hostmonitor-reaches-storage-3', Status: 'critical' },
	]);

for (const [what, healths, reaches, storage] of [
	[
		'says that it reaches a controller',
		'up/up/down',
		{ management: says(), tenant: says('storage-2') },
		'up',
	],
	['reaches no controller', 'up/up/down', { management: says() }, 'down'],
	[
		'reaches only other networks',
		'up/up/down',
		{ management: says('tenant-1', 'storage-2-1') },
		'down',
	],
	['has no such checks', 'up/up/down', { management: passingReachChecks([]) }, 'down'],
	['said so where it is silent now', 'down/up/down', { management: says('storage-1') }, 'down'],
	['cannot be asked', 'up/up/down', { management: null, tenant: says() }, 'unknown'],
	['has left storage', 'up/up/left', { management: says('storage-1') }, 'left'],
] as const) {
	test(`storage is ${storage} for a host that ${what}`, () => {
		const world = worldOf({ ...but({ n1: healths }), reachChecks: reaches });
		assert.equal(evaluateHost('n1', world).vector['storage'], storage);
	});
}

test('a controller has to reach two controllers, since one may be itself', () => {
	const snapshots = { storage: { ...emptySnapshot, servers: ['n1'] } };
	const verdictOf = (management: ReachChecks) =>
		evaluateHost('n1', {
			...worldOf(but({ n1: 'up/up/down' })),
			snapshots,
			reachChecks: { management },
		}).verdict;
	assert.equal(verdictOf(says('storage-1')), 'recovery');
	assert.equal(verdictOf(says('storage-1', 'storage-2')), 'none');
});

test('only hosts that the matrix accuses are asked, and only where they are up', () => {
	const world = worldOf(but({ n1: 'up/down/down', n2: 'down/down/down', n3: 'down/up/up' }));
	assert.deepEqual(hostsNeedingReachChecks(evaluateHosts(world), world), [['management', ['n1']]]);
});

test('an agent looks only at networks whose loss can have its living host recovered', () => {
	const byDefault = networks.map((own) => networksToReach(defaultMatrix(networks), own));
	assert.deepEqual(byDefault, [['storage'], ['storage'], []]);
	const actions = {
		'up/up': 'none',
		'up/down': 'none',
		'down/up': 'none',
		'down/down': 'recovery',
	} as const;
	assert.deepEqual(networksToReach({ sequence: ['a', 'b'], actions }, 'a'), []);
});

test('a host whose word cannot be read becomes critical (I9)', () => {
	const planned = planAfter(30, { ...but({ n1: 'up/up/down' }), reachChecks: { tenant: null } });
	assert.deepEqual(decideFindings(planned).map(brief), ['2 host-undecided n1']);
});

test('a reported host is back by its word only once that word cannot be an old one (I2)', () => {
	const reported = { ...incident, attempt: { ...incident.attempt, committed_at: 0 } };
	const given = {
		...but({ n1: 'down/up/down' }),
		reachChecks: { tenant: says('storage-1') },
		kept: { incidents: { n1: reported } },
	};
	const first = worldOf(given);
	const last = nextState(evaluateHost('n1', first), first) ?? undefined;
	const secondsBack = (at: number) => {
		const world = worldOf({ ...given, at });
		return world.uptime - (nextState({ ...evaluateHost('n1', world), last }, world)?.back ?? 0);
	};
	assert.deepEqual([secondsBack(20), secondsBack(45)], [0, 15]);
});

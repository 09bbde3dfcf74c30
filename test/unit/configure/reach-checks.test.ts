/** Tests which hosts `validate --online` names for their reach checks. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { findMissingReachChecks } from '#cli/configure/reach-checks.ts';
import type { Health } from '#core/model/health.ts';
import { reachCheckId } from '#core/model/reach-checks.ts';
import { readingOf, settings } from '#test/support/memory/world.ts';

const readingWith = (health: Health) => ({
	...readingOf({}),
	nodes: new Map([['n1', { name: 'n1', health, address: '10.0.0.5' }]]),
});

const usual = {
	network: 'management',
	onStorage: 'up' as Health,
	join: ['10.2.0.1'],
	/** The passing checks of each host that has any checks. */
	passing: {} as Record<string, string[]> | null,
};
const missing = { network: 'management', names: ['n1'] };

for (const [what, changes, expected] of [
	['passes a check', { passing: { n1: [reachCheckId('storage', 2)] } }, []],
	['has no checks', { passing: { n2: [] } }, [missing]],
	['has no checks, and render could write none', { join: [] }, [{ ...missing, lacks: 'join' }]],
	['fails all checks', { passing: { n1: [] } }, [{ ...missing, target: 'storage' }]],
	[
		'fails all checks of a network that it has lost',
		{ passing: { n1: [] }, onStorage: 'down' },
		[],
	],
	['has checks that cannot be read', { passing: null }, []],
	['needs no checks on this network', { network: 'storage' }, []],
] as [string, Partial<typeof usual>, object[]][]) {
	test(`a host that ${what} is ${expected.length > 0 ? '' : 'not '}named`, async () => {
		const { network, onStorage, join, passing } = { ...usual, ...changes };
		const findings = await findMissingReachChecks(
			network,
			{ management: readingWith('up'), storage: readingWith(onStorage) },
			{ settings, agents: { networks: { storage: { join } } } },
			async () => passing && new Map(Object.entries(passing)),
		);
		assert.deepEqual(
			findings.map(({ why }) => why),
			expected,
		);
	});
}

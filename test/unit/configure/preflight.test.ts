/** The agents' addresses. Sessions, rights and BMCs are tried on real agents. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Readable } from '../../../handlers/lib/model/health.ts';
import type { ProbeResult } from '../../../handlers/lib/model/world.ts';
import {
	findStrayAddresses,
	tryDoors,
	tryReaches,
} from '../../../scripts/lib/configure/preflight.ts';
import { brief } from '../../fixtures/findings.ts';
import { readingOf, settings } from '../../fixtures/memory/world.ts';

const interfaces = {
	bond0: [{ address: '10.0.0.1', cidr: '10.0.0.1/24' }],
	'bond0.100': [{ address: '10.1.0.1', cidr: '10.1.0.1/24' }],
};
const hostAt = (door: string): Readable => ({
	...readingOf({}),
	nodes: new Map([['n1', { name: 'n1', health: 'up', door }]]),
});

for (const [what, wanted, address, door, expected] of [
	['all are on their network', 'bond0', '10.0.0.1', '10.0.0.5:8321', []],
	['a host is behind a router', 'bond0', '10.0.0.1', '10.9.0.5', []],
	['a host is on the VLAN', undefined, '10.0.0.1', '10.1.0.5', ['1 address-stray n1']],
	['this controller is on the VLAN', 'bond0', '10.1.0.1', '10.0.0.5', ['1 address-stray c1']],
	['the interface is gone', 'eth0', '10.0.0.1', '10.0.0.5', ['1 interface-missing']],
] as const) {
	test(`addresses, if ${what}`, () => {
		const own = { name: 'c1', address, interface: wanted };
		assert.deepEqual(
			findStrayAddresses('storage', hostAt(door), own, interfaces).map(brief),
			expected,
		);
	});
}

test('a living host is named if it answers neither of two knocks', async () => {
	const after = (...answers: ProbeResult[]) =>
		tryDoors('storage', hostAt('10.0.0.5'), async () => answers.shift() ?? 'silent');
	assert.deepEqual(await after('silent', 'answered'), []);
	assert.deepEqual((await after()).map(brief), ['1 doors-silent']);
});

test('a living host is named if it lacks the checks of reaches.json, where render would write that file', async () => {
	const named = async (join: string[], checked: string[] | null) => {
		const config = { settings, agents: { networks: { storage: { join } } } };
		const read = async () => checked && new Map(checked.map((host) => [host, []]));
		return (await tryReaches('management', hostAt('10.0.0.5'), config, read)).map(brief);
	};
	assert.deepEqual(await named(['10.2.0.1'], ['n2']), ['1 reaches-missing']);
	assert.deepEqual(await named(['10.2.0.1'], ['n1']), []);
	assert.deepEqual(await named(['10.2.0.1'], null), [], 'Consul does not say');
	assert.deepEqual(await named([], []), [], 'there is no such file');
});

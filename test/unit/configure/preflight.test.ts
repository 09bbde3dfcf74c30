/**
 * Tests the preflight checks of agent addresses. Sessions, write permissions and
 * BMCs are tested with real agents in other suites.
 */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { findAddressesOnWrongNetwork, findUnansweredAddresses } from '#cli/configure/preflight.ts';
import type { SuccessfulReading } from '#core/model/health.ts';
import type { ProbeResult } from '#core/model/world.ts';
import { summarizeFinding } from '#test/support/findings.ts';
import { readingOf } from '#test/support/memory/world.ts';

const interfaces = {
	bond0: [{ address: '10.0.0.1', cidr: '10.0.0.1/24' }],
	'bond0.100': [{ address: '10.1.0.1', cidr: '10.1.0.1/24' }],
};
const readingWithHostAt = (hostAddress: string): SuccessfulReading => ({
	...readingOf({}),
	nodes: new Map([['n1', { name: 'n1', health: 'up', address: hostAddress }]]),
});

for (const [what, configuredInterface, ownAddress, hostAddress, expected] of [
	['all agents are on the right network', 'bond0', '10.0.0.1', '10.0.0.5:8321', []],
	['a host is behind a router', 'bond0', '10.0.0.1', '10.9.0.5', []],
	['a host is on the wrong VLAN', undefined, '10.0.0.1', '10.1.0.5', ['1 address-stray n1']],
	['this controller is on the wrong VLAN', 'bond0', '10.1.0.1', '10.0.0.5', ['1 address-stray c1']],
	[
		'the configured interface does not exist',
		'eth0',
		'10.0.0.1',
		'10.0.0.5',
		['1 interface-missing'],
	],
] as const) {
	test(`address findings when ${what}`, () => {
		const ownAgent = { name: 'c1', address: ownAddress, interface: configuredInterface };
		assert.deepEqual(
			findAddressesOnWrongNetwork(
				'storage',
				readingWithHostAt(hostAddress),
				ownAgent,
				interfaces,
			).map(summarizeFinding),
			expected,
		);
	});
}

test('a host that is up is reported if it answers neither of two probes', async () => {
	const checkWithProbeResults = (...results: ProbeResult[]) =>
		findUnansweredAddresses(
			'storage',
			readingWithHostAt('10.0.0.5'),
			async () => results.shift() ?? 'silent',
		);
	assert.deepEqual(await checkWithProbeResults('silent', 'answered'), []);
	assert.deepEqual((await checkWithProbeResults()).map(summarizeFinding), ['1 doors-silent']);
});

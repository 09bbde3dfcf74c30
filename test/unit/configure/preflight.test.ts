/**
 * Tests the preflight checks of agent addresses and reach checks. Sessions, write permissions and
 * BMCs are tested with real agents in other suites.
 */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
	findAddressesOnWrongNetwork,
	findMissingReachChecks,
	findUnansweredAddresses,
} from '#cli/configure/preflight.ts';
import type { SuccessfulReading } from '#core/model/health.ts';
import type { ProbeResult } from '#core/model/world.ts';
import { summarizeFinding } from '#test/support/findings.ts';
import { readingOf, settings } from '#test/support/memory/world.ts';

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

test('a host that is up is reported if it lacks the checks of reaches.json, also without a section agents', async () => {
	const findingsFor = async (join: string[], hostsWithChecks: string[] | null) => {
		const config = { settings, agents: { networks: { storage: { join } } } };
		const read = async () => hostsWithChecks && new Map(hostsWithChecks.map((host) => [host, []]));
		return (
			await findMissingReachChecks('management', readingWithHostAt('10.0.0.5'), config, read)
		).map(summarizeFinding);
	};
	assert.deepEqual(await findingsFor(['10.2.0.1'], ['n2']), ['1 reaches-missing']);
	assert.deepEqual(await findingsFor(['10.2.0.1'], ['n1']), []);
	assert.deepEqual(await findingsFor(['10.2.0.1'], null), [], 'the reach checks cannot be read');
	const imported = { settings, agents: null };
	const findOn = (network: string) =>
		findMissingReachChecks(network, readingWithHostAt('10.0.0.5'), imported, async () => new Map());
	assert.deepEqual((await findOn('management'))[0]?.why, {
		network: 'management',
		names: ['n1'],
		lacks: 'join',
	});
	assert.deepEqual(await findOn('storage'), [], 'the matrix recovers no host that is up there');
});

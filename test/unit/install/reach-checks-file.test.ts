/** Tests which addresses the reach checks in `reaches.json` connect to. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { renderReachChecks } from '#cli/install/reach-checks-file.ts';
import { settings } from '#test/support/memory/world.ts';

/**
 * Returns the targets of one agent's reach checks, given the `join` list of the storage network.
 */
function reachCheckTargets(
	join: string[],
	agentNetwork = 'tenant',
	role: 'compute' | 'controller' = 'compute',
	servers = false,
): string[] {
	const agents = { networks: { storage: { join } } };
	const files = renderReachChecks(
		{ agents, settings: { ...settings, hosts: { ...settings.hosts, servers } } },
		agentNetwork,
		role,
	);
	return files
		.flatMap(({ content }) => JSON.parse(content).services[0].checks)
		.map(({ tcp }) => tcp);
}

test('a compute host connects to the gossip ports of two controllers, for any form of address in join', () => {
	assert.deepEqual(reachCheckTargets(['10.2.0.1', 'c2:9321', 'c3']), ['10.2.0.1:8321', 'c2:9321']);
	assert.deepEqual(reachCheckTargets(['fd00::1', '[fd00::1]:8321', '[fd00::2]']), [
		'[fd00::1]:8321',
		'[fd00::2]:8321',
	]);
	assert.deepEqual(reachCheckTargets(['provider=os tag_key=consul']), []);
});

test('the storage agent gets no reach checks, and a controller only if it is also a compute host', () => {
	const join = ['c1', 'c2', 'c3'];
	assert.deepEqual(reachCheckTargets(join, 'storage'), []);
	assert.deepEqual(reachCheckTargets(join, 'tenant', 'controller'), []);
	assert.equal(reachCheckTargets(join, 'tenant', 'controller', true).length, 3);
});

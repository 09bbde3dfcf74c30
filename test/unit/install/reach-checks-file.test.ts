import assert from 'node:assert/strict';
import { test } from 'node:test';
import { renderReaches } from '../../../scripts/lib/install/reach-checks-file.ts';
import { settings } from '../../fixtures/memory/world.ts';

/** Where the checks of one agent connect, if storage has these controllers. */
function targets(
	join: string[],
	own = 'tenant',
	role: 'compute' | 'controller' = 'compute',
	servers = false,
): string[] {
	const agents = { networks: { storage: { join } } };
	const files = renderReaches(
		{ agents, settings: { ...settings, hosts: { ...settings.hosts, servers } } },
		own,
		role,
	);
	return files
		.flatMap(({ content }) => JSON.parse(content).services[0].checks)
		.map(({ tcp }) => tcp);
}

test('a compute host connects to the gossip ports of two controllers, however join names them', () => {
	assert.deepEqual(targets(['10.2.0.1', 'c2:9321', 'c3']), ['10.2.0.1:8321', 'c2:9321']);
	assert.deepEqual(targets(['fd00::1', '[fd00::1]:8321', '[fd00::2]']), [
		'[fd00::1]:8321',
		'[fd00::2]:8321',
	]);
	assert.deepEqual(targets(['provider=os tag_key=consul']), []);
});

test('the storage agent has no such file, and a controller only if it is a compute host', () => {
	const join = ['c1', 'c2', 'c3'];
	assert.deepEqual(targets(join, 'storage'), []);
	assert.deepEqual(targets(join, 'tenant', 'controller'), []);
	assert.equal(targets(join, 'tenant', 'controller', true).length, 3);
});

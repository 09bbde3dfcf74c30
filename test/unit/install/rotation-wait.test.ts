/** Tests which hosts a rotation misses in the catalog. `integration/rotate.test.ts` uses Consul. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { absentHosts } from '#cli/install/rotation-wait.ts';
import { emptySnapshot } from '#core/model/snapshot.ts';
import { left } from '#core/protocol/consul.ts';
import { defaultHosts } from '#test/support/memory/world.ts';

test('a rotation also waits for hosts that have vanished, and for unmonitored ones that left', () => {
	const members = Object.entries({ excluded: 'node', server: 'consul', forgotten: 'node' }).map(
		([host, role]) => ({
			Name: `${host}-stor`,
			Addr: '',
			Port: 8301,
			Status: left,
			Tags: { role },
		}),
	);
	const snapshot = { ...emptySnapshot, up: { n1: '' }, vanished: { n2: '' } };
	const settings = {
		nodeNames: { storage: '*-stor' },
		hosts: { ...defaultHosts, exclude: ['excluded'] },
	};
	const absent = absentHosts('storage', { catalogNodes: ['N1-stor'], members, snapshot }, settings);
	assert.deepEqual(absent, ['excluded', 'n2', 'server']);
});

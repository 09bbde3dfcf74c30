/** Tests how HOST arguments are resolved, and which names are suggested for an unknown host. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { knownHosts, resolveHosts, similarNames } from '#cli/cli/host-arguments.ts';
import { InputError } from '#core/base/errors.ts';
import {
	allUpSnapshotsOf,
	failedHostState,
	incidentOf,
	masakariOf,
	overrideOf,
	readsOf,
	storedOf,
	viewOf,
	withHosts,
} from '#test/support/memory/world.ts';

const known = new Set(['compute-1', 'compute-2', 'compute-11', 'storage-1.example.org']);

for (const [what, host, expected] of [
	['a missing character', 'compute1', ['compute-1', 'compute-11', 'compute-2']],
	['a short name with a typo', 'storge-1', ['storage-1.example.org']],
	['another domain', 'storage-1.example.com', ['storage-1.example.org']],
	['a name that resembles no host', 'network-9', []],
] as const) {
	test(`suggestions of similar names for ${what}`, () => {
		assert.deepEqual(similarNames(host, known), expected);
	});
}

test('hosts are found in any case and by pattern, without duplicates', () => {
	assert.deepEqual(resolveHosts(['Compute-2', 'compute-?'], known), ['compute-1', 'compute-2']);
	assert.throws(() => resolveHosts(['compute-1', 'compute-3'], known), InputError);
	assert.throws(() => resolveHosts(['constructor'], known), InputError);
	assert.throws(() => resolveHosts(['rack-*'], known), InputError);
});

test('every host in KV or Masakari can be given as an argument', () => {
	const stored = storedOf({
		snapshots: allUpSnapshotsOf(readsOf({ n1: 'up/up/up' })),
		incidents: { n2: incidentOf('n2', 0) },
		views: { c1: withHosts(viewOf({}), { n3: failedHostState(10) }) },
		maintenance: { n4: overrideOf() },
		recover: { n5: overrideOf(900) },
	});
	const hosts = knownHosts({ stored, masakari: masakariOf(['N6']) });
	assert.deepEqual([...hosts].sort(), ['n1', 'n2', 'n3', 'n4', 'n5', 'n6']);
});

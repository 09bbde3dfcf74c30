import assert from 'node:assert/strict';
import { test } from 'node:test';
import { mayBeOldGossip } from '#core/decide/fencing/early-return.ts';
import { evaluateHost } from '#core/decide/host/evaluate.ts';
import { healthyHosts, notifiedIncidentOf, now, worldOf } from '#test/support/memory/world.ts';

const round = {
	mode: 'power-off',
	round: 1,
	controller: 'c1',
	failures: 0,
	next_try: now,
} as const;
const fencing = { ...round, offs: 0, readings: 3, proven_at: now - 60_000 };
const incidents = { n1: notifiedIncidentOf('n1', -50, { fencing }) };

for (const [cloud, storagePaths, expected] of [
	['that cannot reach its disks may be old gossip', undefined, true],
	['whose disks are on no monitored network is no gossip', { all: [], dedicated: [] }, false],
] as const)
	test(`the partial return of a host ${cloud} (I12)`, () => {
		const hosts = { ...healthyHosts, n1: 'down/up/down' };
		const settings = storagePaths ? { storagePaths } : {};
		const world = worldOf({ hosts, settings, kv: { incidents } });
		assert.equal(mayBeOldGossip(evaluateHost('n1', world), world), expected);
	});

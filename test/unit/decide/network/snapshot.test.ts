/** How a network's snapshot changes with each read, including the addresses of hosts that move. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
	decideSnapshot,
	movedHosts,
	vectorsOf,
	withoutHost,
} from '#core/decide/network/snapshot.ts';
import type { Snapshot } from '#core/model/kv.ts';
import { emptySnapshot } from '#core/model/snapshot.ts';
import { isSameJson, type ProbeResult } from '#core/model/world.ts';
import { hostNames, now, readingOf, settings, withSameHealth } from '#test/support/memory/world.ts';

const states = ['up', 'down', 'left', 'vanished', 'unknown'] as const;
const stateOf = (snapshot: Snapshot) => states.filter((state) => 'n1' in snapshot[state]).join();
/** A snapshot that lists n1 in this state. */
const snapshotWith = (state: string, address = 'n1'): Snapshot => ({
	...emptySnapshot,
	servers: ['c1'],
	...(state !== 'nothing' && { [state]: { n1: address } }),
});

for (const [previous, health, becomes] of [
	['nothing', 'up', 'up'],
	['up', 'down', 'down'],
	['down', 'up', 'up'],
	['up', 'left', 'left'],
	// A host that left and was never listed has been removed, or forgotten by an operator.
	['nothing', 'left', ''],
	// Controllers whose gossip differs must not overwrite each other for ever.
	['up', 'suspect', 'up'],
	['down', 'suspect', 'down'],
	['nothing', 'suspect', 'unknown'],
	// A restarted server forgets dead members.
	['up', 'absent', 'vanished'],
	['down', 'absent', 'vanished'],
	['left', 'absent', 'left'],
	['nothing', 'absent', ''],
	['left', 'up', 'up'],
	['vanished', 'down', 'down'],
] as const) {
	test(`a host that was listed as ${previous} and is now ${health} becomes: ${becomes || 'not listed'}`, () => {
		const after = decideSnapshot(snapshotWith(previous), readingOf({ n1: health }));
		assert.equal(stateOf(after), becomes);
	});
}
test('the first snapshot lists a host that has left, which may have been shut down with its VMs', () => {
	assert.equal(stateOf(decideSnapshot(emptySnapshot, readingOf({ n1: 'left' }))), 'left');
});
test('a host that is no longer monitored is not listed', () => {
	const reading = { ...readingOf({}), unmonitored: new Set(['n1']) };
	assert.equal(stateOf(decideSnapshot(snapshotWith('down'), reading)), '');
});
test('`consul maint` stays until a read shows the host without it', () => {
	const maintenance = ['n1'];
	const previous = { ...snapshotWith('up'), maintenance };
	assert.deepEqual(decideSnapshot(previous, readingOf({ n1: 'absent' })).maintenance, ['n1']);
	assert.deepEqual(decideSnapshot(previous, readingOf({ n1: 'down' })).maintenance, []);
	assert.deepEqual(
		decideSnapshot(snapshotWith('up'), readingOf({ n1: 'up' }, ['n1'])).maintenance,
		['n1'],
	);
});

// Addresses

/**
 * Returns the snapshot after cycles in which gossip has n1 at a new address. Each cycle is a time
 * in seconds and the result of probing the old address.
 */
function afterMove(...cycles: readonly (readonly [at: number, probe?: ProbeResult])[]): Snapshot {
	let snapshot = snapshotWith('up', 'old');
	for (const [at, probe] of cycles) {
		const probes = new Map(probe ? [['n1', probe]] : []);
		snapshot = decideSnapshot(snapshot, readingOf({ n1: 'up' }), probes, now + at * 1000);
	}
	return snapshot;
}
for (const { name, cycles, address } of [
	{ name: 'has not been probed', cycles: [[0], [400]], address: 'old' },
	{
		name: 'has not answered for 299 s',
		cycles: [
			[0, 'silent'],
			[299, 'silent'],
		],
		address: 'old',
	},
	{
		name: 'has not answered for 300 s',
		cycles: [
			[0, 'silent'],
			[300, 'silent'],
		],
		address: 'n1',
	},
	{
		name: 'answers',
		cycles: [
			[0, 'answered'],
			[400, 'answered'],
		],
		address: 'old',
	},
	{
		name: 'answered once in five minutes',
		cycles: [
			[0, 'silent'],
			[200, 'answered'],
			[210, 'silent'],
			[400, 'silent'],
		],
		address: 'old',
	},
	{
		name: 'did not answer, and a handler read the network without a probe',
		cycles: [[0, 'silent'], [200], [300, 'silent']],
		address: 'n1',
	},
] as const) {
	test(`a moved host has its ${address === 'old' ? 'old' : 'new'} address if the old one ${name}`, () => {
		assert.equal(afterMove(...cycles).up['n1'], address);
	});
}
test('a host counts as moved only if it has an old address and the network is readable', () => {
	const reading = readingOf({ n1: 'up', n2: 'up' });
	assert.deepEqual([...movedHosts(snapshotWith('up', 'old'), reading)], [['n1', 'old']]);
	assert.deepEqual([...movedHosts(snapshotWith('up', ''), reading)], []);
	assert.deepEqual(
		[...movedHosts(snapshotWith('up', 'old'), { ok: false, error: 'no leader' })],
		[],
	);
});

test("a host's vector is unknown on a network where it vanished or was never listed", () => {
	const snapshots = { management: snapshotWith('down'), storage: snapshotWith('vanished') };
	assert.deepEqual(Object.fromEntries(vectorsOf(settings, snapshots)), {
		n1: { management: 'down', tenant: 'unknown', storage: 'unknown' },
	});
});
test('the same read gives the same snapshot, so that KV is not written needlessly', () => {
	const reading = readingOf({ n2: 'up', n1: 'down', n3: 'suspect' }, ['n2']);
	const once = decideSnapshot(emptySnapshot, reading);
	assert.ok(isSameJson(once, decideSnapshot(once, reading)));
	assert.ok(!isSameJson(once, decideSnapshot(once, readingOf({ n2: 'down' }))));
});
test('10,000 nodes fit into one KV value', () => {
	const names = hostNames(10_000, 'compute-rack12-');
	const reading = readingOf(withSameHealth(names, 'up'));
	const nodes = [...reading.nodes].map(([host, node], i) => {
		return [host, { ...node, address: `10.200.${i >> 8}.${i & 255}` }] as const;
	});
	const snapshot = decideSnapshot(emptySnapshot, { ...reading, nodes: new Map(nodes) });
	const bytes = JSON.stringify(snapshot).length;
	assert.ok(bytes < 512 * 1024, `${bytes} bytes`);
});
test('a host that an operator forgets is in no list', () => {
	for (const state of ['left', 'vanished', 'up', 'down', 'unknown'] as const) {
		const previous = { ...snapshotWith(state), moving: { n1: now }, maintenance: ['n1', 'n2'] };
		const after = withoutHost(previous, 'n1');
		assert.deepEqual(after, { ...snapshotWith('nothing'), maintenance: ['n2'] });
	}
});

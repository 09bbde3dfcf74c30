import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
	decideSnapshot,
	emptySnapshot,
	forgetHost,
	movedHosts,
	vectorsOf,
} from '../../../../handlers/lib/decide/network/snapshot.ts';
import type { Snapshot } from '../../../../handlers/lib/model/kv.ts';
import { isSame, type ProbeResult } from '../../../../handlers/lib/model/world.ts';
import { all, hostNames, now, readingOf, settings } from '../../../fixtures/memory/world.ts';

const states = ['up', 'down', 'left', 'vanished', 'unknown'] as const;
const stateOf = (snapshot: Snapshot) => states.filter((state) => 'n1' in snapshot[state]).join();
/** A network's snapshot that has n1 in this state. */
const before = (state: string, door = 'n1'): Snapshot => ({
	...emptySnapshot,
	...(state !== 'nothing' && { [state]: { n1: door } }),
});

for (const [was, says, becomes] of [
	['nothing', 'up', 'up'],
	['up', 'down', 'down'],
	['down', 'up', 'up'],
	['up', 'left', 'left'],
	// Who left before it was ever listed is gone, or was forgotten.
	['nothing', 'left', ''],
	// Controllers whose gossip differs must not overwrite each other for ever.
	['up', 'suspect', 'up'],
	['down', 'suspect', 'down'],
	['nothing', 'suspect', 'unknown'],
	// A restarted server does not know dead members.
	['up', 'absent', 'vanished'],
	['down', 'absent', 'vanished'],
	['left', 'absent', 'left'],
	['nothing', 'absent', ''],
	['left', 'up', 'up'],
	['vanished', 'down', 'down'],
] as const) {
	test(`a host that was ${was} and now is ${says}: ${becomes || 'not listed'}`, () => {
		const after = decideSnapshot(before(was), readingOf({ n1: says }));
		assert.equal(stateOf(after), becomes);
	});
}
test('a host that is not monitored any more is not listed', () => {
	const reading = { ...readingOf({}), unmonitored: new Set(['n1']) };
	assert.equal(stateOf(decideSnapshot(before('down'), reading)), '');
});
test('`consul maint` stays until a read shows the host without it', () => {
	const maintenance = ['n1'];
	const kept = { ...before('up'), maintenance };
	assert.deepEqual(decideSnapshot(kept, readingOf({ n1: 'absent' })).maintenance, ['n1']);
	assert.deepEqual(decideSnapshot(kept, readingOf({ n1: 'down' })).maintenance, []);
	assert.deepEqual(decideSnapshot(before('up'), readingOf({ n1: 'up' }, ['n1'])).maintenance, [
		'n1',
	]);
});

// Doors

/** The snapshot after looks at a host that gossip has at another address: seconds, and what its old door says. */
function moved(...looks: readonly (readonly [at: number, knock?: ProbeResult])[]): Snapshot {
	let snapshot = before('up', 'old');
	for (const [at, probe] of looks) {
		const probes = new Map(probe ? [['n1', probe]] : []);
		snapshot = decideSnapshot(snapshot, readingOf({ n1: 'up' }), probes, now + at * 1000);
	}
	return snapshot;
}
for (const { name, looks, door } of [
	{ name: 'has not been knocked at', looks: [[0], [400]], door: 'old' },
	{
		name: 'has been silent for 299 s',
		looks: [
			[0, 'silent'],
			[299, 'silent'],
		],
		door: 'old',
	},
	{
		name: 'has been silent for 300 s',
		looks: [
			[0, 'silent'],
			[300, 'silent'],
		],
		door: 'n1',
	},
	{
		name: 'answers',
		looks: [
			[0, 'answered'],
			[400, 'answered'],
		],
		door: 'old',
	},
	{
		name: 'answered once in five minutes',
		looks: [
			[0, 'silent'],
			[200, 'answered'],
			[210, 'silent'],
			[400, 'silent'],
		],
		door: 'old',
	},
	{
		name: 'was silent, and a handler read the network without a knock',
		looks: [[0, 'silent'], [200], [300, 'silent']],
		door: 'n1',
	},
] as const) {
	test(`a host's door is ${door === 'old' ? 'the old one' : 'the new one'} if the old one ${name}`, () => {
		assert.equal(moved(...looks).up['n1'], door);
	});
}
test('nobody is knocked at where nobody knows a door', () => {
	const reading = readingOf({ n1: 'up', n2: 'up' });
	assert.deepEqual([...movedHosts(before('up', 'old'), reading)], [['n1', 'old']]);
	assert.deepEqual([...movedHosts(before('up', ''), reading)], []);
	assert.deepEqual([...movedHosts(before('up', 'old'), { ok: false, error: 'no leader' })], []);
});

test('what each network says of a host; vanished is unknown, and so is a network that never knew it', () => {
	const snapshots = { management: before('down'), storage: before('vanished') };
	assert.deepEqual(Object.fromEntries(vectorsOf(settings, snapshots)), {
		n1: { management: 'down', tenant: 'unknown', storage: 'unknown' },
	});
});
test('the same read gives the same snapshot: nobody writes for nothing', () => {
	const reading = readingOf({ n2: 'up', n1: 'down', n3: 'suspect' }, ['n2']);
	const once = decideSnapshot(emptySnapshot, reading);
	assert.ok(isSame(once, decideSnapshot(once, reading)));
	assert.ok(!isSame(once, decideSnapshot(once, readingOf({ n2: 'down' }))));
});
test('10,000 nodes fit into one value of KV', () => {
	const names = hostNames(10_000, 'compute-rack12-');
	const reading = readingOf(all(names, 'up'));
	const nodes = [...reading.nodes].map(([host, node], i) => {
		return [host, { ...node, door: `10.200.${i >> 8}.${i & 255}` }] as const;
	});
	const snapshot = decideSnapshot(emptySnapshot, { ...reading, nodes: new Map(nodes) });
	const bytes = JSON.stringify(snapshot).length;
	assert.ok(bytes < 512 * 1024, `${bytes} bytes`);
});
test('a host that an operator forgets is in no list', () => {
	for (const state of ['left', 'vanished', 'up', 'down', 'unknown'] as const) {
		const kept = { ...before(state), moving: { n1: now }, maintenance: ['n1', 'n2'] };
		const after = forgetHost(kept, 'n1');
		assert.deepEqual(after, { ...emptySnapshot, maintenance: ['n2'] });
	}
});

import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Cloud } from '../../../handlers/lib/capacity/cloud.ts';
import {
	forecastCloud,
	forecastHost,
	forecastWithout,
} from '../../../handlers/lib/capacity/forecast.ts';
import { cloudOf, group, host, set, vm } from '../../fixtures/memory/capacity.ts';

/** By VM of `n1`: its new host, or why it gets none. */
const fatesIn = (cloud: Cloud) =>
	Object.fromEntries(
		forecastHost('n1', cloud).fates.map((fate) => {
			if (fate.kind === 'moves') return [fate.vm.name, fate.to];
			return [fate.vm.name, fate.kind === 'stays' ? fate.why : fate.why.kind];
		}),
	);

const [a, b] = [vm('a', 4), vm('b', 4)];
const [roomy, tight] = [[host('n2', 32)], [host('n2', 4)]];
const marked = vm('a', 4, { isMarked: true });
const zoned = [host('n1', 0, { zone: 'east' }), host('n2', 32, { zone: 'west' })];
const withSpare = [...roomy, host('spare', 4, { isEnabled: false })];
const reserving = (method: string, ...names: string[]) => ({
	segments: [
		{ method, hosts: ['n1', ...names].map((name) => ({ name, reserved: name === 'spare' })) },
	],
});

const rules: readonly (readonly [rule: string, cloud: Cloud, fates: Record<string, string>])[] = [
	['a VM goes to the emptiest host', cloudOf([...tight, host('n3', 8)], [a]), { a: 'n3' }],
	[
		'a host where a VM is arriving comes last',
		cloudOf([...roomy, host('n3', 8)], [a, b]),
		{ a: 'n2', b: 'n3' },
	],
	[
		'room on two hosts does not add up',
		cloudOf([host('n2', 3), host('n3', 3)], [a]),
		{ a: 'room' },
	],
	[
		'hosts that are down or disabled take nobody',
		cloudOf([host('n2', 8, { isUp: false }), host('n3', 8, { isEnabled: false })], [a]),
		{ a: 'no-host' },
	],
	[
		'overcommitment gives no VM more vCPUs than the host has',
		cloudOf(roomy, [vm('a', 1, { needs: { VCPU: 17 } })]),
		{ a: 'room' },
	],
	[
		'what no host provides itself is not counted',
		cloudOf(roomy, [vm('a', 1, { needs: { VGPU: 1 } })]),
		{ a: 'n2' },
	],
	[
		'only a pinned VM stays in its zone',
		cloudOf(zoned, [{ ...a, zone: 'east' }, b]),
		{ a: 'zone', b: 'n2' },
	],
	[
		'a zone without an aggregate limits nothing',
		cloudOf(zoned, [{ ...a, zone: 'nova' }]),
		{ a: 'n2' },
	],
	[
		'a required trait has to be there',
		cloudOf(roomy, [{ ...a, traits: { SSD: true } }]),
		{ a: 'trait' },
	],
	[
		'a forbidden trait must not be there',
		cloudOf(
			[host('n2', 32, { traits: ['SSD'] }), host('n3', 4)],
			[{ ...a, traits: { SSD: false } }],
		),
		{ a: 'n3' },
	],
	[
		'anti-affinity counts VMs that are there',
		cloudOf(roomy, [a, { ...b, host: 'n2' }], group('anti-affinity', ['a', 'b'])),
		{ a: 'group' },
	],
	[
		'anti-affinity counts VMs that arrive, up to its limit',
		cloudOf(roomy, [a, b, vm('c', 4, { host: 'n2' })], group('anti-affinity', ['a', 'b', 'c'], 2)),
		{ a: 'n2', b: 'group' },
	],
	[
		'a soft policy refuses nobody',
		cloudOf(roomy, [a, b], group('soft-anti-affinity', ['a', 'b'])),
		{ a: 'n2', b: 'n2' },
	],
	[
		'even the only VM of an affinity group stays',
		cloudOf(roomy, [a], group('affinity', ['a', 'deleted'])),
		{ a: 'affinity' },
	],
	[
		'a split affinity group comes together',
		cloudOf([...roomy, host('n3', 4)], [a, { ...b, host: 'n3' }], group('affinity', ['a', 'b'])),
		{ a: 'n3' },
	],
	[
		'a VM in ERROR takes room',
		cloudOf(tight, [{ ...a, status: 'ERROR' }, b]),
		{ a: 'n2', b: 'room' },
	],
	[
		'Masakari may ignore VMs in ERROR',
		cloudOf(tight, [{ ...a, status: 'ERROR' }, b], set({ ignore_instances_in_error_state: true })),
		{ a: 'in-error', b: 'n2' },
	],
	[
		'Masakari may move only marked VMs',
		cloudOf(tight, [marked, b], set({ evacuate_all_instances: false })),
		{ a: 'n2', b: 'unmarked' },
	],
	['since Masakari 15 marked VMs come last', cloudOf(tight, [marked, b]), { a: 'room', b: 'n2' }],
	[
		'up to Masakari 14 marked VMs come first, then the newest',
		cloudOf([host('n2', 8)], [marked, b, vm('c', 4)], { movesMarkedLast: false }),
		{ a: 'n2', b: 'room', c: 'n2' },
	],
	[
		'a reserved host gets all VMs, also those that fit elsewhere',
		cloudOf(withSpare, [a, b], reserving('rh_priority', 'spare')),
		{ a: 'spare', b: 'room' },
	],
	[
		'reserved_host needs a reserved host',
		cloudOf(roomy, [a], reserving('reserved_host')),
		{ a: 'no-reserved-host' },
	],
	['rh_priority does without one', cloudOf(roomy, [a], reserving('rh_priority')), { a: 'n2' }],
];
for (const [rule, cloud, fates] of rules) {
	test(`forecast: ${rule}`, () => assert.deepEqual(fatesIn(cloud), fates));
}

function spanIn(cloud: Cloud) {
	const { at_least, without_room, at_most } = forecastHost('n1', cloud);
	return [at_least, without_room, at_most];
}

test('the span has the best and the worst order', () => {
	assert.deepEqual(spanIn(cloudOf(tight, [vm('x', 2), vm('y', 2), a])), [1, 1, 2]);
});

test('where Nova does not tell who is pinned, the span has both, unless the operator tells', () => {
	const { zone: _, ...untold } = a;
	assert.deepEqual(spanIn(cloudOf(zoned, [untold])), [0, 0, 1]);
	assert.deepEqual(spanIn(cloudOf(zoned, [untold], set({ zones: 'pinned' }))), [1, 1, 1]);
	assert.deepEqual(spanIn(cloudOf(zoned, [untold], set({ zones: 'free' }))), [0, 0, 0]);
});

/** `n1` and `n2` are full, with a VM of 4 GB each. `n3` and `n4` have no VM, and this much room. */
const four = (n3: number, n4: number) =>
	cloudOf([host('n2', 0), host('n3', n3), host('n4', n4)], [a, { ...b, host: 'n2' }]);

for (const [cloud, spare, fatal] of [
	[four(3, 3), 0, ['n1', 'n2']],
	[four(8, 0), 1, ['n1+n3', 'n2+n3']],
	[four(4, 4), 2, []],
] as const) {
	test(`${spare} hosts may die, and those are named that may not`, () => {
		const { hosts_to_spare, short, pairs } = forecastCloud(cloud);
		const named = [...short.map((one) => one.host), ...pairs.map((pair) => pair.join('+'))];
		assert.deepEqual([hosts_to_spare, named], [spare, fatal]);
	});
}

test('two dead hosts do not share a reserved host', () => {
	const vms = [vm('a', 1), vm('b', 1, { host: 'n2' })];
	const { pairs } = forecastCloud(
		cloudOf(withSpare, vms, reserving('reserved_host', 'n2', 'spare')),
	);
	assert.deepEqual(pairs[0], ['n1', 'n2']);
});

test('VMs that are never moved, and hosts in no segment, are no shortage', () => {
	const tied = forecastCloud(cloudOf([], [a], group('affinity', ['a'])));
	assert.deepEqual([tied.short, tied.vms_never_moved], [[], 1]);
	assert.deepEqual(forecastCloud(cloudOf([], [a], { segments: [] })).short, []);
});

test('hosts that are away give no room, and their VMs take some', () => {
	const left = (...away: string[]) => {
		const { hosts_to_spare, stranded } = forecastWithout(new Set(away), four(4, 4));
		return { hosts_to_spare, stranded };
	};
	assert.deepEqual(left('n1'), { hosts_to_spare: 1, stranded: 0 });
	assert.deepEqual(left('n1', 'n3'), { hosts_to_spare: 0, stranded: 0 });
	assert.deepEqual(left('n1', 'n2', 'n3'), { hosts_to_spare: 0, stranded: 1 });
});

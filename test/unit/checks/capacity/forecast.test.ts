/**
 * Tests the capacity forecast on small clouds: each placement rule, and how many hosts may fail.
 */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Cloud } from '#checks/capacity/forecast/cloud.ts';
import { admitHosts } from '#checks/capacity/forecast/down-hosts.ts';
import { createContext } from '#checks/capacity/forecast/evacuations.ts';
import {
	forecastAfterDraining,
	forecastCloud,
	forecastHost,
} from '#checks/capacity/forecast/forecast.ts';
import { cloudOf, host, vm, withServerGroup, withSettings } from '#test/support/memory/capacity.ts';

/** Returns, for each VM of `n1`, its new host or the reason why it gets none. */
const placementsIn = (cloud: Cloud) =>
	Object.fromEntries(
		forecastHost('n1', cloud).placements.map((placement) => {
			if (placement.kind === 'moves') return [placement.vm.name, placement.to];
			return [placement.vm.name, placement.kind === 'stays' ? placement.why : placement.why.kind];
		}),
	);

const [a, b] = [vm('a', 4), vm('b', 4)];
const [emptyHosts, nearlyFullHosts] = [[host('n2', 32)], [host('n2', 4)]];
const haEnabledVm = vm('a', 4, { isMarked: true });
const hostsInTwoZones = [host('n1', 0, { zone: 'east' }), host('n2', 32, { zone: 'west' })];
const withSpare = [...emptyHosts, host('spare', 4, { isEnabled: false })];
const eastWithSpare = [host('n1', 0, { zone: 'east' }), host('spare', 4, { isEnabled: false })];
const withSegment = (method: string, ...names: string[]) => ({
	segments: [
		{ method, hosts: ['n1', ...names].map((name) => ({ name, reserved: name === 'spare' })) },
	],
});

const rules: readonly (readonly [
	rule: string,
	cloud: Cloud,
	placements: Record<string, string>,
])[] = [
	[
		'a VM goes to the emptiest host',
		cloudOf([...nearlyFullHosts, host('n3', 8)], [a]),
		{ a: 'n3' },
	],
	[
		'a host on which a VM is still arriving is chosen last',
		cloudOf([...emptyHosts, host('n3', 8)], [a, b]),
		{ a: 'n2', b: 'n3' },
	],
	[
		'free capacity on two hosts does not add up',
		cloudOf([host('n2', 3), host('n3', 3)], [a]),
		{ a: 'room' },
	],
	[
		'hosts that are down or disabled get no VMs',
		cloudOf([host('n2', 8, { isUp: false }), host('n3', 8, { isEnabled: false })], [a]),
		{ a: 'no-host' },
	],
	[
		'overcommitment gives no VM more vCPUs than the host has',
		cloudOf(emptyHosts, [vm('a', 1, { needs: { VCPU: 17 } })]),
		{ a: 'room' },
	],
	[
		'a resource that no host provides is ignored',
		cloudOf(emptyHosts, [vm('a', 1, { needs: { VGPU: 1 } })]),
		{ a: 'n2' },
	],
	[
		'only a pinned VM stays in its zone',
		cloudOf(hostsInTwoZones, [{ ...a, zone: 'east' }, b]),
		{ a: 'zone', b: 'n2' },
	],
	[
		'a zone without an aggregate does not restrict a VM',
		cloudOf(hostsInTwoZones, [{ ...a, zone: 'nova' }]),
		{ a: 'n2' },
	],
	[
		'a host must have a required trait',
		cloudOf(emptyHosts, [{ ...a, traits: { SSD: true } }]),
		{ a: 'trait' },
	],
	[
		'a host must not have a forbidden trait',
		cloudOf(
			[host('n2', 32, { traits: ['SSD'] }), host('n3', 4)],
			[{ ...a, traits: { SSD: false } }],
		),
		{ a: 'n3' },
	],
	[
		'anti-affinity counts the VMs that are already on a host',
		cloudOf(emptyHosts, [a, { ...b, host: 'n2' }], withServerGroup('anti-affinity', ['a', 'b'])),
		{ a: 'group' },
	],
	[
		'anti-affinity counts VMs that arrive, up to its limit',
		cloudOf(
			emptyHosts,
			[a, b, vm('c', 4, { host: 'n2' })],
			withServerGroup('anti-affinity', ['a', 'b', 'c'], 2),
		),
		{ a: 'n2', b: 'group' },
	],
	[
		'a soft policy refuses no VM',
		cloudOf(emptyHosts, [a, b], withServerGroup('soft-anti-affinity', ['a', 'b'])),
		{ a: 'n2', b: 'n2' },
	],
	['a VM with a vTPM stays', cloudOf(emptyHosts, [{ ...a, hasTpm: true }]), { a: 'vtpm' }],
	[
		'even the only VM of an affinity group stays',
		cloudOf(emptyHosts, [a], withServerGroup('affinity', ['a', 'deleted'])),
		{ a: 'affinity' },
	],
	[
		'a VM of a split affinity group moves to the host of the other members',
		cloudOf(
			[...emptyHosts, host('n3', 4)],
			[a, { ...b, host: 'n3' }],
			withServerGroup('affinity', ['a', 'b']),
		),
		{ a: 'n3' },
	],
	[
		'a VM in ERROR uses capacity',
		cloudOf(nearlyFullHosts, [{ ...a, status: 'ERROR' }, b]),
		{ a: 'n2', b: 'room' },
	],
	[
		'Masakari may ignore VMs in ERROR',
		cloudOf(
			nearlyFullHosts,
			[{ ...a, status: 'ERROR' }, b],
			withSettings({ ignore_instances_in_error_state: true }),
		),
		{ a: 'in-error', b: 'n2' },
	],
	[
		'where local disks are kept, a stopped VM stays beside a VM with such a disk',
		cloudOf(
			nearlyFullHosts,
			[
				{ ...a, status: 'SHUTOFF', hasOwnDisk: false },
				{ ...b, hasOwnDisk: true },
			],
			withSettings({ keepsLocalDisks: true }),
		),
		{ a: 'not-running', b: 'local-disk' },
	],
	[
		'Masakari can be set to evacuate only HA_Enabled VMs',
		cloudOf(nearlyFullHosts, [haEnabledVm, b], withSettings({ evacuate_all_instances: false })),
		{ a: 'n2', b: 'unmarked' },
	],
	[
		'since Masakari 15, HA_Enabled VMs come last',
		cloudOf(nearlyFullHosts, [haEnabledVm, b]),
		{ a: 'room', b: 'n2' },
	],
	[
		'up to Masakari 14, HA_Enabled VMs come first, then the newest',
		cloudOf([host('n2', 8)], [haEnabledVm, b, vm('c', 4)], { movesMarkedLast: false }),
		{ a: 'n2', b: 'room', c: 'n2' },
	],
	[
		'a reserved host gets all VMs, also those that fit elsewhere',
		cloudOf(withSpare, [a, b], withSegment('rh_priority', 'spare')),
		{ a: 'spare', b: 'room' },
	],
	[
		'reserved_host needs a reserved host',
		cloudOf(emptyHosts, [a], withSegment('reserved_host')),
		{ a: 'no-reserved-host' },
	],
	[
		'rh_priority works without a reserved host',
		cloudOf(emptyHosts, [a], withSegment('rh_priority')),
		{ a: 'n2' },
	],
	[
		'a reserved host is outside the zone of a pinned VM',
		cloudOf(eastWithSpare, [{ ...a, zone: 'east' }], withSegment('reserved_host', 'spare')),
		{ a: 'zone' },
	],
	[
		'Masakari can be set to add the reserved host to that zone',
		cloudOf(eastWithSpare, [{ ...a, zone: 'east' }], {
			...withSegment('reserved_host', 'spare'),
			...withSettings({ add_reserved_host_to_aggregate: true }),
		}),
		{ a: 'spare' },
	],
	[
		'the limit of VMs on a host counts those that are already there',
		cloudOf(
			emptyHosts,
			[a, b, vm('c', 4, { host: 'n2' })],
			withSettings({ max_instances_per_host: 2 }),
		),
		{ a: 'n2', b: 'room' },
	],
	[
		"an aggregate's limit of VMs takes precedence over the setting",
		cloudOf([host('n2', 32, { maxVms: 2 })], [a, b], withSettings({ max_instances_per_host: 1 })),
		{ a: 'n2', b: 'n2' },
	],
	[
		'a pinned VM gets VCPU if no host has PCPU',
		cloudOf(emptyHosts, [vm('a', 1, { needs: { PCPU: 4 } })]),
		{ a: 'n2' },
	],
	[
		'a pinned VM needs PCPU if any host has them',
		cloudOf(
			[...emptyHosts, host('n3', 8, { capacity: { PCPU: 3 } })],
			[vm('a', 1, { needs: { PCPU: 4 } })],
		),
		{ a: 'room' },
	],
];
for (const [rule, cloud, placements] of rules) {
	test(`forecast: ${rule}`, () => assert.deepEqual(placementsIn(cloud), placements));
}

function unplacedRangeIn(cloud: Cloud) {
	const { at_least, without_room, at_most } = forecastHost('n1', cloud);
	return [at_least, without_room, at_most];
}

test('the range of unplaced VMs covers the best and the worst order', () => {
	assert.deepEqual(
		unplacedRangeIn(cloudOf(nearlyFullHosts, [vm('x', 2), vm('y', 2), a])),
		[1, 1, 2],
	);
});

test('if Nova does not expose zone pinning, the range covers both cases unless it is configured', () => {
	const { zone: _, ...vmWithoutZone } = a;
	assert.deepEqual(unplacedRangeIn(cloudOf(hostsInTwoZones, [vmWithoutZone])), [0, 0, 1]);
	assert.deepEqual(
		unplacedRangeIn(cloudOf(hostsInTwoZones, [vmWithoutZone], withSettings({ zones: 'pinned' }))),
		[1, 1, 1],
	);
	assert.deepEqual(
		unplacedRangeIn(cloudOf(hostsInTwoZones, [vmWithoutZone], withSettings({ zones: 'free' }))),
		[0, 0, 0],
	);
});

/**
 * `n1` and `n2` are full, with a VM of 4 GB each. `n3` and `n4` have no VM, and this many GB free.
 */
const fourHosts = (n3: number, n4: number) =>
	cloudOf([host('n2', 0), host('n3', n3), host('n4', n4)], [a, { ...b, host: 'n2' }]);

for (const [cloud, spare, fatal] of [
	[fourHosts(3, 3), 0, ['n1', 'n2']],
	[fourHosts(8, 0), 1, ['n1+n3', 'n2+n3']],
	[fourHosts(4, 4), 2, []],
] as const) {
	test(`${spare} hosts may fail, and the hosts or pairs that must not are listed`, () => {
		const { hosts_to_spare, short, pairs } = forecastCloud(cloud);
		const listed = [
			...short.map((shortage) => shortage.host),
			...pairs.map((pair) => pair.join('+')),
		];
		assert.deepEqual([hosts_to_spare, listed], [spare, fatal]);
	});
}

test('hosts that are down fit only as far as the VMs of all of them do', () => {
	const fitOf = (cloud: Cloud) => {
		const hosts = cloud.hosts.map((one) => ({ ...one, isUp: !['n1', 'n2'].includes(one.name) }));
		return forecastCloud({ ...cloud, hosts }).down_hosts_fit;
	};
	assert.deepEqual(fitOf(fourHosts(4, 4)), { n1: true, n2: true });
	assert.deepEqual(fitOf(fourHosts(4, 3)), { n1: true, n2: false });
});

test('hosts of a storm count as down, although Nova has them up', () => {
	const { down_hosts_fit } = forecastCloud(fourHosts(4, 3), ['n1', 'n2']);
	assert.deepEqual(down_hosts_fit, { n1: true, n2: false });
});

const downHosts: readonly (readonly [string, Cloud, fitting: string])[] = [
	[
		'a small host fits behind one that does not',
		cloudOf(
			[host('n2', 0), host('n3', 0), host('up', 8)],
			[vm('a', 5), vm('b', 5, { host: 'n2' }), vm('c', 3, { host: 'n3' })],
		),
		'n1 n3',
	],
	[
		'a host without VMs always fits',
		cloudOf([host('n2', 0), host('n3', 0)], [vm('a', 5)]),
		'n2 n3',
	],
	[
		'small VMs may take the room that a large one needs',
		cloudOf(
			[host('n2', 0), host('n3', 0), host('up1', 8), host('up2', 4)],
			[vm('a', 8), vm('b', 1, { host: 'n2' })],
		),
		'n1 n3',
	],
	[
		'members of an anti-affinity group need a host each',
		cloudOf(
			[host('n2', 0), host('n3', 0), host('up1', 32), host('up2', 2)],
			['n1', 'n2', 'n3'].map((name) => vm(name, 1, { host: name })),
			withServerGroup('anti-affinity', ['n1', 'n2', 'n3']),
		),
		'n1 n2',
	],
	[
		'a reserved host serves only one of them',
		cloudOf(
			[host('n2', 0), host('n3', 0), ...withSpare.slice(1)],
			[vm('a', 1), vm('b', 1, { host: 'n2' })],
			withSegment('reserved_host', 'n2', 'n3', 'spare'),
		),
		'n1 n3',
	],
];

for (const [rule, cloud, fitting] of downHosts) {
	test(`of three hosts that are down, ${rule}`, () => {
		const fits = forecastCloud(cloud, ['n1', 'n2', 'n3']).down_hosts_fit ?? {};
		assert.equal(
			Object.keys(fits)
				.filter((name) => fits[name])
				.join(' '),
			fitting,
		);
	});
}

test('a host that is requested with another domain gets the answer of the host in Nova', () => {
	const { down_hosts_fit } = forecastCloud(cloudOf(nearlyFullHosts, [a, b]), ['n1.example.org']);
	assert.deepEqual(down_hosts_fit, { n1: false, 'n1.example.org': false });
});

test("the VMs of a host count even if Nova's list of hypervisors lacks that host", () => {
	const cloud = cloudOf([host('up', 4)], [vm('a', 5, { host: 'n2' }), vm('b', 1, { host: 'n3' })]);
	const { down_hosts_fit } = forecastCloud(cloud, ['n2', 'n3', 'n4']);
	assert.deepEqual(down_hosts_fit, { n2: false, n3: true, n4: true });
});

/** Admits a third of the hosts, each of which has 20 VMs with 124 GB. */
function admitThirdOf(hostCount: number, freeGb: number) {
	const names = Array.from({ length: hostCount }, (_, i) => `n${i}`);
	const vms = names.flatMap((name) =>
		Array.from({ length: 20 }, (_, i) => vm(`${name}-${i}`, 2 ** (i % 5), { host: name })),
	);
	const hosts = names.map((name, i) => host(name, freeGb, { isUp: 3 * i >= hostCount }));
	const { admitted, steps } = admitHosts(
		names.slice(0, hostCount / 3),
		createContext(cloudOf(hosts, vms)),
	);
	return { share: admitted.length / (hostCount / 3), stepsPerVm: steps / vms.length };
}

for (const hostCount of [900, 3000]) {
	test(`with a third of ${hostCount} hosts down, the work for each VM is bounded, whether or not all fit`, () => {
		const [roomy, tight] = [admitThirdOf(hostCount, 90), admitThirdOf(hostCount, 40)];
		assert.equal(roomy.share, 1);
		// By their memory alone, 65 % would fit.
		assert.ok(tight.share > 0.4 && tight.share < 0.65, `${tight.share}`);
		assert.ok(roomy.stepsPerVm < 12 && tight.stepsPerVm < 36, JSON.stringify([roomy, tight]));
	});
}

test('two failed hosts do not share a reserved host', () => {
	const vms = [vm('a', 1), vm('b', 1, { host: 'n2' })];
	const { pairs } = forecastCloud(
		cloudOf(withSpare, vms, withSegment('reserved_host', 'n2', 'spare')),
	);
	assert.deepEqual(pairs[0], ['n1', 'n2']);
});

test('VMs that are never evacuated, and hosts in no segment, cause no shortage', () => {
	const tied = forecastCloud(cloudOf([], [a], withServerGroup('affinity', ['a'])));
	assert.deepEqual([tied.short, tied.vms_never_moved], [[], 1]);
	assert.deepEqual(forecastCloud(cloudOf([], [a], { segments: [] })).short, []);
});

test('drained hosts provide no capacity, and their VMs use capacity elsewhere', () => {
	const forecastAfterDrain = (...drained: string[]) => {
		const { hosts_to_spare, stranded } = forecastAfterDraining(new Set(drained), fourHosts(4, 4));
		return { hosts_to_spare, stranded };
	};
	assert.deepEqual(forecastAfterDrain('n1'), { hosts_to_spare: 1, stranded: 0 });
	assert.deepEqual(forecastAfterDrain('n1', 'n3'), { hosts_to_spare: 0, stranded: 0 });
	assert.deepEqual(forecastAfterDrain('n1', 'n2', 'n3'), { hosts_to_spare: 0, stranded: 1 });
});

test('a limit of VMs that is not configured is named if it could matter', () => {
	const forecastWith = (vmsPerHost: number, changes = {}) => {
		const vms = Array.from({ length: 3 * vmsPerHost }, (_, i) =>
			vm(`vm${i}`, 0.25, { host: `n${(i % 3) + 1}` }),
		);
		const hosts = ['n1', 'n2', 'n3'].map((name) => host(name, 32));
		const { short, not_counted } = forecastCloud(cloudOf(hosts, vms, withSettings(changes)));
		return [short[0]?.without_room ?? 0, not_counted];
	};
	assert.deepEqual(forecastWith(45, { max_instances_per_host: 50 }), [35, []]);
	assert.deepEqual(forecastWith(45), [0, ['vm-limit']]);
	assert.deepEqual(forecastWith(16), [0, []]);
	assert.deepEqual(forecastWith(51), [0, []]);
});

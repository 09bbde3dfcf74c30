/** Property tests of the capacity forecast on random clouds. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Cloud, Host, PlacedVm } from '#checks/capacity/forecast/cloud.ts';
import { forecastCloud, forecastHost } from '#checks/capacity/forecast/forecast.ts';
import { Scheduler } from '#checks/capacity/forecast/scheduler.ts';
import { fc } from '#test/support/fast-check.ts';
import { cloudOf, host, vm, withServerGroup } from '#test/support/memory/capacity.ts';

const trueOneInSix = fc.nat(5).map((roll) => roll === 0);
const anyHost = fc.record({ gb: fc.nat(16), isDisabled: trueOneInSix, lacksSsd: trueOneInSix });
const anyVm = fc.record({
	gb: fc.constantFrom(1, 2, 3, 8),
	on: fc.constantFrom('n1', 'n1', 'n2', 'n3'),
	isPinned: trueOneInSix,
	needsSsd: trueOneInSix,
	isAntiAffine: trueOneInSix,
});
const anyCloud = fc
	.tuple(
		fc.array(anyHost, { minLength: 3, maxLength: 12 }),
		fc.array(anyVm, { minLength: 2, maxLength: 12 }),
	)
	.map(([hosts, vms]) =>
		cloudOf(
			hosts.map(({ gb, isDisabled, lacksSsd }, i) =>
				host(`n${i + 1}`, gb, {
					isEnabled: !isDisabled,
					zone: i % 2 ? 'west' : 'east',
					traits: lacksSsd ? [] : ['SSD'],
				}),
			),
			vms.map(({ gb, on, isPinned, needsSsd }, i) =>
				vm(`vm${i}`, gb, {
					host: on,
					zone: isPinned ? 'east' : null,
					traits: needsSsd ? { SSD: true } : {},
				}),
			),
			withServerGroup(
				'anti-affinity',
				vms.flatMap(({ isAntiAffine }, i) => (isAntiAffine ? [`vm${i}`] : [])),
			),
		),
	);

const forAllClouds = (property: (cloud: Cloud) => void) => () =>
	fc.assert(fc.property(anyCloud, property), { numRuns: 100 });

const memoryMb = (amounts: Host['used']) => amounts['MEMORY_MB'] ?? 0;

/** Whether Nova would accept the VM on this host. It shares no code with the product. */
function novaAccepts(
	target: Host,
	candidate: PlacedVm,
	arrived: readonly PlacedVm[],
	{ vms, groups }: Cloud,
): boolean {
	const isHere = (other: PlacedVm) => other.host === target.name;
	const isAntiAffine = ({ id }: PlacedVm) => groups[0]?.members.includes(id);
	const neededMb = [candidate, ...arrived.filter(isHere)].reduce(
		(sum, other) => sum + memoryMb(other.needs),
		0,
	);
	return (
		target.name !== candidate.host &&
		target.isEnabled &&
		[null, target.zone].includes(candidate.zone ?? null) &&
		Object.keys(candidate.traits).every((trait) => target.traits.includes(trait)) &&
		!(isAntiAffine(candidate) && [...vms, ...arrived].filter(isHere).some(isAntiAffine)) &&
		memoryMb(target.used) + neededMb <= memoryMb(target.capacity)
	);
}

test(
	'no VM is placed where Nova would refuse it, and none is refused if a host would accept it',
	forAllClouds((cloud) => {
		const arrived: PlacedVm[] = [];
		const { placements, without_room } = forecastHost('n1', cloud);
		for (const placement of placements) {
			const possible = cloud.hosts.filter((target) =>
				novaAccepts(target, placement.vm, arrived, cloud),
			);
			if (placement.kind === 'moves') {
				assert.ok(possible.some(({ name }) => name === placement.to));
				arrived.push({ ...placement.vm, host: placement.to });
			} else assert.deepEqual(possible, []);
		}
		assert.equal(without_room, placements.length - arrived.length);
	}),
);

const withMoreCapacity = (cloud: Cloud): Cloud => ({
	...cloud,
	hosts: cloud.hosts.map((original, i) => ({
		...original,
		used: { MEMORY_MB: memoryMb(original.used) - (i % 4) * 1024 },
	})),
});

test(
	'more capacity never makes the forecast worse if all VMs are alike',
	forAllClouds((mixed) => {
		const vms = mixed.vms.map(({ id, host }) => vm(id, 8, { ...mixed.vms[0], id, host }));
		const cloud = { ...mixed, vms, groups: [] };
		assert.ok(
			forecastHost('n1', withMoreCapacity(cloud)).at_most <= forecastHost('n1', cloud).at_most,
		);
	}),
);

test(
	'a VM that is predicted to fit in any order is placed, also with more capacity',
	forAllClouds((cloud) => {
		const moves = cloud.vms
			.filter((candidate) => candidate.host === 'n1')
			.map((moved) => ({ vm: moved }));
		const failedHosts = new Set(['n1']);
		const competition = {
			arrivals: moves.length,
			largest: { MEMORY_MB: 8192 },
			losesBestHost: false,
		};
		const certainMoves = moves.filter((move) =>
			new Scheduler(cloud, { pinsZones: false }).fitsInAnyOrder(move, failedHosts, competition),
		);
		for (const variant of [cloud, withMoreCapacity(cloud)]) {
			const placed = new Scheduler(variant, { pinsZones: false }).place(moves, failedHosts);
			assert.ok(certainMoves.every((move) => placed.has(move.vm.id)));
		}
	}),
);

test('as in Nova, more capacity can let one large VM displace two small ones', () => {
	const vms = [vm('large', 4), vm('x', 1), vm('y', 1)];
	const refused = (gb: number) => forecastHost('n1', cloudOf([host('n2', gb)], vms)).without_room;
	assert.deepEqual([refused(3), refused(4)], [1, 2]);
});

test(
	'if any two hosts may fail, the VMs of each simulated pair can be placed',
	forAllClouds((cloud) => {
		if (forecastCloud(cloud).hosts_to_spare < 2) return;
		const scheduler = new Scheduler(cloud, { pinsZones: false });
		const vmsOn = (name: string) => cloud.vms.filter((candidate) => candidate.host === name);
		for (const { name } of cloud.hosts.slice(1)) {
			const passes = (...failedHosts: string[]) => {
				const moves = failedHosts.flatMap(vmsOn).map((moved) => ({ vm: moved }));
				return scheduler.place(moves, new Set(failedHosts)).size === moves.length;
			};
			assert.ok(passes('n1', name) || passes(name, 'n1'));
		}
	}),
);

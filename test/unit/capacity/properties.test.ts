import assert from 'node:assert/strict';
import { test } from 'node:test';
import fc from 'fast-check';
import type { Cloud, Host, PlacedVm } from '../../../handlers/lib/capacity/cloud.ts';
import { forecastCloud, forecastHost } from '../../../handlers/lib/capacity/forecast.ts';
import { Scheduler } from '../../../handlers/lib/capacity/scheduler.ts';
import { cloudOf, group, host, vm } from '../../fixtures/memory/capacity.ts';

const rarely = fc.nat(5).map((roll) => roll === 0);
const anyHost = fc.record({ gb: fc.nat(16), isDisabled: rarely, lacksSsd: rarely });
const anyVm = fc.record({
	gb: fc.constantFrom(1, 2, 3, 8),
	on: fc.constantFrom('n1', 'n1', 'n2', 'n3'),
	isPinned: rarely,
	needsSsd: rarely,
	isApart: rarely,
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
			group(
				'anti-affinity',
				vms.flatMap(({ isApart }, i) => (isApart ? [`vm${i}`] : [])),
			),
		),
	);

const holds = (property: (cloud: Cloud) => void) => () =>
	fc.assert(fc.property(anyCloud, property), { numRuns: 100, seed: 1 });

const mb = (amounts: Host['used']) => amounts['MEMORY_MB'] ?? 0;

/** Nova's rules once more, without the product's code. */
function takes(
	target: Host,
	guest: PlacedVm,
	arrived: readonly PlacedVm[],
	{ vms, groups }: Cloud,
): boolean {
	const isHere = (one: PlacedVm) => one.host === target.name;
	const isApart = ({ id }: PlacedVm) => groups[0]?.members.includes(id);
	const wanted = [guest, ...arrived.filter(isHere)].reduce((sum, one) => sum + mb(one.needs), 0);
	return (
		target.name !== guest.host &&
		target.isEnabled &&
		[null, target.zone].includes(guest.zone ?? null) &&
		Object.keys(guest.traits).every((trait) => target.traits.includes(trait)) &&
		!(isApart(guest) && [...vms, ...arrived].filter(isHere).some(isApart)) &&
		mb(target.used) + wanted <= mb(target.capacity)
	);
}

test(
	'no VM is put where Nova would refuse it, and none is refused that a host would take',
	holds((cloud) => {
		const arrived: PlacedVm[] = [];
		const { fates, without_room } = forecastHost('n1', cloud);
		for (const fate of fates) {
			const possible = cloud.hosts.filter((one) => takes(one, fate.vm, arrived, cloud));
			if (fate.kind === 'moves') {
				assert.ok(possible.some(({ name }) => name === fate.to));
				arrived.push({ ...fate.vm, host: fate.to });
			} else assert.deepEqual(possible, []);
		}
		assert.equal(without_room, fates.length - arrived.length);
	}),
);

const withMoreRoom = (cloud: Cloud): Cloud => ({
	...cloud,
	hosts: cloud.hosts.map((one, i) => ({
		...one,
		used: { MEMORY_MB: mb(one.used) - (i % 4) * 1024 },
	})),
});

test(
	'more room never makes it worse for VMs of one kind',
	holds((mixed) => {
		const vms = mixed.vms.map(({ id, host }) => vm(id, 8, { ...mixed.vms[0], id, host }));
		const cloud = { ...mixed, vms, groups: [] };
		assert.ok(forecastHost('n1', withMoreRoom(cloud)).at_most <= forecastHost('n1', cloud).at_most);
	}),
);

test(
	'among VMs of all kinds, one that is sure of room gets it, also with more room',
	holds((cloud) => {
		const moves = cloud.vms.filter((one) => one.host === 'n1').map((one) => ({ vm: one }));
		const dead = new Set(['n1']);
		const crowd = { arrivals: moves.length, largest: { MEMORY_MB: 8192 }, losesBest: false };
		const sure = moves.filter((move) =>
			new Scheduler(cloud, false).isSureOfRoom(move, dead, crowd),
		);
		for (const one of [cloud, withMoreRoom(cloud)]) {
			const placed = new Scheduler(one, false).place(moves, dead);
			assert.ok(sure.every((move) => placed.has(move.vm.id)));
		}
	}),
);

test('as in Nova, more room can let one large VM take the place of two small ones', () => {
	const vms = [vm('large', 4), vm('x', 1), vm('y', 1)];
	const refused = (gb: number) => forecastHost('n1', cloudOf([host('n2', gb)], vms)).without_room;
	assert.deepEqual([refused(3), refused(4)], [1, 2]);
});

test(
	'where any two hosts may die, each pair passes when it is played',
	holds((cloud) => {
		if (forecastCloud(cloud).hosts_to_spare < 2) return;
		const scheduler = new Scheduler(cloud, false);
		const vmsOn = (name: string) => cloud.vms.filter((one) => one.host === name);
		for (const { name } of cloud.hosts.slice(1)) {
			const passes = (...dead: string[]) => {
				const moves = dead.flatMap(vmsOn).map((one) => ({ vm: one }));
				return scheduler.place(moves, new Set(dead)).size === moves.length;
			};
			assert.ok(passes('n1', name) || passes(name, 'n1'));
		}
	}),
);

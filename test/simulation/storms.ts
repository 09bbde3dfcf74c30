/** Scenes of hosts that fall together: switches that die, flap and are repaired, and power that fails. */

import type { Cloud } from '../../scripts/lib/simulator/cloud.ts';
import { fencing, networks } from '../fixtures/memory/world.ts';
import {
	crash,
	type Expected,
	hostNames,
	n01,
	rack,
	type Scenario,
	type Script,
} from './scenario.ts';

/** A switch of all networks, or only of storage, is dead in these spans. */
const switchDies =
	(hosts: readonly string[], ...spans: readonly (readonly [number, number])[]): Script =>
	(cloud) => {
		const on = cloud.time.pick([networks, ['storage'] as const]);
		for (const [from, to] of spans)
			for (const host of hosts) cloud.networks.cut(host, from, to, on);
	};

const switches = [2, 3, 10].flatMap((count): Scenario[] => {
	const hosts = hostNames(count);
	const rest = { expected: [], options: { hosts: 40 } };
	const flaps = [
		[100, 120],
		[300, 325],
		[700, 720],
		[1300, Infinity],
	] as const;
	return [
		{
			name: `a switch with ${count} of 40 hosts dies`,
			until: 1500,
			play: switchDies(hosts, [100, Infinity]),
			...rest,
		},
		{
			name: `a switch with ${count} of 40 hosts flaps, and dies`,
			until: 2600,
			play: switchDies(hosts, ...flaps),
			...rest,
		},
		{
			name: `a switch with ${count} of 40 hosts is repaired, a port every 10 to 250 s`,
			until: 500 + count * 250,
			play: (cloud) => {
				const gap = cloud.time.between(10, 250);
				for (const [i, host] of hosts.entries()) cloud.networks.cut(host, 100, 400 + i * gap);
			},
			...rest,
		},
		{
			name: `a switch with ${count} of 40 hosts starts twice, ports are up to 250 s late`,
			until: 1200,
			play: (cloud) => {
				const again = cloud.time.between(200, 300);
				for (const host of hosts) {
					const back = 150 + cloud.time.between(0, 250);
					if (back < again) cloud.networks.cut(host, 100, back);
					cloud.networks.cut(host, back < again ? again : 100, 350 + cloud.time.between(0, 250));
				}
			},
			...rest,
		},
	];
});

/** Storage dies for these nodes at 100 s, and is repaired at 500 s. The port of the first host is back only then. */
const storageDies =
	(nodes: readonly string[], late: number): Script =>
	({ networks }) => {
		for (const node of nodes) networks.cut(node, 100, node === 'n01' ? late : 500, ['storage']);
	};

const wholeNetworks = (
	[
		['all hosts', hostNames(12)],
		['hosts and controllers', [...hostNames(12), 'c1', 'c2', 'c3']],
	] as const
).flatMap(([who, nodes]): Scenario[] => [
	{
		name: `${who} lose storage; one port is 120 s late`,
		until: 1000,
		expected: [],
		play: storageDies(nodes, 620),
		options: { settings: { fencing } },
	},
	{
		name: `${who} lose storage; one port stays dead`,
		until: 900,
		expected: [['n01', 500, 300]],
		play: storageDies(nodes, Infinity),
	},
]);

const severalHosts: readonly Scenario[] = [
	{
		// That is more hosts than are knocked at in one look.
		name: 'a storage switch with 140 of 160 hosts dies, and another host crashes',
		until: 260,
		expected: [['n01', 200]],
		play: ({ networks }) => {
			for (const host of hostNames(160).slice(20)) networks.cut(host, 50, Infinity, ['storage']);
			networks.cut('n01', 200);
		},
		options: { hosts: 160 },
	},
	{
		name: 'two hosts crash within 10 s: held until recover',
		until: 1300,
		expected: [
			['n01', 1000],
			['n02', 1100],
		],
		play: (cloud) => {
			crash(cloud);
			cloud.networks.cut('n02', 110);
			cloud.recoverAt(1000, ['n01']);
			cloud.recoverAt(1100, ['n02']);
		},
	},
	...(
		[
			[10, 'has flapped for long'],
			[450, 'begins to flap'],
		] as const
	).map(
		([since, what]): Scenario => ({
			name: `a host crashes beside one that ${what}`,
			until: 2000,
			expected: [['n01', 500]],
			play: (cloud) => {
				for (let at = since; at < 2000; at += 50) cloud.networks.cut('n02', at, at + 20);
				cloud.networks.cut('n01', 500);
			},
		}),
	),
	{
		name: 'a third host within the hour: held until it is over',
		until: 4000,
		expected: [...n01, ['n02', 700], ['n03', 1300]],
		play: (cloud) => {
			for (const [i, host] of hostNames(3).entries()) cloud.networks.cut(host, 100 + i * 600);
		},
	},
	{
		name: 'a virtual machine crashes every host that it is moved to',
		until: 3600,
		expected: [...n01, ['n02', 310]],
		play: (cloud) => {
			for (const [i, host] of cloud.hosts.entries())
				cloud.networks.cut(host, 100 + i * 210, 340 + i * 210);
		},
	},
];

// Power: hosts are fenced, and the BMCs of those that `together` holds are read

const fenced = (hosts: number) => ({ hosts, settings: { fencing } });

/** Hosts fall for ever, and their BMCs say this. */
const fall =
	(hosts: readonly string[], power: Cloud['power']['says']): Script =>
	(cloud) => {
		for (const host of hosts) cloud.networks.cut(host, 100);
		cloud.power.says = power;
	};

/** They are reported, and none of them within five minutes. */
const proven = (hosts: readonly string[]): Expected[] => hosts.map((host) => [host, 100, 300]);

const racks = (
	[
		[4, 16],
		[10, 40],
	] as const
).flatMap(([count, all]): Scenario[] => {
	const hosts = hostNames(count);
	const name = `${count} of ${all} hosts`;
	const options = fenced(all);
	return [
		{
			name: `a switch with ${name} dies, BMCs say on`,
			until: 1200,
			expected: [],
			play: fall(hosts, () => 'on'),
			options,
		},
		{
			name: `${name} lose power, BMCs say off`,
			until: 600,
			expected: proven(hosts),
			play: fall(hosts, () => 'off'),
			options,
		},
		{
			// Nothing proves that they are off, and an operator's word is no such proof.
			name: `${name} lose power with their BMCs: recover does not help`,
			until: 1100,
			expected: [],
			play: (cloud) => {
				fall(hosts, () => 'nothing')(cloud);
				cloud.recoverAt(1000, hosts);
			},
			options,
		},
	];
});

/** A room has no power until 280. Each host is switched on this much later, and has booted after `boot` seconds. */
const darkRoom =
	(boot: number, wait: (cloud: Cloud, i: number) => number): Script =>
	(cloud) => {
		const on = new Map(hostNames(16).map((host, i) => [host, 280 + wait(cloud, i)]));
		for (const [host, at] of on) cloud.networks.cut(host, 100, at + boot);
		cloud.power.says = (host) => {
			if (cloud.time.time < 280) return 'nothing';
			return cloud.time.time < (on.get(host) ?? 0) ? 'off' : 'on';
		};
	};

const power: readonly Scenario[] = [
	{
		name: '4 of 16 hosts lose power, another crashes half an hour later',
		until: 2200,
		expected: [...proven(rack), ['n05', 1900]],
		poweredOff: ['n05'],
		play: (cloud) => {
			fall(rack, () => 'off')(cloud);
			cloud.power.says = (host) => (rack.includes(host) ? 'off' : 'on');
			cloud.networks.cut('n05', 1900);
		},
		options: fenced(16),
	},
	{
		name: '4 of 16 hosts are shut down, BMCs say off',
		until: 900,
		expected: [],
		play: (cloud) => {
			for (const host of rack) cloud.networks.leave(host, 100);
			cloud.power.says = () => 'off';
		},
		options: fenced(16),
	},
	{
		name: 'a virtual machine switches off every host that it is moved to',
		until: 3600,
		expected: [...n01, ['n02', 500]],
		play: (cloud) => {
			for (const [i, host] of cloud.hosts.entries()) cloud.networks.cut(host, 100 + i * 400);
			cloud.power.says = () => 'off';
		},
		options: fenced(12),
	},
	...[60, 600].map(
		(boot): Scenario => ({
			name: `a room is dark for 3 min, hosts are on 30 to 240 s later, boot ${boot} s`,
			until: 1300,
			expected: [],
			play: darkRoom(boot, (cloud) => cloud.time.between(30, 240)),
			options: fenced(40),
		}),
	),
	{
		// No host is off for just over 5 min: dice would decide whether most controllers have read that in time.
		name: 'the same, one is on every 100 s: those that are off for 5 min',
		until: 800,
		expected: hostNames(16).flatMap((host, i) => (i * 100 > 300 ? [[host, 280, 300]] : [])),
		play: darkRoom(60, (_, i) => i * 100),
		options: fenced(40),
	},
];

/** What a BMC says to each of the three controllers. */
type Says = readonly ReturnType<Cloud['power']['says']>[];
const saying = (says: Says, controller: string) => says[Number(controller.slice(1)) - 1] ?? 'on';

const disagreeing: readonly Scenario[] = [
	...(
		[
			['off', 'off', 'nothing'],
			['off', 'nothing', 'nothing'],
		] as const
	).map(
		(says): Scenario => ({
			name: `4 of 16 hosts lose power, BMCs say ${says.join(', ')}`,
			until: 600,
			expected: proven(rack),
			play: fall(rack, (_, controller) => saying(says, controller)),
			options: fenced(16),
		}),
	),
	...(
		[
			[['off', 'on', 'nothing'], false],
			[['off', 'nothing', 'nothing'], true],
			[['off', 'off', 'on'], true],
		] as const
	).map(
		([says, isReported]): Scenario => ({
			name: `a dead switch, a living host's BMC says ${says.join(', ')}`,
			until: 1000,
			expected: isReported ? proven(['n01']) : [],
			play: fall(rack, (host, controller) => (host === 'n01' ? saying(says, controller) : 'on')),
			options: fenced(16),
		}),
	),
];

/** Several hosts fall, or one after the other. */
export const stormScenarios: readonly Scenario[] = [
	...switches,
	...wholeNetworks,
	...severalHosts,
	...racks,
	...power,
	...disagreeing,
];

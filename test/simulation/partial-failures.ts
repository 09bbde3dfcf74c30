/** Scenes of a cloud's everyday life: hosts that live although a network lost them, and their neighbours. */

import { fencing, networks } from '../fixtures/memory/world.ts';
import {
	crash,
	hostNames,
	n01,
	only,
	rack,
	returnToService,
	type Scenario,
	type Script,
} from './scenario.ts';

/** Agents without checks of the other networks. */
const silently =
	(play: Script): Script =>
	(cloud) => {
		cloud.networks.hasReaches = false;
		play(cloud);
	};

const watched: Script = (cloud) => {
	for (const one of cloud.controllers) one.hasWatches = true;
};

const living: readonly Scenario[] = [
	{
		name: 'its storage agent hangs, or its new address is refused, for half an hour',
		until: 2200,
		expected: [],
		play: (cloud) => cloud.networks.hang('n01', 100, 1900, ['storage']),
	},
	{
		name: 'the same, and then it crashes',
		until: 640,
		expected: [['n01', 600]],
		play: (cloud) => {
			cloud.networks.hang('n01', 100, Infinity, ['storage']);
			cloud.networks.cut('n01', 600);
		},
	},
	{
		name: 'the same, and then its storage dies',
		until: 720,
		expected: [['n01', 600]],
		play: (cloud) => {
			cloud.networks.hang('n01', 100, Infinity, ['storage']);
			cloud.networks.cut('n01', 600, Infinity, ['storage']);
		},
	},
	{
		name: 'a crash, back without a storage agent that anybody reaches, a second crash',
		until: 3060,
		expected: [...n01, ['n01', 3000]],
		play: (cloud) => {
			cloud.networks.cut('n01', 100, 600);
			cloud.networks.hang('n01', 595, Infinity, ['storage']);
			returnToService(cloud, 'n01', 900);
			cloud.networks.cut('n01', 3000);
		},
	},
	{
		name: 'it hangs as a whole',
		until: 140,
		expected: n01,
		play: (cloud) => cloud.networks.hang('n01', 100),
	},
	...[silently, (play: Script) => play].map(
		(said, i): Scenario => ({
			name: `its storage link is away for 20 to 50 s, ${i ? 'with' : 'without'} words`,
			until: 400,
			expected: [],
			play: said((cloud) =>
				cloud.networks.cut('n01', 100, 100 + cloud.time.between(20, 50), ['storage']),
			),
		}),
	),
	{
		name: 'only its storage dies, without words',
		until: 300,
		expected: n01,
		play: silently(only('storage')),
	},
	{
		name: 'its certificate has expired, its storage dies: held until it is off',
		until: 1100,
		expected: [['n01', 1000]],
		play: (cloud) => {
			cloud.networks.mute.add('n01');
			only('storage')(cloud);
			cloud.networks.cut('n01', 1000);
		},
	},
];

const beside: readonly Scenario[] = [
	...[450, 10].map(
		(since): Scenario => ({
			name: `a host crashes, a neighbour's storage port has flapped since ${since}`,
			until: 700,
			expected: [['n01', 500]],
			play: (cloud) => {
				for (let at = since; at < 2000; at += 50)
					cloud.networks.cut('n02', at, at + 20, ['storage']);
				cloud.networks.cut('n01', 500);
			},
		}),
	),
	{
		name: "a host crashes, gossip takes a neighbour's new address and drops it: told within 30 s",
		until: 500 + 30,
		expected: [['n01', 500]],
		play: (cloud) => {
			watched(cloud);
			cloud.networks.hang('n02', 100, 490, ['storage']);
			cloud.networks.hang('n02', 500 + cloud.time.between(5, 15), Infinity, ['storage']);
			cloud.time.withLoadedDice(0.25, () => cloud.networks.cut('n01', 500));
		},
	},
	{
		name: 'a host crashes within a minute of a storage switch with 4 others',
		until: 400,
		expected: n01,
		play: (cloud) => {
			crash(cloud);
			const at = 100 + cloud.time.between(25, 60) * (cloud.time.chance(0.5) ? 1 : -1);
			for (const host of hostNames(5).slice(1)) cloud.networks.cut(host, at, Infinity, ['storage']);
		},
	},
	{
		name: 'a switch of all networks is away for 12 to 30 s, then dies',
		until: 1100,
		expected: [],
		play: (cloud) => {
			const to = 100 + cloud.time.between(12, 30);
			for (const host of rack) cloud.networks.cut(host, 100, to);
			for (const host of rack) cloud.networks.cut(host, to + 60);
		},
	},
	{
		name: 'a switch of all networks dies, each network of a host up to 5 s later',
		until: 1100,
		expected: [],
		play: (cloud) => {
			for (const host of rack) {
				for (const n of networks)
					cloud.networks.cut(host, 100 + cloud.time.between(0, 5), Infinity, [n]);
			}
		},
	},
	{
		name: 'a switch loses storage and tenant, and management 5 to 90 s later',
		until: 1100,
		expected: [],
		play: (cloud) => {
			const later = 100 + cloud.time.between(5, 90);
			for (const host of rack) {
				cloud.networks.cut(host, 100, Infinity, ['storage', 'tenant']);
				cloud.networks.cut(host, later, Infinity, ['management']);
			}
		},
	},
	{
		name: 'a switch with two hosts dies, one of them has no tenant agent',
		until: 1100,
		expected: [],
		play: (cloud) => {
			cloud.networks.quit('n02', 50, 'tenant');
			for (const host of ['n01', 'n02']) cloud.networks.cut(host, 600);
		},
	},
	{
		name: 'a switch dies that has all networks of one host, and only some of the next',
		until: 1100,
		expected: [],
		play: (cloud) => {
			cloud.networks.cut('n01', 100);
			cloud.networks.cut('n02', 100, Infinity, ['storage', 'tenant']);
		},
	},
	{
		name: 'a host crashes, and is back; a storage switch with it and 3 others dies',
		until: 900,
		expected: n01,
		play: (cloud) => {
			cloud.networks.cut('n01', 100, 160);
			for (const host of rack) cloud.networks.cut(host, 300, Infinity, ['storage']);
		},
	},
	{
		name: 'a storage switch dies, a host loses the rest for 15 s, then all lose it',
		until: 1100,
		expected: [],
		play: (cloud) => {
			cloud.networks.cut('n01', 200, 215, ['management', 'tenant']);
			for (const host of rack) {
				cloud.networks.cut(host, 100, Infinity, ['storage']);
				cloud.networks.cut(host, 600, Infinity, ['management', 'tenant']);
			}
		},
	},
	{
		name: 'its management port is long dead, a switch of its other networks dies',
		until: 1100,
		expected: [],
		play: (cloud) => {
			cloud.networks.cut('n01', 100, Infinity, ['management']);
			for (const host of rack) cloud.networks.cut(host, 900, Infinity, ['storage', 'tenant']);
		},
	},
];

/** The defaults of a cloud with fencing. */
const fenced = {
	settings: { fencing: { ...fencing, forceDown: true }, silentMs: 11_000 },
} as const;

/** A death that gossip notices after 2.5 s. The host has last reported to Nova at 100 s. */
const dies =
	(at: number, power: 'on' | 'off'): Script =>
	(cloud) => {
		watched(cloud);
		cloud.time.withLoadedDice(0, () => cloud.networks.cut('n01', at));
		cloud.power.says = (host) => (host === 'n01' ? power : 'on');
	};

const soon: readonly Scenario[] = [
	{
		name: 'with fencing, a host crashes: told within 22 s',
		until: 109 + 22,
		expected: [['n01', 109, 2.5 + 11]],
		poweredOff: ['n01'],
		forcedDown: ['n01'],
		play: dies(109, 'on'),
		options: fenced,
	},
	{
		name: 'with fencing, a host loses its power: not powered off, told within 12 s',
		until: 109 + 12,
		expected: [['n01', 109, 2.5 + 4]],
		forcedDown: ['n01'],
		play: dies(109, 'off'),
		options: fenced,
	},
	{
		name: 'with fencing, the same right after a report to Nova: told when one is missed',
		until: 100 + 17,
		expected: [['n01', 100, 12 - 2]],
		forcedDown: ['n01'],
		play: dies(100, 'off'),
		options: fenced,
	},
	{
		name: 'with fencing, a host hangs for up to 13 s, and later a switch dies',
		until: 800,
		expected: [],
		play: (cloud) => {
			watched(cloud);
			cloud.networks.hang('n09', 100, 100 + cloud.time.between(8, 13));
			for (const host of rack) cloud.networks.cut(host, 600);
		},
		options: fenced,
	},
	{
		name: 'with fencing, two hosts lose their power for two minutes',
		until: 700,
		expected: [],
		play: (cloud) => {
			watched(cloud);
			const pair = hostNames(2);
			for (const host of pair) cloud.networks.cut(host, 100, 300);
			cloud.power.says = (host) => (pair.includes(host) && cloud.time.time < 220 ? 'off' : 'on');
		},
		options: fenced,
	},
];

const vm = { id: 'db', name: 'db', status: 'ACTIVE', fault: null };

const disks: Scenario = {
	name: 'vm_disks: ask. A host with a local disk crashes, later one with volumes',
	until: 700,
	expected: [['n02', 500]],
	poweredOff: ['n02'],
	forcedDown: ['n02'],
	play: (cloud) => {
		cloud.power.vms.set('n01', [vm]).set('n02', [{ ...vm, bootsFromVolume: true }]);
		crash(cloud);
		cloud.networks.cut('n02', 500);
	},
	options: { settings: { ...fenced.settings, holdsForDisks: true } },
};

/** What happens in any week. */
export const partialFailureScenarios: readonly Scenario[] = [...living, ...beside, ...soon, disks];

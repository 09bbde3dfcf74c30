/**
 * Scenarios of partial failures: hosts that keep running although they lost a network, and their
 * neighbours. Also how soon a host is reported with fencing, and the hold for local disks.
 */

import { networks } from '#test/support/memory/world.ts';
import {
	crash,
	enableWatches,
	fencingOptions,
	hostNames,
	loseOnly,
	n01Reported,
	rack,
	returnToService,
	type Scenario,
	type Script,
	withQuickBmcs,
} from './scenario.ts';

/** Runs a script in a cloud whose hosts have no reach checks. */
const withoutReachChecks =
	(script: Script): Script =>
	(cloud) => {
		for (const host of cloud.hosts) cloud.networks.hostsWithoutReachChecks.add(host);
		script(cloud);
	};

const partlyReachable: readonly Scenario[] = [
	{
		name: "a host's storage agent is unreachable for 30 min while its link works: not reported",
		until: 2200,
		expected: [],
		script: (cloud) => cloud.networks.hang('n01', 100, 1900, ['storage']),
	},
	{
		name: "a host's storage agent hangs, then the host crashes: reported",
		until: 690,
		expected: [['n01', 600]],
		script: (cloud) => {
			cloud.networks.hang('n01', 100, Infinity, ['storage']);
			cloud.networks.cut('n01', 600);
		},
	},
	{
		name: "a host's storage agent hangs, then its storage link fails: reported",
		until: 720,
		expected: [['n01', 600]],
		script: (cloud) => {
			cloud.networks.hang('n01', 100, Infinity, ['storage']);
			cloud.networks.cut('n01', 600, Infinity, ['storage']);
		},
	},
	{
		name: 'a crashed host returns with a hung storage agent and crashes again: reported twice',
		until: 3090,
		expected: [...n01Reported, ['n01', 3000]],
		script: (cloud) => {
			cloud.networks.cut('n01', 100, 600);
			cloud.networks.hang('n01', 595, Infinity, ['storage']);
			returnToService(cloud, 'n01', 900);
			cloud.networks.cut('n01', 3000);
		},
	},
	...[withoutReachChecks, (script: Script) => script].map(
		(withChecksOrNot, i): Scenario => ({
			name: `a host's storage link is down for 20 to 50 s, ${i ? 'with' : 'without'} reach checks: not reported`,
			until: 400,
			expected: [],
			script: withChecksOrNot((cloud) =>
				cloud.networks.cut('n01', 100, 100 + cloud.time.between(20, 50), ['storage']),
			),
		}),
	),
	{
		name: 'a host without reach checks loses only its storage network: reported',
		until: 300,
		expected: n01Reported,
		script: withoutReachChecks(loseOnly('storage')),
	},
	{
		name: 'a host with an expired certificate loses storage: held until it crashes',
		until: 1100,
		expected: [['n01', 1000]],
		script: (cloud) => {
			cloud.networks.hostsWithoutCatalogAccess.add('n01');
			loseOnly('storage')(cloud);
			cloud.networks.cut('n01', 1000);
		},
	},
];

const neighbours: readonly Scenario[] = [
	...(
		[
			[12, 18, 65],
			[20, 30, 65],
			// A flap that begins within 15 s of the crash holds the host until its end, which can be after
			// the grace period. The controllers then need up to two cycles to see that, and to agree.
			[40, 15, 15 + 40 + 20],
		] as const
	).flatMap(([down, up, limit]) =>
		(['has just begun', 'has long been going on'] as const).map(
			(since): Scenario => ({
				name: `a host crashes in any phase of a neighbour's storage flap (${down} s down, ${up} s up) that ${since}: reported within ${limit} s`,
				until: 500 + limit,
				expected: [['n01', 500]],
				script: (cloud) => {
					enableWatches(cloud);
					const phase = cloud.time.between(-15, down + up);
					const first = 500 - phase - (since === 'has just begun' ? 0 : 8 * (down + up));
					for (let at = first; at < 600; at += down + up)
						cloud.networks.cut('n02', at, at + down, ['storage']);
					cloud.time.withFixedRandom(0.25, () => cloud.networks.cut('n01', 500));
				},
			}),
		),
	),
	{
		name: 'a host crashes while gossip finds and loses a neighbour: reported within 60 s',
		until: 500 + 60,
		expected: [['n01', 500]],
		script: (cloud) => {
			enableWatches(cloud);
			cloud.networks.hang('n02', 100, 490, ['storage']);
			cloud.networks.hang('n02', 500 + cloud.time.between(5, 15), Infinity, ['storage']);
			cloud.time.withFixedRandom(0.25, () => cloud.networks.cut('n01', 500));
		},
	},
	{
		name: 'a host crashes within a minute of a storage switch with 4 other hosts: reported',
		until: 400,
		expected: n01Reported,
		script: (cloud) => {
			crash(cloud);
			const at = 100 + cloud.time.between(25, 60) * (cloud.time.chance(0.5) ? 1 : -1);
			for (const host of hostNames(5).slice(1)) cloud.networks.cut(host, at, Infinity, ['storage']);
		},
	},
	{
		name: 'a switch of all networks is down for 12 to 30 s, and later dies: none is reported',
		until: 1100,
		expected: [],
		script: (cloud) => {
			const to = 100 + cloud.time.between(12, 30);
			for (const host of rack) cloud.networks.cut(host, 100, to);
			for (const host of rack) cloud.networks.cut(host, to + 60);
		},
	},
	{
		name: 'a switch of all networks dies, its links up to 5 s apart: none is reported',
		until: 1100,
		expected: [],
		script: (cloud) => {
			for (const host of rack) {
				for (const n of networks)
					cloud.networks.cut(host, 100 + cloud.time.between(0, 5), Infinity, [n]);
			}
		},
	},
	{
		name: 'a switch loses storage and tenant, and management 5 to 90 s later: none is reported',
		until: 1100,
		expected: [],
		script: (cloud) => {
			const later = 100 + cloud.time.between(5, 90);
			for (const host of rack) {
				cloud.networks.cut(host, 100, Infinity, ['storage', 'tenant']);
				cloud.networks.cut(host, later, Infinity, ['management']);
			}
		},
	},
	{
		name: 'a switch with two hosts dies, and one of them has no tenant agent: neither is reported',
		until: 1100,
		expected: [],
		script: (cloud) => {
			cloud.networks.leaveNetwork('n02', 50, 'tenant');
			for (const host of ['n01', 'n02']) cloud.networks.cut(host, 600);
		},
	},
	{
		name: 'a switch with all networks of one host and two of another dies: neither is reported',
		until: 1100,
		expected: [],
		script: (cloud) => {
			cloud.networks.cut('n01', 100);
			cloud.networks.cut('n02', 100, Infinity, ['storage', 'tenant']);
		},
	},
	{
		name: 'a switch with all networks of one host and two of another restarts, and the first port is late: neither is reported',
		until: 700,
		expected: [],
		script: (cloud) => {
			cloud.networks.cut('n01', 100, 400);
			cloud.networks.cut('n02', 100, 170, ['storage', 'tenant']);
		},
	},
	{
		name: 'a host crashes and returns, then its storage switch dies: only the crash is reported',
		until: 900,
		expected: n01Reported,
		script: (cloud) => {
			cloud.networks.cut('n01', 100, 190);
			for (const host of rack) cloud.networks.cut(host, 300, Infinity, ['storage']);
		},
	},
	{
		name: 'a rack loses storage, one host the rest for 15 s, then all lose the rest: none is reported',
		until: 1100,
		expected: [],
		script: (cloud) => {
			cloud.networks.cut('n01', 200, 215, ['management', 'tenant']);
			for (const host of rack) {
				cloud.networks.cut(host, 100, Infinity, ['storage']);
				cloud.networks.cut(host, 600, Infinity, ['management', 'tenant']);
			}
		},
	},
	{
		name: "a host's management port is long dead, then its rack loses the rest: none is reported",
		until: 1100,
		expected: [],
		script: (cloud) => {
			cloud.networks.cut('n01', 100, Infinity, ['management']);
			for (const host of rack) cloud.networks.cut(host, 900, Infinity, ['storage', 'tenant']);
		},
	},
];

/** The host dies, and gossip detects that after 2.5 s. Its last heartbeat in Nova was at 100 s. */
const diesAt =
	(at: number, power: 'on' | 'off'): Script =>
	(cloud) => {
		enableWatches(cloud);
		cloud.time.withFixedRandom(0, () => cloud.networks.cut('n01', at));
		cloud.power.bmcReading = (host) => (host === 'n01' ? power : 'on');
	};

const fencingDeadlines: readonly Scenario[] = [
	{
		name: 'with fencing, a host crashes: powered off and reported within 56 s',
		until: 109 + 56,
		expected: [['n01', 109, 2.5 + 45]],
		poweredOff: ['n01'],
		forcedDown: ['n01'],
		script: withQuickBmcs(diesAt(109, 'on')),
		options: fencingOptions,
	},
	{
		name: 'with fencing, a host loses power: reported once a heartbeat is missed, without a power-off',
		until: 109 + 18,
		expected: [['n01', 109, 2.5 + 4]],
		forcedDown: ['n01'],
		script: diesAt(109, 'off'),
		options: fencingOptions,
	},
	{
		name: 'with fencing, a host hangs for up to 60 s, and later a switch dies: none is reported',
		until: 800,
		expected: [],
		script: (cloud) => {
			enableWatches(cloud);
			cloud.networks.hang('n09', 100, 100 + cloud.time.between(8, 60));
			for (const host of rack) cloud.networks.cut(host, 600);
		},
		options: fencingOptions,
	},
	{
		name: 'with fencing, two hosts lose power for two minutes: neither is reported',
		until: 700,
		expected: [],
		script: (cloud) => {
			enableWatches(cloud);
			const pair = hostNames(2);
			for (const host of pair) cloud.networks.cut(host, 100, 300);
			cloud.power.bmcReading = (host) =>
				pair.includes(host) && cloud.time.seconds < 220 ? 'off' : 'on';
		},
		options: fencingOptions,
	},
];

const localDisks: Scenario = {
	name: 'with vm_disks: ask, a crashed host with a local disk is held, one with volumes reported',
	until: 700,
	expected: [['n02', 500]],
	poweredOff: ['n02'],
	forcedDown: ['n02'],
	script: (cloud) => {
		for (const vm of cloud.nova.vmsOn('n01')) vm.hasLocalDisk = true;
		crash(cloud);
		cloud.networks.cut('n02', 500);
	},
	options: { settings: { ...fencingOptions.settings, holdsForDisks: true } },
};

export const partialFailureScenarios: readonly Scenario[] = [
	...partlyReachable,
	...neighbours,
	...fencingDeadlines,
	localDisks,
];

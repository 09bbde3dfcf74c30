/**
 * Scenarios in which several hosts fail, at once or one after another: switches that die, flap and
 * are repaired, and power outages.
 */

import assert from 'node:assert/strict';
import type { Cloud } from '#cli/simulator/cloud.ts';
import { networks, powerOffFencing } from '#test/support/memory/world.ts';
import {
	crash,
	type Expected,
	fencingOptions,
	hostNames,
	n01Reported,
	rack,
	returnToService,
	type Scenario,
	type Script,
	withQuickBmcs,
} from './scenario.ts';

/** A switch is dead in these periods. It carries all networks or only storage, chosen at random. */
const switchDies =
	(hosts: readonly string[], ...spans: readonly (readonly [number, number])[]): Script =>
	(cloud) => {
		const on = cloud.time.pick([networks, ['storage'] as const]);
		for (const [from, to] of spans)
			for (const host of hosts) cloud.networks.cut(host, from, to, on);
	};

const switches = [2, 3, 10].flatMap((count): Scenario[] => {
	const hosts = hostNames(count);
	const common = { expected: [], options: { hosts: 40 } };
	const flaps = [
		[100, 120],
		[300, 325],
		[700, 720],
		[1300, Infinity],
	] as const;
	return [
		{
			name: `a switch with ${count} of 40 hosts flaps, then dies: none is reported`,
			until: 2600,
			script: switchDies(hosts, ...flaps),
			...common,
		},
		{
			name: `a switch with ${count} of 40 hosts is repaired, one port every 10 to 250 s: none is reported`,
			until: 500 + count * 250,
			script: (cloud) => {
				const gap = cloud.time.between(10, 250);
				for (const [i, host] of hosts.entries()) cloud.networks.cut(host, 100, 400 + i * gap);
			},
			...common,
		},
		{
			name: `a switch with ${count} of 40 hosts reboots twice, ports up to 250 s late: none is reported`,
			until: 1200,
			script: (cloud) => {
				const again = cloud.time.between(200, 300);
				for (const host of hosts) {
					const back = 150 + cloud.time.between(0, 250);
					if (back < again) cloud.networks.cut(host, 100, back);
					cloud.networks.cut(host, back < again ? again : 100, 350 + cloud.time.between(0, 250));
				}
			},
			...common,
		},
	];
});

/** These nodes lose storage from 100 s to 500 s. The first host's port is back at `n01BackAt`. */
const storageDies =
	(nodes: readonly string[], n01BackAt: number): Script =>
	({ networks }) => {
		for (const node of nodes)
			networks.cut(node, 100, node === 'n01' ? n01BackAt : 500, ['storage']);
	};

const wholeNetworks = (
	[
		['all hosts', hostNames(12)],
		['hosts and controllers', [...hostNames(12), 'c1', 'c2', 'c3']],
	] as const
).flatMap(([who, nodes]): Scenario[] => [
	{
		name: `${who} lose storage, and one port returns 120 s late: none is reported`,
		until: 1000,
		expected: [],
		script: storageDies(nodes, 620),
		options: { settings: { fencing: powerOffFencing } },
	},
	{
		name: `${who} lose storage, and one port stays dead: that host is reported`,
		until: 900,
		expected: [['n01', 500, 300]],
		script: storageDies(nodes, Infinity),
	},
]);

const severalHosts: readonly Scenario[] = [
	{
		// More hosts fail than can be probed in one cycle.
		name: 'a storage switch with 140 of 160 hosts dies, and another host crashes: it is reported',
		until: 290,
		expected: [['n01', 200]],
		script: ({ networks }) => {
			for (const host of hostNames(160).slice(20)) networks.cut(host, 50, Infinity, ['storage']);
			networks.cut('n01', 200);
		},
		options: { hosts: 160 },
	},
	{
		name: 'two hosts crash within 10 s: held until an operator runs recover',
		until: 1300,
		expected: [
			['n01', 1000],
			['n02', 1100],
		],
		script: (cloud) => {
			crash(cloud);
			cloud.networks.cut('n02', 110);
			cloud.recoverAt(1000, ['n01']);
			cloud.recoverAt(1100, ['n02']);
		},
	},
	...(
		[
			[10, 'has been flapping for a long time'],
			[450, 'has just begun to flap'],
		] as const
	).map(
		([since, what]): Scenario => ({
			name: `a host crashes beside another that ${what}: reported`,
			until: 2000,
			expected: [['n01', 500]],
			script: (cloud) => {
				for (let at = since; at < 2000; at += 50) cloud.networks.cut('n02', at, at + 20);
				cloud.networks.cut('n01', 500);
			},
		}),
	),
	{
		name: 'three hosts crash within an hour: the rate limit delays the third',
		until: 4000,
		expected: [...n01Reported, ['n02', 700], ['n03', 1300]],
		script: (cloud) => {
			for (const [i, host] of hostNames(3).entries()) cloud.networks.cut(host, 100 + i * 600);
		},
	},
	{
		name: 'two power-offs fail and their hosts return, then a third host crashes: it is reported',
		until: 1420,
		expected: [['n03', 1300]],
		poweredOff: ['n03'],
		forcedDown: ['n03'],
		script: (cloud) => {
			cloud.networks.cut('n01', 100, 190);
			cloud.networks.cut('n02', 700, 790);
			cloud.networks.cut('n03', 1300);
			cloud.power.bmcReading = (host) => (host === 'n03' ? 'on' : 'nothing');
		},
		options: fencingOptions,
	},
	...[false, true].map(
		(isReturned): Scenario => ({
			name: isReturned
				? 'a recovered host is returned to service by hand, and fails with another: both are held'
				: 'a recovered host is still out of service, and fails 40 s before another: that one is reported',
			until: 1100,
			expected: isReturned ? n01Reported : [...n01Reported, ['n02', 1000]],
			script: (cloud) => {
				cloud.networks.cut('n01', 100, 300);
				if (isReturned) returnToService(cloud, 'n01', 500);
				cloud.networks.cut('n01', 960);
				cloud.networks.cut('n02', 1000);
			},
		}),
	),
];

// Power outages. Fencing is on, so the BMCs of the hosts that the storm gate holds are read.

const withFencing = (hosts: number) => ({ hosts, settings: { fencing: powerOffFencing } });

/** The hosts fail for good at 100 s, and their BMCs give this reading. */
const failWithBmcs =
	(hosts: readonly string[], bmcReading: Cloud['power']['bmcReading']): Script =>
	(cloud) => {
		for (const host of hosts) cloud.networks.cut(host, 100);
		cloud.power.bmcReading = bmcReading;
	};

/** The hosts must be reported, but only after five minutes, when they are proven off. */
const reportedOnceProvenOff = (hosts: readonly string[]): Expected[] =>
	hosts.map((host) => [host, 100, 300]);

const racks = (
	[
		[4, 16],
		[10, 40],
	] as const
).flatMap(([count, total]): Scenario[] => {
	const hosts = hostNames(count);
	const name = `${count} of ${total} hosts`;
	const options = withFencing(total);
	return [
		{
			name: `a switch with ${name} dies, and their BMCs read on: none is reported`,
			until: 1200,
			expected: [],
			script: failWithBmcs(hosts, () => 'on'),
			options,
		},
		{
			name: `${name} lose power, and their BMCs read off: all are reported`,
			until: 600,
			expected: reportedOnceProvenOff(hosts),
			script: failWithBmcs(hosts, () => 'off'),
			options,
		},
		{
			// Nothing proves that they are off, and a plain `recover` is no such proof.
			name: `${name} and their BMCs lose power: none is reported, even after recover`,
			until: 1100,
			expected: [],
			script: (cloud) => {
				failWithBmcs(hosts, () => 'nothing')(cloud);
				cloud.recoverAt(1000, hosts);
			},
			options,
		},
	];
});

/**
 * A room has no power until 280 s. Each host is switched on `powerOnDelay` later, and then boots.
 */
const roomPowerOutage =
	(bootSeconds: number, powerOnDelay: (cloud: Cloud, i: number) => number): Script =>
	(cloud) => {
		const poweredOnAt = new Map(
			hostNames(16).map((host, i) => [host, 280 + powerOnDelay(cloud, i)]),
		);
		for (const [host, at] of poweredOnAt) cloud.networks.cut(host, 100, at + bootSeconds);
		cloud.power.bmcReading = (host) => {
			if (cloud.time.seconds < 280) return 'nothing';
			return cloud.time.seconds < (poweredOnAt.get(host) ?? 0) ? 'off' : 'on';
		};
	};

/** All hosts have their outlets on one PDU, which allows one login at a time. */
function shareOnePdu({ power, hosts }: Cloud, outlets: number, loginSeconds: number): void {
	power.outletsPerHost = outlets;
	for (const host of hosts) {
		power.singleLoginDevices.set(host, 'pdu');
		power.slowBmcSeconds.set(host, loginSeconds);
	}
}

const powerOutages: readonly Scenario[] = [
	...(
		[
			[1, 1, 7],
			[1, 2, 7],
			[2, 1, 8],
			[2, 2, 10],
			[2, 3, 15],
			[1, 6, 15],
		] as const
	).map(
		([outlets, loginSeconds, minutes]): Scenario => ({
			name: `8 hosts ${outlets > 1 ? 'with two outlets ' : ''}lose power, on a PDU that allows one login of ${loginSeconds} s: all are reported within ${minutes} min`,
			until: 100 + minutes * 60,
			expected: reportedOnceProvenOff(hostNames(8)),
			forcedDown: hostNames(8),
			script: (cloud) => {
				failWithBmcs(hostNames(8), () => 'off')(cloud);
				shareOnePdu(cloud, outlets, loginSeconds);
				cloud.time.at(99 + minutes * 60, () => assert.equal(cloud.power.refusedLogins, 0));
			},
			options: { ...fencingOptions, hosts: minutes <= 8 ? 32 : 12 },
		}),
	),
	{
		name: '8 hosts on a PDU that allows one login of 6 s are switched on after 290 s: none is reported',
		until: 800,
		expected: [],
		script: (cloud) => {
			failWithBmcs(hostNames(8), () => (cloud.time.seconds < 390 ? 'off' : 'on'))(cloud);
			shareOnePdu(cloud, 1, 6);
		},
		options: fencingOptions,
	},
	{
		name: '4 of 16 hosts lose power, and another crashes 30 min later: all are reported',
		until: 2200,
		expected: [...reportedOnceProvenOff(rack), ['n05', 1900]],
		poweredOff: ['n05'],
		script: (cloud) => {
			failWithBmcs(rack, () => 'off')(cloud);
			cloud.power.bmcReading = (host) => (rack.includes(host) ? 'off' : 'on');
			cloud.networks.cut('n05', 1900);
		},
		options: withFencing(16),
	},
	{
		name: '4 of 16 hosts are shut down, and their BMCs read off: none is reported',
		until: 900,
		expected: [],
		script: (cloud) => {
			for (const host of rack) cloud.networks.leave(host, 100);
			cloud.power.bmcReading = () => 'off';
		},
		options: withFencing(16),
	},
	{
		name: 'a VM switches off every host that it is moved to: only two are reported',
		until: 3600,
		expected: [...n01Reported, ['n02', 500]],
		script: (cloud) => {
			for (const [i, host] of cloud.hosts.entries()) cloud.networks.cut(host, 100 + i * 400);
			cloud.power.bmcReading = () => 'off';
		},
		options: withFencing(12),
	},
	...[60, 600].map(
		(bootSeconds): Scenario => ({
			name: `after a 3 min power cut, hosts start within 240 s and boot in ${bootSeconds} s: none is reported`,
			until: 1300,
			expected: [],
			script: roomPowerOutage(bootSeconds, (cloud) => cloud.time.between(30, 240)),
			options: withFencing(40),
		}),
	),
	{
		// No host is off for just over 5 min, where chance would decide whether most controllers read
		// that in time.
		name: 'after a 3 min power cut, one host starts every 100 s: those off for 5 min are reported',
		until: 800,
		expected: hostNames(16).flatMap((host, i) => (i * 100 > 300 ? [[host, 280, 300]] : [])),
		script: withQuickBmcs(roomPowerOutage(60, (_, i) => i * 100)),
		options: withFencing(40),
	},
];

/** The reading that each of the three controllers gets from a BMC. */
type Readings = readonly ReturnType<Cloud['power']['bmcReading']>[];
const readingFor = (readings: Readings, controller: string) =>
	readings[Number(controller.slice(1)) - 1] ?? 'on';

const disagreeingBmcs: readonly Scenario[] = [
	...(
		[
			['off', 'off', 'nothing'],
			['off', 'nothing', 'nothing'],
		] as const
	).map(
		(readings): Scenario => ({
			name: `4 of 16 hosts lose power, and the controllers read their BMCs as ${readings.join(', ')}`,
			// A controller that waits for a silent BMC can interrupt another's readings, which begin anew.
			until: 900,
			expected: reportedOnceProvenOff(rack),
			script: failWithBmcs(rack, (_, controller) => readingFor(readings, controller)),
			options: withFencing(16),
		}),
	),
	...(
		[
			[['off', 'on', 'nothing'], false],
			[['off', 'nothing', 'nothing'], true],
			[['off', 'off', 'on'], true],
		] as const
	).map(
		([readings, isReported]): Scenario => ({
			name: `a switch dies, and the controllers read a running host's BMC as ${readings.join(', ')}`,
			until: 1000,
			expected: isReported ? reportedOnceProvenOff(['n01']) : [],
			script: failWithBmcs(rack, (host, controller) =>
				host === 'n01' ? readingFor(readings, controller) : 'on',
			),
			options: withFencing(16),
		}),
	),
];

export const stormScenarios: readonly Scenario[] = [
	...switches,
	...wholeNetworks,
	...severalHosts,
	...racks,
	...powerOutages,
	...disagreeingBmcs,
];

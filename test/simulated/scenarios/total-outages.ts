/**
 * Scenarios in which the controllers fail together with all hosts, so that nobody observes the
 * outage: the core switch restarts, or the site loses power. Fencing is on.
 */

import type { Cloud } from '#cli/simulator/cloud.ts';
import { fencingOptions, type Scenario, type Script } from './scenario.ts';

/** All links are down from 100 s to `backAt`, and the first host's until `n01BackAt`. */
function restartCoreSwitch(cloud: Cloud, backAt: number, n01BackAt: number): void {
	for (const node of [...cloud.controllers.map(({ name }) => name), ...cloud.hosts]) {
		cloud.networks.cut(node, 100, node === 'n01' ? n01BackAt : backAt + cloud.time.between(0, 3));
	}
}

/** Everything is off from 100 s, and runs again at 400 s. The first host is off until `onAt`. */
const cutSitePower =
	(onAt: number): Script =>
	(cloud) => {
		for (const { name } of cloud.controllers)
			cloud.stopController(name, 100, 400, { isReboot: true });
		for (const host of cloud.hosts)
			cloud.networks.cut(host, 100, host === 'n01' ? onAt + 120 : 400);
		cloud.time.at(400.1, () => cloud.networks.forgetMember('n01'));
		cloud.power.bmcReading = (host) => (host === 'n01' && cloud.time.seconds < onAt ? 'off' : 'on');
	};

const coreSwitch = [1, 3].flatMap((controllers): Scenario[] => [
	{
		name: `the core switch of ${controllers} controller(s) is down for 45 to 180 s, and one port is up to 4 min late: none is reported`,
		until: 900,
		expected: [],
		script: (cloud) => {
			const backAt = 100 + cloud.time.between(45, 180);
			restartCoreSwitch(cloud, backAt, backAt + cloud.time.between(30, 240));
		},
		options: { ...fencingOptions, controllers },
	},
	{
		name: `the core switch of ${controllers} controller(s) restarts, and one host stays down: reported after the cooldown`,
		until: 700,
		expected: [['n01', 280, 290]],
		poweredOff: ['n01'],
		forcedDown: ['n01'],
		script: (cloud) => restartCoreSwitch(cloud, 280, Infinity),
		options: { ...fencingOptions, controllers },
	},
]);

export const totalOutageScenarios: readonly Scenario[] = [
	...coreSwitch,
	{
		name: 'the power of the site returns, and one host is switched on 4 min late: none is reported',
		until: 1300,
		expected: [],
		script: cutSitePower(640),
		options: fencingOptions,
	},
	{
		name: 'the power of the site returns, and one host stays off: reported, although Consul has never seen it',
		until: 900,
		expected: [['n01', 400, 300]],
		forcedDown: ['n01'],
		script: cutSitePower(Infinity),
		options: fencingOptions,
	},
	{
		name: 'all compute hosts lose power, and the controllers do not: reported once a host is back to take their VMs',
		until: 800,
		expected: ['n01', 'n02'].map((host) => [host, 600, 0]),
		forcedDown: ['n01', 'n02'],
		script: (cloud) => {
			for (const host of cloud.hosts)
				cloud.networks.cut(host, 100, host === 'n03' ? 600 : Infinity);
			cloud.power.bmcReading = (host) =>
				host === 'n03' && cloud.time.seconds > 500 ? 'on' : 'off';
		},
		options: { ...fencingOptions, hosts: 3 },
	},
	...[1, 3].map(
		(controllers): Scenario => ({
			name: `one of two hosts is shut down and the other crashes, ${controllers} controller(s) without Nova: it is reported`,
			until: 300,
			expected: [['n01', 200]],
			script: (cloud) => {
				cloud.power.hasNova = false;
				cloud.networks.leave('n02', 100);
				cloud.networks.cut('n01', 200);
			},
			options: { hosts: 2, controllers },
		}),
	),
];

/**
 * Scenarios in which Consul has a running host down on all networks: its only bond is down for a
 * moment, its agents stall, or a firewall blocks them.
 */

import type { Cloud } from '#cli/simulator/cloud.ts';
import { defaultMatrix } from '#core/model/matrix.ts';
import {
	enableWatches,
	fencingOptions,
	n01Reported,
	type Scenario,
	type Script,
} from './scenario.ts';

const fenced = { poweredOff: ['n01'], forcedDown: ['n01'], options: fencingOptions };

/** From 100 s on a firewall drops everything to and from the first host's agents. */
const blockAgents: Script = (cloud) => {
	enableWatches(cloud);
	cloud.networks.hang('n01', 100);
	cloud.networks.setProbeResult('n01', 100, 'silent');
};

const stopNovaCompute = ({ time, nova }: Cloud, at: number) =>
	time.at(at, () => Object.assign(nova.serviceOf('n01'), { isStarted: false }));

export const signsOfLifeScenarios: readonly Scenario[] = [
	...[{}, fencingOptions].map(
		(options, i): Scenario => ({
			name: `${i ? 'with' : 'without'} fencing, a host's only bond is down for 20 to 45 s: not reported`,
			until: 300,
			expected: [],
			script: (cloud) => {
				enableWatches(cloud);
				cloud.networks.cut('n01', 100, 100 + cloud.time.between(20, 45));
			},
			options,
		}),
	),
	{
		name: 'a host hangs, and its kernel still accepts connections: reported after 60 s',
		until: 190,
		expected: [['n01', 100, 60]],
		script: (cloud) => {
			enableWatches(cloud);
			cloud.networks.hang('n01', 100);
			stopNovaCompute(cloud, 100);
		},
		...fenced,
	},
	{
		name: "a firewall blocks a host's agents, and Nova receives its heartbeats: held until they end",
		until: 1100,
		expected: [['n01', 1000]],
		script: (cloud) => {
			blockAgents(cloud);
			stopNovaCompute(cloud, 1000);
		},
		...fenced,
	},
	{
		name: "a firewall blocks a host's agents, and Nova receives its heartbeats: held until recover",
		until: 700,
		expected: [['n01', 600]],
		script: (cloud) => {
			blockAgents(cloud);
			cloud.recoverAt(600, ['n01']);
		},
		...fenced,
	},
	{
		name: "a firewall blocks a host's agents, and Nova cannot be asked: reported",
		until: 200,
		expected: n01Reported,
		script: (cloud) => {
			blockAgents(cloud);
			cloud.power.hasNova = false;
		},
	},
	{
		name: 'only storage is monitored, and a host loses it while Nova receives heartbeats: reported',
		until: 200,
		expected: n01Reported,
		script: (cloud) => {
			for (const controller of cloud.controllers) {
				const { heartbeatNetwork: _, ...settings } = controller.settings;
				controller.settings = {
					...settings,
					networks: ['storage'],
					hub: 'storage',
					matrix: defaultMatrix(['storage']),
				};
			}
			cloud.networks.cut('n01', 100, Infinity, ['storage']);
		},
	},
];

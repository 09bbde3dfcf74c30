/** Scenarios of three fenced nodes that are both controllers and compute hosts. */

import { settings } from '#test/support/memory/world.ts';
import { fencingOptions, hostNames, n01Reported, type Scenario } from './scenario.ts';

const nodes = hostNames(3);
const options = {
	hosts: nodes.length,
	controllers: nodes,
	settings: { ...fencingOptions.settings, hosts: { ...settings.hosts, servers: true } },
};
const n01Fenced = { poweredOff: ['n01'], forcedDown: ['n01'], options };

export const convergedScenarios: readonly Scenario[] = [
	{
		name: 'a converged node crashes: reported',
		until: 200,
		expected: n01Reported,
		script: (cloud) => cloud.stopController('n01', 100),
		...n01Fenced,
	},
	{
		name: 'a converged node loses its storage link: reported',
		until: 240,
		expected: n01Reported,
		script: (cloud) => cloud.networks.cut('n01', 100, Infinity, ['storage']),
		...n01Fenced,
	},
	{
		name: 'a converged node loses storage while the hub needs it for its quorum: held until it does not',
		until: 1400,
		expected: [['n01', 1000]],
		script: (cloud) => {
			cloud.networks.cut('n02', 20, 1000, ['management']);
			cloud.networks.cut('n01', 400, Infinity, ['storage']);
		},
		...n01Fenced,
	},
	{
		name: 'converged nodes boot after a power cut, one of them up to 4 min late: none is reported',
		until: 1200,
		expected: [],
		script: (cloud) => {
			const lateBy = cloud.time.between(60, 240);
			for (const node of nodes)
				cloud.stopController(node, 60, node === 'n03' ? 600 + lateBy : 600, { isReboot: true });
		},
		options,
	},
];

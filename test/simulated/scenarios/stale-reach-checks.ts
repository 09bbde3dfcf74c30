/**
 * Scenarios in which a host's reach checks pass although Consul has it down on storage. Each is
 * wrong without one of the rules for such masked hosts.
 */

import type { Cloud } from '#cli/simulator/cloud.ts';
import { enableWatches, n01Reported, rack, returnToService, type Scenario } from './scenario.ts';

const [, ...neighbours] = rack;

const withConfirm = (seconds: number) => ({
	settings: { confirmMs: seconds * 1000, unreachableGraceMs: seconds * 1000 },
});

/** The catalogs show the host's loss of storage only from `until` on. */
function delayReachChecks({ networks, time }: Cloud, host: string, until: number): void {
	networks.hostsWithoutCatalogAccess.add(host);
	time.at(until, () => {
		networks.hostsWithoutCatalogAccess.delete(host);
		for (const network of ['management', 'tenant'])
			networks.setReachChecks(host, network, ['management', 'tenant']);
	});
}

/** From 100 to 400 s a switch fails that has all networks of n01, and the storage of three others. */
function failMixedSwitch(cloud: Cloud): void {
	enableWatches(cloud);
	cloud.networks.detectionTimeFactor = 0.1;
	cloud.networks.cut('n01', 100, 400);
	for (const host of neighbours) {
		cloud.networks.cut(host, 100, 400, ['storage']);
		delayReachChecks(cloud, host, 112);
	}
}

export const staleReachCheckScenarios: readonly Scenario[] = [
	{
		name: "masked: a rack's storage agents are cut off, and one host has no reach checks: not reported",
		until: 500,
		expected: [],
		script: ({ networks }) => {
			networks.hostsWithoutReachChecks.add('n01');
			for (const host of rack) networks.hang(host, 100, 400, ['storage']);
		},
	},
	{
		name: "masked: a switch fails, and a grace period of 3 s ends before the neighbours' checks fail: not reported",
		until: 400,
		expected: [],
		options: withConfirm(3),
		script: failMixedSwitch,
	},
	{
		name: "masked: a switch fails, and the neighbours' checks fail 12 s after gossip: not reported",
		until: 400,
		expected: [],
		script: failMixedSwitch,
	},
	{
		name: 'masked: a reported host boots without storage, and its old checks still pass: reported once',
		until: 700,
		expected: n01Reported,
		options: withConfirm(5),
		script: (cloud) => {
			enableWatches(cloud);
			cloud.networks.cut('n01', 100, 400, ['management', 'tenant']);
			cloud.networks.cut('n01', 100, Infinity, ['storage']);
			delayReachChecks(cloud, 'n01', 428);
			returnToService(cloud, 'n01', 300);
		},
	},
];

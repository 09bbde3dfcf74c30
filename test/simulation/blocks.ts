/** Scenarios with `fencing.block`. Unless one says otherwise, no BMC answers. */

import {
	crash,
	enableWatches,
	fencingOptions,
	loseOnly,
	n01Reported,
	rack,
	type Scenario,
	type Script,
} from './scenario.ts';

const options = { settings: { fencing: { ...fencingOptions.settings.fencing, block: 'storage' } } };

const withoutBmcs =
	(script: Script): Script =>
	(cloud) => {
		enableWatches(cloud);
		cloud.power.bmcReading = () => 'nothing';
		script(cloud);
	};

const rackFails: Script = (cloud) => {
	for (const host of rack) cloud.networks.cut(host, 100);
};

const behindNat: Script = (cloud) => {
	for (const host of rack) cloud.ceph.clientAddresses.set(host, 'router');
	cloud.recordCephClients('storage');
};

export const blockScenarios: readonly Scenario[] = [
	{
		name: 'block: a host dies with its BMC: blocked, and reported within 95 s',
		until: 195,
		script: withoutBmcs(crash),
		expected: n01Reported,
		blocked: ['n01'],
		forcedDown: ['n01'],
		options,
	},
	{
		name: 'block: a host dies, and its BMC answers: powered off, and not blocked',
		until: 250,
		script: crash,
		expected: n01Reported,
		poweredOff: ['n01'],
		forcedDown: ['n01'],
		options,
	},
	{
		name: 'block: a host loses only storage: not blocked',
		until: 400,
		script: withoutBmcs(loseOnly('storage')),
		expected: [],
		options,
	},
	{
		name: 'block: a rack fails: held',
		until: 500,
		script: withoutBmcs(rackFails),
		expected: [],
		options,
	},
	{
		name: 'block: a rack fails, and Ceph has forgotten its clients: a plain recover blocks and reports it',
		until: 650,
		script: withoutBmcs((cloud) => {
			rackFails(cloud);
			cloud.recoverAt(450, rack);
		}),
		expected: rack.map((host) => [host, 450]),
		blocked: rack,
		forcedDown: rack,
		options,
	},
	{
		name: 'block: a rack behind NAT fails, and Ceph has forgotten its clients: recover blocks nothing',
		until: 650,
		script: withoutBmcs((cloud) => {
			behindNat(cloud);
			rackFails(cloud);
			cloud.recoverAt(450, rack);
		}),
		expected: [],
		options,
	},
	{
		name: "block: a blocked host is back during Masakari's wait: it stays blocked",
		until: 600,
		script: withoutBmcs((cloud) => {
			cloud.engine.waitSeconds = 180;
			cloud.networks.cut('n01', 100, 230);
		}),
		expected: n01Reported,
		blocked: ['n01'],
		forcedDown: ['n01'],
		options,
	},
];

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

const afterTenMinutes = {
	settings: { fencing: { ...options.settings.fencing, blockAfterMs: 600_000 } },
};

/** With `fencing.block_after`, nothing happens to the rack for this reason. */
const staysHeld = (reason: string, script: Script): Scenario => ({
	name: `block_after: a dark rack stays held if ${reason}`,
	until: 800,
	script: withoutBmcs((cloud) => {
		rackFails(cloud);
		script(cloud);
	}),
	expected: [],
	options: afterTenMinutes,
});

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
	{
		name: 'block_after: a dark rack is blocked and reported after 10 min, and a later crash still is',
		until: 1150,
		script: withoutBmcs((cloud) => {
			rackFails(cloud);
			cloud.networks.cut('n12', 1000);
		}),
		expected: [...rack.map((host) => [host, 100, 600] as const), ['n12', 1000]],
		blocked: [...rack, 'n12'],
		forcedDown: [...rack, 'n12'],
		options: afterTenMinutes,
	},
	staysHeld('its switch is back after 9 min', ({ time, networks }) =>
		time.at(640, () => {
			for (const host of rack) networks.reconnect(host, networks.names);
		}),
	),
	staysHeld('its BMCs answer', ({ power }) => {
		power.bmcReading = () => 'on';
	}),
	staysHeld('Nova is away', ({ nova, time }) =>
		time.at(300, () => Object.assign(nova, { isAway: true })),
	),
	staysHeld('Ceph cannot write', ({ ceph }) => Object.assign(ceph, { canWrite: false })),
	staysHeld('an operator has paused', (cloud) =>
		cloud.put('paused', { version: 1, pauses: { ann: cloud.newOverride() } }),
	),
	{
		name: 'block_after: only the hosts of a dark rack whose VMs fit elsewhere are reported',
		until: 850,
		script: withoutBmcs((cloud) => {
			rackFails(cloud);
			cloud.nova.forecast = Object.fromEntries(rack.map((host, index) => [host, index < 2]));
		}),
		expected: rack.slice(0, 2).map((host) => [host, 100, 600]),
		blocked: rack.slice(0, 2),
		forcedDown: rack.slice(0, 2),
		options: afterTenMinutes,
	},
	{
		name: 'grace_period: a link that is back after 100 s causes nothing, and a crash waits for 110 s',
		until: 750,
		script: (cloud) => {
			cloud.networks.cut('n02', 100, 200);
			cloud.networks.cut('n01', 600);
		},
		expected: [['n01', 600, 110]],
		options: { settings: { gracePeriodMs: 110_000 } },
	},
];

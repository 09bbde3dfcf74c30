/**
 * Scenarios in which a single host fails, also while controllers are dead, isolated, restarted or
 * configured differently, or while its BMC is faulty.
 */

import assert from 'node:assert/strict';
import type { Cloud } from '#cli/simulator/cloud.ts';
import type { Settings } from '#core/model/settings.ts';
import { defaultStorm, networks, powerOffFencing, settings } from '#test/support/memory/world.ts';
import {
	crash,
	type Expected,
	enableWatches,
	loseOnly,
	n01Reported,
	rack,
	returnToService,
	type Scenario,
	type Script,
} from './scenario.ts';

const basicScenarios: readonly Scenario[] = [
	...[1, 2, 3, 5].map(
		(controllers): Scenario => ({
			name: `a host crashes in a cloud with ${controllers} controller(s)`,
			until: 300,
			expected: n01Reported,
			script: crash,
			options: { controllers },
		}),
	),
	...[1, 2, 3].map(
		(controllers): Scenario => ({
			name: `a host crashes, ${controllers} controller(s) with watches: reported within 3 s of gossip plus the grace period`,
			until: 100 + 13 + 45 + 3,
			expected: [['n01', 100, 45]],
			script: (cloud) => {
				enableWatches(cloud);
				crash(cloud);
			},
			options: { controllers },
		}),
	),
	{
		name: 'a host crashes, with confirm: 15s: reported within 3 s of gossip plus confirm',
		until: 100 + 13 + 15 + 3,
		expected: [['n01', 100, 15]],
		script: (cloud) => {
			enableWatches(cloud);
			crash(cloud);
		},
		options: { settings: { unreachableGraceMs: 15_000 } },
	},
	{
		name: 'a host loses only its storage network: reported',
		until: 300,
		expected: n01Reported,
		script: loseOnly('storage'),
	},
	{
		name: 'a host loses only its management network: not reported',
		until: 300,
		expected: [],
		script: loseOnly('management'),
	},
	{
		name: 'a host loses only its tenant network: not reported',
		until: 300,
		expected: [],
		script: loseOnly('tenant'),
	},
	{
		name: "a host's agents die, but its kernel refuses probes: not reported",
		until: 300,
		expected: [],
		script: (cloud) => {
			cloud.networks.setProbeResult('n01', 0, 'refused');
			crash(cloud);
		},
	},
	{
		name: 'a crashed host returns without its tenant agent and crashes again: reported twice',
		until: 5300,
		expected: [...n01Reported, ['n01', 5000]],
		script: (cloud) => {
			cloud.networks.cut('n01', 100, 600, ['management', 'storage']);
			cloud.networks.cut('n01', 100, Infinity, ['tenant']);
			returnToService(cloud, 'n01', 900);
			cloud.networks.cut('n01', 5000, Infinity, ['management', 'storage']);
		},
	},
	{
		name: 'one host shuts down for good and another reboots: neither is reported',
		until: 1000,
		expected: [],
		script: (cloud) => {
			cloud.networks.leave('n01', 100);
			cloud.networks.leave('n02', 200, 400);
		},
	},
	{
		name: 'a host crashes during a pause, beside four in maintenance: only it is reported',
		until: 900,
		expected: [['n05', 300]],
		script: (cloud) => {
			cloud.time.at(50, () => {
				for (const host of rack)
					cloud.put(`maintenance/${host}`, { version: 1, ...cloud.newOverride() });
				cloud.put('paused', { version: 1, pauses: { deploy: cloud.newOverride(550) } });
			});
			for (const host of rack) cloud.networks.cut(host, 240);
			cloud.networks.cut('n05', 300);
		},
	},
];

/**
 * A controller is isolated on storage until its gossip has failed a host, and then becomes leader.
 */
const staleLeader: Script = (cloud) => {
	const reconnectedAt = 100 + cloud.time.between(26, 29);
	cloud.networks.cut('c1', 100, reconnectedAt, ['storage']);
	cloud.time.at(reconnectedAt, () => cloud.networks.makeLeader('c1', 'storage'));
};

/** Masakari is unreachable until 400 s. Meanwhile the controllers are stopped one after another. */
const restartAllControllers =
	(intervalSeconds: number, downSeconds: number, { isReboot = false } = {}): Script =>
	(cloud) => {
		cloud.masakari.makeUnreachable(90, 400);
		crash(cloud);
		for (const [i, { name }] of cloud.controllers.entries()) {
			cloud.stopController(
				name,
				120 + i * intervalSeconds,
				120 + i * intervalSeconds + downSeconds,
				{ isReboot },
			);
		}
	};

/** One host is dead from the start and one dies later, amid eight random everyday faults. */
const randomFaults: Script = (cloud) => {
	cloud.networks.cut('n12', 20);
	cloud.networks.cut('n01', 400);
	for (let i = 0; i < 8; i++) {
		const at = cloud.time.between(100, 700);
		const { name = '' } = cloud.time.pick(cloud.controllers) ?? {};
		const network = cloud.time.pick(networks) ?? 'storage';
		const host = cloud.time.pick(cloud.hosts.slice(1, 11)) ?? '';
		cloud.time.pick([
			() => cloud.networks.cut(name, at, at + cloud.time.between(5, 120), [network]),
			() => cloud.stopController(name, at, at + 5),
			() => cloud.stopController(name, at, at + 60, { isReboot: true }),
			() => cloud.networks.cut(host, at, at + cloud.time.between(1, 15), [network]),
			() => cloud.time.at(at, () => cloud.networks.makeLeader(name, network)),
		])?.();
	}
};

const controllerFaults: readonly Scenario[] = [
	...[1, 2, 3, 5].map(
		(count): Scenario => ({
			name: `a host crashes while 1 of ${count} controllers is cut off from storage`,
			until: 1300,
			expected: [['n01', 300]],
			script: (cloud) => {
				cloud.networks.cut('c1', 100, 700, ['storage']);
				cloud.networks.cut('n01', 300);
			},
			options: { controllers: count },
		}),
	),
	{
		name: 'the controller that reported one host is cut off, then a second host crashes',
		until: 1300,
		expected: [...n01Reported, ['n02', 1010]],
		script: (cloud) => {
			crash(cloud);
			cloud.time.at(1000, () =>
				cloud.networks.cut(cloud.masakari.stoppedNotifications[0]?.sender ?? 'c1', 1000),
			);
			cloud.networks.cut('n02', 1010);
		},
	},
	...[3, 5].map(
		(count): Scenario => ({
			name: `a host and 1 of ${count} controllers die at the same time`,
			until: 400,
			expected: n01Reported,
			script: (cloud) => {
				cloud.stopController('c1', 100);
				crash(cloud);
			},
			options: { controllers: count },
		}),
	),
	{
		name: 'a host crashes while only 2 of 3 controllers run',
		until: 700,
		expected: [['n01', 400]],
		script: (cloud) => {
			cloud.stopController('c3', 100);
			cloud.networks.cut('n01', 400);
		},
	},
	{
		name: 'a host crashes while the controllers have no quorum: reported 5 min after it returns',
		until: 1300,
		expected: [['n01', 900, 290]],
		script: (cloud) => {
			cloud.networks.cut('c2', 100, 900);
			cloud.stopController('c3', 200);
			cloud.networks.cut('n01', 400);
		},
	},
	{
		name: 'a controller restarts just after a host crashed, and later another host crashes',
		until: 1300,
		expected: [...n01Reported, ['n02', 1000]],
		script: (cloud) => {
			crash(cloud);
			cloud.stopController('c1', 112, 117);
			cloud.networks.cut('n02', 1000);
		},
	},
	{
		name: 'a host crashes while Masakari is down, and all Consul servers restart meanwhile',
		until: 700,
		expected: n01Reported,
		script: restartAllControllers(30, 5),
	},
	{
		name: 'a host crashes while Masakari is down, and all controllers reboot meanwhile',
		until: 700,
		expected: n01Reported,
		script: restartAllControllers(90, 60, { isReboot: true }),
	},
	{
		name: 'a leader with stale gossip marks a healthy host critical: not reported',
		until: 400,
		expected: [],
		script: staleLeader,
	},
	{
		name: 'without probes, a leader with stale gossip marks a healthy host critical: not reported',
		until: 400,
		expected: [],
		script: staleLeader,
		options: { settings: { agentProbe: false } },
	},
	{
		name: 'two hosts crash, one before and one amid eight random faults: both are reported',
		until: 2000,
		expected: [
			['n12', 20],
			['n01', 400],
		],
		script: randomFaults,
	},
];

/** A matrix that recovers only hosts that are down on all networks. */
const strictMatrix: Settings['matrix'] = {
	sequence: settings.networks,
	actions: Object.fromEntries(
		Object.keys(settings.matrix.actions).map((row) => {
			return [row, row.includes('up') ? 'none' : 'recovery'];
		}),
	),
};

/** Gives the strict matrix to the first `count` controllers. */
const rollOutStrictMatrix = (cloud: Cloud, at: number, count: number) =>
	cloud.time.at(at, () => {
		for (const controller of cloud.controllers.slice(0, count)) {
			controller.settings = { ...controller.settings, matrix: strictMatrix };
			controller.digest = 'second';
		}
	});

const bothReported: readonly Expected[] = [...n01Reported, ['n02', 300]];
const matrixRollouts = (
	[
		[1, 3],
		[2, 3],
		[1, 2],
	] as const
).map(
	([count, total]): Scenario => ({
		name: `${count} of ${total} controllers have a stricter matrix; one host loses storage, another crashes`,
		until: 900,
		// A host that has lost only storage is recovered only while most controllers have the old
		// matrix.
		expected: count * 2 < total ? bothReported : bothReported.slice(1),
		script: (cloud) => {
			rollOutStrictMatrix(cloud, 50, count);
			loseOnly('storage')(cloud);
			cloud.networks.cut('n02', 300);
			rollOutStrictMatrix(cloud, 600, total);
		},
		options: { controllers: total },
	}),
);

/** A matrix that recovers a host that is down on any network. */
const eagerMatrix: Settings['matrix'] = {
	sequence: settings.networks,
	actions: Object.fromEntries(
		Object.keys(settings.matrix.actions).map((row) => [
			row,
			row.includes('down') ? 'recovery' : 'none',
		]),
	),
};

const clientControllers = [1, 3].map(
	(controllers): Scenario => ({
		name: `${controllers} controller(s) run Consul clients${controllers > 1 ? ', one with a wrong matrix' : ''}; a host loses tenant, another crashes: only that is reported`,
		until: 700,
		expected: [['n02', 500]],
		script: (cloud) => {
			for (const { name } of cloud.controllers) {
				for (const network of networks)
					cloud.networks.agentOf(name, network).useOtherServers(['s1', 's2', 's3']);
			}
			const wrong = cloud.controllers[2];
			if (wrong)
				Object.assign(wrong, {
					settings: { ...wrong.settings, matrix: eagerMatrix },
					digest: 'wrong',
				});
			loseOnly('tenant')(cloud);
			cloud.networks.cut('n02', 500);
		},
		options: { controllers },
	}),
);

/**
 * The host loses its storage, and its VMs keep running until its power is cut. Only then may Nova
 * and Masakari be notified.
 */
const fencingScenario = (
	bmcBehaviour: string,
	{ poweredOff, isReported }: { readonly poweredOff: string[]; readonly isReported: boolean },
	breakBmc: Script,
): Scenario => ({
	name: `with fencing, a host loses storage and its BMC ${bmcBehaviour}`,
	until: 600,
	expected: isReported ? n01Reported : [],
	poweredOff,
	forcedDown: isReported ? ['n01'] : [],
	script: (cloud) => {
		loseOnly('storage')(cloud);
		breakBmc(cloud);
	},
	options: { settings: { fencing: { ...powerOffFencing, forceDown: true } } },
});

const bmcFaults: readonly Scenario[] = [
	fencingScenario('works', { poweredOff: ['n01'], isReported: true }, () => {}),
	fencingScenario('is dead', { poweredOff: [], isReported: false }, ({ power }) => {
		power.bmcReading = () => 'nothing';
	}),
	fencingScenario('is slow', { poweredOff: ['n01'], isReported: true }, ({ power }) =>
		power.slowBmcSeconds.set('n01', 8),
	),
	fencingScenario(
		'is slower than the timeout',
		{ poweredOff: [], isReported: false },
		({ power }) => power.slowBmcSeconds.set('n01', 12),
	),
	{
		name: 'a host dies whose BMC needs 90 s for a power-off, and then another: that one is reported first',
		until: 330,
		expected: [
			['n01', 100, 130],
			['n02', 150],
		],
		poweredOff: ['n01', 'n02'],
		script: (cloud) => {
			cloud.power.slowPowerOffSeconds.set('n01', 90);
			cloud.networks.cut('n01', 100);
			cloud.networks.cut('n02', 150);
			cloud.time.at(234, () => assert.deepEqual([...cloud.power.poweredOff], ['n02']));
		},
		options: {
			settings: { fencing: powerOffFencing, storm: { ...defaultStorm, atOnce: 2, perHour: 4 } },
		},
	},
	{
		name: 'a host is back while its slow BMC is being read: it keeps its power',
		until: 400,
		expected: [],
		script: (cloud) => {
			cloud.power.slowBmcSeconds.set('n01', 40);
			cloud.networks.cut('n01', 100, 180);
		},
		options: { settings: { fencing: { ...powerOffFencing, timeoutMs: 60_000 } } },
	},
	{
		...fencingScenario(
			"is another host's",
			{ poweredOff: ['n02'], isReported: false },
			({ power }) => Object.assign(power, { hasIdentities: false }).wrongBmcs.set('n01', 'n02'),
		),
		// Without identities nothing prevents that. The other host is really off, and is recovered.
		// The first one keeps running, and is not.
		expected: [['n02', 100, 60]],
		forcedDown: ['n02'],
	},
];

export const singleHostScenarios: readonly Scenario[] = [
	...basicScenarios,
	...controllerFaults,
	...matrixRollouts,
	...clientControllers,
	...bmcFaults,
];

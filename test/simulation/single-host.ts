/** Scenes of hosts that fall alone, and of controllers that are dead, cut off, wrong or restarted meanwhile. */

import type { Settings } from '../../handlers/lib/model/settings.ts';
import type { Cloud } from '../../scripts/lib/simulator/cloud.ts';
import { fencing, networks, settings } from '../fixtures/memory/world.ts';
import {
	crash,
	type Expected,
	n01,
	only,
	rack,
	returnToService,
	type Scenario,
	type Script,
} from './scenario.ts';

const oneHost: readonly Scenario[] = [
	...[1, 2, 3, 5].map(
		(controllers): Scenario => ({
			name: `a host crashes, ${controllers} controllers`,
			until: 300,
			expected: n01,
			play: crash,
			options: { controllers },
		}),
	),
	...[1, 2, 3].map(
		(controllers): Scenario => ({
			name: `the same with watches on ${controllers} of ${controllers}: at most 3 s more than gossip and confirm`,
			until: 100 + 13 + 15 + 3,
			expected: n01,
			play: (cloud) => {
				for (const one of cloud.controllers) one.hasWatches = true;
				crash(cloud);
			},
			options: { controllers },
		}),
	),
	{ name: 'only its storage dies', until: 300, expected: n01, play: only('storage') },
	{ name: 'only its management dies', until: 300, expected: [], play: only('management') },
	{ name: 'only its tenant network dies', until: 300, expected: [], play: only('tenant') },
	{
		name: 'its agents die, its kernel answers',
		until: 300,
		expected: [],
		play: (cloud) => {
			cloud.networks.answer('n01', 0, 'refused');
			crash(cloud);
		},
	},
	{
		name: 'back without its tenant agent, it crashes again',
		until: 5300,
		expected: [...n01, ['n01', 5000]],
		play: (cloud) => {
			cloud.networks.cut('n01', 100, 600, ['management', 'storage']);
			cloud.networks.cut('n01', 100, Infinity, ['tenant']);
			returnToService(cloud, 'n01', 900);
			cloud.networks.cut('n01', 5000, Infinity, ['management', 'storage']);
		},
	},
	{
		name: 'it leaves and never returns, another reboots',
		until: 1000,
		expected: [],
		play: (cloud) => {
			cloud.networks.leave('n01', 100);
			cloud.networks.leave('n02', 200, 400);
		},
	},
	{
		name: 'a pause until 600 and four hosts in maintenance, a crash at 300',
		until: 900,
		expected: [['n05', 300]],
		play: (cloud) => {
			cloud.time.at(50, () => {
				for (const host of rack) cloud.put(`maintenance/${host}`, { version: 1, ...cloud.word() });
				cloud.put('paused', { version: 1, pauses: { deploy: cloud.word(550) } });
			});
			for (const host of rack) cloud.networks.cut(host, 290);
			cloud.networks.cut('n05', 300);
		},
	},
];

/** A controller was alone on storage until its gossip gave up one host, and then leads the cluster. */
const stale: Script = (cloud) => {
	const healed = 100 + cloud.time.between(26, 29);
	cloud.networks.cut('c1', 100, healed, ['storage']);
	cloud.time.at(healed, () => cloud.networks.lead('c1', 'storage'));
};

/** Masakari is away until 400. Meanwhile each controller is away for a while, one after the other. */
const allRestart =
	(every: number, seconds: number, isReboot: boolean): Script =>
	(cloud) => {
		cloud.masakari.silence(90, 400);
		crash(cloud);
		for (const [i, { name }] of cloud.controllers.entries()) {
			cloud.stop(name, 120 + i * every, 120 + i * every + seconds, isReboot);
		}
	};

/** Eight things that happen in any cloud. */
const anything: Script = (cloud) => {
	cloud.networks.cut('n12', 20);
	cloud.networks.cut('n01', 400);
	for (let i = 0; i < 8; i++) {
		const at = cloud.time.between(100, 700);
		const { name = '' } = cloud.time.pick(cloud.controllers) ?? {};
		const network = cloud.time.pick(networks) ?? 'storage';
		const host = cloud.time.pick(cloud.hosts.slice(1, 11)) ?? '';
		cloud.time.pick([
			() => cloud.networks.cut(name, at, at + cloud.time.between(5, 120), [network]),
			() => cloud.stop(name, at, at + 5),
			() => cloud.stop(name, at, at + 60, true),
			() => cloud.networks.cut(host, at, at + cloud.time.between(1, 15), [network]),
			() => cloud.time.at(at, () => cloud.networks.lead(name, network)),
		])?.();
	}
};

const controllers: readonly Scenario[] = [
	...[1, 2, 3, 5].map(
		(count): Scenario => ({
			name: `a controller of ${count} loses storage until 700, a host crashes at 300`,
			until: 1300,
			expected: [['n01', 300]],
			play: (cloud) => {
				cloud.networks.cut('c1', 100, 700, ['storage']);
				cloud.networks.cut('n01', 300);
			},
			options: { controllers: count },
		}),
	),
	{
		name: 'the acting controller is cut off, then a host crashes',
		until: 1300,
		expected: [...n01, ['n02', 1010]],
		play: (cloud) => {
			crash(cloud);
			cloud.time.at(1000, () => cloud.networks.cut(cloud.masakari.told[0]?.by ?? 'c1', 1000));
			cloud.networks.cut('n02', 1010);
		},
	},
	...[3, 5].map(
		(count): Scenario => ({
			name: `a controller of ${count} dies with the host`,
			until: 400,
			expected: n01,
			play: (cloud) => {
				cloud.stop('c1', 100);
				crash(cloud);
			},
			options: { controllers: count },
		}),
	),
	{
		name: 'two of three are left',
		until: 700,
		expected: [['n01', 400]],
		play: (cloud) => {
			cloud.stop('c3', 100);
			cloud.networks.cut('n01', 400);
		},
	},
	{
		name: 'one of three is left, and has no quorum until 900',
		until: 1200,
		expected: [['n01', 400]],
		play: (cloud) => {
			cloud.stop('c2', 100, 900);
			cloud.stop('c3', 200);
			cloud.networks.cut('n01', 400);
		},
	},
	{
		name: 'one was restarted since the host died',
		until: 1300,
		expected: [...n01, ['n02', 1000]],
		play: (cloud) => {
			crash(cloud);
			cloud.stop('c1', 112, 117);
			cloud.networks.cut('n02', 1000);
		},
	},
	{
		name: 'Masakari is away until 400, all servers restart meanwhile',
		until: 700,
		expected: n01,
		play: allRestart(30, 5, false),
	},
	{
		name: 'Masakari is away until 400, all controllers reboot meanwhile',
		until: 700,
		expected: n01,
		play: allRestart(90, 60, true),
	},
	{
		name: 'one with stale gossip leads, and calls a healthy host critical',
		until: 400,
		expected: [],
		play: stale,
	},
	{
		name: 'the same with knocks off',
		until: 400,
		expected: [],
		play: stale,
		options: { settings: { agentProbe: false } },
	},
	{
		name: 'eight things at random, a host that is dead already, one that dies',
		until: 2000,
		expected: [
			['n12', 20],
			['n01', 400],
		],
		play: anything,
	},
];

/** Recovers only hosts that are down everywhere. */
const strict: Settings['matrix'] = {
	sequence: settings.networks,
	actions: Object.fromEntries(
		Object.keys(settings.matrix.actions).map((row) => {
			return [row, row.includes('up') ? 'none' : 'recovery'];
		}),
	),
};

/** The first controllers get it. */
const rollOut = (cloud: Cloud, at: number, count: number) =>
	cloud.time.at(at, () => {
		for (const controller of cloud.controllers.slice(0, count)) {
			controller.settings = { ...controller.settings, matrix: strict };
			controller.digest = 'second';
		}
	});

const both: readonly Expected[] = [...n01, ['n02', 300]];
const matrices = (
	[
		[1, 3],
		[2, 3],
		[1, 2],
	] as const
).map(
	([count, all]): Scenario => ({
		name: `a stricter matrix on ${count} of ${all} until 600; a storage dies, then a host`,
		until: 900,
		// Without most controllers on the old matrix, a host whose storage alone is dead is no longer to be recovered.
		expected: count * 2 < all ? both : both.slice(1),
		play: (cloud) => {
			rollOut(cloud, 50, count);
			only('storage')(cloud);
			cloud.networks.cut('n02', 300);
			rollOut(cloud, 600, all);
		},
		options: { controllers: all },
	}),
);

/** The host loses its storage, and its VMs run on until its power is cut. Only then may Nova and Masakari hear of it. */
const fenced = (what: string, poweredOff: string[], isProven: boolean, harm: Script): Scenario => ({
	name: `its storage dies, its BMC ${what}`,
	until: 600,
	expected: isProven ? n01 : [],
	poweredOff,
	forcedDown: isProven ? ['n01'] : [],
	play: (cloud) => {
		only('storage')(cloud);
		harm(cloud);
	},
	options: { settings: { fencing: { ...fencing, forceDown: true } } },
});

const bmcs: readonly Scenario[] = [
	fenced('works', ['n01'], true, () => {}),
	fenced('is dead', [], false, ({ power }) => {
		power.says = () => 'nothing';
	}),
	fenced('is slow', ['n01'], true, ({ power }) => power.slow.set('n01', 8)),
	fenced('is slower than the timeout', ['n01'], false, ({ power }) => power.slow.set('n01', 12)),
	{
		...fenced("is another host's", ['n02'], false, ({ power }) => power.mistaken.set('n01', 'n02')),
		// The other host is really off, and is recovered. The first one runs on, and is not.
		expected: [['n02', 100, 60]],
		forcedDown: ['n02'],
	},
];

/** One host falls, whatever is wrong with the controllers or its BMC. */
export const singleHostScenarios: readonly Scenario[] = [
	...oneHost,
	...controllers,
	...matrices,
	...bmcs,
];

/** Scenarios in which agents leave or change their address, or gossip is forged. */

import { alive, failed } from '#core/protocol/consul.ts';
import {
	crash,
	hostNames,
	loseOnly,
	n01Reported,
	rack,
	returnToService,
	type Scenario,
	type Script,
} from './scenario.ts';

const addressChanges: readonly Scenario[] = [
	{
		name: 'a host is reinstalled with a new address, then crashes: reported',
		until: 1300,
		expected: [['n01', 1000]],
		script: (cloud) => {
			cloud.networks.leave('n01', 100, 700);
			cloud.networks.changeAddress('n01', 600, 'new');
			cloud.networks.cut('n01', 1000);
		},
	},
	{
		name: 'a crashed host returns with a new address and crashes again: reported twice',
		until: 5300,
		expected: [...n01Reported, ['n01', 5000]],
		script: (cloud) => {
			cloud.networks.cut('n01', 100, 700);
			cloud.networks.changeAddress('n01', 600, 'new');
			returnToService(cloud, 'n01', 900);
			cloud.networks.cut('n01', 5000);
		},
	},
	{
		name: 'another host takes the address of a dead, unreported host: held until recover',
		until: 1300,
		expected: [['n01', 1000]],
		script: (cloud) => {
			cloud.masakari.makeUnreachable(90, 600);
			crash(cloud);
			cloud.networks.changeAddress('n12', 300, 'n01');
			cloud.recoverAt(1000, ['n01']);
		},
	},
	{
		name: 'all hosts get new storage addresses, then one crashes: reported',
		until: 900,
		expected: [['n01', 600]],
		script: (cloud) => {
			for (const host of cloud.hosts)
				cloud.networks.changeAddress(host, 300, `new-${host}`, ['storage']);
			cloud.networks.cut('n01', 600);
		},
	},
	{
		name: 'all hosts get new storage addresses and keep the old ones, then one crashes: reported',
		until: 1300,
		expected: [['n01', 600]],
		script: (cloud) => {
			for (const host of cloud.hosts) {
				cloud.networks.changeAddress(host, 300, `new-${host}`, ['storage']);
				cloud.networks.setProbeResult(host, 0, 'refused');
			}
			cloud.networks.setProbeResult('n01', 600, null);
			cloud.networks.cut('n01', 600);
		},
	},
	{
		name: 'all hosts swap their storage addresses, then one crashes: held until recover',
		until: 1300,
		expected: [['n01', 1000]],
		script: (cloud) => {
			for (const [i, host] of cloud.hosts.entries()) {
				cloud.networks.changeAddress(host, 300, cloud.hosts.at(i - 1) ?? '', ['storage']);
			}
			cloud.networks.cut('n01', 600);
			cloud.recoverAt(1000, ['n01']);
		},
	},
];

const leavingAgents: readonly Scenario[] = [
	{
		name: 'a rack reboots and one host stays off; a host elsewhere crashes: only it is reported',
		until: 8000,
		expected: [['n05', 400]],
		script: (cloud) => {
			for (const host of rack.slice(1)) {
				cloud.networks.leave(host, cloud.time.between(100, 130), cloud.time.between(300, 700));
			}
			cloud.networks.leave('n01', 100);
			cloud.networks.cut('n05', 400);
		},
	},
	{
		name: 'a host crashes during a rolling restart of all other agents: reported',
		until: 900,
		expected: [['n12', 165]],
		script: (cloud) => {
			for (const [i, host] of hostNames(11).entries()) {
				cloud.networks.leave(host, 100 + i * 10, 101 + i * 10 + cloud.time.between(0, 8));
			}
			cloud.networks.cut('n12', 165);
		},
	},
	{
		name: 'a host crashes an hour after its management agent left: reported',
		until: 4600,
		expected: [['n01', 3700]],
		script: (cloud) => {
			cloud.networks.leaveNetwork('n01', 100, 'management');
			cloud.networks.cut('n01', 3700);
		},
	},
	{
		name: 'a host crashes an hour after its storage agent left: held until recover',
		until: 4600,
		expected: [['n01', 4300]],
		script: (cloud) => {
			cloud.networks.leaveNetwork('n01', 100, 'storage');
			cloud.networks.cut('n01', 3700);
			cloud.recoverAt(4300, ['n01']);
		},
	},
	{
		name: 'gossip loses a host on storage, but its agent answers probes: held until it crashes',
		until: 1300,
		expected: [['n01', 1000]],
		script: (cloud) => {
			loseOnly('storage')(cloud);
			cloud.networks.setProbeResult('n01', 0, 'answered');
			cloud.networks.setProbeResult('n01', 1000, null);
			cloud.networks.cut('n01', 1000);
		},
	},
];

/**
 * The gossip that root on one host can forge about a healthy host, whose port may flap meanwhile.
 */
const forgeries: Readonly<Record<string, Script>> = {
	'has failed': (cloud) => cloud.networks.forgeGossip('n01', 100, failed),
	'has failed and a made-up node has its address': (cloud) => {
		cloud.networks.forgeGossip('n01', 100, failed);
		cloud.networks.forgeGossip('x1', 100, alive, 'n01');
	},
	'has moved to an unreachable address': (cloud) => {
		cloud.networks.forgeGossip('n01', 100, alive, 'nowhere');
		cloud.networks.forgeGossip('n01', 110, failed);
	},
	'has moved to an address that later stops answering': (cloud) => {
		cloud.networks.setProbeResult('fake', 0, 'answered');
		cloud.networks.forgeGossip('n01', 100, alive, 'fake');
		cloud.networks.cut('n01', 1000, 1010, ['storage']);
		cloud.networks.forgeGossip('n01', 1012, alive, 'fake');
		cloud.networks.setProbeResult('fake', 3000, null);
		cloud.networks.forgeGossip('n01', 3000, failed);
	},
};
const forged = Object.entries(forgeries).map(
	([what, forge]): Scenario => ({
		name: `forged gossip claims that a host ${what}: only a real crash is reported`,
		until: 4000,
		expected: [['n02', 2000]],
		script: (cloud) => {
			cloud.networks.probeLossRate = 0.01;
			forge(cloud);
			cloud.networks.cut('n02', 2000);
		},
	}),
);

/** In all of these, gossip is outdated or false. */
export const gossipScenarios: readonly Scenario[] = [
	...addressChanges,
	...leavingAgents,
	...forged,
];

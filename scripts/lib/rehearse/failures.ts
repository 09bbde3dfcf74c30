/**
 * The catalogue of failures that are rehearsed, from the common to the unlikely. Each has an
 * outcome that may surprise an operator who is about to set `mode: act`.
 */

import { decideVerdict } from '#core/model/matrix.ts';
import { longestStormHoldMs } from '#core/model/settings.ts';
import { assumedTimes } from '../simulator/assumed-times.ts';
import { type RehearsalInput, unmonitoredHostsOf } from './input.ts';
import type { Testbed } from './testbed.ts';

export interface Failure {
	readonly id: string;
	readonly name: string;
	/** Every host that the failure may affect. */
	readonly hosts: readonly string[];
	/** The cloud has no other hosts in this failure, also if `hosts` is only a sample. */
	readonly hitsAllHosts?: true;
	readonly inject: (testbed: Testbed, repairSeconds?: number) => void;
	/** When the operator arrives, for a failure that takes longer than usual to unfold. */
	readonly operatorArrivalMinutes?: number;
	/** The failure ends soon and the hosts keep running, so any report is needless. */
	readonly isHarmless?: true;
	/** The hosts are soon back by themselves, without their VMs. */
	readonly reboots?: true;
	/** The repair at `testbed.operatorArrivesAt`, if any. It completes "The operator …". */
	readonly repairText?: string;
	/** How long the repair takes. The operator deals with dead hosts meanwhile. */
	readonly repairSeconds?: number;
}

const minute = 60;

/** A failure of all hosts is simulated with at most this many, because its time grows with their number. */
const maxSimulatedHosts = 40;

/**
 * Chooses the hosts that fail: `chosenHost` and its rack, or else an ordinary host in the largest
 * rack. Unless it is chosen, a host that is not monitored never fails. `firstHost` and
 * `otherRackHost` are lists of at most one host.
 */
function chooseVictims(
	input: RehearsalInput,
	chosenHost: string | undefined,
	avoidedHosts: readonly string[],
) {
	const { healthyHosts, racks, controllers, inMaintenance, hostsWithBrokenBmc } = input;
	const unmonitored = new Set(unmonitoredHostsOf(input));
	const candidates = new Set(
		healthyHosts.filter((host) => host === chosenHost || !unmonitored.has(host)),
	);
	const special = new Set([
		...controllers,
		...inMaintenance,
		...hostsWithBrokenBmc,
		...avoidedHosts,
	]);
	const rank = (host: string) => (host === chosenHost ? -1 : Number(special.has(host)));
	const byRank = (names: readonly string[]) => names.toSorted((a, b) => rank(a) - rank(b));
	const [rack = [], ...otherRacks] = racks
		.map(({ hosts }) => byRank(hosts.filter((host) => candidates.has(host))))
		.filter(({ length }) => length > 0)
		.sort((a, b) => rank(a[0] ?? '') - rank(b[0] ?? '') || b.length - a.length);
	const others = byRank(otherRacks.flat());
	const sampled =
		candidates.size > maxSimulatedHosts
			? new Set([...rack, ...others].slice(0, maxSimulatedHosts))
			: null;
	return {
		allHosts: sampled ? [...candidates].filter((host) => sampled.has(host)) : [...candidates],
		isSample: sampled !== null,
		brokenBmcHost: hostsWithBrokenBmc.filter((host) => candidates.has(host)).slice(0, 1),
		rack,
		firstHost: rack.slice(0, 1),
		otherRackHost: others.slice(0, 1),
		rankedHosts: byRank([...rack, ...others]),
	};
}

/**
 * Returns the network whose loss alone causes a recovery (or else the last network), and one other
 * network. A cloud with a single network gets an empty list.
 */
function chooseNetworks({ settings: { networks, matrix, hub } }: RehearsalInput): string[] {
	const up = Object.fromEntries(networks.map((network) => [network, 'up' as const]));
	const isVital = (network: string) =>
		decideVerdict(matrix, { ...up, [network]: 'down' }) === 'recovery';
	const vital = networks.findLast(isVital) ?? networks.at(-1);
	const others = networks.filter((network) => network !== vital);
	const secondary = others.find((network) => network !== hub) ?? others[0];
	return vital && secondary ? [vital, secondary] : [];
}

/**
 * Crashes a host, which then reboots. If it is reported meanwhile, its VM moves to the next host
 * and crashes that one, too.
 */
function crashHostAfterHost(
	testbed: Testbed,
	[host, ...nextHosts]: readonly string[],
	at = 0,
): void {
	if (host === undefined || at > testbed.operatorArrivesAt - 10 * minute) return;
	testbed.stop([host], 'crashed by the VM', { at, until: at + assumedTimes.boot.seconds });
	testbed.whenReported(host, (reportedAt) =>
		crashHostAfterHost(testbed, nextHosts, reportedAt + assumedTimes.deadlyVm.seconds),
	);
}

/**
 * Returns the failures that can happen to this cloud. Those that show what a setting does are played
 * if it or `compared` has that setting.
 */
export function failuresOf(
	input: RehearsalInput,
	chosenHost?: string,
	compared = input,
): Failure[] {
	const victims = chooseVictims(input, chosenHost, unmonitoredHostsOf(compared));
	const variants = [input.settings, compared.settings];
	const { allHosts, rack, firstHost, otherRackHost, rankedHosts } = victims;
	const [vital, secondary] = chooseNetworks(input);
	const { controllers, settings } = input;
	const brokenBmcVictims = settings.fencing.mode === 'none' ? [] : victims.brokenBmcHost;
	const crash = (testbed: Testbed, hosts = firstHost, at = 0) =>
		testbed.stop(hosts, 'crashed', { at });
	const loseSwitch = (testbed: Testbed, on: string, hosts = rack, repairSeconds = 0) =>
		testbed.cut(hosts, `${on} network down: the switch has failed`, {
			until: testbed.operatorArrivesAt + repairSeconds,
			on,
		});
	const loseCable = (id: string, on: string): Failure => ({
		id,
		name: `a host loses only its ${on} network`,
		hosts: firstHost,
		inject: (testbed) => testbed.cut(firstHost, `${on} link down, still running`, { on }),
	});
	const all: (Failure | false)[] = [
		{ id: 'crash', name: 'a host crashes', hosts: firstHost, inject: (testbed) => crash(testbed) },
		{
			id: 'reboot',
			name: 'a host crashes, and reboots within 2 min',
			hosts: firstHost,
			reboots: true,
			inject: (testbed) => testbed.crashAndReboot(firstHost, 2 * minute),
		},
		variants.some(({ fencing }) => fencing.kdump) && {
			id: 'panic',
			name: 'a host panics and writes a crash dump',
			hosts: firstHost,
			inject: (testbed) =>
				testbed.stop(firstHost, 'kernel panic: it writes a crash dump', { state: 'dumping' }),
		},
		brokenBmcVictims.length > 0 && {
			id: 'broken-bmc',
			name: 'a host with a broken BMC crashes',
			hosts: brokenBmcVictims,
			inject: (testbed) => crash(testbed, brokenBmcVictims),
		},
		{
			id: 'power',
			name: 'a host and its BMC lose power',
			hosts: firstHost,
			inject: (testbed) =>
				testbed.stop(firstHost, 'power lost, BMC unreachable', { state: 'off', withBmc: true }),
		},
		!!vital && loseCable('link', vital),
		!!secondary && loseCable('other-link', secondary),
		{
			id: 'shutdown',
			name: 'a host is shut down cleanly and stays off',
			hosts: firstHost,
			operatorArrivalMinutes: 130,
			inject: (testbed) => testbed.shutDown(firstHost),
		},
		{
			id: 'switch-restart',
			name: "a rack's switches restart, which takes 3 min",
			hosts: rack,
			isHarmless: true,
			inject: (testbed) =>
				testbed.cut(rack, 'all networks down while the switches restart, still running', {
					until: 3 * minute,
				}),
		},
		!!vital && {
			id: 'switch',
			name: `a rack's ${vital} switch dies`,
			hosts: rack,
			repairText: 'repairs the switch',
			inject: (testbed) => loseSwitch(testbed, vital),
		},
		!!vital &&
			otherRackHost.length > 0 && {
				id: 'network',
				name: `all hosts lose their ${vital} network, then one crashes${victims.isSample ? ` (a sample of ${allHosts.length})` : ''}`,
				hosts: allHosts,
				hitsAllHosts: true,
				repairText: 'repairs the network',
				inject: (testbed) => {
					loseSwitch(testbed, vital, allHosts);
					crash(testbed, firstHost, 5 * minute);
				},
			},
		{
			id: 'overheat',
			name: 'a rack overheats and shuts down',
			hosts: rack,
			inject: (testbed) =>
				testbed.stop(rack, 'thermal shutdown, BMC still reachable', { state: 'off' }),
		},
		{
			id: 'rack-power',
			name: 'a rack loses power, including its BMCs',
			hosts: rack,
			inject: (testbed) =>
				testbed.stop(rack, 'rack power lost, BMC unreachable', { state: 'off', withBmc: true }),
		},
		variants.some(({ storm }) => storm.recoverAfterMs) && {
			id: 'dead-switch',
			name: "a rack's switches die",
			hosts: rack,
			inject: (testbed) => testbed.cut(rack, 'all networks down, still running', {}),
		},
		variants.some((one) => one.fencing.block && longestStormHoldMs(one)) && {
			id: 'dark-switch',
			name: "a rack's switches die, and its BMCs are behind them",
			hosts: rack,
			inject: (testbed) => {
				testbed.cut(rack, 'all networks down, BMC unreachable, still running', {});
				testbed.silenceBmcs(rack);
			},
		},
		rankedHosts.length > 3 && {
			id: 'three-crashes',
			name: 'three hosts crash, 10 min apart',
			hosts: rankedHosts.slice(0, 3),
			operatorArrivalMinutes: 75,
			inject: (testbed) => {
				for (const i of [0, 1, 2]) crash(testbed, rankedHosts.slice(i, i + 1), i * 10 * minute);
			},
		},
		rankedHosts.length > 3 && {
			id: 'deadly-vm',
			name: 'a VM crashes each host that it is evacuated to',
			hosts: rankedHosts.slice(0, 15),
			operatorArrivalMinutes: 75,
			inject: (testbed) => crashHostAfterHost(testbed, rankedHosts.slice(0, 15)),
		},
		!!vital &&
			otherRackHost.length > 0 && {
				id: 'switch-and-crash',
				name: `a ${vital} switch is down, a host in another rack crashes`,
				hosts: [...rack, ...otherRackHost],
				repairText: 'repairs the switch',
				inject: (testbed) => {
					loseSwitch(testbed, vital);
					testbed.stop(otherRackHost, 'crashed, in another rack', { at: 5 * minute });
				},
			},
		!!vital &&
			rack.length > 1 && {
				id: 'crash-behind-switch',
				name: `a host crashes behind a failed ${vital} switch`,
				hosts: rack,
				repairText: 'repairs the switch',
				repairSeconds: 3 * minute,
				inject: (testbed, repairSeconds) => {
					loseSwitch(testbed, vital, rack, repairSeconds);
					crash(testbed, firstHost, 5 * minute);
				},
			},
		{
			id: 'masakari-away',
			name: 'a host crashes while Masakari is down for 10 min',
			hosts: firstHost,
			inject: (testbed) => {
				testbed.makeMasakariUnreachable(10 * minute);
				crash(testbed);
			},
		},
		{
			id: 'controllers-off',
			name: 'a host crashes while the controllers have no quorum',
			hosts: firstHost,
			repairText: 'starts the controllers',
			inject: (testbed) => {
				const majority = controllers.slice(-Math.ceil(controllers.length / 2));
				testbed.stop(majority, 'powered off', { state: 'off', until: testbed.operatorArrivesAt });
				crash(testbed);
			},
		},
	];
	return all.filter((failure) => failure !== false);
}

/** The failures that are played, from what happens each month to bad luck. Each may surprise whoever approves `mode: act`. */

import { decideVerdict } from '../../../handlers/lib/model/matrix.ts';
import { assumed } from '../simulator/times.ts';
import type { Subject } from './input.ts';
import type { Stage } from './testbed.ts';

export interface Failure {
	readonly id: string;
	readonly name: string;
	/** Every host that it may strike. */
	readonly hosts: readonly string[];
	readonly play: (stage: Stage, repairSeconds?: number) => void;
	/** After how many minutes somebody comes, if the failure needs longer than others to unfold. */
	readonly minutes?: number;
	/** It is over soon, and the hosts are well: whoever is reported is reported needlessly. */
	readonly isHarmless?: true;
	/** What somebody repairs at `stage.comes`. */
	readonly repair?: string;
	/** The repair takes this many seconds, and the person sees to dead hosts meanwhile. */
	readonly repairSeconds?: number;
}

const minute = 60;

/** Where failures strike: at `wanted` and its rack, or else at a host like most in the largest rack. */
function placeOf({ hosts, racks, controllers, maintained, brokenBmcs }: Subject, wanted?: string) {
	const well = new Set(hosts);
	const odd = new Set([...controllers, ...maintained, ...brokenBmcs]);
	const rank = (host: string) => (host === wanted ? -1 : Number(odd.has(host)));
	const inOrder = (names: readonly string[]) => names.toSorted((a, b) => rank(a) - rank(b));
	const [rack = [], ...rest] = racks
		.map((one) => inOrder(one.hosts.filter((host) => well.has(host))))
		.filter(({ length }) => length > 0)
		.sort((a, b) => rank(a[0] ?? '') - rank(b[0] ?? '') || b.length - a.length);
	const others = inOrder(rest.flat());
	return {
		rack,
		one: rack.slice(0, 1),
		other: others.slice(0, 1),
		row: inOrder([...rack, ...others]),
	};
}

/** The network whose loss alone has a host recovered, or else the last one, and another one. A single network is neither. */
function networksOf({ settings: { networks, matrix, hub } }: Subject): string[] {
	const up = Object.fromEntries(networks.map((network) => [network, 'up' as const]));
	const isVital = (network: string) =>
		decideVerdict(matrix, { ...up, [network]: 'down' }) === 'recovery';
	const vital = networks.findLast(isVital) ?? networks.at(-1);
	const others = networks.filter((network) => network !== vital);
	const lesser = others.find((network) => network !== hub) ?? others[0];
	return vital && lesser ? [vital, lesser] : [];
}

/** A host crashes and boots again. If Masakari is told meanwhile, the next host gets the VM, and crashes, too. */
function followVm(stage: Stage, [host, ...rest]: readonly string[], at = 0): void {
	if (host === undefined || at > stage.comes - 10 * minute) return;
	stage.cut([host], 'the VM crashes this host', { at, until: at + assumed.boot.seconds });
	stage.whenReported(host, (told) => followVm(stage, rest, told + assumed.deadlyVm.seconds));
}

/** The failures that can happen to this cloud. */
export function failuresOf(subject: Subject, wanted?: string): Failure[] {
	const { rack, one, other, row } = placeOf(subject, wanted);
	const [vital, lesser] = networksOf(subject);
	const { hosts, controllers, brokenBmcs, settings } = subject;
	const broken = settings.fencing.mode === 'none' ? [] : brokenBmcs.slice(0, 1);
	const crash = (stage: Stage, who = one, at = 0) => stage.cut(who, 'crashes', { at });
	const loseSwitch = (stage: Stage, on: string, who = rack, seconds = 0) =>
		stage.cut(who, `the ${on} switch dies`, { until: stage.comes + seconds, on });
	const loseCable = (id: string, on: string): Failure => ({
		id,
		name: `a host loses only its ${on} network`,
		hosts: one,
		play: (stage) => stage.cut(one, `loses its ${on} link, and lives on`, { on }),
	});
	const all: (Failure | false)[] = [
		{ id: 'crash', name: 'a host crashes', hosts: one, play: (stage) => crash(stage) },
		broken.length > 0 && {
			id: 'broken-bmc',
			name: 'a host crashes whose BMC does not work today',
			hosts: broken,
			play: (stage) => crash(stage, broken),
		},
		{
			id: 'power',
			name: 'a host loses its power, and its BMC too',
			hosts: one,
			play: (stage) => stage.cut(one, 'loses its power; its BMC is silent', { bmc: 'nothing' }),
		},
		!!vital && loseCable('link', vital),
		!!lesser && loseCable('other-link', lesser),
		{
			id: 'shutdown',
			name: 'a host is shut down by hand, and stays off',
			hosts: one,
			minutes: 130,
			play: (stage) => stage.shutDown(one),
		},
		{
			id: 'switch-restart',
			name: "a rack's switches restart, 3 min",
			hosts: rack,
			isHarmless: true,
			play: (stage) =>
				stage.cut(rack, 'the switches restart; the hosts live on', {
					until: 3 * minute,
					lives: true,
				}),
		},
		!!vital && {
			id: 'switch',
			name: `a rack's ${vital} switch dies`,
			hosts: rack,
			repair: 'repair the switch',
			play: (stage) => loseSwitch(stage, vital),
		},
		!!vital &&
			other.length > 0 && {
				id: 'network',
				name: `all hosts lose their ${vital} network, then one crashes`,
				hosts,
				repair: 'repair the network',
				play: (stage) => {
					loseSwitch(stage, vital, [...hosts]);
					crash(stage, one, 5 * minute);
				},
			},
		{
			id: 'overheat',
			name: 'a rack overheats and switches itself off',
			hosts: rack,
			play: (stage) =>
				stage.cut(rack, 'too hot: the hosts switch off, their BMCs live on', { bmc: 'off' }),
		},
		{
			id: 'rack-power',
			name: 'a rack loses its power, and its BMCs too',
			hosts: rack,
			play: (stage) =>
				stage.cut(rack, 'the rack loses its power; its BMCs are silent', { bmc: 'nothing' }),
		},
		row.length > 3 && {
			id: 'three-crashes',
			name: 'three hosts crash, 10 min apart',
			hosts: row.slice(0, 3),
			minutes: 75,
			play: (stage) => {
				for (const i of [0, 1, 2]) crash(stage, row.slice(i, i + 1), i * 10 * minute);
			},
		},
		row.length > 3 && {
			id: 'deadly-vm',
			name: 'a VM crashes each host that it is moved to',
			hosts: row.slice(0, 15),
			minutes: 75,
			play: (stage) => followVm(stage, row.slice(0, 15)),
		},
		!!vital &&
			other.length > 0 && {
				id: 'switch-and-crash',
				name: `a ${vital} switch is dead, a host in another rack crashes`,
				hosts: [...rack, ...other],
				repair: 'repair the switch',
				play: (stage) => {
					loseSwitch(stage, vital);
					stage.cut(other, 'crashes, in another rack', { at: 5 * minute });
				},
			},
		!!vital &&
			rack.length > 1 && {
				id: 'crash-behind-switch',
				name: `a host crashes behind a dead ${vital} switch`,
				hosts: rack,
				repair: 'repair the switch',
				repairSeconds: 3 * minute,
				play: (stage, seconds) => {
					loseSwitch(stage, vital, rack, seconds);
					crash(stage, one, 5 * minute);
				},
			},
		{
			id: 'masakari-away',
			name: 'a host crashes while Masakari is away for 10 min',
			hosts: one,
			play: (stage) => {
				stage.silenceMasakari(10 * minute);
				crash(stage);
			},
		},
		{
			id: 'controllers-off',
			name: 'a host crashes while most controllers are off',
			hosts: one,
			repair: 'start the controllers',
			play: (stage) => {
				stage.stopControllers(controllers.slice(-Math.ceil(controllers.length / 2)));
				crash(stage);
			},
		},
	];
	return all.filter((failure) => failure !== false);
}

/**
 * The faults of a simulated year in a cloud of 40 hosts in four racks: their kinds, their yearly
 * rates with the source of each, and the seeded samples that every rule is run on.
 */

import { Timeline } from '#cli/simulator/timeline.ts';
import { hostNames } from '#test/simulated/scenarios/scenario.ts';

export const hosts = hostNames(40);
export const controllers = ['c1', 'c2', 'c3'] as const;
export const networks = ['management', 'tenant', 'storage'] as const;
const rackSize = 10;
const rack = hosts.slice(0, rackSize);
export const rackOf = (host: string): number => Math.floor(hosts.indexOf(host) / rackSize);

/** With one bond a link fault cuts all networks. With three cables it cuts one of them. */
export type Wiring = 'bond' | 'cables';

/**
 * Why a node is unreachable: it is dead, its own link is down (a `blip` for under a minute), or the
 * fault is in a `switch` or at a controller.
 */
type Cause = 'death' | 'blip' | 'link' | 'switch';

/** The outage of one node. */
export interface Outage {
	readonly node: string;
	readonly cause: Cause;
	/** Seconds after the start of the sample's fault. */
	readonly after: number;
	readonly seconds: number;
	/** What its BMC reports from then on, unless that is `on`. `nothing` is a dead BMC, or one behind the failed switch. */
	readonly bmc?: 'off' | 'nothing';
	/** Set if its PDU has lost its power, too. */
	readonly pdu?: 'nothing';
}

/** The random inputs of one sample. */
interface Draw {
	/** From 0 to 1. The samples of a kind cover this range evenly, so that few are needed. */
	readonly quantile: number;
	/** Another evenly spread number from 0 to 1, independent of `quantile`. */
	readonly variant: number;
	readonly random: Pick<Timeline, 'between' | 'chance'>;
	/** By how much the restart of a switch is longer than assumed. */
	readonly restartFactor: number;
}

/** The groups of faults by which the manual breaks the downtime down. */
export const faultGroups = ['hosts', 'rackPower', 'switchDown', 'switchRestart', 'links'] as const;
export type FaultGroup = (typeof faultGroups)[number];

export interface FaultKind {
	readonly name: string;
	readonly group: FaultGroup;
	readonly perYear: number;
	/** Where the rate and the durations come from. */
	readonly source: string;
	readonly sampleCount: number;
	/** Whether the wiring decides which networks are cut. */
	readonly isNetworkFault: boolean;
	readonly outages: (draw: Draw) => readonly Outage[];
}

/** Approximates the quantile function of the standard normal distribution (Tukey's lambda). */
const normalQuantile = (p: number) => 4.91 * (p ** 0.14 - (1 - p) ** 0.14);

/** A log-normal duration with a median of 2.7 min, and 95 % within 19.9 min. */
const linkFaultSeconds = (quantile: number) =>
	162 * Math.exp((normalQuantile(quantile) * Math.log(19.9 / 2.7)) / 1.645);

/** The quantile selects the kind of death, in the shares that `assumptions` states. */
function death(node: string, after: number, { quantile, random }: Draw): Outage {
	const seconds = quantile < 0.35 ? random.between(180, 600) : Infinity;
	const outage = { node, cause: 'death', after, seconds } as const;
	return quantile < 0.7 ? outage : { ...outage, bmc: quantile < 0.9 ? 'off' : 'nothing' };
}

/** In half of the faults of a switch, the BMCs are behind it. */
const bmcsBehindSwitch = ({ variant }: Draw) => variant < 0.5 && ({ bmc: 'nothing' } as const);

const switchOutage = (seconds: number, draw: Draw): Outage[] =>
	rack.map((node) => ({ node, cause: 'switch', after: 0, seconds, ...bmcsBehindSwitch(draw) }));

function switchRestart(nodes: readonly string[], draw: Draw): Outage[] {
	const { quantile, random, restartFactor } = draw;
	const portSeconds = () =>
		random.between(0, 10) + (random.chance(0.05) ? random.between(30, 50) : 0);
	return nodes.map((node) => {
		const seconds = restartFactor * (120 + 120 * quantile) + portSeconds();
		return { node, cause: 'switch', after: 0, seconds, ...bmcsBehindSwitch(draw) };
	});
}

/** A kind's position seeds its samples, so add new kinds at the end. */
export const faultKinds: readonly FaultKind[] = [
	{
		name: 'a host dies',
		group: 'hosts',
		perYear: 19,
		source: 'published: 0.56 deaths per host (Dean 2008), so 22 in these three kinds',
		sampleCount: 30,
		isNetworkFault: false,
		outages: (draw) => [death('n01', 0, draw)],
	},
	{
		name: 'two die within 2 min',
		group: 'hosts',
		perYear: 1,
		source: 'assumed share of those 22',
		sampleCount: 10,
		isNetworkFault: false,
		outages: (draw) => [
			death('n01', 0, draw),
			death('n02', Math.max(0, 240 * (draw.variant - 0.5)), draw),
		],
	},
	{
		name: 'three die within 15 min',
		group: 'hosts',
		perYear: 1 / 3,
		source: 'assumed share of those 22',
		sampleCount: 3,
		isNetworkFault: false,
		outages: (draw) =>
			hosts
				.slice(0, 3)
				.map((node, i) =>
					death(node, i * draw.random.between(200, 400), { ...draw, quantile: 0.5 }),
				),
	},
	{
		name: 'a rack loses power',
		group: 'rackPower',
		perYear: 0.9,
		source: 'published: 0.44 failures per rack (Dean 2008). Assumed: half are power',
		sampleCount: 1,
		isNetworkFault: false,
		outages: () =>
			rack.map((node) => ({
				node,
				cause: 'death',
				after: 0,
				seconds: Infinity,
				bmc: 'nothing',
				pdu: 'nothing',
			})),
	},
	{
		name: "a rack's switch dies",
		group: 'switchDown',
		perYear: 0.9,
		source: 'the other half of those failures',
		sampleCount: 6,
		isNetworkFault: true,
		outages: (draw) => switchOutage(Infinity, draw),
	},
	{
		name: "a rack's switch restarts",
		group: 'switchRestart',
		perYear: 4,
		source: 'assumed rate; 2 to 4 min, after "a couple of minutes" (Dean 2008)',
		sampleCount: 6,
		isNetworkFault: true,
		outages: (draw) => switchRestart(rack, draw),
	},
	{
		name: 'the core switch restarts',
		group: 'switchRestart',
		perYear: 0.5,
		source: 'assumed rate; the same duration',
		sampleCount: 6,
		isNetworkFault: true,
		outages: (draw) => switchRestart([...controllers, ...hosts], draw),
	},
	{
		name: "a host's link fails",
		group: 'links',
		perYear: 20,
		source: 'assumed rate. Published: median 2.7 min, 95 % within 20 min (Turner et al. 2010)',
		sampleCount: 45,
		isNetworkFault: true,
		outages: ({ quantile }) => [
			{ node: 'n01', cause: 'link', after: 0, seconds: linkFaultSeconds(quantile) },
		],
	},
	{
		name: "a controller's link fails",
		group: 'links',
		perYear: 1.5,
		source: 'assumed rate; the same durations',
		sampleCount: 9,
		isNetworkFault: true,
		outages: ({ quantile, variant }) => {
			const node = controllers[Math.floor(variant * controllers.length)] ?? controllers[0];
			return [{ node, cause: 'switch', after: 0, seconds: linkFaultSeconds(quantile) }];
		},
	},
	{
		name: "a host's link blips",
		group: 'links',
		perYear: 10,
		source: 'assumed rate and duration: 5 to 50 s, short ones more often',
		sampleCount: 45,
		isNetworkFault: true,
		outages: ({ quantile }) => [
			{ node: 'n01', cause: 'blip', after: 0, seconds: 5 * 10 ** quantile },
		],
	},
	{
		name: "a rack's switch is down for 4 to 60 min",
		group: 'switchDown',
		perYear: 1,
		source: 'assumed rate and duration, short ones more often',
		sampleCount: 9,
		isNetworkFault: true,
		outages: (draw) => switchOutage(240 * 15 ** draw.quantile, draw),
	},
];

/**
 * What `npm run bench -- guests` has measured for a real guest on Ceph: from the start of its evacuation
 * until Nova shows it as `ACTIVE`, and from then until it answers.
 */
export const [rebuildSeconds, guestBootSeconds] = [20, 6];

/** What the table of kinds does not show. */
export const assumptions = [
	'The published figures are taken from quotations by others, not from the originals.',
	'Turner et al. measured a wide-area network. Gill et al. 2011 have a median of about 5 min in data centres.',
	'Half of the failures of hosts and racks come in bursts here. Ford et al. 2010 measured 37 %.',
	'Assumed: of single deaths 35 % reboot after 3 to 10 min, 35 % hang, 20 % are off, and 10 % take their BMC along.',
	'Assumed: with kdump, the hosts that reboot have had a panic, and announce their crash kernel after 20 s.',
	'Assumed: after a restart of a switch its ports return within 10 s, and one in twenty 30 to 50 s later.',
	'Assumed: in half of the faults of a switch that carries the management network, the BMCs are behind it.',
	"Assumed: in a row with PDUs, each rack has one. It is not behind the rack's switch, is as fast as a BMC, and fails only with its rack's power.",
	"No study of short outages of a server's own link was found. Scale the blips to your own cloud.",
	'The VMs have their disks in Ceph, unless a row names other storage. Each disk has exclusive-lock, and has been written to.',
	'A host that reboots does not resume its VMs, as the manual advises.',
	`Measured with one small guest: a rebuild takes ${rebuildSeconds} s on average, and a boot ${guestBootSeconds} s. Assumed: Nova is as fast with many evacuations as with one.`,
	'Each fault hits a healthy cloud. Planned reboots are left out.',
];

/**
 * An operator has all VMs running this long after a page. A dead host that is not reported within
 * this time has waited for an operator.
 */
export const operatorSeconds = 900;

/** One fault in an otherwise healthy cloud. Times are seconds since the start of its simulation. */
export interface Sample {
	readonly seed: number;
	/** How many faults of a year it stands for. */
	readonly weight: number;
	readonly startsAt: number;
	/** By then the monitor has decided. The simulation goes on while the VMs' fate is open. */
	readonly endsAt: number;
	readonly outages: readonly Outage[];
	readonly cutNetworks: readonly string[];
	/** From 0 to 1: when in its interval a monitor polls. */
	readonly pollPhase: number;
}

/** Returns how long to simulate a fault, so that the monitor has decided. */
function secondsToSimulate(outages: readonly Outage[]): number {
	const isSingleHost = outages.length === 1 && outages.every(({ node }) => hosts.includes(node));
	const secondsFor = ({ cause, seconds }: Outage) => {
		if (isSingleHost) return Math.min(seconds, 150) + 70;
		return cause === 'death' ? operatorSeconds : Math.min(seconds, 750) + 90;
	};
	return Math.max(...outages.map((outage) => outage.after + secondsFor(outage)));
}

/** Multiples of this number, modulo 1, spread evenly. */
const goldenRatio = 0.618;

/** Returns the samples of a kind. They depend on the seed, and never on the rule under test. */
export function drawSamples(
	kind: FaultKind,
	wiring: Wiring,
	yearSeed: number,
	restartFactor: number,
): Sample[] {
	return Array.from({ length: kind.sampleCount }, (_, i) => {
		const seed = yearSeed * 100_000 + faultKinds.indexOf(kind) * 1000 + i;
		const random = new Timeline(seed);
		const quantile = (i + random.random()) / kind.sampleCount;
		const [startsAt, pollPhase] = [random.between(30, 40), random.random()];
		const variant = (i * goldenRatio + 0.1) % 1;
		const outages = kind.outages({ quantile, variant, random, restartFactor });
		const cutsOneNetwork = kind.isNetworkFault && wiring === 'cables';
		return {
			seed: seed * 7919,
			weight: kind.perYear / kind.sampleCount,
			startsAt,
			endsAt: startsAt + secondsToSimulate(outages),
			outages,
			cutNetworks: networks.filter((_, n) => !cutsOneNetwork || n === i % networks.length),
			pollPhase,
		};
	});
}

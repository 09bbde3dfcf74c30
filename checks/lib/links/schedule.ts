/**
 * Decides which links a round pings, and how often. A sweep sends a few full-size pings and TCP
 * handshakes to many links. Those that lose any are suspects, and are measured with many more. Both
 * have limits, so the rate of packets does not grow with the cloud.
 */

import { parseAddress } from '#core/model/address.ts';
import { type LinkCache, type LinkQuirk, linkLimits } from '#core/model/links.ts';
import type { World } from '#core/model/world.ts';
import { type NetworkReport, needsMeasuring } from '../report/links/reports.ts';

/** One host's link on one network. */
export interface Link {
	readonly network: string;
	readonly host: string;
	/** `NETWORK/HOST` */
	readonly key: string;
	/** The IP address and the gossip port of its Consul agent. */
	readonly address: string;
	readonly port: number;
	/** Consul has that agent down. */
	readonly isDown?: boolean;
}

/**
 * Returns the links of all monitored hosts. One that is down in Consul counts, because gossip fails
 * on a very bad link. A controller would reach its own address over loopback.
 */
export function linksOf({ settings, stored, self }: Pick<World, 'settings' | 'stored' | 'self'>) {
	return settings.networks.flatMap((network) => {
		const { up, down, unknown } = stored.snapshots[network]?.value ?? {};
		return [up, down, unknown]
			.flatMap((list = {}) => Object.entries(list))
			.filter(([host, agent]) => host !== self && agent !== '')
			.map(([host, agent]): Link => {
				const { address, port } = parseAddress(agent);
				const isDown = down?.[host] === agent;
				return { network, host, key: `${network}/${host}`, address, port, isDown };
			});
	});
}

/** An address stays in the kernel's neighbour table for up to this many rounds after its last ping. */
const roundsInArpTable = 3;

/**
 * Returns the links of this round's sweep, and the pings for each. In a large cloud they take turns.
 * Sweeps fill at most half of the neighbour table, which has `maxArpEntries` entries. If it were full,
 * this controller could not probe a host, or talk to one.
 */
export function sweepOf(links: readonly Link[], round: number, maxArpEntries: number) {
	const { sweepPings, sweepPingsPerLink } = linkLimits;
	const space = maxArpEntries / 2;
	const fitting = links.length <= space ? space : space / roundsInArpTable;
	const turns = Math.ceil(links.length / Math.max(1, Math.min(sweepPings, fitting)));
	const swept = links.filter((_, i) => i % turns === round % turns);
	const count = Math.min(sweepPingsPerLink, Math.floor(sweepPings / Math.max(1, swept.length)));
	return { swept, count };
}

/**
 * Returns the links of a sweep that also get TCP handshakes, and how many each gets. If there are too
 * many, `random` (from 0 to 1) selects some. An agent that is down gets none: if it hangs, they would
 * fill its accept queue, and the probes would no longer show that its host runs.
 */
export function handshakesOf(swept: readonly Link[], random: number) {
	const { sweepHandshakes, sweepHandshakesPerLink } = linkLimits;
	const up = swept.filter(({ isDown }) => !isDown);
	const turns = Math.ceil(up.length / sweepHandshakes);
	const links = up.filter((_, i) => i % turns === Math.floor(random * turns));
	const count = Math.min(sweepHandshakesPerLink, Math.floor(sweepHandshakes / links.length));
	return { links, count };
}

/** Whether a sweep's pings call for a measurement. A lost ping is null. */
export function isSuspect(pings: readonly (number | null)[], quirk?: LinkQuirk): boolean {
	if (quirk?.is_silent) return pings.some((ms) => ms !== null);
	return !quirk?.is_limited && pings.includes(null);
}

/**
 * Returns the hosts that the reports ask all controllers to measure, the most important first. Every
 * controller gets the same order, so that they can agree even if the list is cut.
 */
export function reportedHosts(reports: readonly NetworkReport[], now: number): string[] {
	const weights = new Map<string, number>();
	for (const [host, state] of reports.flatMap(({ links }) => Object.entries(links))) {
		if (!needsMeasuring(state, now)) continue;
		const { verdict, last, repeats } = state;
		const weight =
			verdict === 'bad' ? 100 : last === 'bad' ? 10 * repeats : Number(last === 'good');
		weights.set(host, (weights.get(host) ?? 0) + weight);
	}
	return [...weights].sort(([a, x], [b, y]) => y - x || (a < b ? -1 : 1)).map(([host]) => host);
}

/**
 * Returns the links of one network to measure in this round. New suspects take turns. So do degraded
 * links beyond `reportedLinks`, whose findings can then disappear and return although the fault remains.
 */
export function linksToMeasure(
	reported: readonly Link[],
	suspects: readonly Link[],
	round: number,
): Link[] {
	const known = reported.slice(0, linkLimits.reportedLinks);
	const others = suspects.filter((link) => !known.includes(link));
	const first = (round * linkLimits.newSuspects) % Math.max(1, others.length);
	const rotated = [...others.slice(first), ...others.slice(0, first)];
	return [...known, ...rotated.slice(0, linkLimits.newSuspects)];
}

/** A quirk is believed for at least this long. */
const minQuirkAgeMs = 600_000;

/**
 * Returns the quirks for the next round: without those of unknown links, and without the oldest. So each
 * is measured again in time, and a cloud in which all links have one costs no more than any other.
 */
export function quirksToKeep(quirks: LinkCache['quirks'], links: readonly Link[], now: number) {
	const keys = new Set(Object.keys(quirks).length > 0 ? links.map(({ key }) => key) : []);
	const ageOf = ({ at }: LinkQuirk) => Math.abs(now - at);
	const oldestFirst = Object.entries(quirks)
		.filter(([key]) => keys.has(key))
		.sort(([, a], [, b]) => ageOf(b) - ageOf(a));
	return new Map(oldestFirst.filter(([, quirk], i) => i > 0 || ageOf(quirk) < minQuirkAgeMs));
}

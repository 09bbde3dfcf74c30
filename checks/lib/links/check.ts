/**
 * The work of checks/links. In each round it sweeps the hosts' links, measures the suspects, and stores
 * this controller's report. `checks/pipeline` makes the findings from all reports, so this check always
 * passes.
 */

import { messageOf } from '#core/base/errors.ts';
import type { Context } from '#core/context.ts';
import { readStored } from '#core/kv/store.ts';
import {
	type LinkQuirk,
	type LinkState,
	linkLimits,
	type NetworkLinks,
} from '#core/model/links.ts';
import type { Stored } from '#core/model/world.ts';
import { linksCheckText } from '../messages/links.ts';
import type { Pings } from '../report/links/pings.ts';
import { needsMeasuring, nextLinkState, reportsOn, stateIn } from '../report/links/reports.ts';
import { type SweepSummary, sweepMetrics } from '../report/metrics/link-metrics.ts';
import type { CheckResult } from '../run-check.ts';
import type { LinkCacheFile } from './link-cache.ts';
import { type LinkTools, PingError } from './link-tools.ts';
import { measureLinks, type Result, smallPingBytes } from './measure-links.ts';
import {
	handshakesOf,
	isSuspect,
	type Link,
	linksOf,
	linksToMeasure,
	quirksToKeep,
	reportedHosts,
	sweepOf,
} from './schedule.ts';
import { storeLinkReport } from './store-link-report.ts';

/** What the check needs of its machine. */
export interface LinkDependencies {
	readonly tools: LinkTools;
	readonly cache: LinkCacheFile;
}

/** The metrics and the cache are written after so many rounds. */
const roundsPerRun = 3;
/** A shorter wait could end before Consul has told of a change. */
const minWaitMs = 5000;
/** Loopback has 65,536, which no switch carries. */
const [defaultMtu, maxMtu] = [1500, 9216];

/** What KV had when it was last read. */
interface Cloud {
	readonly stored: Stored;
	readonly links: readonly Link[];
}

/** What the steps of one round share. They update `quirks` and `localMtus`. */
interface Round extends Cloud {
	readonly context: Context;
	readonly tools: LinkTools;
	readonly number: number;
	/** By `Link.key`. */
	readonly quirks: Map<string, LinkQuirk>;
	/** By network, the MTU of this controller's interface. */
	readonly localMtus: Map<string, number>;
}

const mtuOf = ({ network, key }: Link, { quirks, localMtus }: Round): number =>
	Math.min(localMtus.get(network) ?? defaultMtu, quirks.get(key)?.mtu ?? maxMtu);

function isMeasurable({ key }: Link, { quirks }: Round): boolean {
	const quirk = quirks.get(key);
	return !quirk?.is_silent && !quirk?.is_limited;
}

/** Returns the links that lose a handshake. All pings take one member of a bond, and these take any. */
async function sweepWithTcp(swept: readonly Link[], { context, tools }: Round): Promise<Set<Link>> {
	const { links, count } = handshakesOf(swept, context.clock.random());
	const results = await Promise.all(links.map((link) => tools.timeHandshakes(link, count)));
	return new Set(links.filter((_, i) => results[i]?.includes(null)));
}

function sweep(round: Round): Promise<[Map<Link, Pings>, Set<Link>]> {
	const { links, number, quirks, tools } = round;
	const { swept, count } = sweepOf(links, number, tools.readMaxArpEntries(links[0]));
	const bytes = (link: Link) =>
		quirks.get(link.key)?.is_silent ? smallPingBytes : mtuOf(link, round);
	return Promise.all([tools.ping(swept, { bytes, count }), sweepWithTcp(swept, round)]);
}

/** A measurement replaces a link's quirk, but shows nothing about sizes above the one that it has used. */
function updateQuirk({ key }: Link, { quirk }: Result, { quirks, context }: Round): void {
	const { mtu, at = 0 } = quirks.get(key) ?? {};
	if (quirk) quirks.set(key, { ...(mtu && { mtu }), ...quirk, at: context.clock.now() });
	else if (mtu) quirks.set(key, { mtu, at });
	else quirks.delete(key);
}

/** Measures the links of one network that anybody suspects, and returns the records to report. */
async function measureNetwork(
	network: string,
	suspects: readonly Link[],
	round: Round,
): Promise<NetworkLinks['links']> {
	const { context, stored, links, tools } = round;
	const { clock, self } = context;
	const reports = reportsOn(network, { stored, now: clock.now() });
	const own = reports.find(({ controller }) => controller === self);
	const reported = reportedHosts(reports, clock.now()).flatMap(
		(host) => links.find((link) => link.host === host && link.network === network) ?? [],
	);
	const results = await measureLinks(
		linksToMeasure(reported, suspects, round.number).map((link) => {
			const { verdict, was_bad = false } = stateIn(own, link.host) ?? {};
			return { link, mtu: mtuOf(link, round), isBad: verdict === 'bad', wasBad: was_bad };
		}),
		tools,
	);
	const now = clock.now();
	const peers = reports.filter((report) => report !== own);
	const askedByPeers = new Set(reportedHosts(peers, now));
	const states = [...results].flatMap(([link, result]): [string, LinkState][] => {
		updateQuirk(link, result, round);
		const state = nextLinkState(stateIn(own, link.host), result, now);
		return needsMeasuring(state, now) || askedByPeers.has(link.host) ? [[link.host, state]] : [];
	});
	return Object.fromEntries(states.sort(([a], [b]) => (a < b ? -1 : 1)));
}

async function readLocalMtus({ context, links, localMtus, tools }: Round): Promise<void> {
	for (const network of context.settings.networks.filter((name) => !localMtus.has(name))) {
		const link = links.find((one) => one.network === network);
		if (link)
			localMtus.set(network, Math.min(maxMtu, (await tools.readLocalMtu(link)) ?? defaultMtu));
	}
}

/** Runs one round, and returns a summary of each network. */
async function runRound(round: Round): Promise<SweepSummary[]> {
	const { context, stored, links, quirks } = round;
	await readLocalMtus(round);
	const [results, losingHandshakes] = await sweep(round);
	const [summaries, reports]: [SweepSummary[], Record<string, NetworkLinks>] = [[], {}];
	for (const network of context.settings.networks) {
		const swept = [...results]
			.filter(([link]) => link.network === network)
			.map(([link, pings]) => ({ link, pings, mtu: mtuOf(link, round) }));
		const suspects = swept.filter(
			({ link, pings }) => losingHandshakes.has(link) || isSuspect(pings, quirks.get(link.key)),
		);
		const states = await measureNetwork(
			network,
			suspects.map(({ link }) => link),
			round,
		);
		const all = links.filter((link) => link.network === network);
		const measured = all.filter((link) => isMeasurable(link, round)).length;
		reports[network] = { hosts: measured, links: states };
		// Pings that a quirk has taken are no loss, also if it was found only now.
		const pings = swept
			.filter(({ link, mtu }) => isMeasurable(link, round) && mtuOf(link, round) === mtu)
			.flatMap((one) => one.pings);
		summaries.push({ network, measured, unmeasured: all.length - measured, pings });
	}
	await storeLinkReport(reports, stored, context);
	return summaries;
}

/** Waits until this uptime, and returns what KV has then. Reading it costs as much as a sweep. */
async function readCloudAt(uptime: number, last: Cloud | null, context: Context): Promise<Cloud> {
	const { clock, kv, settings, self } = context;
	const remainingMs = () => (uptime - clock.uptime()) * 1000;
	if (last && remainingMs() > minWaitMs) {
		const change = kv.waitForChange('', last.stored.index, remainingMs());
		if (!(await change.catch(() => true))) return last;
	}
	if (remainingMs() > 0) await clock.sleep(remainingMs());
	const stored = await readStored(context);
	return { stored, links: linksOf({ settings, stored, self }) };
}

export async function checkLinks(
	context: Context,
	dependencies: LinkDependencies,
): Promise<CheckResult> {
	const { clock, settings } = context;
	const { tools } = dependencies;
	// Without the file, a fixed start would sweep the same links of a large cloud in every run.
	let cache = dependencies.cache.read() ?? { round: Math.floor(clock.random() * 1e6), quirks: {} };
	const localMtus = new Map<string, number>();
	const startedAt = clock.uptime();
	const startOf = (round: number) => startedAt + (round * linkLimits.roundMs) / 1000;
	let cloud: Cloud | null = null;
	let summaries: SweepSummary[] = [];
	let failure: unknown;
	for (let i = 0; i < roundsPerRun && clock.uptime() < startOf(roundsPerRun); i++) {
		try {
			cloud = await readCloudAt(startOf(i), cloud, context);
			const quirks = quirksToKeep(cache.quirks, cloud.links, clock.now());
			const round = { ...cloud, context, tools, number: cache.round, quirks, localMtus };
			const earlier = summaries;
			summaries = (await runRound(round)).map((summary, n) => {
				return { ...summary, pings: [...(earlier[n]?.pings ?? []), ...summary.pings] };
			});
			cache = { round: cache.round + 1, quirks: Object.fromEntries(quirks) };
			failure = undefined;
		} catch (error) {
			failure = error;
			if (error instanceof PingError) cache = { ...cache, error: error.message };
		}
	}
	dependencies.cache.write(cache);
	if (failure !== undefined) return unmeasuredResult(failure, settings.networks);
	return { exit: 0, text: linksCheckText(summaries), metrics: () => sweepMetrics(summaries) };
}

/** The other checks report a hub that does not answer, and a missing fping is only a note. */
export const unmeasuredResult = (error: unknown, networks: readonly string[]): CheckResult => ({
	exit: 0,
	text: `no link is measured; evacuations work without that\n${messageOf(error)}`,
	metrics: () =>
		sweepMetrics(networks.map((network) => ({ network, measured: 0, unmeasured: 0, pings: [] }))),
});

import { isSilent } from '../../model/health.ts';
import type { Cause } from '../../model/hold.ts';
import { hostOfRecord } from '../../model/incident.ts';
import type { Opinion } from '../../model/kv.ts';
import { timers, timersMs } from '../../model/timers.ts';
import type { HostFacts, Seen } from '../../model/world.ts';
import { hasFallenOn } from '../host/outage.ts';
import { lacksWord, vouchedSince } from '../host/reach-checks.ts';
import { hasLivedOn, isDue, isFallen } from '../host/state.ts';
import { isProvenOff } from '../recovery/power-loss.ts';
import { gapOf } from './observation-gaps.ts';

/**
 * When the first and the last outage began of a host that is down, or was a moment ago, in seconds since boot: a wall clock
 * may be set in between. Consul may have forgotten one that was reported: until it is back, only its incident knows.
 */
function outagesOf(
	host: string,
	opinion: Opinion,
	{ stored, uptime, now }: Seen,
): Pick<Opinion, 'first' | 'began'> {
	if (isFallen(opinion, uptime)) return opinion;
	const { fell_at, forgotten } = stored.incidents[host]?.value ?? {};
	const isLost = opinion.unsure !== null && fell_at !== undefined && !forgotten;
	const began = isLost ? uptime - (now - fell_at) / 1000 : null;
	return { first: began, began };
}

const isAtOnce = (a: number, b: number): boolean => Math.abs(a - b) <= timers.detectionSkew;

/** Whether a host has lost all networks, and none of them long before the others. */
const hasLostAll = (opinion: Opinion, { settings, uptime }: Seen): boolean =>
	settings.networks.every((n) => hasFallenOn(n, opinion) && !hasLivedOn(opinion, n, uptime));

/**
 * When it is clear whether a silent host fell alone, seconds since boot: a neighbour that lost its link in the same moment
 * has been noticed by then, and its word has ended. If it lost its link some seconds later, its word may still stand.
 */
export const clearAt = ({ began }: Opinion): number => (began ?? 0) + timers.detectionSkew;

/** Whether a host has had one network through all of its outages. */
function hasKeptOne(host: string, { outage, unsure }: Opinion, { reads }: Seen): boolean {
	const kept = Object.entries(reads).filter(([network]) => outage[network] === undefined);
	return (
		unsure === null && kept.some(([, read]) => read.ok && read.nodes.get(host)?.health === 'up')
	);
}

/**
 * Other hosts that fell within two minutes of this one, and are down, or were a moment ago; at most `most`. A silent host
 * did not fall with a neighbour that kept a network, and fell in another moment: what hit that neighbour silences nobody.
 */
function fellWith(host: string, most: number, seen: Seen): string[] {
	const { opinions, uptime } = seen;
	const own = opinions.get(host);
	const [ownFirst, ownLast] = [own?.first ?? uptime, own?.began ?? uptime];
	const isCrash = own !== undefined && hasLostAll(own, seen);
	const isWordless = lacksWord(host, seen);
	// An agent at a new address comes and goes in gossip, and must not hold a crash each time.
	const oldWordSeconds = isCrash && uptime >= clearAt(own) ? 0 : timers.reachCheckLag;
	const near: string[] = [];
	for (const [name, other] of opinions) {
		if (name === host || other.planned) continue;
		// A neighbour that only its word saves counts while that word may be old, and for a host that has no word.
		const vouched = vouchedSince(name, other, seen);
		const isDoubted = vouched !== null && (isWordless || uptime - vouched < oldWordSeconds);
		const fallen = outagesOf(name, other, seen);
		const [first, began] = isDoubted
			? [fallen.first ?? vouched, vouched]
			: [fallen.first, fallen.began];
		if (first === null || began === null) continue;
		// A port that flaps falls in the same moment by chance: it holds this host only until it is back.
		const hasFlapped = !isAtOnce(first, ownFirst) && !isAtOnce(first, ownLast);
		const isApart = !isAtOnce(began, ownLast) || (hasFlapped && !isDoubted && !isDue(other));
		if (isCrash && isApart && hasKeptOne(name, other, seen)) continue;
		if (Math.max(first - ownLast, ownFirst - began) <= timers.stormWindow) near.push(name);
		if (near.length === most) break;
	}
	return near;
}

/**
 * The network that a living host lost within two minutes of a gap there: all other hosts may have fallen with it, unseen.
 * What fails on one network silences nobody, so a silent host does not wait.
 */
function lostInGap({ host, vector }: HostFacts, seen: Seen): string | undefined {
	if (isSilent(vector)) return undefined;
	const { settings, opinions, uptime } = seen;
	const own = opinions.get(host);
	const [ownFirst, ownLast] = [own?.first ?? uptime, own?.began ?? uptime];
	return settings.networks.find((network) => {
		const gap = vector[network] === 'down' ? gapOf(network, seen) : null;
		if (gap === null) return false;
		return Math.max(gap.began - ownLast, ownFirst - (gap.ended ?? uptime)) <= timers.stormWindow;
	});
}

/**
 * Other hosts that were reported, or powered off, within the last hour. Those that were off by themselves do not count:
 * a room without power must not hold the next crash.
 */
function reportedLately(host: string, { stored, now }: Seen): string[] {
	const closed = Object.entries(stored.history).map(
		([key, entry]) => [hostOfRecord(key, entry.value), entry] as const,
	);
	const records = [...Object.entries(stored.incidents), ...closed];
	const recent = records.filter(([, { value }]) => {
		const { fencing, notified_at, fell_at = -Infinity } = value;
		const at = notified_at ?? fencing?.off_at ?? 0;
		// A lone host is found off within seconds. It counts: a VM may switch off every host that it is moved to.
		const isLone =
			fencing?.mode === 'off' &&
			(fencing.read_at ?? Infinity) - fell_at < timers.stormWindow * 1000;
		const wasOff = fencing?.proven_at !== undefined && fencing.offs === 0 && !isLone;
		// A record from the far future was dated by a clock that has been set since.
		return !wasOff && Math.abs(now - at) < timersMs.rateLimitPeriod;
	});
	const names = new Set(recent.map(([name]) => name));
	names.delete(host);
	return [...names];
}

/** Why a dead host is taken for a part of a failed network; null if it fell alone. */
export function together(facts: HostFacts, seen: Seen): Cause | null {
	const { host } = facts;
	const { settings, opinions } = seen;
	const { atOnce, perHour } = settings.storm;
	const near = fellWith(host, Math.max(atOnce, 4), seen);
	if (near.length >= atOnce) {
		// In a rack without power the tenth host is as dead as the first: no limit holds it.
		if (isProvenOff(host, seen)) return null;
		return { kind: 'fell-together', others: near, power: opinions.get(host)?.power?.says ?? null };
	}
	const network = lostInGap(facts, seen);
	if (network !== undefined) return { kind: 'fell-in-gap', network };
	const reported = reportedLately(host, seen);
	if (reported.length < perHour) return null;
	return { kind: 'per-hour', others: reported };
}

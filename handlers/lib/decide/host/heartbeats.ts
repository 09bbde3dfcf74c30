/**
 * Tracks the heartbeats of nova-compute, which are independent of Consul (I14).
 *
 * Nova shows only a service's `updated_at`. An edit moves that too, and it is dated by whichever
 * conductor stores it. So a heartbeat is an `updated_at` that has moved between two of our readings,
 * with no edit beside it. Silence is counted in the heartbeats that other hosts, the witnesses, send
 * meanwhile. That needs no clock, fits any `report_interval`, and stops while Nova receives none.
 *
 * All controllers share the annotation `heartbeats`, so what one has seen counts for all.
 */

import type { EpochMs } from '../../base/time.ts';
import type { Heartbeats } from '../../model/annotations.ts';
import { isUpNowhere } from '../../model/health.ts';
import type { ComputeService, ComputeServices, ServiceReading } from '../../model/openstack.ts';
import { countBefore } from '../../model/selection.ts';
import type { NovaSummary } from '../../model/shared-facts.ts';
import type { HostFacts, Stored, World } from '../../model/world.ts';
import { isLastKnownFailed } from './state.ts';

/** A witness may die, so there are several. */
const witnessCount = 3;
/** The count of missed heartbeats ends here. */
const maxMissed = 3;
/** A witness's date must be this far after the host's, which allows for jitter and for rounding. */
const marginMs = 2000;

const flagsOf = (service: Partial<ComputeService>) =>
	`${service.isForcedDown ? 'forced down' : 'not forced'}, ${service.isEnabled ? 'enabled' : `disabled: ${service.disabledReason?.slice(0, 100)}`}`;

export const readingOf = (service: ComputeService): ServiceReading => ({
	updated_at: service.updatedAt ?? 0,
	flags: flagsOf(service),
});

/** Whether a service has sent a heartbeat between two readings. */
export const isHeartbeat = (before: ServiceReading, after: ServiceReading): boolean =>
	after.updated_at !== before.updated_at && after.flags === before.flags;

// Questions

type Tracked = Pick<World, 'heartbeats'>;

/**
 * Whether the network that carries the heartbeats is monitored, and Consul has the host up nowhere.
 * What only a peer can read does not count: its view outlasts it by a minute.
 */
export const shouldBeSilent = (facts: HostFacts, world: World): boolean =>
	Object.hasOwn(facts.vector, world.settings.heartbeatNetwork ?? '') && isUpNowhere(facts.vector);

/** Whether the host has sent a heartbeat, and Nova has not given it up since. */
export const hasRecentHeartbeat = (host: string, { heartbeats }: Tracked): boolean =>
	(heartbeats.get(host)?.received ?? 0) > 0;

/**
 * Whether the host's heartbeats go on, although we took it to be off. It takes two, because the
 * first may have been sent before the power was cut.
 */
export function keepsSendingHeartbeats(host: string, { heartbeats }: Tracked): boolean {
	const { received = 0, missed = 0 } = heartbeats.get(host) ?? {};
	return received >= 2 && missed === 0;
}

/** Whether the host has missed this many heartbeats in a row, while Nova received those of others. */
export const hasMissedHeartbeats = (host: string, { heartbeats }: Tracked, count = 1): boolean =>
	(heartbeats.get(host)?.missed ?? 0) >= count;

/** Whether Nova has other hosts up, by whose heartbeats this host's silence is being counted. */
export const hasWitnesses = (host: string, { heartbeats }: Tracked): boolean =>
	Object.keys(heartbeats.get(host)?.witnesses ?? {}).length > 0;

/** Whether the host has sent a heartbeat, and has missed none since. */
export const sendsHeartbeats = ({ received, missed }: Heartbeats): boolean =>
	received > 0 && missed === 0;

/** Whether the host has missed all heartbeats that are counted, and Nova has given it up. */
export const isLongSilent = ({ received, missed }: Heartbeats): boolean =>
	received === 0 && missed >= maxMissed;

/** Whether Nova gives the host VMs: it is enabled, and has sent a heartbeat. */
export const isInServiceInNova = (host: string, world: Tracked): boolean =>
	hasRecentHeartbeat(host, world) &&
	world.heartbeats.get(host)?.flags === flagsOf({ isEnabled: true });

/** Whether the host's nova-compute runs. Nova's own state does not show that for a forced-down host. */
export const isComputeAlive = (service: ComputeService, beats: Heartbeats | undefined): boolean =>
	service.isUp || (beats !== undefined && sendsHeartbeats(beats));

type StoredWorld = Pick<World, 'stored' | 'settings'>;
type Services = readonly (readonly [host: string, service: ComputeService])[];

export const servicesOf = (services: ComputeServices | null): Services =>
	services?.ok ? [...services.byHost] : [];

/** Whether Nova has every host down that Consul has up, as it does without its message bus. */
function receivesNoHeartbeats(all: Services, { stored, settings }: StoredWorld): boolean {
	const upInConsul = stored.snapshots[settings.hub]?.value.up ?? {};
	const isExpected = ([host, { isForcedDown }]: Services[number]) =>
		Object.hasOwn(upInConsul, host) && !isForcedDown;
	return all.some(isExpected) && !all.some((entry) => entry[1].isUp && isExpected(entry));
}

/** Returns what the services say about the cloud as a whole. A failed reading says nothing. */
export function summarizeNova(services: ComputeServices | null, world: StoredWorld): NovaSummary {
	const all = servicesOf(services);
	return {
		upHosts: new Set(all.flatMap(([host, { isUp }]) => (isUp ? host : []))),
		receivesNoHeartbeats: receivesNoHeartbeats(all, world),
	};
}

/** Whether Nova has other hosts, and none of them up to take the VMs of this one. */
export function hasNoOtherHostUp(
	host: string,
	byHost: ReadonlyMap<string, ComputeService>,
	nova: NovaSummary,
): boolean {
	const { upHosts } = nova;
	const hasOthers = (hosts: typeof byHost | typeof upHosts) => hosts.size > Number(hosts.has(host));
	return (hasOthers(byHost) && !hasOthers(upHosts)) || nova.receivesNoHeartbeats;
}

// Tracking

/** The hosts that can be witnesses, the oldest heartbeat first, and the position of each. */
interface Candidates {
	readonly oldestFirst: Services;
	readonly positions: ReadonlyMap<string, number>;
}

/** Keeps the witnesses that Nova has up, and adds those that will show a missed heartbeat soonest. */
function nextWitnesses(
	last: Heartbeats['witnesses'],
	own: ServiceReading,
	{ oldestFirst, positions }: Candidates,
) {
	const isLater = ([, service]: Services[number]) =>
		(service.updatedAt ?? 0) >= own.updated_at + marginMs;
	const kept = Object.keys(last)
		.flatMap((host) => positions.get(host) ?? [])
		.sort((a, b) => a - b)
		.flatMap((position) => oldestFirst.slice(position, position + 1));
	const firstFrom = (position: number) => oldestFirst.slice(position, position + witnessCount);
	const chosen = [
		...new Set([...kept, ...firstFrom(countBefore(oldestFirst, isLater)), ...firstFrom(0)]),
	];
	return chosen.slice(0, witnessCount).map((witness) => {
		const [host, service] = witness;
		const reading = readingOf(service);
		const before = kept.includes(witness) ? last[host] : undefined;
		if (!before) return [host, { ...reading, since: Number(isLater(witness)) }] as const;
		const isTooClose = Math.abs(reading.updated_at - own.updated_at) < marginMs;
		const since = before.since + Number(isHeartbeat(before, reading) && !isTooClose);
		return [host, { ...reading, since }] as const;
	});
}

/**
 * `after` identifies our last action on the host: heartbeats from before it do not count.
 * `candidates` are the possible witnesses, or null while Nova receives no heartbeats at all.
 * `mayBeOld`: after an observation gap, a heartbeat may be from a boot that has ended in a crash.
 */
function withReading(
	last: Heartbeats | undefined,
	service: ComputeService,
	candidates: Candidates | null,
	after: EpochMs,
	mayBeOld: boolean,
): Heartbeats {
	const reading = readingOf(service);
	const hasMoved = last !== undefined && isHeartbeat(last, reading);
	const restarts = last === undefined || hasMoved;
	const isReceived = hasMoved && !mayBeOld;
	const received = (last && last.after >= after ? last.received : 0) + Number(isReceived);
	if (candidates === null) return { ...reading, after, received, missed: 0, witnesses: {} };
	const silent = { ...reading, after, received: 0, missed: maxMissed, witnesses: {} };
	// A service that has never sent a heartbeat has none to wait for.
	if (service.updatedAt === null) return silent;
	// If we have not seen the silence begin, or have no witness, Nova's own timeout decides.
	const hasTimedOut = !service.isUp && !service.isForcedDown;
	if (hasTimedOut && (restarts || candidates.oldestFirst.length === 0)) return silent;
	const isCounted = !restarts && last.missed >= maxMissed;
	const witnesses = isCounted
		? []
		: nextWitnesses(restarts ? {} : last.witnesses, reading, candidates);
	// Two heartbeats of a witness enclose a whole interval.
	const missed = Math.max(
		restarts ? 0 : last.missed,
		...witnesses.map(([, { since }]) => since - 1),
	);
	if (missed >= maxMissed) return service.isUp ? { ...silent, received } : silent;
	return { ...reading, after, received, missed, witnesses: Object.fromEntries(witnesses) };
}

/** Returns when we last proved the host off or powered it off again; 0 if we have not. */
function lastActionAt(host: string, { incidents, annotations }: Stored): EpochMs {
	const provenAt = incidents[host]?.value.fencing?.proven_at ?? 0;
	return Math.max(provenAt, annotations['early-return'][host]?.value.off_at ?? 0);
}

/** The annotation's name in place of a host's. */
export const heartbeatsKey = 'nova';

export const storedHeartbeats = ({ annotations }: Stored) =>
	annotations.heartbeats[heartbeatsKey]?.value.hosts;

/**
 * Returns the heartbeats of the hosts that are tracked: those with an incident, the `unreachable`
 * ones until they are up on the hub, and those that are forced down. `stored` must have been read
 * before Nova. A reading that has failed says nothing, and neither does one from before the outage.
 */
export function trackHeartbeats(
	unreachable: readonly string[],
	services: ComputeServices | null,
	world: StoredWorld & Partial<World>,
): World['heartbeats'] {
	const { stored, settings, snapshots, hubOutage, self = '', bootId } = world;
	const followsGap = !!hubOutage || stored.views[self]?.value.bootId !== bootId;
	const hub = snapshots?.[settings.hub] ?? stored.snapshots[settings.hub]?.value;
	const isDownOnHub = (host: string) => hub?.down[host] !== undefined;
	const isLostOnHub = (host: string) =>
		[hub?.down, hub?.unknown, hub?.vanished].some((hosts) => hosts?.[host] !== undefined);
	const last = Object.entries(storedHeartbeats(stored) ?? {});
	const all = servicesOf(services);
	const hosts = new Set([
		...Object.keys(stored.incidents),
		...unreachable,
		...last.flatMap(([host, { is_forced_down }]) =>
			isLostOnHub(host) || (is_forced_down && !services?.ok) ? [host] : [],
		),
		...all.flatMap(([host, { isForcedDown }]) => (isForcedDown ? [host] : [])),
	]);
	const oldestFirst = all
		.filter(([host, { isUp }]) => isUp && !hosts.has(host))
		.sort(([, a], [, b]) => (a.updatedAt ?? 0) - (b.updatedAt ?? 0));
	const positions = new Map(oldestFirst.map(([host], position) => [host, position]));
	const candidates = receivesNoHeartbeats(all, world) ? null : { oldestFirst, positions };
	const ofThisOutage = new Map(
		last.filter(([host, { is_lost }]) => is_lost !== false || !isDownOnHub(host)),
	);
	return new Map(
		[...hosts].flatMap((host): [string, Heartbeats][] => {
			const service = services?.ok ? services.byHost.get(host) : undefined;
			const before = ofThisOutage.get(host);
			const is_lost = isDownOnHub(host);
			if (!service) return before ? [[host, { ...before, is_lost }]] : [];
			const after = lastActionAt(host, stored);
			const next = withReading(before, service, candidates, after, followsGap && is_lost && !after);
			return [[host, { ...next, is_lost, is_forced_down: service.isForcedDown }]];
		}),
	);
}

/**
 * The same for a reading that is older than `stored`. KV may have a later one, and the difference would
 * look like a heartbeat. So its records stay, without the heartbeats from before our last action.
 */
export const withEarlierReading: typeof trackHeartbeats = (unreachable, services, world) => {
	const heartbeats = new Map(trackHeartbeats(unreachable, services, world));
	for (const [host, beats] of trackHeartbeats(unreachable, null, world)) {
		const after = lastActionAt(host, world.stored);
		heartbeats.set(host, beats.after >= after ? beats : { ...beats, after, received: 0 });
	}
	return heartbeats;
};

/** Returns the controllers for which Nova could move no VM, after this one's reading. */
export function controllersWithoutNova(
	world: Pick<World, 'self' | 'settings' | 'stored' | 'services'>,
	nova = summarizeNova(world.services, world),
): readonly string[] {
	const { self, stored, services } = world;
	const last = stored.annotations.heartbeats[heartbeatsKey]?.value.away_for ?? [];
	if (services === null || (!services.ok && services.reason === 'slow')) return last;
	const others = last.filter((name) => name !== self);
	const failed = [...(stored.views[self]?.value.hosts ?? [])].filter(([, state]) =>
		isLastKnownFailed(state),
	);
	const isAway = services.ok
		? nova.receivesNoHeartbeats ||
			failed.some(([host]) => hasNoOtherHostUp(host, services.byHost, nova))
		: services.reason === 'away';
	return isAway ? [...others, self].sort() : others;
}

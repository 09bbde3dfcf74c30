/**
 * Tracks the heartbeats that each nova-compute sends to Nova. They show whether a host runs,
 * independently of Consul (I14).
 *
 * Nova shows only a service's `updated_at`. That also changes when somebody enables, disables or
 * forces down the service, and it is dated by the clock of whichever conductor stores it. So we
 * count a heartbeat when `updated_at` has changed between two of our readings and the service's
 * flags have not. Nova's dates are never compared with our clock.
 *
 * A host's silence is not measured in seconds, but in the heartbeats that a few other hosts, its
 * "witnesses", send meanwhile. That needs no clock, and fits any `report_interval`. The count also
 * stops while Nova receives no heartbeats at all, as when its message bus is down.
 *
 * All controllers keep these records in one KV value, the annotation `heartbeats`. So a heartbeat
 * that one controller has seen counts for all.
 */

import type { EpochMs } from '../../base/time.ts';
import type { Heartbeats } from '../../model/annotations.ts';
import { isUpNowhere } from '../../model/health.ts';
import type { ComputeService, ComputeServices, ServiceReading } from '../../model/openstack.ts';
import { countBefore } from '../../model/selection.ts';
import type { NovaSummary } from '../../model/shared-facts.ts';
import type { HostFacts, Stored, World } from '../../model/world.ts';
import { isLastKnownFailed } from './state.ts';

/** A witness may fail too, so each host has several. */
const witnessCount = 3;
/** Missed heartbeats are counted only up to this number. */
const maxMissed = 3;
/**
 * A witness's heartbeat counts as later than the host's only if Nova dates it at least this much
 * later. That allows for jitter, and for Nova's rounding to whole seconds.
 */
const marginMs = 2000;

/** Returns the parts of a service that an edit changes, as a text that can be compared. */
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
 * Whether the host should be unable to send heartbeats: the network that carries them is monitored,
 * and the host is up on no network. A network that only another controller can read is ignored
 * here, because that controller's stored view outlasts its failure by a minute.
 */
export const shouldBeSilent = (facts: HostFacts, world: World): boolean =>
	Object.hasOwn(facts.vector, world.settings.heartbeatNetwork ?? '') && isUpNowhere(facts.vector);

/**
 * Whether we have seen a heartbeat of the host in this outage, and after our last power-off if
 * there was one. This stays true while the host misses heartbeats, until it has missed `maxMissed`
 * and Nova reports its service down.
 */
export const hasRecentHeartbeat = (host: string, { heartbeats }: Tracked): boolean =>
	(heartbeats.get(host)?.received ?? 0) > 0;

/**
 * Whether the host's heartbeats go on, although we took the host to be off. That takes two
 * heartbeats, because the first may have been sent just before the power was cut.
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

/** Whether the host has missed `maxMissed` heartbeats, and no earlier heartbeat counts any more. */
export const isLongSilent = ({ received, missed }: Heartbeats): boolean =>
	received === 0 && missed >= maxMissed;

/** Whether the last stored reading of the host's service has it enabled, and not forced down. */
export const isEnabledInNova = (host: string, { heartbeats }: Tracked): boolean =>
	heartbeats.get(host)?.flags === flagsOf({ isEnabled: true });

/**
 * Whether Nova may schedule VMs to the host: its service is enabled, is not forced down, and has
 * sent a recent heartbeat.
 */
export const isInServiceInNova = (host: string, world: Tracked): boolean =>
	hasRecentHeartbeat(host, world) && isEnabledInNova(host, world);

/**
 * Whether the host's nova-compute runs. Nova reports a forced-down service as down even if it runs,
 * so then only the heartbeats show it.
 */
export const isComputeAlive = (service: ComputeService, beats: Heartbeats | undefined): boolean =>
	service.isUp || (beats !== undefined && sendsHeartbeats(beats));

type StoredWorld = Pick<World, 'stored' | 'settings'>;
type Services = readonly (readonly [host: string, service: ComputeService])[];

export const servicesOf = (services: ComputeServices | null): Services =>
	services?.ok ? [...services.byHost] : [];

/**
 * Whether Nova reports every host down that is up in Consul, as it does when its message bus has
 * failed. Hosts that are forced down are left out, because Nova always reports them down.
 */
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

/**
 * Chooses a host's witnesses, and counts in `since` the heartbeats that each has sent after the
 * host's last one. The previous witnesses stay for as long as they are candidates. Free places go
 * first to candidates whose last heartbeat came just after the host's: they have sent one already,
 * and their next is due soonest, so they reveal a missed heartbeat first.
 */
function updatedWitnesses(
	last: Heartbeats['witnesses'],
	hostReading: ServiceReading,
	{ oldestFirst, positions }: Candidates,
) {
	const isLater = ([, service]: Services[number]) =>
		(service.updatedAt ?? 0) >= hostReading.updated_at + marginMs;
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
		const isTooClose = Math.abs(reading.updated_at - hostReading.updated_at) < marginMs;
		const since = before.since + Number(isHeartbeat(before, reading) && !isTooClose);
		return [host, { ...reading, since }] as const;
	});
}

/**
 * Returns a host's record of heartbeats, updated with a new reading of its service.
 *
 * - `candidates` are the possible witnesses, or null while Nova receives no heartbeats at all.
 * - `after` is when we last proved the host off, or powered it off again. If that is later than in
 *   the last record, the count of received heartbeats starts again.
 * - `mayBeOld` is set if this controller has not been observing for a while. The host may then have
 *   booted, sent a heartbeat and crashed again. Such a heartbeat restarts the count of missed ones,
 *   but is not counted as received.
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
	const isSilenceNew = last === undefined || hasMoved;
	const isReceived = hasMoved && !mayBeOld;
	const received = (last && last.after >= after ? last.received : 0) + Number(isReceived);
	if (candidates === null) return { ...reading, after, received, missed: 0, witnesses: {} };
	const silent = { ...reading, after, received: 0, missed: maxMissed, witnesses: {} };
	// A service that has never sent a heartbeat has none to wait for.
	if (service.updatedAt === null) return silent;
	// Nova reports the service down by its own timeout. That decides if we have not seen the silence
	// begin, or if no other host can be a witness.
	const hasTimedOut = !service.isUp && !service.isForcedDown;
	if (hasTimedOut && (isSilenceNew || candidates.oldestFirst.length === 0)) return silent;
	const isCountComplete = !isSilenceNew && last.missed >= maxMissed;
	const witnesses = isCountComplete
		? []
		: updatedWitnesses(isSilenceNew ? {} : last.witnesses, reading, candidates);
	// Two heartbeats of a witness enclose a whole `report_interval`, in which the host should have
	// sent one. So the host has missed one heartbeat fewer than the witness has sent.
	const missed = Math.max(
		isSilenceNew ? 0 : last.missed,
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

/** Most annotations are stored under a host's name. This one covers all hosts, under this name. */
export const heartbeatsKey = 'nova';

export const storedHeartbeats = ({ annotations }: Stored) =>
	annotations.heartbeats[heartbeatsKey]?.value.hosts;

/**
 * Returns the stored records of heartbeats, updated with this reading of Nova's services. These
 * hosts are tracked:
 *
 * - hosts with an open incident;
 * - the `unreachable` hosts, which stay tracked until the hub (the Consul cluster with our KV) has
 *   them back;
 * - hosts that are forced down in Nova.
 *
 * `stored` must have been read before Nova was. Otherwise KV could have a later reading than ours,
 * and the difference would look like a heartbeat. If Nova could not be read, the records stay as
 * they are.
 */
export function trackHeartbeats(
	unreachable: readonly string[],
	services: ComputeServices | null,
	world: StoredWorld & Partial<World>,
): World['heartbeats'] {
	const { stored, settings, snapshots, hubOutage, self = '', bootId } = world;
	// This controller has just been unable to read the hub, or has stored no view since its boot.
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
	// A record that was made while the hub did not have the host down is dropped once it has. A
	// heartbeat since that reading may have been sent before the host failed. `is_lost` records that
	// the hub had the host `down`, which is narrower than `isLostOnHub`.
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
			const mayBeOld = followsGap && is_lost && !after;
			const updated = withReading(before, service, candidates, after, mayBeOld);
			return [[host, { ...updated, is_lost, is_forced_down: service.isForcedDown }]];
		}),
	);
}

/**
 * Like `trackHeartbeats`, for a reading of Nova that is older than `stored`. KV may have a later
 * reading, and the difference would look like a heartbeat. So a host that has a stored record keeps
 * it. Only its count of received heartbeats is reset, if we have since proved the host off or
 * powered it off again.
 */
export const withEarlierReading: typeof trackHeartbeats = (unreachable, services, world) => {
	const heartbeats = new Map(trackHeartbeats(unreachable, services, world));
	for (const [host, beats] of trackHeartbeats(unreachable, null, world)) {
		const after = lastActionAt(host, world.stored);
		heartbeats.set(host, beats.after >= after ? beats : { ...beats, after, received: 0 });
	}
	return heartbeats;
};

/**
 * Returns the controllers that last found Nova unable to move any VM, because Nova was away or had
 * no other host up. This controller is added or removed according to its new reading. If it has not
 * asked Nova, or Nova was merely slow, the stored list is returned.
 */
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

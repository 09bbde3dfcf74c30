/**
 * Reads a controller's state of a host. The state is stored as timestamps; this file derives the
 * phase from them, and gives their stored names (`fell`, `back`, `unsure`) their meaning.
 * `transition.ts` computes the next state. No other file reads those fields.
 *
 * All times are seconds since the boot of the controller that owns the state.
 */

import type { HostState, Power, View } from '../../model/kv.ts';
import { timers } from '../../model/timers.ts';
import type { World } from '../../model/world.ts';

/**
 * The phase is derived and never stored, so that earlier releases can read the same state. Any
 * phase can follow any other.
 *
 * - `failed`: the matrix's verdict is `recovery`. The grace period runs from the start of this
 *   phase. After it, and once all gates are open, the host gets an incident.
 * - `cooldown`: the host is back from an unplanned failure. For `timers.stormCooldown` it still
 *   counts as a failed neighbour of other hosts.
 * - `unknown`: the verdict is `undecided`. The state keeps the last known phase meanwhile.
 * - `healthy`: anything else, and any host without a state.
 */
export type Phase = 'healthy' | 'failed' | 'cooldown' | 'unknown';

/**
 * Returns the host's phase. Only `uptime`, the clock of the state's owner, can end a cooldown.
 * Leave it out for another controller's state, or if cooldown and healthy need not be told apart.
 */
export function phaseOf(state: HostState | undefined, uptime?: number): Phase {
	if (state === undefined) return 'healthy';
	return state.unsure === null ? lastKnownPhase(state, uptime) : 'unknown';
}

function lastKnownPhase({ fell, back }: HostState, uptime?: number): Exclude<Phase, 'unknown'> {
	if (fell === null) return 'healthy';
	if (back === null || back < fell) return 'failed';
	return uptime !== undefined && uptime - back >= timers.stormCooldown ? 'healthy' : 'cooldown';
}

/** Whether the last known phase is `failed`. It can be true while the phase is `unknown`. */
export const isLastKnownFailed = (state: HostState): boolean => lastKnownPhase(state) === 'failed';

/** Whether the last known phase is `failed` or `cooldown`. */
export const isFailedOrCoolingDown = (state: HostState, uptime: number): boolean =>
	lastKnownPhase(state, uptime) !== 'healthy';

/** Whether the controller has observed the host alive, and no failure since. */
export const isSeenAlive = (state: HostState): boolean =>
	state.back !== null && !isLastKnownFailed(state);

/** When the grace period of the host's last failure started; null if no failure is recorded. */
export const failedAt = (state: HostState | undefined): number | null => state?.fell ?? null;

/** When the controller last saw the host come back; null if it has not. */
export const returnedAt = (state: HostState | undefined): number | null => state?.back ?? null;

/** When the phase became `unknown`; null in any other phase. */
export const unknownSince = (state: HostState | undefined): number | null => state?.unsure ?? null;

/** When the last outage began. That can be before `failedAt`, and even before the boot. */
export const lastOutageStart = (state: HostState | undefined): number | null =>
	state?.began ?? null;

/**
 * When the first outage of a flapping host began, but at most `timers.stormCooldown` before
 * `lastOutageStart`. Without flaps the two are equal.
 */
export const firstOutageStart = (state: HostState | undefined): number | null =>
	state?.first ?? null;

/** The state of a healthy host of which nothing is recorded. */
export const emptyState: HostState = {
	fell: null,
	began: null,
	first: null,
	fell_at: null,
	seen_at: null,
	back: null,
	unsure: null,
	planned: false,
	answered: false,
	lives_on: {},
	power: null,
	outage: {},
	held: {},
};

/** The state of a host that has been in this phase since the boot, for what-if evaluations. */
export const stateSinceBoot = (phase: Exclude<Phase, 'cooldown'>): HostState => ({
	...emptyState,
	fell: phase === 'healthy' ? null : 0,
	unsure: phase === 'unknown' ? 0 : null,
});

/**
 * Returns the state that this controller stored in its last cycle. After a reboot the stored times
 * are meaningless: they become 0 and the phase `unknown`, but the last known phase is kept.
 */
export function lastState(world: World, host: string): HostState | undefined {
	const { self, bootId, uptime, stored } = world;
	const view = stored.views[self]?.value;
	const last = view?.hosts[host];
	if (last === undefined) return undefined;
	// A restarted container keeps its host's boot id, but its uptime starts again at 0.
	const isSameBoot = view?.boot_id === bootId && Math.max(last.fell ?? 0, last.back ?? 0) <= uptime;
	if (isSameBoot) return last;
	const { outage, planned, fell_at, seen_at } = last;
	const [fell, back] = isLastKnownFailed(last) ? [0, null] : [null, isSeenAlive(last) ? 0 : null];
	return { ...emptyState, fell, fell_at, seen_at, back, outage, planned, unsure: 0 };
}

/**
 * Whether the host has been up elsewhere for `timers.upElsewhereThreshold` since it lost or left this
 * network. `lives_on` is keyed by the lost networks.
 */
export function hasLongBeenUpElsewhere(
	last: HostState | undefined,
	network: string,
	uptime: number,
): boolean {
	return uptime - (last?.lives_on[network] ?? uptime) >= timers.upElsewhereThreshold;
}

/** Returns the host's last power reading, or null if there is none or it has expired. */
export function unexpiredPowerReading(last: HostState | undefined, uptime: number): Power | null {
	const power = last?.power ?? null;
	return power && uptime - power.read <= timers.powerReadingLifetime ? power : null;
}

/**
 * Returns the reading that the host's next state keeps. In a storm an expired one stays, because a
 * slow BMC or PDU may still continue its series of equal readings. `since` is moved forward until
 * the series is shorter than `timers.stormPowerOffProof`, so only a new reading makes it a proof.
 */
export function keptPowerReading(last: HostState | undefined, uptime: number): Power | null {
	const unexpired = unexpiredPowerReading(last, uptime);
	if (unexpired || !last?.power) return unexpired;
	const { says, since, read } = last.power;
	const isInStorm = 'together' in last.held || hasLongBeenOff(last.power);
	if (!isInStorm || says === 'nothing' || uptime - read > timers.maxPowerReadingGap) return null;
	return { says, since: Math.max(since, read - timers.stormPowerOffProof + 1), read };
}

/** Whether every reading of the BMC has been `off` for `timers.stormPowerOffProof`. */
export const hasLongBeenOff = (power: Power | null): boolean =>
	power?.says === 'off' && power.read - power.since >= timers.stormPowerOffProof;

/**
 * Returns the views of all live controllers, including this one: those that a session holds. It
 * does not matter whether a controller's agent is a Consul server or a client.
 */
export function liveViews({ stored }: Pick<World, 'stored'>): readonly [string, View][] {
	return Object.entries(stored.views).flatMap(([name, { value, session }]): [string, View][] =>
		session === undefined ? [] : [[name, value]],
	);
}

/**
 * Whether Masakari has yet to be notified of a host. Its incident decides that. Without an incident
 * it is enough that the host is failed for any live controller.
 */
export function awaitsNotification(world: World, host: string): boolean {
	const incident = world.stored.incidents[host]?.value;
	if (incident) return incident.state !== 'notified' && !incident.forgotten;
	return liveViews(world).some(([, { hosts }]) => hosts[host] && isLastKnownFailed(hosts[host]));
}

/**
 * With `hostmonitor recover HOST`, an operator asks for the recovery of a host that is held, or
 * whose health is unknown. The command stores an override in KV, which opens some gates for
 * `timers.recoverLifetime`. This file decides whether such an override applies to a host.
 */

import type { EpochMs } from '../../base/time.ts';
import { isUpNowhere } from '../../model/health.ts';
import { isEvacuating } from '../../model/incident.ts';
import type { HostOverride } from '../../model/kv.ts';
import { timersMs } from '../../model/timers.ts';
import { type HostFacts, isInForce, type Stored, type World } from '../../model/world.ts';
import { powerSeriesOf } from './power.ts';
import { lastState, returnedAt } from './state.ts';

/**
 * Whether an override looks as the command writes it: it lasts at most `timers.recoverLifetime`,
 * and is not dated in the future. Any other override must not open gates.
 */
export function hasValidLifetime({ at, until }: HostOverride, now: EpochMs): boolean {
	return (
		until !== undefined && until - at <= timersMs.recoverLifetime && at <= now + timersMs.clockSkew
	);
}

/**
 * Whether a `recover` in KV is valid and has not expired. Its mere presence means nothing, because
 * an override that expires without a notification is never deleted.
 */
export const isRecoverActive = (override: HostOverride | undefined, now: EpochMs): boolean =>
	override !== undefined && hasValidLifetime(override, now) && isInForce(override, now);

/**
 * Returns the host's `recover` override. An attempt to notify Masakari moves the override from its
 * own KV key into the incident. It stays valid there, for further attempts, until it expires or
 * Masakari accepts a notification.
 */
export function recoverOf(host: string, { recover, incidents }: Stored): HostOverride | undefined {
	const { state, recover: inIncident } = incidents[host]?.value ?? {};
	const isStillValid = inIncident !== undefined && state !== 'notified';
	const carriedOver = isStillValid
		? { version: 1 as const, ...inIncident, until: inIncident.at + timersMs.recoverLifetime }
		: undefined;
	return recover[host]?.value ?? carriedOver;
}

/**
 * Hosts may have to be reported one by one, which for a rack takes hours. So an order stays valid for a host that
 * its BMC has proven off, as long as hosts are being evacuated that were ordered with it, or at about that time. Such an
 * order must cut no power, because somebody may have switched the host on for its repair.
 */
function isBeingWorkedOff({ at, power_off }: HostOverride, host: string, world: World): boolean {
	const { stored, settings, now } = world;
	const { power, proven_at, doubt, offs } = stored.incidents[host]?.value.fencing ?? {};
	// `power` is the BMC's last answer to a round, which a failed reading leaves as it is.
	if (power !== 'off' || proven_at === undefined || doubt !== undefined) return false;
	// Nothing checks an operator's word again, so it must not last longer (I10).
	if (stored.annotations['said-off'][host]?.value.at === at) return false;
	// A host that was off by itself gets a power-off as soon as the controllers no longer read it as off.
	const answers = powerSeriesOf(host, world).map(({ answer }) => answer);
	const mayGetPowerOff = !offs && (!!power_off || settings.fencing.mode === 'power-off');
	if (mayGetPowerOff && (answers.includes('on') || !answers.includes('off'))) return false;
	const isNear = (a: number | undefined, b: number) =>
		a !== undefined && Math.abs(a - b) < timersMs.recoverLifetime;
	return Object.values(stored.incidents).some(
		({ value: other }) =>
			isNear(other.recover?.at, at) && (isEvacuating(other) || isNear(other.status_at, now)),
	);
}

/** Whether a `recover` override applies to this host now. It ends early if the host comes back. */
export function hasRecoverOverride(world: World, host: string): boolean {
	const { stored, now, uptime } = world;
	const override = recoverOf(host, stored);
	if (override?.until === undefined || !hasValidLifetime(override, now)) return false;
	// The override allows a power-off, so where clocks differ it must end early rather than late.
	const hasExpired = now + timersMs.clockSkew >= override.until;
	if (hasExpired && !isBeingWorkedOff(override, host, world)) return false;
	const backAt = returnedAt(lastState(world, host));
	// A return after the command ends the override, so that it does not apply to the next outage.
	return backAt === null || now - (uptime - backAt) * 1000 <= override.at + timersMs.clockSkew;
}

/**
 * Whether an operator's `recover --is-off` counts as proof that the host is off (I10). It never
 * does while the host is up on any network.
 */
export function isDeclaredOff({ host, vector }: HostFacts, world: World): boolean {
	const declaration = world.stored.annotations['said-off'][host]?.value;
	// The declaration belongs to the `recover` with the same time, and not to any later one.
	if (declaration === undefined || declaration.at !== recoverOf(host, world.stored)?.at)
		return false;
	return hasRecoverOverride(world, host) && isUpNowhere(vector);
}

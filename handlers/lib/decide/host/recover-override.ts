/** When an operator's `recover` is in force. */

import { isUnreachable } from '../../model/health.ts';
import type { HostOverride } from '../../model/kv.ts';
import { timersMs } from '../../model/timers.ts';
import { type HostFacts, isInForce, type Stored, type World } from '../../model/world.ts';
import { lastState, returnedAt } from './state.ts';

/** Whether an operator's `recover` ends within 15 minutes, as the command writes it: no other may open gates. */
export function isBounded({ at, until }: HostOverride, now: number): boolean {
	return (
		until !== undefined && until - at <= timersMs.recoverLifetime && at <= now + timersMs.clockSkew
	);
}

/** Whether a `recover` in KV still stands. Nobody deletes one that ended without a notification. */
export const isRecoverActive = (word: HostOverride | undefined, now: number): boolean =>
	word !== undefined && isBounded(word, now) && isInForce(word, now);

/** An operator's `recover` for this host. An attempt that Masakari did not take has not used it up. */
function recoverOf(host: string, { recover, incidents }: Stored): HostOverride | undefined {
	const { state, recover: used } = incidents[host]?.value ?? {};
	const isUnused = used !== undefined && state !== 'notified';
	const last = isUnused
		? { version: 1 as const, ...used, until: used.at + timersMs.recoverLifetime }
		: undefined;
	return recover[host]?.value ?? last;
}

/** Whether an operator's `recover` is in force for this host: it ends with the host's return. */
export function hasRecoverOverride(world: World, host: string): boolean {
	const { stored, now, uptime } = world;
	const word = recoverOf(host, stored);
	if (word?.until === undefined || !isBounded(word, now)) return false;
	if (now + timersMs.clockSkew >= word.until) return false;
	const back = returnedAt(lastState(world, host));
	return back === null || now - (uptime - back) * 1000 <= word.at + timersMs.clockSkew;
}

/** Whether an operator's `recover --is-off` is the proof that a host is off. It never is while a network has the host up. */
export function isDeclaredOff({ host, vector }: HostFacts, world: World): boolean {
	const note = world.stored.annotations['said-off'][host]?.value;
	if (note === undefined || note.at !== recoverOf(host, world.stored)?.at) return false;
	return hasRecoverOverride(world, host) && isUnreachable(vector);
}

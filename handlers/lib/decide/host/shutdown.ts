/**
 * A controller that is a compute host, too, cannot leave Consul for a reboot: Raft would lose a voter. So its unit puts it
 * into maintenance, and its own check ends that after the boot.
 */

import { keyOf } from '../names.ts';
import { type HostOverride, isInForce, keyIn, type World } from '../world.ts';
import { judgeOne } from './judge.ts';
import { isUnreported } from './memory.ts';

/** Who says such a maintenance. An operator's name always has an `@`. */
const who = 'shutdown';
/** A host that is not back by then is critical, like one that left, ms. */
const longestMs = 7_200_000;
/** The agents have stopped by then, so a check that runs is of the next boot, ms. */
const stoppedMs = 60_000;

/** The maintenance of a host that shuts down now. An operator's stays, unless it ends before the host is down. */
export function withShutdown(before: HostOverride | null, now: number): HostOverride {
	if (before && before.who !== who && isInForce(before, now + stoppedMs)) return before;
	return {
		version: 1,
		who,
		why: 'it was shut down in good order',
		at: now,
		until: now + longestMs,
	};
}

/** This controller's own maintenance for a shutdown, once all controllers have it back. */
export function endedShutdown(world: World): { key: string; index: number }[] {
	const { self, stored, now } = world;
	const { value, index = 0 } = stored.maintenance[self] ?? {};
	if (value?.who !== who || Math.abs(now - value.at) < stoppedMs) return [];
	const isBack = !isUnreported(world, self) && judgeOne(self, world).verdict === 'none';
	return isBack ? [{ key: keyIn(stored, `maintenance/${keyOf(self)}`), index }] : [];
}

/**
 * A controller that is a compute host, too, cannot leave Consul for a reboot: Raft would lose a voter. So its unit puts it
 * into maintenance, and its own check ends that after the boot.
 */

import type { HostOverride } from '../../model/kv.ts';
import { keyOf } from '../../model/names.ts';
import { timersMs } from '../../model/timers.ts';
import { isInForce, keyIn, type World } from '../../model/world.ts';
import { evaluateHost } from './evaluate.ts';
import { awaitsNotification } from './state.ts';

/** Who says such a maintenance. An operator's name always has an `@`. */
const who = 'shutdown';

/** The maintenance of a host that shuts down now. An operator's stays, unless it ends before the host is down. */
export function withShutdown(before: HostOverride | null, now: number): HostOverride {
	if (before && before.who !== who && isInForce(before, now + timersMs.shutdownAgentsStopped))
		return before;
	return {
		version: 1,
		who,
		why: 'it was shut down in good order',
		at: now,
		until: now + timersMs.shutdownMaintenance,
	};
}

/** This controller's own maintenance for a shutdown, once all controllers have it back. */
export function endedShutdown(world: World): { key: string; index: number }[] {
	const { self, stored, now } = world;
	const { value, index = 0 } = stored.maintenance[self] ?? {};
	if (value?.who !== who || Math.abs(now - value.at) < timersMs.shutdownAgentsStopped) return [];
	const isBack = !awaitsNotification(world, self) && evaluateHost(self, world).verdict === 'none';
	return isBack ? [{ key: keyIn(stored, `maintenance/${keyOf(self)}`), index }] : [];
}

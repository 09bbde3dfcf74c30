/**
 * The shutdown of a controller that is also a compute host. It cannot leave Consul for a reboot,
 * because Raft would lose a voter. So its systemd unit puts it into maintenance, and its own check
 * ends the maintenance after the boot.
 */

import type { HostOverride } from '../../model/kv.ts';
import { escapeForKey } from '../../model/names.ts';
import { timersMs } from '../../model/timers.ts';
import { actualKey, isInForce, type World } from '../../model/world.ts';
import { evaluateHost } from './evaluate.ts';
import { awaitsNotification } from './state.ts';

/** The `who` of such a maintenance. It cannot be an operator's name, which always contains `@`. */
const shutdownAuthor = 'shutdown';

/**
 * Returns the maintenance of a host that is shutting down. An operator's maintenance is kept,
 * unless it would end before the agents have stopped.
 */
export function shutdownMaintenance(existing: HostOverride | null, now: number): HostOverride {
	if (
		existing &&
		existing.who !== shutdownAuthor &&
		isInForce(existing, now + timersMs.shutdownAgentsStopped)
	)
		return existing;
	return {
		version: 1,
		who: shutdownAuthor,
		why: 'it was shut down in good order',
		at: now,
		until: now + timersMs.shutdownMaintenance,
	};
}

/**
 * Returns the KV key of this controller's shutdown maintenance once it can be deleted, which is
 * when the host is healthy again and failed for no controller.
 */
export function finishedShutdownKeys(world: World): { key: string; index: number }[] {
	const { self, stored, now } = world;
	const { value, index = 0 } = stored.maintenance[self] ?? {};
	if (value?.who !== shutdownAuthor || Math.abs(now - value.at) < timersMs.shutdownAgentsStopped)
		return [];
	const isBack = !awaitsNotification(world, self) && evaluateHost(self, world).verdict === 'none';
	return isBack ? [{ key: actualKey(stored, `maintenance/${escapeForKey(self)}`), index }] : [];
}

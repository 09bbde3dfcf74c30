/**
 * Handles the shutdown of a controller that is also a compute host. An ordinary host leaves Consul
 * gracefully when it shuts down, which shows that its outage is planned. A Consul server cannot do
 * that for a reboot, because Raft would lose a voter. So the controller's systemd unit puts the
 * host into maintenance instead, and the controller's own check ends that maintenance after the
 * boot.
 */

import type { EpochMs } from '../../base/time.ts';
import { isPowerOffCommitted } from '../../model/incident.ts';
import type { HostOverride } from '../../model/kv.ts';
import { timers, timersMs } from '../../model/timers.ts';
import { type HostFacts, isInForce, type World } from '../../model/world.ts';
import { evaluateHost } from './evaluate.ts';
import { hasFailedInAllViews } from './failed-before-shutdown.ts';
import { awaitsNotification } from './state.ts';

/** The `who` of such a maintenance. It cannot be an operator's name, which always contains `@`. */
export const shutdownAuthor = 'shutdown';

export const isShutdownMaintenance = (maintenance: HostFacts['maintenance']): boolean =>
	maintenance?.kind === 'maintenance' && maintenance.said.who === shutdownAuthor;

/**
 * Returns the maintenance of a host that is shutting down. An operator's maintenance is kept,
 * unless it would end before the agents have stopped.
 */
function shutdownMaintenance(existing: HostOverride | null, now: EpochMs): HostOverride {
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
 * Returns how a controller's shutdown changes its maintenance, or null if it must get none. A BMC may answer a
 * power-off by shutting the host down gracefully, and that must not hold the recovery that has caused it.
 */
export function maintenanceAtShutdown(
	host: string,
	world: Pick<World, 'stored' | 'settings' | 'now'>,
) {
	if (isPowerOffCommitted(world.stored.incidents[host]?.value) || hasFailedInAllViews(host, world))
		return null;
	return (existing: HostOverride | null) => shutdownMaintenance(existing, world.now);
}

/**
 * Whether this controller's shutdown maintenance can be deleted, which is when the host is healthy
 * again and failed for no controller.
 */
export function isOwnShutdownOver(world: World): boolean {
	const { self, stored, now } = world;
	const value = stored.maintenance[self]?.value;
	// Right after the maintenance is set, the host still looks healthy, because its agents have not
	// stopped yet.
	if (value?.who !== shutdownAuthor || Math.abs(now - value.at) < timersMs.shutdownAgentsStopped)
		return false;
	return !awaitsNotification(world, self) && evaluateHost(self, world).verdict === 'none';
}

/**
 * Whether the host is this controller, has long since booted after its shutdown, and is still not
 * healthy. Its shutdown maintenance then stays, and would hide the fault.
 */
export function isUnhealthyAfterOwnShutdown({ host, verdict }: HostFacts, world: World): boolean {
	const { who, at = Infinity } = world.stored.maintenance[host]?.value ?? {};
	const hasBooted =
		world.uptime >= timers.longRunWithoutNetwork && world.now - at > world.uptime * 1000;
	return host === world.self && who === shutdownAuthor && hasBooted && verdict !== 'none';
}

/**
 * Estimates how long a recovery waits for Masakari's retry. One engine retries the failed recoveries one
 * host after the other. It waits for the whole `wait_period_after_evacuation` for each VM that fails
 * again, so the last host of a rack can wait for an hour although the engine is healthy.
 */

import type { Incident } from '#core/model/incident.ts';
import { lostAtOf, masakariWaitMsOf, maxMoveMs } from '#core/model/lost-recovery.ts';
import { vmListOf } from '#core/model/stored-vm-lists.ts';
import type { World } from '#core/model/world.ts';
import type { RetryQueue } from '../../../model/finding-facts.ts';

/** Masakari's default `host_failure_recovery_threads`. */
const vmsAtOnce = 3;

/** Returns what a recovery in the status `error` waits for, or null if Masakari works on no other host. */
export function retryQueueOf(
	host: string,
	{ stored, settings, now }: Pick<World, 'stored' | 'settings' | 'now'>,
): RetryQueue | null {
	if (stored.incidents[host]?.value.masakari_status !== 'error') return null;
	const others = Object.entries(stored.incidents).flatMap(([other, { value }]) => {
		const isAtWork =
			value.masakari_status === 'running' &&
			!value.ended_as &&
			now < lostAtOf(value, vmListOf(other, stored), settings);
		return other !== host && (isAtWork || value.masakari_status === 'error') ? [value] : [];
	});
	const current = others.find(({ masakari_status }) => masakari_status === 'running');
	if (!current) return null;
	const retryMs = ({ vms }: Incident) =>
		masakariWaitMsOf(settings) +
		Math.ceil((vms ? vms.total - vms.running : 1) / vmsAtOnce) * maxMoveMs;
	const totalMs = others.reduce((sum, other) => sum + retryMs(other), 0);
	return { behind: current.name, minutes: Math.max(1, Math.ceil(totalMs / 60_000)) };
}

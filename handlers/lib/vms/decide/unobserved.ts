/**
 * Finds the last period in which this controller did not observe the hosts. A host may have
 * rebooted in such a period, and have lost its VMs, without any record in KV.
 */

import type { EpochMs } from '../../base/time.ts';
import { heartbeatsKey } from '../../decide/host/heartbeats.ts';
import { wallTimeMs } from '../../decide/host/ledger-sources.ts';
import { observationGapsOn } from '../../decide/host/observation-gaps.ts';
import { timersMs } from '../../model/timers.ts';
import { includesBoot } from '../../model/view.ts';
import type { World } from '../../model/world.ts';

/**
 * After a power cut, Nova may be up, and may have stopped VMs, this long before the controllers
 * boot.
 */
const maxHeadStartMs = 900_000;

export interface UnobservedPeriod {
	readonly began: EpochMs;
	readonly ended: EpochMs;
	/** A VM that Nova has stopped after this time may have been lost in this period. */
	readonly stoppedAfter: EpochMs;
}

/**
 * Returns the last period in which this controller could not read the hub (the cluster with our
 * KV).
 */
export function lastHubGap(world: World): UnobservedPeriod | undefined {
	const gap = observationGapsOn(world.settings.hub, world).at(-1);
	if (!gap) return undefined;
	const began = wallTimeMs(gap.began, world);
	const stoppedAfter = Math.max(0, began - (includesBoot(gap) ? maxHeadStartMs : 0));
	return { began, ended: wallTimeMs(gap.ended ?? world.uptime, world), stoppedAfter };
}

const lossOfKvAt = ({ stored }: World) =>
	stored.annotations.heartbeats[heartbeatsKey]?.value.kv_lost_at;

/** Whether a loss of KV has begun this search, or has prolonged it. It then also looks for what KV had recorded. */
export const followsLossOfKv = (sweep: { readonly at: EpochMs }, world: World): boolean =>
	(lossOfKvAt(world) ?? -Infinity) >= sweep.at;

/**
 * Returns a recent loss of KV. It counts as such a period, because the lists of VMs are lost with
 * KV, and so is all record of a host that was shut down.
 */
export function recentLossOfKv(world: World): UnobservedPeriod | undefined {
	const at = lossOfKvAt(world);
	const isRecent = at !== undefined && Math.abs(world.now - at) < timersMs.stormCooldown;
	return isRecent ? { began: at, ended: at, stoppedAfter: at } : undefined;
}

/** Finds the last period in which a host may have booted and lost its VMs without any record of that. */

import { timersMs } from '../../model/timers.ts';
import { includesBoot } from '../../model/view.ts';
import type { World } from '../../model/world.ts';
import { heartbeatsKey } from '../host/heartbeats.ts';
import { wallTimeMs } from '../host/ledger-sources.ts';
import { observationGapsOn } from '../host/observation-gaps.ts';

/** Nova may be up, and have stopped VMs, this long before the controllers have booted. */
const maxHeadStartMs = 900_000;

/** Times are wall ms. */
export interface UnobservedPeriod {
	readonly began: number;
	readonly ended: number;
	/** Since when the stop of a VM may be due to it. */
	readonly stoppedAfter: number;
}

/** Returns this controller's last observation gap on the hub, if it has had one lately. */
export function lastHubGap(world: World): UnobservedPeriod | undefined {
	const gap = observationGapsOn(world.settings.hub, world).at(-1);
	if (!gap) return undefined;
	const began = wallTimeMs(gap.began, world);
	const stoppedAfter = Math.max(0, began - (includesBoot(gap) ? maxHeadStartMs : 0));
	return { began, ended: wallTimeMs(gap.ended ?? world.uptime, world), stoppedAfter };
}

/** Returns a recent loss of KV. It takes with it the lists, and all record of a host that has left. */
export function recentLossOfKv({ stored, now }: World): UnobservedPeriod | undefined {
	const at = stored.annotations.heartbeats[heartbeatsKey]?.value.kv_lost_at;
	const isRecent = at !== undefined && Math.abs(now - at) < timersMs.stormCooldown;
	return isRecent ? { began: at, ended: at, stoppedAfter: at } : undefined;
}

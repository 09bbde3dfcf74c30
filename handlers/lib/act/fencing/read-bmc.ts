/** Reads a BMC within a cycle. A lock lets one controller do that for all, so that they do not queue at the device. */

import type { UptimeSeconds } from '../../base/time.ts';
import type { Context } from '../../context.ts';
import { openDeviceLocks } from '../../kv/device-lock.ts';
import { escapeForKey } from '../../model/names.ts';
import { timersMs } from '../../model/timers.ts';

/** Only the BMC shows that a host has switched itself off, so a fallback must not shorten its time. */
export const readQuickly = (host: string, { fence }: Context, limitMs = timersMs.bmcResponse) =>
	fence.readPower(host, limitMs, { fallbackMs: timersMs.bmcResponse / 2 });

/** With `until: 0`, the lock is tried once, without waiting. */
export const takeSeriesLock = (host: string, until: UptimeSeconds, context: Context) =>
	openDeviceLocks(context)(`series-${escapeForKey(host)}`, { isRoutine: false, until });

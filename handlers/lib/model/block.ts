/** The record of a host that is on Ceph's blocklist. It is stored as it is declared here. */

import * as shape from '../base/shape.ts';
import type { EpochMs } from '../base/time.ts';
import { timersMs } from './timers.ts';

/** The power-off that a blocked host still needs: see `decide/fencing/pending-power-off.ts`. */
export type PendingPowerOff = shape.TypeOf<typeof pendingPowerOffShape>;

const pendingPowerOffShape = shape.object({
	/** When a controller last began a try. */
	tried_at: shape.epochMs,
	/** Since when each try has read "on" from the BMC. */
	on_since: shape.optional(shape.epochMs),
	/** Since when each try has begun with the host up. */
	up_since: shape.optional(shape.epochMs),
	/** It is stored right before the power-off is sent. */
	sent_at: shape.optional(shape.epochMs),
	/** No try follows: it was sent, or the host was off, or runs a daemon of Ceph. */
	is_over: shape.optional(shape.boolean),
});

/** KV `blocked/<host>/`: written before the host is blocked in Ceph, and deleted after the lifting. */
export type Block = shape.TypeOf<typeof blockShape>;

export const blockShape = shape.kvValue({
	/** The IP address. */
	address: shape.name,
	/** The `opened_at` of the first and of the latest incident that needed this block. */
	since: shape.epochMs,
	opened_at: shape.epochMs,
	/**
	 * When a round of fencing last found the block in Ceph. Absent until then, and while the block is
	 * being lifted.
	 */
	confirmed_at: shape.optional(shape.epochMs),
	/**
	 * Whether Ceph listed the block at the last fencing check, or after a failed attempt. Unlike
	 * `confirmed_at`, this never proves that the host is fenced.
	 */
	listed: shape.optional(shape.boolean),
	/** Once its nova-compute is back: whether Nova or Ceph shows all old copies removed. */
	is_cleaned_up: shape.optional(shape.boolean),
	/** Somebody has enabled the host in Nova, which therefore sends it VMs. Only alerts use it. */
	is_schedulable: shape.optional(shape.boolean),
	/** When a controller last began to lift it. */
	lifting_at: shape.optional(shape.epochMs),
	power_off: shape.optional(pendingPowerOffShape),
});

/** Whether Ceph has had the block, and lost it without our lifting it. */
export const isLostFromBlocklist = ({ confirmed_at, listed }: Block): boolean =>
	confirmed_at !== undefined && listed === false;

/** Whether the host was blocked for this incident, and has been sent its pending power-off since. */
export const isPoweredOffAfterBlock = (
	block: Block | undefined,
	{ opened_at }: { readonly opened_at: EpochMs },
): boolean => block?.opened_at === opened_at && block.power_off?.sent_at !== undefined;

/** Whether the networks may still show the host up, although it has been sent its power-off. */
export const isJustPoweredOff = ({ power_off }: Block, now: EpochMs): boolean =>
	Math.abs(now - (power_off?.sent_at ?? -Infinity)) < timersMs.powerOffDetection;

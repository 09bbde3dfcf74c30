/** The stored form of a `recover`, in KV `recover/<host>`. */

import { type HostOverride, hostOverrideShape } from '../model/kv.ts';
import { timersMs } from '../model/timers.ts';
import type { Codec } from './codec.ts';

/**
 * One that keeps disks is stored without its end. A release that does not know `keeps_disks` ignores such an
 * override. Otherwise it would take it for the consent to erase those disks.
 */
export const recoverCodec: Codec<HostOverride, HostOverride> = {
	shape: hostOverrideShape,
	decode: (stored) =>
		stored.keeps_disks ? { ...stored, until: stored.at + timersMs.recoverLifetime } : stored,
	encode: (override) => {
		const { until: _, ...endless } = override;
		return override.keeps_disks ? endless : override;
	},
};

/**
 * Incidents in KV, the configuration's digest and the facts of findings spell the fencing mode
 * `power-off` as `off`, and other releases and tools compare that name. In hostmonitor.yaml, `off`
 * is not that mode.
 */

import type { FencingMode } from '../model/settings.ts';

export type StoredFencingMode = 'verify' | 'off';

export const encodeFencingMode = (mode: FencingMode): StoredFencingMode =>
	mode === 'power-off' ? 'off' : mode;

export const decodeFencingMode = (stored: StoredFencingMode): FencingMode =>
	stored === 'off' ? 'power-off' : stored;

/**
 * Compat 0.3.0: the fencing mode `power-off` was once called `off`, which reads as if fencing were
 * disabled. Incidents in KV, the configuration's digest and the facts of findings still have that
 * name, because other releases and tools compare it. Everywhere else the mode is `power-off`.
 */

import type { FencingMode } from '../model/settings.ts';

export type StoredFencingMode = 'verify' | 'off';

export const encodeFencingMode = (mode: FencingMode): StoredFencingMode =>
	mode === 'power-off' ? 'off' : mode;

export const decodeFencingMode = (stored: StoredFencingMode): FencingMode =>
	stored === 'off' ? 'power-off' : stored;

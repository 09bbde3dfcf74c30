/** A stub of the fence agents, for tests without fencing. */

import type { Fence } from '#core/io/fence/power-control.ts';

/** Every call fails. With `fencing: none` the product never calls it. */
export const noFence: Fence = {
	readPower: async () => ({ kind: 'error', error: 'no fence agent' }),
	entryIdOf: () => undefined,
	hostsWithoutEntry: () => [],
	powerOffObstacles: () => new Map(),
	devicesOf: async () => [],
	powerOn: async () => ({ ok: false, error: 'no fence agent' }),
	powerOff: async () => ({ ok: false, error: 'no fence agent' }),
};

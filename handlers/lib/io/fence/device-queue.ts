/**
 * Lets the fence agents of one process take turns at each device, since many PDUs and chassis allow
 * only one login. The first in the queue also takes the device's lock, which excludes other
 * processes and controllers.
 */

import type { UptimeSeconds } from '../../base/time.ts';
import { timers } from '../../model/timers.ts';
import type { Clock } from '../clock.ts';

/** How a caller waits for a device. */
export interface Wait {
	/** A routine reading lets every recovery go first. */
	readonly isRoutine: boolean;
	/**
	 * When to give up. With Infinity the caller does not give up: after `timers.deviceWait` it uses
	 * the device without its lock.
	 */
	readonly until: UptimeSeconds;
	/** Within one process, a lower rank goes first. Without one, callers go in their order. */
	readonly rank?: number | undefined;
}

/** Takes a device's lock. Returns the function that releases it, or null if the time is up. */
export type DeviceLocks = (device: string, wait: Wait) => Promise<(() => Promise<void>) | null>;

/** Runs `use` when it is the caller's turn at the device. Returns null if the time is up first. */
export type DeviceQueue = <T>(
	device: string,
	wait: Wait,
	use: () => Promise<T>,
) => Promise<T | null>;

/** At most this many fence agents of one process run at once. Each is a Python process. */
export const maxParallelFenceAgents = 16;

/** Returns a function that runs at most `size` actions at once, by rank and then by arrival. */
function limitTo(size: number) {
	const waiting: { readonly rank: number; readonly start: () => void }[] = [];
	let free = size;
	return async <T>(action: () => Promise<T>, rank = 0): Promise<T> => {
		const place = waiting.findLastIndex((other) => other.rank <= rank) + 1;
		if (free > 0) free--;
		else await new Promise<void>((start) => waiting.splice(place, 0, { rank, start }));
		try {
			return await action();
		} finally {
			const first = waiting.shift();
			if (first) first.start();
			else free++;
		}
	};
}

/** Returns a function that runs one action at a time for each device. */
export function makeDeviceSerializer() {
	const queues = new Map<string, ReturnType<typeof limitTo>>();
	return <T>(device: string, action: () => Promise<T>, rank?: number): Promise<T> => {
		const inQueue = queues.get(device) ?? limitTo(1);
		queues.set(device, inQueue);
		return inQueue(action, rank);
	};
}

const noLocks: DeviceLocks = async () => async () => {};

export function openDeviceQueue(clock: Pick<Clock, 'uptime'>, locks = noLocks): DeviceQueue {
	const withProcessLimit = limitTo(maxParallelFenceAgents);
	const inTurn = makeDeviceSerializer();
	// A stuck holder delays only the first of the several logins that a fencing round needs.
	const stuckDevices = new Set<string>();
	const useLocked = async <T>(device: string, wait: Wait, use: () => Promise<T>) => {
		if (clock.uptime() > wait.until) return null;
		const mayUseWithoutLock = wait.until === Infinity;
		const lockWaitSeconds = stuckDevices.has(device) ? 0 : timers.deviceWait;
		const until = mayUseWithoutLock ? clock.uptime() + lockWaitSeconds : wait.until;
		const release = await locks(device, { ...wait, until });
		if (release === null && !mayUseWithoutLock) return null;
		stuckDevices[release === null ? 'add' : 'delete'](device);
		try {
			return await use();
		} finally {
			await release?.();
		}
	};
	return (device, wait, use) =>
		inTurn(
			device,
			() => withProcessLimit(() => useLocked(device, wait, use), wait.rank),
			wait.rank,
		);
}

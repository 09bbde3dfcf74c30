/**
 * The system's clocks and boot id, the time of the last observation, and a helper for abort signals
 * with many listeners.
 */

import { setMaxListeners } from 'node:events';
import { closeSync, constants, futimesSync, openSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { EpochMs, UptimeSeconds } from '../base/time.ts';
import { orNullOnError } from './failures.ts';

/** The clocks that decisions may depend on. Tests and the model checker substitute their own. */
export interface Clock {
	/** It keeps advancing while the process is stopped. */
	uptime(): UptimeSeconds;
	/** Use it only with timestamps of operators, Masakari or other controllers, because it can jump. */
	now(): EpochMs;
	/** A random number from 0 to 1, for jitter. */
	random(): number;
	/** Calls `action` every `ms` until the returned function is called. */
	every(ms: number, action: () => void): () => void;
	/** Rejects as soon as `signal` is aborted. */
	sleep(ms: number, signal?: AbortSignal): Promise<void>;
}

export const systemClock: Clock = {
	uptime: () => Number.parseFloat(readFileSync('/proc/uptime', 'latin1')),
	now: Date.now,
	random: Math.random,
	every: (ms, action) => {
		const timer = setInterval(action, ms);
		return () => clearInterval(timer);
	},
	sleep: (ms, signal) => sleep(ms, undefined, { signal }),
};

/**
 * Returns a clock for one run, whose wall time ignores any jump of a second or more during that
 * run. An offset to Masakari's clock that the run has measured therefore stays true.
 */
export function steadyClock(clock: Clock): Clock {
	const bootedAt = clock.now() - clock.uptime() * 1000;
	const now = () => {
		const [shown, expected] = [clock.now(), Math.round(bootedAt + clock.uptime() * 1000)];
		return Math.abs(shown - expected) < 1000 ? shown : expected;
	};
	return { ...clock, now };
}

/** Returns the kernel's id of this boot. Uptimes are comparable only within one boot. */
export function readBootId(): string {
	return readFileSync('/proc/sys/kernel/random/boot_id', 'latin1').trim();
}

const { O_CREAT, O_NOFOLLOW, O_WRONLY } = constants;
const lastObservationPath = (directory: string) => join(directory, 'last-look');

/**
 * Returns when this controller's check last observed all hosts, or null if that is unknown. It is
 * only displayed: no decision depends on it.
 */
export const readObservationTime = (directory: string): EpochMs | null =>
	orNullOnError(() => Math.round(statSync(lastObservationPath(directory)).mtimeMs));

/**
 * Saves the time of the last observation as a file's mtime, because an idle system must not write
 * to KV.
 */
export function saveObservationTime(directory: string, observedAt: EpochMs): void {
	try {
		const file = openSync(lastObservationPath(directory), O_WRONLY | O_CREAT | O_NOFOLLOW, 0o600);
		futimesSync(file, observedAt / 1000, observedAt / 1000);
		closeSync(file);
	} catch {
		// Ignored: the `validate` command reports problems with this directory.
	}
}

/**
 * Lifts the listener limit of a signal, and returns the same signal. Otherwise Node warns on stderr
 * at the eleventh listener.
 */
export function allowManyListeners(signal: AbortSignal): AbortSignal {
	setMaxListeners(0, signal);
	return signal;
}

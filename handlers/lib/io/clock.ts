/** Clocks, and signals that many may listen to. */

import { setMaxListeners } from 'node:events';
import { closeSync, constants, futimesSync, openSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';

/** The clocks a decision may rest on; tests and the model put their own in place. */
export interface Clock {
	/** Seconds since this machine booted; runs on while a process is stopped. */
	uptime(): number;
	/** Wall time, ms since the epoch: only for what operators, Masakari or others stamped. */
	now(): number;
	/** From 0 to 1, for jitter. */
	random(): number;
	/** Calls again and again until the returned function is called. */
	every(ms: number, action: () => void): () => void;
	sleep(ms: number): Promise<void>;
}

export const systemClock: Clock = {
	uptime: () => Number.parseFloat(readFileSync('/proc/uptime', 'latin1')),
	now: Date.now,
	random: Math.random,
	every: (ms, action) => {
		const timer = setInterval(action, ms);
		return () => clearInterval(timer);
	},
	sleep: (ms) => sleep(ms),
};

/** Names this boot: seconds since boot of two boots do not compare. */
export function readBootId(): string {
	return readFileSync('/proc/sys/kernel/random/boot_id', 'latin1').trim();
}

const { O_CREAT, O_NOFOLLOW, O_WRONLY } = constants;
const lookIn = (directory: string) => join(directory, 'last-look');

/** When this controller's check last saw all hosts (wall ms); null if nobody knows. Only people are told. */
export function readLastObservation(directory: string): number | null {
	try {
		return Math.round(statSync(lookIn(directory)).mtimeMs);
	} catch {
		return null;
	}
}

/** Keeps that time as a file's own, since nothing is written to KV at rest. */
export function saveLastObservation(directory: string, at: number): void {
	try {
		const file = openSync(lookIn(directory), O_WRONLY | O_CREAT | O_NOFOLLOW, 0o600);
		futimesSync(file, at / 1000, at / 1000);
		closeSync(file);
	} catch {
		// `validate` says what is wrong with this directory.
	}
}

/** A signal that any number of calls may listen to at once: Node would warn of the eleventh, on stderr. */
export function shareSignal(signal: AbortSignal): AbortSignal {
	setMaxListeners(0, signal);
	return signal;
}

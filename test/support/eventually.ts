/** Polls a condition until it holds, for tests and demos that have no event to wait for. */

import { setTimeout as sleep } from 'node:timers/promises';

/** Allows for a busy machine. It only ends a test that has already failed. */
export const defaultTimeoutMs = 240_000;

/** The timeout, the polling interval, and the name of the condition for the error message. */
export interface WaitOptions {
	readonly timeoutMs?: number;
	readonly everyMs?: number;
	readonly what?: string;
}

/**
 * Returns the first result of `attempt` that is not undefined, null or false. An attempt that
 * throws is retried too, unless it has a bug. Throws after the timeout, with the error of the last
 * attempt as its cause.
 */
export async function eventually<T>(
	attempt: () => T | Promise<T>,
	{ timeoutMs = defaultTimeoutMs, everyMs = 100, what = 'the condition' }: WaitOptions = {},
): Promise<Exclude<T, undefined | null | false>> {
	const deadline = performance.now() + timeoutMs;
	let cause: unknown;
	do {
		try {
			const value = await attempt();
			if (isResult(value)) return value;
			cause = undefined;
		} catch (error) {
			if (isBug(error)) throw error;
			cause = error;
		}
		await sleep(everyMs);
	} while (performance.now() < deadline);
	throw new Error(`${what} did not come true within ${timeoutMs} ms`, { cause });
}

function isResult<T>(value: T): value is Exclude<T, undefined | null | false> {
	return value !== undefined && value !== null && value !== false;
}

/** `fetch` throws a TypeError for a failed connection, too, but gives that one a cause. */
const isBug = (error: unknown): boolean => error instanceof TypeError && error.cause === undefined;

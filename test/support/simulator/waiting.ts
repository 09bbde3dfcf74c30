/** Lets a simulated cloud's time pass while a story waits. */

import assert from 'node:assert/strict';
import type { Cloud } from '#cli/simulator/cloud.ts';
import type { NotFound } from '../clusters/until-found.ts';

export function untilOn({ time, bugs }: Cloud, timeoutSeconds: number) {
	return async <T>(what: string, find: () => T | NotFound | Promise<T | NotFound>): Promise<T> => {
		for (const end = time.seconds + timeoutSeconds; time.seconds < end;) {
			assert.deepEqual(bugs, []);
			const found = await find();
			if (found) return found;
			await time.runUntil(time.seconds + 1);
		}
		assert.fail(`${what} did not come true within ${timeoutSeconds} s`);
	};
}

/** Lets time pass until a simulated process has ended. */
export async function finish<T>({ time }: Cloud, work: Promise<T>): Promise<T> {
	const results: T[] = [];
	void work.then((result) => results.push(result));
	while (results.length === 0) await time.runUntil(time.seconds + 1);
	return work;
}

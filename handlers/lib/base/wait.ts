/** Limits a wait, with a timer that keeps no process alive after that wait. */

interface Timers {
	every(ms: number, action: () => void): () => void;
}

/** Returns the result of `work`, or null if that takes longer than `ms`. The work itself goes on. */
export function waitAtMost<T>(ms: number, work: Promise<T>, clock: Timers): Promise<T | null> {
	let stop = () => {};
	const timeout = new Promise<null>((resolve) => {
		stop = clock.every(ms, () => resolve(null));
	});
	return Promise.race([work, timeout]).finally(stop);
}

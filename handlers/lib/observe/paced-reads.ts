/**
 * Sends many expensive requests to Nova no faster than it answers them. Nova works on all requests at once, and
 * finishes those whose clients have left. So too many at a time all time out, and the next attempt finds it busier.
 */

import type { Context } from '../context.ts';
import { timers } from '../model/timers.ts';

const [firstBatchSize, maxBatchSize] = [2, 32];

/**
 * Calls `read` for the items in batches. A batch is twice as large as the one before, if that suggests that it
 * will end within the timeout. The observation must go on, so the result may lack the last items.
 */
export async function readAtNovasPace<T, R>(
	items: readonly T[],
	read: (item: T) => Promise<R>,
	{
		clock,
		earlierAnswers,
	}: Pick<Context, 'earlierAnswers'> & { readonly clock: Pick<Context['clock'], 'uptime'> },
	{ isOnlyRun = false } = {},
): Promise<R[]> {
	const answers: R[] = [];
	const timeout = earlierAnswers ? timers.busyNovaResponse : timers.novaResponse;
	// A command keeps no answers for a later run, so it takes longer.
	const endsAt = clock.uptime() + Math.max(1.5 * timeout, isOnlyRun ? 5 * timers.novaResponse : 0);
	for (let size = firstBatchSize; answers.length < items.length && clock.uptime() < endsAt;) {
		const startedAt = clock.uptime();
		const batch = items.slice(answers.length, answers.length + size);
		answers.push(...(await Promise.all(batch.map(read))));
		const isFast = clock.uptime() - startedAt < timeout / 2;
		size = isFast ? Math.min(2 * size, maxBatchSize) : firstBatchSize;
	}
	return answers;
}

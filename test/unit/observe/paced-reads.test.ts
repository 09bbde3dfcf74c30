/** The lists of a held rack, on a Nova that works on all requests at once. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { readAtNovasPace } from '#core/observe/paced-reads.ts';

// Each request under way makes all of them take longer, by the seconds of its row.
for (const [title, secondsEach, expected] of [
	['a fast Nova is asked about all hosts', 0.01, [2, 4, 8, 16, 10]],
	['a busy Nova gets no more at once than it answers in time', 0.25, [2, 4, 8, 2, 4]],
	['a Nova that hangs gets only a few', 1.5, [2, 2]],
] as const)
	test(`of the lists of 40 held hosts, ${title}`, async () => {
		const batches: number[] = [];
		let [seconds, underWay] = [0, 0];
		const read = async (host: number) => {
			underWay++;
			await Promise.resolve();
			if (underWay > 0) batches.push(underWay);
			[seconds, underWay] = [seconds + underWay * secondsEach, 0];
			return host;
		};
		const hosts = Array.from({ length: 40 }, (_, i) => i);
		const answers = await readAtNovasPace(hosts, read, { clock: { uptime: () => seconds } });
		assert.deepEqual(batches, expected);
		assert.deepEqual(
			answers,
			hosts.slice(
				0,
				batches.reduce((sum, size) => sum + size),
			),
		);
	});

/** A lone crash with all defaults. How soon it is reported is for the scenes and the benchmark to say. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { systemClock } from '../../handlers/lib/io/clock.ts';
import { inTurn, startPartition } from './partition.ts';

const confirmSeconds = 15;

for (const controllers of [1, 2, 3]) {
	const name = `${controllers} of ${controllers} controllers agree: reported, and not before confirm is over`;
	test(name, inTurn(controllers - 1, 3), async (t) => {
		const size = { controllers, computes: 2, gossip: 'default' } as const;
		const cloud = await startPartition(size, { confirm: `${confirmSeconds}s` });
		t.after(cloud.close);
		await cloud.powerOff('compute-1');
		const incident = await cloud.assertRecovered('compute-1');
		const { notified_at = Infinity } = incident;
		const { views } = await cloud.until('views', (stored) => stored);
		const fell = Object.values(views).map(
			({ value }) => value.hosts['compute-1']?.fell ?? Infinity,
		);
		const notifiedAt = systemClock.uptime() - (systemClock.now() - notified_at) / 1000;
		const late = notifiedAt - Math.min(...fell) - confirmSeconds;
		assert.ok(late >= 0, `${late} s after confirm: ${JSON.stringify(incident)}`);
	});
}

/**
 * Tests a single crash with default settings. The upper bound on the time until it is reported is
 * left to the simulation and the benchmark.
 */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { graceStartOf } from '#core/decide/host/state.ts';
import { systemClock } from '#core/io/clock.ts';
import { slowIf } from '#test/support/suites/slow.ts';
import { startPartitionCloud } from './partition.ts';

const confirmSeconds = 15;

for (const controllers of [1, 2, 3]) {
	const name = `with ${controllers} of ${controllers} controllers agreeing, a crash is reported, but not before confirm has passed`;
	test(name, slowIf(controllers < 3), async (t) => {
		const size = { controllers, computes: 2, gossip: 'default' } as const;
		const cloud = await startPartitionCloud(size, { confirm: `${confirmSeconds}s` });
		t.after(cloud.close);
		await cloud.powerOff('compute-1');
		const incident = await cloud.untilReportedOnce('compute-1');
		const { notified_at = Infinity } = incident;
		const { views } = await cloud.until('views', (stored) => stored);
		const failureTimes = Object.values(views).map(
			({ value }) => graceStartOf(value.hosts.get('compute-1')) ?? Infinity,
		);
		const notifiedAt = systemClock.uptime() - (systemClock.now() - notified_at) / 1000;
		const secondsAfterConfirm = notifiedAt - Math.min(...failureTimes) - confirmSeconds;
		assert.ok(
			secondsAfterConfirm >= 0,
			`${secondsAfterConfirm} s after confirm: ${JSON.stringify(incident)}`,
		);
	});
}

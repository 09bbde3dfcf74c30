/** The pure parts of `npm run bench -- year`: the model of masakari-monitors, the downtime, and the tally. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { isLockedOut } from '#dev/bench/year/ceph-lock.ts';
import { measureDowntime } from '#dev/bench/year/downtime.ts';
import type { Outage } from '#dev/bench/year/faults.ts';
import { type Outcome, type Result, tally } from '#dev/bench/year/tally.ts';
import { openUpstreamMonitor } from '#dev/bench/year/upstream.ts';

// Each poll lists the networks that are down, by their initials.
for (const [title, sampleCount, polls, notifyingPolls] of [
	['reports a dead host once', 1, ['', 'mts', 'mts'], [1]],
	['reports only the loss of storage', 1, ['m', 'mt', '', 's'], [3]],
	['reports again when another network changes', 1, ['s', 'ms'], [0, 1]],
	['waits until all samples agree', 3, ['s', 's', '', 's', 's', 's', 's'], [5]],
	['waits while another network flaps', 2, ['s', 'ms', 's', 's'], [3]],
] as const) {
	test(`the model of masakari-monitors ${title}`, () => {
		const shouldNotify = openUpstreamMonitor(sampleCount);
		const notified = polls.flatMap((down, i) =>
			shouldNotify([...'mts'].map((network) => !down.includes(network))) ? [i] : [],
		);
		assert.deepEqual(notified, notifyingPolls);
	});
}

/** An outage of n01 that begins at 30 s. */
const resultOf = (outage: Partial<Outage>, outcome: Partial<Outcome>, weight = 1): Result => ({
	sample: {
		weight,
		startsAt: 20,
		outages: [{ node: 'n01', cause: 'death', after: 10, seconds: Infinity, ...outage }],
	},
	outcome: {
		notifications: [],
		restarted: new Set(),
		pages: 0,
		pagedHosts: new Set(),
		downtime: {
			downSeconds: 0,
			twiceSeconds: 0,
			twoWritersSeconds: 0,
			leftToOperator: 0,
			repairedAt: null,
		},
		...outcome,
	},
});
const reportedAt = (at: number, host = 'n01') => ({ notifications: [{ host, at }] });

test('an evacuation is needless if the link was back within 2 min, or its switch within 10', () => {
	const { needless, needlessRestarts, behindDeadSwitch } = tally([
		resultOf({ cause: 'blip', seconds: 20 }, { restarted: new Set(['n01']) }, 0.5),
		resultOf({ cause: 'blip', seconds: 20 }, {}),
		resultOf({ cause: 'link', seconds: 119 }, reportedAt(80), 2),
		resultOf({ cause: 'link', seconds: 121 }, reportedAt(80)),
		resultOf({ cause: 'switch', seconds: 599 }, reportedAt(80), 3),
		resultOf({ cause: 'switch' }, reportedAt(80), 5),
		resultOf({ cause: 'switch', node: 'c1' }, reportedAt(80, 'n07'), 4),
	]);
	assert.deepEqual(needless, { blip: 0.5, link: 2, switch: 7 });
	assert.equal(needlessRestarts, 0.5);
	assert.equal(behindDeadSwitch, 5);
});

test('dead hosts, their delays and the pages count with the weight of their sample', () => {
	const { needless: _, ...figures } = tally([
		resultOf({}, reportedAt(330)),
		resultOf({}, reportedAt(50), 3),
		resultOf({}, reportedAt(90)),
		resultOf({}, { ...reportedAt(931), pages: 3 }, 2),
		resultOf({ seconds: 200 }, {}),
	]);
	assert.deepEqual(figures, {
		behindDeadSwitch: 0,
		dead: 8,
		waitedForOperator: 2,
		waitedAlone: 2,
		waitedWithoutPage: 2,
		rebootedUnreported: 1,
		seconds: { median: 20, worst: 300 },
		pages: 6,
		downMinutes: 0,
		twiceMinutes: 0,
		twoWritersMinutes: 0,
		needlessRestarts: 0,
		leftToOperator: 0,
	});
});

test('downtime counts with the weight of its sample, and apart from VMs that run twice', () => {
	const downtime = { downSeconds: 600, twiceSeconds: 60, twoWritersSeconds: 30, leftToOperator: 2 };
	const { downMinutes, twiceMinutes, twoWritersMinutes, leftToOperator } = tally([
		resultOf({}, { downtime: { ...downtime, repairedAt: 900 } }, 3),
		resultOf({}, { downtime: { ...downtime, repairedAt: 900 } }, 0.5),
	]);
	assert.deepEqual(
		[downMinutes, twiceMinutes, twoWritersMinutes, leftToOperator],
		[35, 3.5, 1.75, 7],
	);
});

/** Parses entries of the form `at:down/twice`. */
const historyOf = (text: string) =>
	text.split(' ').map((entry) => {
		const [at = 0, down = 0, twice = 0] = entry.split(/[:/]/).map(Number);
		return { at, down, twice, twoWriters: 0 };
	});

// The result: seconds down, seconds run twice, VMs left to the operator, and the time of the repair.
for (const [title, history, expected] of [
	['is summed over the VMs', '10:2/0 110:1/0 160:0/0', [250, 0, 0, null]],
	['ends 15 min after the first VM went down', '10:1/0 20:2/0', [1790, 0, 2, 910]],
	['goes on if the operator came too early', '0:1/0 10:0/0 1000:1/0', [910, 0, 1, 1900]],
	['leaves out a VM that runs twice', '0:1/0 300:0/0 400:0/1', [300, 500, 0, 900]],
	['calls the operator for a VM that runs twice', '0:0/0 400:0/1', [0, 900, 0, 1300]],
	['grows until now while nobody has responded', '4900:1/0', [100, 0, 0, null]],
] as const) {
	test(`downtime ${title}`, () => {
		const downtime = measureDowntime(historyOf(history), 5000);
		const { downSeconds, twiceSeconds, leftToOperator, repairedAt } = downtime;
		assert.deepEqual([downSeconds, twiceSeconds, leftToOperator, repairedAt], expected);
	});
}

// The old copy is cut off from Ceph at 0 s.
for (const [title, newCopyAt, backAt, expected] of [
	['is back before the new copy starts', 100, 90, false],
	['is back before its lock can be broken', 10, 25, false],
	['is back after the new copy has broken its lock', 100, 110, true],
	['is back after its entry in the blocklist has expired', 100, 3800, false],
] as const) {
	test(`an old copy that ${title} ${expected ? 'cannot write' : 'is a second writer'}`, () => {
		assert.equal(isLockedOut({ from: 0, to: backAt }, newCopyAt), expected);
	});
}

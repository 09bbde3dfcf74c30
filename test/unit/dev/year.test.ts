/** The pure parts of `npm run bench -- year`: the model of masakari-monitors, the downtime, and the tally. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { idealPageTimes, measureDowntime } from '#dev/bench/year/downtime.ts';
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
			repair: null,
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
		leftWithoutPage: 0,
	});
});

test('downtime counts with the weight of its sample, and apart from VMs that run twice', () => {
	const downtime = { downSeconds: 600, twiceSeconds: 60, twoWritersSeconds: 30, leftToOperator: 2 };
	const { downMinutes, twiceMinutes, twoWritersMinutes, leftToOperator, leftWithoutPage } = tally([
		resultOf({}, { downtime: { ...downtime, repair: { at: 900, wasPaged: true } } }, 3),
		resultOf({}, { downtime: { ...downtime, repair: { at: 3600, wasPaged: false } } }, 0.5),
	]);
	assert.deepEqual(
		[downMinutes, twiceMinutes, twoWritersMinutes, leftToOperator, leftWithoutPage],
		[35, 3.5, 1.75, 7, 1],
	);
});

/** Parses entries of the form `at:down/twice`. */
const historyOf = (text: string) =>
	text.split(' ').map((entry) => {
		const [at = 0, down = 0, twice = 0] = entry.split(/[:/]/).map(Number);
		return { at, down, twice, twoWriters: 0 };
	});

// The result: seconds down, seconds run twice, VMs left to the operator, and the time of the repair.
for (const [title, history, pageTimes, expected] of [
	['is summed over the VMs', '10:2/0 110:1/0 160:0/0', [20], [250, 0, 0, undefined]],
	['ends 15 min after the first page', '10:2/0 2000:3/0', [60, 90], [1900, 0, 2, 960]],
	['ends after an hour without a page', '10:1/0 20:2/0', [], [7190, 0, 2, 3610]],
	['goes on if the operator came too early', '1000:1/0', [0, 1100], [1000, 0, 1, 2000]],
	['leaves out a VM that runs twice', '0:1/0 300:0/0 400:0/1', [450], [300, 950, 0, 1350]],
	['grows until now while nobody has responded', '4900:1/0', [4950], [100, 0, 0, undefined]],
] as const) {
	test(`downtime ${title}`, () => {
		const downtime = measureDowntime(historyOf(history), pageTimes, 5000);
		const { downSeconds, twiceSeconds, leftToOperator, repair } = downtime;
		assert.deepEqual([downSeconds, twiceSeconds, leftToOperator, repair?.at], expected);
	});
}

test('the monitoring beside masakari-monitors pages whenever more VMs are down or run twice', () => {
	const history = historyOf('0:0/0 10:1/0 20:2/0 30:1/0 40:0/0 50:0/1');
	assert.deepEqual(idealPageTimes(history), [10, 20, 50]);
});

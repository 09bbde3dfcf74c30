/** Which differences between two plays the comparison calls worse, and what the trace of the alerts shows. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { traceDiff, traceOf } from '#test/simulated/search/alert-trace.ts';
import { differencesOf } from '#test/simulated/search/compare/differences.ts';
import type { Impact, VmSeconds } from '#test/simulated/search/compare/impact.ts';
import type { Harm } from '#test/simulated/search/oracles/verdicts.ts';

interface Play {
	readonly times?: Impact['times'];
	readonly seconds?: Partial<VmSeconds>;
	readonly harms?: readonly Harm[];
}

const resultOf = ({ times = {}, seconds, harms = [] }: Play) => ({
	impact: {
		times,
		vmSeconds: { down: 0, unalerted: 0, 'two-writers': 0, 'old-copy': 0, ...seconds },
	},
	harms,
});

const report = (...times: number[]): Play => ({ times: { 'report n01': times } });
const page = (...times: number[]): Play => ({ times: { 'critical vms-down n01': times } });

const rows: [what: string, base: Play, change: Play, worse: string[], other: string[]][] = [
	['a report that moves by seconds', report(200), report(230), [], []],
	['a later report', report(200), report(500), ['later report'], []],
	['an earlier report', report(500), report(200), [], ['earlier report']],
	["a second outage's later report", report(200, 900), report(200, 1200), ['later report'], []],
	['a new critical event', {}, page(600), ['new critical vms-down'], []],
	['a repeated critical event', page(600), page(600, 630), ['new critical vms-down'], []],
	['a lost critical event', page(600), {}, ['lost critical vms-down'], []],
	['a lost all-clear', { times: { 'info host-back n01': [700] } }, {}, ['lost info host-back'], []],
	['a new all-clear', {}, { times: { 'info host-back n01': [700] } }, [], ['new info host-back']],
	['a new power-off', {}, { times: { 'power-off n01': [170] } }, ['new power-off'], []],
	['a little more downtime', { seconds: { down: 300 } }, { seconds: { down: 400 } }, [], []],
	['much more downtime', { seconds: { down: 300 } }, { seconds: { down: 500 } }, ['more down'], []],
	['less downtime', { seconds: { down: 500 } }, { seconds: { down: 300 } }, [], ['less down']],
	['a new harm', {}, { harms: ['needless/switch'] }, ['new harm needless/switch'], []],
	['a harm of both', { harms: ['needless/switch'] }, { harms: ['needless/switch'] }, [], []],
];

for (const [what, base, change, worse, other] of rows) {
	const verdict = worse.length > 0 ? 'worse' : other.length > 0 ? 'only counted' : 'no difference';
	test(`in a comparison, ${what} is ${verdict}`, () => {
		const differences = differencesOf(resultOf(base), resultOf(change));
		const kindsOf = (wanted: boolean) =>
			differences.flatMap(({ kind, isWorse }) => (isWorse === wanted ? kind : []));
		assert.deepEqual([kindsOf(true), kindsOf(false)], [worse, other]);
	});
}

test('the diff of two traces names each story whose events differ, and each that only one has', () => {
	const event = {
		at: 99.6,
		level: 'critical',
		kind: 'host-waits',
		code: null,
		hosts: ['n2', 'n1'],
	} as const;
	const same = { file: 'stories/same.json', events: [event] };
	const recorded = traceOf([
		same,
		{ file: 'changed.json', events: [event] },
		{ file: 'old.json', events: [] },
	]);
	const current = traceOf([
		same,
		{ file: 'changed.json', events: [{ ...event, level: 'warning', code: 'left-alone' }] },
		{ file: 'new.json', events: [] },
	]);
	assert.deepEqual(traceDiff(recorded, current), [
		'changed',
		'-   100 s critical host-waits n1,n2',
		'+   100 s warning  host-waits [left-alone] n1,n2',
		'old is no longer kept',
		'new is not recorded',
	]);
});

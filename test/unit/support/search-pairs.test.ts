/** Which stories `--pairs` and `--variants` consist of. Nothing is played here. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { allPairs, type Pair, type Probe, storiesOf } from '#test/simulated/search/pairs/pairs.ts';
import { phasesOf } from '#test/simulated/search/pairs/phases.ts';
import { singleFaults } from '#test/simulated/search/pairs/singles.ts';
import type { Moment } from '#test/simulated/search/script.ts';
import { hostsOf, type Story } from '#test/simulated/search/story.ts';
import { maxShiftSeconds, variantsOf } from '#test/simulated/search/variants.ts';
import {
	type HostTrait,
	isPossibleIn,
	verbNames,
	vocabulary,
} from '#test/simulated/search/vocabulary.ts';
import { slow } from '#test/support/suites/slow.ts';

const healthy: readonly HostTrait[] = ['powered', 'running'];
const allHealthy = Object.fromEntries(hostsOf({ hosts: 9 }).map((host) => [host, healthy]));

const moment = (name: string, at: number, traits = healthy): Moment => ({
	name,
	at,
	host: 'n01',
	isAction: false,
	state: null,
	traits: { ...allHealthy, n01: traits },
});
const evacuation = [
	moment('a', 120, ['dead']),
	moment('report n01', 180, ['dead']),
	moment('evacuation-finished n01', 370, ['dead', 'evacuated']),
];
const crashThen = (second: Pair['second'], isElsewhere = false) =>
	storiesOf({ cloud: 'unfenced', first: 'crash', second, isElsewhere }, async () => evacuation);
const anchorsOf = (stories: readonly Story[]) =>
	new Set(stories.map(({ steps }) => steps[1]?.at.join(' +')));

test('each verb is played alone with fencing, and without it if that is possible', () => {
	const verbsWhere = (isWanted: (story: Story) => boolean) => [
		...new Set(singleFaults().flatMap((story) => (isWanted(story) ? story.steps[0]?.do : []))),
	];
	assert.deepEqual(
		verbsWhere(({ setup }) => setup.fencing === 'power-off'),
		verbNames,
	);
	assert.deepEqual(
		verbsWhere(({ setup }) => setup.fencing === 'none'),
		verbNames.filter((verb) => !vocabulary[verb].requires),
	);
});

test(
	'any two verbs that a healthy cloud allows have a story, in both orders and both clouds',
	slow,
	async () => {
		const probe: Probe = async () => [moment('a', 120), moment('end of (a)', 125)];
		const played = new Set<string>();
		for (const pair of allPairs()) {
			for (const { setup, steps } of await storiesOf(pair, probe)) {
				assert.ok(steps.every((step) => isPossibleIn(setup, step.do)));
				played.add(`${setup.fencing} ${steps.map((step) => step.do)}`);
			}
		}
		const verbs = verbNames.filter((verb) => healthy.includes(vocabulary[verb].needs ?? 'running'));
		const wanted = verbs.flatMap((a) =>
			verbs.flatMap((b) => [
				`power-off ${a},${b}`,
				...(vocabulary[a].requires || vocabulary[b].requires ? [] : [`none ${a},${b}`]),
			]),
		);
		assert.deepEqual(played, new Set(wanted));
	},
);

test('a fault has a phase after each moment, and in the middle and at the end of each long wait', () => {
	assert.deepEqual(
		phasesOf(evacuation).map(({ at }) => at.join(' +')),
		[
			...['a +0', 'a +3', 'a +30', 'a +56'],
			...['report n01 +1', 'report n01 +95', 'report n01 +186'],
			...['evacuation-finished n01 +1', 'evacuation-finished n01 +30'],
		],
	);
});

test('a verb meets each phase of a crash, on the same host and on another', async () => {
	for (const [isElsewhere, host] of [
		[false, 'n01'],
		[true, 'n04'],
	] as const) {
		const stories = await crashThen('maintenance', isElsewhere);
		assert.equal(anchorsOf(stories).size, phasesOf(evacuation).length);
		assert.ok(stories.every(({ steps }) => steps[1]?.on[0] === host));
	}
});

test('a verb that needs a state is played only where the first fault has led to it', async () => {
	assert.deepEqual(
		anchorsOf(await crashThen('delete-evacuated-vms')),
		new Set(['evacuation-finished n01 +1', 'evacuation-finished n01 +30']),
	);
	assert.deepEqual(await crashThen('delete-evacuated-vms', true), []);
});

test('the stories of a pair do not depend on those that were made before', async () => {
	const stories = await crashThen('link-down');
	await crashThen('pause');
	assert.deepEqual(await crashThen('link-down'), stories);
	assert.deepEqual(allPairs(), allPairs());
});

test('variants are fixed, differ from each other, and move no step by more than 15 s', async () => {
	const [story = assert.fail()] = await crashThen('nova-away');
	const variants = variantsOf(story);
	assert.deepEqual(variantsOf(story), variants);
	assert.equal(new Set([story, ...variants].map((one) => JSON.stringify(one))).size, 5);
	for (const [i, { at }] of variants.flatMap(({ steps }) => [...steps.entries()]))
		assert.ok(at[1] >= 0 && Math.abs(at[1] - (story.steps[i]?.at[1] ?? NaN)) <= maxShiftSeconds);
});

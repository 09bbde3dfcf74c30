/** How the search tells a new serious harm from an open fault. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { findSameCause, isIntolerable, isSerious } from '#test/simulated/search/causes.ts';
import { readOpenCases } from '#test/simulated/search/kept.ts';
import type { Setup, Story } from '#test/simulated/search/story.ts';
import { featuresFor, type VerbName } from '#test/simulated/search/vocabulary.ts';
import { listFiles } from '#test/support/repository.ts';

const storyOf = (verbs: readonly VerbName[], fencing: Setup['fencing'] = 'power-off'): Story => ({
	seed: 1,
	setup: { hosts: 5, controllers: 3, fencing, features: featuresFor(verbs) },
	steps: verbs.map((verb) => ({ id: verb, do: verb, on: [], at: ['start', 120] })),
});

for (const [harm, expected] of [
	['two-writers/false-proof', true],
	['two-writers/no-page', true],
	['needless/switch', true],
	['silent-outage/host-runs', true],
	['needless/hourly-limit', false],
	['not-recovered/never-reported', false],
	['false-event/host-back', false],
] as const) {
	test(`the harm ${harm} is ${expected ? '' : 'not '}serious`, () =>
		assert.equal(isSerious(harm), expected));
}

test('an open fault covers other hosts and times, but no other harm or verb', () => {
	const step = { id: 'a', do: 'crash', on: ['n01'], at: ['start', 120] } as const;
	const setup = { hosts: 5, controllers: 3, fencing: 'none', features: [] } as const;
	const known = { harm: 'needless/switch', story: { seed: 1, setup, steps: [step] } } as const;
	const causeWith = (steps: Story['steps']) =>
		findSameCause({ ...known, story: { seed: 2, setup, steps } }, [known]);
	assert.equal(causeWith([{ ...step, on: ['n03'], at: ['start', 300] }]), known);
	assert.equal(causeWith([step, { ...step, do: 'panic' }]), undefined);
	assert.equal(findSameCause({ ...known, harm: 'needless/healthy-host' }, [known]), undefined);
});

test('an open fault covers sibling verbs only as far as it names them', () => {
	const [harm, story] = ['needless/switch', storyOf(['crash', 'pause'])] as const;
	const verbs = [['crash', 'panic'], ['pause']] as const;
	const known = { harm, story, verbs, fencing: 'power-off' } as const;
	const covers = (other: Story) => findSameCause({ harm, story: other }, [known]) === known;
	assert.equal(covers(storyOf(['pause', 'panic'])), true);
	assert.equal(covers(storyOf(['crash', 'panic'])), false);
	assert.equal(covers(storyOf(['crash'])), false);
	assert.equal(covers(storyOf(['crash', 'pause'], 'none')), false);
});

test('an open fault with a text covers only its own verbs with that text', () => {
	const { story, harm } = readOpenCases()[0] ?? assert.fail();
	const known = { harm, story, text: 'no probe' };
	assert.equal(findSameCause({ harm, story, text: 'Cause: no probe.' }, [known]), known);
	assert.equal(findSameCause({ harm, story, text: 'Cause: no leader.' }, [known]), undefined);
	const other = { ...story, steps: story.steps.slice(1) };
	assert.equal(findSameCause({ harm, story: other, text: 'Cause: no probe.' }, [known]), undefined);
});

for (const [harm, verbs, expected] of [
	['false-event/host-back', ['crash'], true],
	['false-event/host-back', ['crash', 'pause'], false],
	['not-recovered/never-reported', ['crash', 'pause'], false],
	['throws/cycle', ['crash', 'pause'], true],
	['two-writers/no-page', ['crash', 'pause'], true],
	['needless/revived', ['crash', 'pause'], true],
	['silent-outage/host-runs', ['crash', 'pause'], true],
	['false-vms/all-clear', ['crash', 'pause'], true],
] as const) {
	test(`${harm} after [${verbs}] ${expected ? 'fails the gate' : 'may stay open'}`, () =>
		assert.equal(isIntolerable({ harm, story: storyOf(verbs) }), expected));
}

test('no open fault does a harm that fails the gate', () => {
	for (const { name, story, harm, furtherHarms = [] } of readOpenCases())
		assert.ok(![harm, ...furtherHarms].some((one) => isIntolerable({ harm: one, story })), name);
});

test('each story in open-faults/ is on the list of open faults', () => {
	assert.deepEqual(
		listFiles('test/simulated/search')
			.filter((file) => file.includes('/open-faults/'))
			.sort(),
		readOpenCases()
			.map(({ file }) => file)
			.sort(),
	);
});

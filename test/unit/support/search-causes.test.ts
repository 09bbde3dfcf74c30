/** How the search tells a new serious harm from an open fault. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { findSameCause, isSerious } from '#test/simulated/search/causes.ts';
import { readOpenCases } from '#test/simulated/search/kept.ts';
import type { Story } from '#test/simulated/search/story.ts';
import { listFiles } from '#test/support/repository.ts';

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

/** On the simulator: a page needs a person, and an end of protection has its event. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { play } from '#test/simulated/search/play.ts';
import type { Setup, Step } from '#test/simulated/search/story.ts';

type Fault = Omit<Step, 'id' | 'at'>;

/** Returns the lines of the events, each with its level, kind, code and text. */
async function eventsOf(setup: Partial<Setup>, fault: Fault): Promise<string[]> {
	const { log, violations } = await play({
		seed: 1,
		setup: { hosts: 5, controllers: 3, fencing: 'power-off', features: [], ...setup },
		steps: [
			{ id: 'a', at: ['start', 120], ...fault },
			// This only keeps the story going.
			{ id: 'b', do: 'power-on', on: ['n03'], at: ['end of (a)', 400] },
		],
	});
	assert.deepEqual(violations, []);
	return log.flatMap((line) => /^[ \d.]+((?:critical|warning|info) .*)/.exec(line)?.[1] ?? []);
}

const on = ['n01'];
const rows: readonly (readonly [
	string,
	Partial<Setup>,
	Fault,
	pages: readonly string[],
	RegExp,
])[] = [
	[
		'a host that is off again before any VM moves pages nobody',
		{ features: ['fast-boot', 'resumes-vms'] },
		{ do: 'power-loss', on, until: ['a', 40] },
		[],
		/^info host-recovered .* ran again/m,
	],
	[
		'a host that boots while a VM moves pages, and once more when its disks can be checked',
		{ features: ['fast-boot', 'slow-evacuations'] },
		{ do: 'power-loss', on, until: ['report n01', 140] },
		['vms-run-twice', 'vms-run-twice'],
		/twice/,
	],
	[
		'a blocked host that has booted needs only return',
		{ features: ['block', 'no-wait'] },
		{ do: 'power-loss-with-bmc', on, until: ['a', 500] },
		[],
		/^info host-back .* hostmonitor return n01$/m,
	],
	[
		'a blocked host that is back with old copies is powered off, and pages nobody',
		{ features: ['block', 'no-wait'] },
		{ do: 'switch-down-with-bmcs', on, until: ['a', 500] },
		[],
		/^warning .* powered/m,
	],
	[
		'a lost storage link pages once, with both remedies',
		{ fencing: 'none' },
		{ do: 'link-down', on, networks: ['storage'], until: ['a', 900] },
		['needs-power-off'],
		/repair that link at once, power it off/,
	],
	[
		'a Nova that stays away has a warning and an all-clear',
		{},
		{ do: 'nova-away', on: [], until: ['a', 600] },
		[],
		/^warning controller-fails .nova-unreadable.*\ninfo controller-back .*$/,
	],
	['a restart of Nova has no event', {}, { do: 'nova-away', on: [], until: ['a', 180] }, [], /^$/],
];
for (const [title, setup, fault, pages, pattern] of rows) {
	test(title, async () => {
		const events = await eventsOf(setup, fault);
		const codes = events.flatMap((line) => /^critical \S+ \[(.*?)\]/.exec(line)?.[1] ?? []);
		assert.deepEqual(codes, pages);
		assert.match(events.join('\n'), pattern);
	});
}

test('the page about a lost quorum names the nodes that do not answer', async () => {
	const [page = ''] = await eventsOf(
		{ features: ['converged'] },
		{ do: 'power-loss', on: ['n01', 'n02'], until: ['a', 100] },
	);
	assert.match(page, /hub-unreadable.* No answer from n01, n02\./);
});

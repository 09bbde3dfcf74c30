/** Reduces a story with a violation to the simplest one that still has it. */

import type { Harm } from './oracles/verdicts.ts';
import { type Played, play } from './play.ts';
import type { Moment } from './script.ts';
import { controllersOf, hostsOf, type Step, type Story, type When } from './story.ts';
import { verbsFor, vocabulary } from './vocabulary.ts';

const minHosts = 5;

/** Removes a step. What was timed by it keeps its time, and with `pinsAll`, so does all the rest. */
function withoutStep(
	story: Story,
	gone: Step,
	moments: readonly Moment[],
	pinsAll: boolean,
): Story {
	const kept = story.steps.filter((step) => step !== gone);
	const mustPin = (name: string) =>
		pinsAll
			? !kept.some(({ id }) => id === name)
			: name.split(' #')[0] === gone.id || name.startsWith(`end of (${gone.id})`);
	const retimed = ([name, seconds]: When): When =>
		mustPin(name)
			? ['start', Math.round((moments.find((moment) => moment.name === name)?.at ?? 0) + seconds)]
			: [name, seconds];
	const steps = kept.map((step) => ({
		...step,
		at: retimed(step.at),
		...(step.until && { until: retimed(step.until) }),
	}));
	return { ...story, steps };
}

function* simplerSteps(step: Step): Generator<Step> {
	const { repeats, rolls: _, ...single } = step;
	const { until, ...unended } = single;
	const { on, at } = step;
	if (repeats) yield single;
	else if (until && step.do !== 'maintenance-that-expires') yield unended;
	if (repeats && repeats[0] > 2)
		yield { ...step, repeats: [Math.ceil(repeats[0] / 2), repeats[1]] };
	if (on.length > 1)
		for (const fewer of [on.slice(0, 1), on.slice(0, -1), on.slice(1)])
			yield { ...step, on: fewer };
	if (at[1] > 600) yield { ...step, at: [at[0], 120] };
}

/** Returns the stories to try, the boldest first. `moments` are those of this story's play. */
function* simplerStories(story: Story, moments: readonly Moment[]): Generator<Story> {
	const { setup, steps } = story;
	for (const gone of steps.toReversed())
		for (const pinsAll of [false, true]) yield withoutStep(story, gone, moments, pinsAll);
	for (const [i, step] of steps.entries())
		for (const simpler of simplerSteps(step)) yield { ...story, steps: steps.with(i, simpler) };
	for (const i of setup.features.keys())
		yield { ...story, setup: { ...setup, features: setup.features.toSpliced(i, 1) } };
	const { waitSeconds, ...untold } = setup;
	if (waitSeconds !== undefined) yield { ...story, setup: untold };
	if (setup.controllers > 3) yield { ...story, setup: { ...setup, controllers: 3 } };
	const hosts = Math.max(
		minHosts,
		...steps.flatMap(({ on }) => on.map((name) => hostsOf(setup).indexOf(name) + 1)),
	);
	if (hosts < setup.hosts) yield { ...story, setup: { ...setup, hosts } };
}

function isPlayable({ setup, steps }: Story): boolean {
	if (setup.features.includes('block-after') && !setup.features.includes('block')) return false;
	if (setup.features.includes('recover-after') && setup.fencing !== 'power-off') return false;
	const verbs = verbsFor(setup);
	return steps.every((step) => {
		const machines = vocabulary[step.do].on === 'host' ? hostsOf(setup) : controllersOf(setup);
		return verbs.includes(step.do) && step.on.every((name) => machines.includes(name));
	});
}

/** Describes a change, so that it is not tried again on the simpler story. That saves most plays. */
function changeOf(before: Story, after: Story): string {
	const partsOf = ({ setup: { features, ...cloud }, steps }: Story) =>
		[...Object.entries(cloud), ...features, ...steps].map((part) => JSON.stringify(part));
	const [old, next] = [partsOf(before), partsOf(after)];
	// A removal is tried again once another step is gone.
	const removal = after.steps.length < before.steps.length ? after.steps.length : '';
	return `${removal} ${old.filter((part) => !next.includes(part))} ${next.filter((part) => !old.includes(part))}`;
}

export async function shrink(story: Story, harm: Harm): Promise<Story> {
	const tried = new Set<string>();
	const firstSimpler = async (current: Story, { moments }: Played) => {
		for (const candidate of simplerStories(current, moments)) {
			const change = changeOf(current, candidate);
			if (!isPlayable(candidate) || tried.has(change)) continue;
			tried.add(change);
			const played = await play(candidate, { stopAt: harm });
			if (played.violations.some((violation) => violation.harm === harm))
				return { story: candidate, played };
		}
		return null;
	};
	let best = { story, played: await play(story, { stopAt: harm }) };
	for (
		let next: typeof best | null = best;
		next;
		next = await firstSimpler(next.story, next.played)
	)
		best = next;
	return best.story;
}

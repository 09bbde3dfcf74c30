/**
 * The guided part of the search. A story that shows a new sequence of moments is kept, and most later
 * stories are mutations of kept ones.
 */

import { randomFor } from '../../scripts/lib/simulator/random.ts';
import { Generator, maxSteps } from './generator.ts';
import type { Moment } from './script.ts';
import type { Story } from './story.ts';
import type { Outcome } from './workers.ts';

/** The share of stories that start from nothing, and the longest that is mutated, in seconds. */
const [newStoryShare, maxParentSeconds] = [0.15, 3600];
/** A story is drawn without knowing the outcomes of this many before it, which are played meanwhile. */
const storiesInFlight = 32;
/** A sequence has this many moments of one host. */
const sequenceLength = 3;

/** Returns the sequences of a play, without the names of its hosts and without its times. */
function sequencesOf({ setup, steps }: Story, moments: readonly Moment[]): string[] {
	const verbOf = (name: string) =>
		steps.find(({ id }) => name === id || name.endsWith(`(${id})`))?.do;
	const kindOf = ({ name }: Moment) => {
		const [base = ''] = name.split(' #');
		return `${verbOf(base) ?? ''} ${base.length > 1 ? base.split(' ')[0] : ''}`;
	};
	// Only a sequence that ends in an action of the product says something about the product.
	return moments.flatMap(({ host, isAction }, i) => {
		if (!isAction) return [];
		const before = moments.slice(0, i + 1).filter((moment) => (moment.host ?? host) === host);
		return `${setup.fencing}: ${before.slice(-sequenceLength).map(kindOf)}`;
	});
}

interface Parent extends Outcome {
	children: number;
}

/** The stories depend only on the seed, and not on the number of cores. */
export async function* explore(
	seed: number,
	count: number,
	play: (story: Story) => Promise<Outcome>,
): AsyncGenerator<Outcome> {
	const random = randomFor(seed, 'search');
	const generator = new Generator(random);
	const kept: Parent[] = [];
	const seen = new Set<string>();
	const draw = (): Story => {
		// Of two stories, the one that was mutated less is taken.
		const [a, b] = random.chance(newStoryShare) ? [] : [random.pick(kept), random.pick(kept)];
		if (!a || !b) return generator.open();
		const parent = a.children <= b.children ? a : b;
		parent.children++;
		return generator.mutate(parent.story, parent.played.moments);
	};
	const playing = Array.from({ length: Math.min(count, storiesInFlight) }, () => play(draw()));
	for (let drawn = playing.length, next = playing.shift(); next; next = playing.shift()) {
		const outcome = await next;
		const { story, played } = outcome;
		const before = seen.size;
		for (const sequence of sequencesOf(story, played.moments)) seen.add(sequence);
		// A violation would hide the next one, and a story of hours would make its mutations slow.
		const canGrow =
			played.violations.length === 0 &&
			played.seconds < maxParentSeconds &&
			story.steps.length < maxSteps - 1;
		if (canGrow && seen.size > before) kept.push({ ...outcome, children: 0 });
		if (drawn++ < count) playing.push(play(draw()));
		yield outcome;
	}
}

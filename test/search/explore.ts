/**
 * One batch of the search. A story that shows a new sequence of moments is kept, and most later
 * stories are mutations of kept ones. A batch depends only on its seed, so any core can play it.
 */

import { randomFor } from '../../scripts/lib/simulator/random.ts';
import { Generator, maxSteps } from './generator.ts';
import { type Played, play } from './play.ts';
import type { Moment } from './script.ts';
import type { Story } from './story.ts';

/** The share of stories that start from nothing, and the longest that is mutated, in seconds. */
const [newStoryShare, maxParentSeconds] = [0.15, 3600];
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

export async function* explore(
	seed: number,
	batch: number,
	count: number,
): AsyncGenerator<{ story: Story; played: Played }> {
	const random = randomFor(seed, `batch ${batch}`);
	const generator = new Generator(random);
	const kept: { readonly story: Story; readonly moments: readonly Moment[] }[] = [];
	const seen = new Set<string>();
	for (let i = 0; i < count; i++) {
		// The stories that were kept last are the deepest.
		const parent = random.chance(newStoryShare)
			? undefined
			: kept[Math.floor(random.random() ** 0.5 * kept.length)];
		const story = parent ? generator.mutate(parent.story, parent.moments) : generator.open();
		const played = await play(story);
		yield { story, played };
		const { violations, moments, seconds } = played;
		const before = seen.size;
		for (const sequence of sequencesOf(story, moments)) seen.add(sequence);
		// A violation would hide the next one, and a story of hours would make its mutations slow.
		const canGrow =
			violations.length === 0 && seconds < maxParentSeconds && story.steps.length < maxSteps - 1;
		if (canGrow && seen.size > before) kept.push({ story, moments });
	}
}

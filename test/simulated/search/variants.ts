/** Varies a kept story a little. A fix that holds only for its seed and its very seconds is too narrow. */

import { type Random, randomFor } from '#cli/simulator/random.ts';
import type { Step, Story, When } from './story.ts';

export const maxShiftSeconds = 15;

/** A race may need the story's own seed, so two variants keep it. */
const changes = [['seed'], ['times'], ['times'], ['seed', 'times']];

function moved(step: Step, random: Random): Step {
	const shift = ([moment, seconds]: When, min: number): When => {
		const earliest = Math.max(min, seconds - maxShiftSeconds);
		return [moment, Math.floor(random.between(Math.ceil(earliest), seconds + maxShiftSeconds))];
	};
	const { at, until, repeats } = step;
	// A fault that recurs must end before it comes again.
	return { ...step, at: shift(at, 0), ...(until && !repeats && { until: shift(until, 1) }) };
}

/** The variants depend only on the story. */
export function variantsOf({ seed, setup, steps }: Story): Story[] {
	const random = randomFor(seed, `variants of ${steps.map((step) => step.do)}`);
	return changes.map((change) => ({
		seed: change.includes('seed') ? Math.floor(random.between(1, 1e6)) : seed,
		setup,
		steps: change.includes('times') ? steps.map((step) => moved(step, random)) : steps,
	}));
}

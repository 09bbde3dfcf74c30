/**
 * The pairs of faults. A pair is meaningful if both of its steps can be taken: the first in a healthy
 * cloud, and the second in some phase of the first. Each such pair is played, but only with some of
 * its timings. These rotate, so that a verb meets other forms and phases with each partner.
 */

import { randomFor } from '#cli/simulator/random.ts';
import type { Moment } from '../script.ts';
import type { Story } from '../story.ts';
import { type VerbName, verbNames, vocabulary } from '../vocabulary.ts';
import { type Phase, phasesOf } from './phases.ts';
import {
	type CloudName,
	clouds,
	type Form,
	formsOf,
	isHostFailure,
	machinesOf,
	setupFor,
	stepOf,
	storyOf,
	verbsIn,
} from './singles.ts';

export interface Pair {
	readonly cloud: CloudName;
	readonly first: VerbName;
	readonly second: VerbName;
	/** The second step hits other machines than the first. */
	readonly isElsewhere: boolean;
}

/** Plays a single fault, and returns its moments. */
export type Probe = (story: Story) => Promise<readonly Moment[]>;

/** Most can go wrong while a host's failure is handled. */
function timingCountOf({ first, second }: Pair): number {
	if (isHostFailure(first)) return isHostFailure(second) ? 4 : 3;
	return isHostFailure(second) ? 2 : 1;
}

/** Every verb meets every phase of this fault, in addition. */
const lastingCrash: Form = { do: 'crash', size: 1, duration: Infinity };

const canComeFirst = (verb: VerbName) =>
	[undefined, 'powered', 'running'].includes(vocabulary[verb].needs);

const hitSameKind = (a: VerbName, b: VerbName) =>
	vocabulary[a].on === vocabulary[b].on && vocabulary[a].on !== 'cloud';

/** A fixed number from 0 to 1. */
export const lotOf = (pair: Pair, purpose: string): number =>
	randomFor(1, `${purpose} ${Object.values(pair)}`).random();

/**
 * Returns the pairs that may be meaningful: only a play shows whether the first step leads to the state
 * that the second needs. They are shuffled, those with more timings to the front, so the first N are a sample.
 */
export function allPairs(): Pair[] {
	const pairs = clouds.flatMap((cloud) =>
		verbsIn(cloud)
			.filter(canComeFirst)
			.flatMap((first) =>
				verbsIn(cloud).flatMap((second) =>
					(hitSameKind(first, second) ? [false, true] : [false]).map(
						(isElsewhere): Pair => ({ cloud, first, second, isElsewhere }),
					),
				),
			),
	);
	return pairs
		.map((pair) => ({ pair, rank: lotOf(pair, 'rank') / timingCountOf(pair) ** 2 }))
		.sort((a, b) => a.rank - b.rank)
		.map(({ pair }) => pair);
}

function canFollow({ first, second, isElsewhere }: Pair, form: Form, phase: Phase): boolean {
	const { on, needs, lasts } = vocabulary[second];
	// A fault cannot begin while it lasts.
	if (first === second && lasts && !isElsewhere && !phase.isAfterEnd) return false;
	const [host = ''] = machinesOf(form, isElsewhere);
	const traits = phase.traits[host] ?? [];
	// The cloud begins without a host that is added, so the first step cannot have hit it.
	if (second === 'add-host' && on === vocabulary[first].on) return isElsewhere;
	if (on === 'host' && traits.includes('absent')) return false;
	return needs === undefined || traits.includes(needs);
}

/**
 * Returns the position in a list for each turn. The multiples of an irrational number spread evenly,
 * and those of different roots do not fall into step.
 */
const rotation = (root: number) => (turn: number, length: number) =>
	Math.floor(((turn * Math.sqrt(root)) % 1) * length);
const [firstFormAt, secondFormAt, phaseAt] = [rotation(2), rotation(3), rotation(13)];

function storyWith(pair: Pair, firstForm: Form, secondForm: Form, { at }: Phase): Story {
	const { seed, steps } = storyOf(pair.cloud, firstForm);
	const second = stepOf(secondForm, { id: 'b', on: machinesOf(secondForm, pair.isElsewhere), at });
	return {
		seed,
		setup: setupFor(pair.cloud, [pair.first, pair.second]),
		steps: [...steps, second],
	};
}

/** Returns the stories of a pair, and none if it is not meaningful. */
export async function storiesOf(pair: Pair, probe: Probe): Promise<Story[]> {
	const { cloud, first, second, isElsewhere } = pair;
	const [firstForms, secondForms, count] = [formsOf(first), formsOf(second), timingCountOf(pair)];
	const firstTurn = count * (verbNames.indexOf(first) + verbNames.indexOf(second));
	const offset = (isElsewhere ? 1000 : 0) + 2000 * clouds.indexOf(cloud);
	const storiesAt = async (firstForm: Form, turnOf: (phaseIndex: number) => number) =>
		phasesOf(await probe(storyOf(cloud, firstForm))).flatMap((phase, i) => {
			const form = secondForms[secondFormAt(turnOf(i), secondForms.length)];
			return form && canFollow(pair, form, phase) ? [storyWith(pair, firstForm, form, phase)] : [];
		});
	const stories = first === 'crash' ? await storiesAt(lastingCrash, (i) => firstTurn + i) : [];
	for (let turn = offset + firstTurn; turn < offset + firstTurn + count; turn++) {
		const start = firstFormAt(turn, firstForms.length);
		// If this form does not lead to the state that the second step needs, the next may.
		for (const form of [...firstForms.slice(start), ...firstForms.slice(0, start)]) {
			const possible = await storiesAt(form, () => turn);
			const story = possible[phaseAt(turn, possible.length)];
			if (!story) continue;
			stories.push(story);
			break;
		}
	}
	return [...new Map(stories.map((story) => [JSON.stringify(story), story])).values()];
}

/**
 * Tells violations apart by their likely cause, so that each is shrunk and printed once. A shrunk story
 * has only what its harm needs, so it explains any story that has all of that, and the same harm.
 */

import type { Harm } from './oracles/verdicts.ts';
import type { Story } from './story.ts';
import { vocabulary } from './vocabulary.ts';

export interface Case {
	readonly story: Story;
	readonly harm: Harm;
}

/** These only change when things happen. */
const timingFeatures = ['fast-boot', 'no-wait', 'slow-evacuations'];

/** Verbs that differ little count as one. */
const ingredientsOf = ({ setup, steps }: Story): string[] => [
	...setup.features.filter((feature) => !timingFeatures.includes(feature)),
	...steps.flatMap((step) => vocabulary[step.do].countsAs ?? [step.do]),
];

export function explains(shrunk: Case, other: Case): boolean {
	const present = ingredientsOf(other.story);
	return (
		shrunk.harm === other.harm && ingredientsOf(shrunk.story).every((one) => present.includes(one))
	);
}

/**
 * Tells violations apart by their likely cause. A shrunk story has only what its harm needs, so it
 * explains any other that needs all of that for the same harm.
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

const featuresOf = ({ setup }: Story) =>
	setup.features.filter((feature) => !timingFeatures.includes(feature));

/** Verbs that differ little count as one. */
const ingredientsOf = (story: Story): string[] => [
	...featuresOf(story),
	...story.steps.flatMap((step) => vocabulary[step.do].countsAs ?? [step.do]),
];

/** Shrunk stories of one kind differ only in their times and hosts. */
export const kindOf = ({ harm, story }: Case): string =>
	`${harm} ${featuresOf(story)} ${story.steps.map((step) => step.do).sort()}`;

export function explains(shrunk: Case, other: Case): boolean {
	const present = ingredientsOf(other.story);
	return (
		shrunk.harm === other.harm && ingredientsOf(shrunk.story).every((one) => present.includes(one))
	);
}

/** Tells violations apart by their likely cause. A shrunk story has only what its harm needs. */

import type { Harm } from './oracles/verdicts.ts';
import type { Story } from './story.ts';

export interface Case {
	readonly story: Story;
	readonly harm: Harm;
}

/** These only change when things happen. */
const timingFeatures = ['fast-boot', 'no-wait', 'slow-evacuations'];

const featuresOf = ({ setup }: Story) =>
	setup.features.filter((feature) => !timingFeatures.includes(feature));

/** Shrunk stories of one kind differ only in their times and hosts. */
export const kindOf = ({ harm, story }: Case): string =>
	`${harm} ${featuresOf(story)} ${story.steps.map((step) => step.do).sort()}`;

/** Tells violations apart by their likely cause. A shrunk story has only what its harm needs. */

import type { Harm, Oracle } from './oracles/verdicts.ts';
import type { Story } from './story.ts';

export interface Case {
	readonly story: Story;
	readonly harm: Harm;
}

/** These only change when things happen. */
const timingFeatures = ['fast-boot', 'no-wait', 'slow-evacuations'];

const featuresOf = ({ setup }: Story) =>
	setup.features.filter((feature) => !timingFeatures.includes(feature)).sort();

/** Shrunk stories of one kind differ only in their times and hosts. */
export const kindOf = ({ harm, story }: Case): string =>
	`${harm} ${featuresOf(story)} ${story.steps.map((step) => step.do).sort()}`;

/**
 * Two writers despite a proof, a host that is fenced or reported when it must not be, and VMs that are
 * down without an alarm. An error in the product can cause any of these.
 */
const seriousOracles: readonly Oracle[] = ['two-writers', 'needless', 'silent-outage', 'throws'];

/** These break a rule, but hit a host that has failed. */
const needlessOnFailedHost: readonly Harm[] = ['needless/hourly-limit', 'needless/dump-lost'];

export const isSerious = (harm: Harm): boolean =>
	seriousOracles.some((oracle) => harm.startsWith(`${oracle}/`)) &&
	!needlessOnFailedHost.includes(harm);

/** Returns the known case that has the same cause as this shrunk story, if any. */
export const findSameCause = <Known extends Case>(
	found: Case,
	known: readonly Known[],
): Known | undefined => known.find((other) => kindOf(other) === kindOf(found));

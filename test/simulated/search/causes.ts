/** Tells violations apart by their likely cause. A shrunk story has only what its harm needs. */

import type { Signature } from './open-faults.ts';
import type { Harm, Oracle } from './oracles/verdicts.ts';
import type { Story } from './story.ts';
import { featuresFor, type VerbName } from './vocabulary.ts';

export interface Case {
	readonly story: Story;
	readonly harm: Harm;
	readonly text?: string;
}

export type KnownCase = Case & Signature;

/** These only change when things happen. */
const timingFeatures = ['fast-boot', 'slow-boot', 'no-wait', 'slow-evacuations'];

const verbsOf = ({ steps }: Story) => steps.map((step) => step.do);

/** Leaves out the features that follow from the story's verbs. */
function featuresOf(story: Story): string {
	const implied = [...timingFeatures, ...featuresFor(verbsOf(story))];
	return story.setup.features
		.filter((feature) => !implied.includes(feature))
		.sort()
		.join();
}

/** Shrunk stories of one kind differ only in their times and hosts. */
export const kindOf = ({ harm, story }: Case): string =>
	`${harm} ${featuresOf(story)} ${verbsOf(story).sort()}`;

/**
 * Two writers despite a proof, a host that is fenced or reported when it must not be, and VMs that are
 * down without an alarm or of which something false is said. An error in the product can cause any of these.
 */
const seriousOracles: readonly Oracle[] = [
	'two-writers',
	'needless',
	'silent-outage',
	'false-vms',
	'throws',
];

/** These break a rule, but hit a host that has failed. */
const needlessOnFailedHost: readonly Harm[] = ['needless/hourly-limit', 'needless/dump-lost'];

export const isSerious = (harm: Harm): boolean =>
	seriousOracles.some((oracle) => harm.startsWith(`${oracle}/`)) &&
	!needlessOnFailedHost.includes(harm);

/**
 * This verb is a failure and a further event. The defaults hold the host until that event has come,
 * so there it is a pair, and shows the open faults of that pair.
 */
const verbOfTwoEvents: VerbName = 'power-loss-before-old-gossip';

/** A fault that recurs counts as several. */
const isSingleFault = ({ setup, steps: [step, ...others] }: Story): boolean =>
	!!step &&
	others.length === 0 &&
	!step.repeats &&
	!(setup.defaults && step.do === verbOfTwoEvents);

/** A true page that comes twice or early, and minutes in the monthly report that are off. */
const spareableHarms: readonly Harm[] = [
	'needless-page/repeated',
	'needless-page/overtaken',
	'false-screen/availability-too-good',
	'false-screen/availability-too-bad',
];

/** After several faults, such a harm is only counted. A rule against each would have no end. */
export const isOnlyCounted = ({ harm, story }: Case): boolean =>
	spareableHarms.includes(harm) && !isSingleFault(story);

/**
 * Whether a harm fails the gate, and so cannot be an open fault. One fault must do no harm at all.
 * Several must do no serious harm, and end well if attended.
 */
export const isIntolerable = ({ harm, story }: Case): boolean =>
	isSingleFault(story) || isSerious(harm) || harm.startsWith('bad-advice/');

/** Whether each verb can be given a place of its own, and no place stays empty. */
function fillsPlaces(
	[verb, ...others]: readonly VerbName[],
	places: readonly (readonly VerbName[])[],
): boolean {
	if (verb === undefined) return places.length === 0;
	return places.some(
		(place, i) => place.includes(verb) && fillsPlaces(others, places.toSpliced(i, 1)),
	);
}

function hasSameFaults(story: Story, known: KnownCase): boolean {
	if (story.setup.fencing !== (known.fencing ?? story.setup.fencing)) return false;
	return (
		featuresOf(story) === featuresOf(known.story) &&
		fillsPlaces(verbsOf(story), known.verbs ?? verbsOf(known.story).map((verb) => [verb]))
	);
}

/** Returns the known case that has the same cause as this shrunk story, if any. */
export const findSameCause = <Known extends KnownCase>(
	{ harm, story, text = '' }: Case,
	cases: readonly Known[],
): Known | undefined =>
	cases.find(
		(known) =>
			[known.harm, ...(known.furtherHarms ?? [])].includes(harm) &&
			hasSameFaults(story, known) &&
			text.includes(known.text ?? ''),
	);

/** A story that was not shrunk has features, and perhaps steps, that its harm does not need. */
export const findCauseOfUnshrunk = <Known extends KnownCase>(
	{ story, ...violation }: Case,
	cases: readonly Known[],
) =>
	cases.find((known) => {
		const features = story.setup.features.filter((one) => known.story.setup.features.includes(one));
		const simpler = { ...story, setup: { ...story.setup, features } };
		return findSameCause({ ...violation, story: simpler }, [known]);
	});

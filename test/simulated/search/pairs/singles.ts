/** The single faults: each verb in each of its forms, in clouds with several configurations. */

import { randomFor } from '#cli/simulator/random.ts';
import { controllersOf, hostsOf, rackSize, type Setup, type Step, type Story } from '../story.ts';
import { featuresFor, isPossibleIn, type VerbName, verbNames, vocabulary } from '../vocabulary.ts';

export const clouds = ['unfenced', 'fencing', 'recommended'] as const;
export type CloudName = (typeof clouds)[number];

/** What `docs/recommended.md` has for Ceph. */
const recommended = [
	'kdump',
	'block',
	'recover-after',
	'medium-grace',
	'auto-start',
	'auto-evacuate',
	'no-wait',
] as const;

/** A rack is a third of the hosts, which is the most that `block_after` recovers. */
const hostCount = 3 * rackSize;
/** The first fault comes once the checks of all controllers have run. */
const firstFaultSeconds = 120;
/** A host's failure ends in the grace period, in Masakari's wait, after the evacuation, or never. */
const failureSeconds = [15, 90, 480, Infinity];
const otherSeconds = [60, Infinity];
/** What stands for "lasting" where a fault must have an end. */
const longSeconds = 900;

/** One way in which a verb can happen. */
export interface Form extends Pick<Step, 'do' | 'networks' | 'seconds'> {
	/** How many machines it hits. */
	readonly size: number;
	/** Infinity if it lasts until the tail, or takes no time. */
	readonly duration: number;
}

export const isHostFailure = (verb: VerbName): boolean =>
	vocabulary[verb].opens === true || verb === 'clean-reboot' || verb === 'shut-down';

export const verbsIn = (cloud: CloudName): VerbName[] =>
	verbNames.filter((verb) => cloud !== 'unfenced' || !vocabulary[verb].requires);

export const setupFor = (cloud: CloudName, verbs: readonly VerbName[]): Setup => ({
	hosts: hostCount,
	controllers: 3,
	fencing: cloud !== 'unfenced' ? 'power-off' : 'none',
	features: [...new Set([...featuresFor(verbs), ...(cloud === 'recommended' ? recommended : [])])],
});

function sizesOf(verb: VerbName): number[] {
	const { on, rack } = vocabulary[verb];
	if (on === 'cloud') return [0];
	// Two controllers are the majority.
	if (on === 'controller') return [1, 2];
	return rack === 1 ? [rackSize] : rack ? [1, rackSize] : [1];
}

function durationsOf(verb: VerbName): number[] {
	const { lasts } = vocabulary[verb];
	if (!lasts) return [Infinity];
	const [shortest, , open] = lasts;
	const longest = open > 0 ? Infinity : longSeconds;
	const wanted = isHostFailure(verb) ? failureSeconds : otherSeconds;
	return [...new Set(wanted.map((seconds) => Math.min(Math.max(seconds, shortest), longest)))];
}

export function formsOf(verb: VerbName): Form[] {
	const { networks, seconds } = vocabulary[verb];
	const choices = networks
		? [...new Set(networks)].map((choice) => ({ networks: choice }))
		: (seconds?.map((choice) => ({ seconds: choice })) ?? [{}]);
	return choices.flatMap((choice) =>
		sizesOf(verb).flatMap((size) =>
			durationsOf(verb).map((duration) => ({ do: verb, ...choice, size, duration })),
		),
	);
}

/** Returns the first machines of the cloud, or others: hosts of the next rack, and the last controllers. */
export function machinesOf({ do: verb, size }: Form, isElsewhere = false): string[] {
	const setup = setupFor('unfenced', []);
	if (vocabulary[verb].on === 'host')
		return hostsOf(setup)
			.slice(isElsewhere ? rackSize : 0)
			.slice(0, size);
	return (isElsewhere ? controllersOf(setup).reverse() : controllersOf(setup)).slice(0, size);
}

export function stepOf(form: Form, { id, on, at }: Pick<Step, 'id' | 'on' | 'at'>): Step {
	const { size: _, duration, ...fields } = form;
	return { id, ...fields, on, at, ...(duration < Infinity && { until: [id, duration] }) };
}

/** Each form has a seed of its own, so that leaders and the phases of checks vary. */
export const storyOf = (cloud: CloudName, form: Form): Story => ({
	seed: Math.floor(randomFor(1, `${cloud} ${Object.values(form)}`).between(1, 1e6)),
	setup: setupFor(cloud, [form.do]),
	steps: [stepOf(form, { id: 'a', on: machinesOf(form), at: ['start', firstFaultSeconds] })],
});

/** Without a failed host nothing keeps a story going, so a lasting fault gets a late end. */
const alone = (form: Form): Form =>
	vocabulary[form.do].lasts && !isHostFailure(form.do)
		? { ...form, duration: Math.min(form.duration, longSeconds) }
		: form;

/** Returns the story as it is, and with `start_vms: auto` if an unfenced host may come back with its VMs. */
function withAndWithoutAutoStart(story: Story): Story[] {
	const { setup, steps } = story;
	if (setup.fencing !== 'none' || !steps.some((step) => isHostFailure(step.do))) return [story];
	return [story, { ...story, setup: { ...setup, features: [...setup.features, 'auto-start'] } }];
}

export const singleFaults = (): Story[] =>
	clouds.flatMap((cloud) =>
		verbsIn(cloud)
			.flatMap(formsOf)
			.flatMap((form) => withAndWithoutAutoStart(storyOf(cloud, alone(form)))),
	);

/**
 * Returns the single faults with the recommended configuration for other storage than Ceph. Its
 * features only tell the oracles what the page's lines do.
 */
export const singleFaultsWith = (storage: NonNullable<Setup['storage']>): Story[] =>
	verbNames
		.flatMap(formsOf)
		.map((form) => {
			const story = storyOf('recommended', alone(form));
			const lacked = ['block', 'block-after', storage === 'nfs' ? 'no-wait' : 'auto-evacuate'];
			const features = story.setup.features.filter((name) => !lacked.includes(name));
			return { ...story, setup: { ...story.setup, features, storage } };
		})
		.filter(({ setup, steps }) => steps.every((step) => isPossibleIn(setup, step.do)));

/** The clouds whose file says nothing of fencing or disks. Their storage has no locks, as an array has none. */
const cloudsWithDefaults = [
	{ defaults: 'without-bmcs', features: [] },
	{ defaults: 'with-bmcs', features: [] },
	{ defaults: 'with-bmcs', features: ['local-disks', 'deletes-queues'] },
] as const;

/** Returns the single faults in those clouds. A verb that needs a further setting is left out. */
export const singleFaultsWithDefaults = (): Story[] =>
	verbNames
		.filter((verb) => (vocabulary[verb].requires ?? []).every((need) => need === 'fencing'))
		.flatMap(formsOf)
		.flatMap((form) => {
			const { setup, ...story } = storyOf('fencing', alone(form));
			return cloudsWithDefaults.map(({ defaults, features }) => ({
				...story,
				setup: {
					...setup,
					fencing: 'verify',
					defaults,
					features: [...setup.features, ...features],
				},
			}));
		});

/** What a run passes to the process that it starts for a fencing round. */

import * as shape from '../base/shape.ts';
import { healthShape } from '../model/health.ts';
import { parserOf } from './parse.ts';

/** A round of fencing that is committed to KV. */
export type FencingJob = Omit<shape.TypeOf<typeof jobShape>, 'deadline'> & {
	/** A power-off that begins later needs a new observation. In seconds since boot. */
	readonly commitExpiresAt: number;
};

const jobShape = shape.object({
	/**
	 * `refence`: the host has booted during its evacuation. That round is stored in the annotation
	 * `early-return`. `force-down`: Nova was too slow for the run's own attempt.
	 */
	kind: shape.oneOf('fence', 'refence', 'block', 'force-down'),
	host: shape.name,
	/** Only a `refence` has `block`. */
	next: shape.oneOf('off', 'read', 'block'),
	/** The host's health when the round was committed. Empty for `refence` and `force-down`. */
	vector: shape.recordOf(healthShape),
	/** The incident's `opened_at` and the round's number, which identify the commit. */
	openedAt: shape.time,
	round: shape.count,
	/** Set at the end of a storm's hold: the rounds of further hosts that are fenced in this one. */
	alongWith: shape.optional(
		shape.listOf(
			shape.object({
				host: shape.name,
				openedAt: shape.time,
				round: shape.count,
				vector: shape.optional(shape.recordOf(healthShape)),
			}),
		),
	),
	/** Compat 0.6.0 (peer): `commitExpiresAt`. During an upgrade, one release starts the other's process. */
	deadline: shape.time,
});

/** `knownHosts` are matched with the names in the fencing file. `bmcOwners` are those of foreign BMCs. */
const inputShape = shape.object({
	job: jobShape,
	knownHosts: shape.listOf(shape.string),
	bmcOwners: shape.optional(shape.recordOf(shape.string)),
});

/** The stdin of `fence-host`. */
export type FencingInput = Omit<shape.TypeOf<typeof inputShape>, 'job'> & {
	readonly job: FencingJob;
};

const parseInput = parserOf('fencing-input', inputShape);

export function parseFencingInput(json: unknown, source: string): FencingInput {
	const input = parseInput(json, source);
	const { deadline, ...job } = input.job;
	return { ...input, job: { ...job, commitExpiresAt: deadline } };
}

export function fencingInputText(input: FencingInput): string {
	const { commitExpiresAt, ...job } = input.job;
	return JSON.stringify({ ...input, job: { ...job, deadline: commitExpiresAt } });
}

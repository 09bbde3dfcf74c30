/**
 * The stdin of `fence-host`. During an upgrade or a rollback, a run of one release can start the
 * `fence-host` of the other, so this format must stay as it is. It has the same fields for each kind of
 * job, and fills those that a job does not need with empty values.
 */

import * as shape from '../base/shape.ts';
import { mapValues } from '../codecs/codec.ts';
import type { FencingJob } from '../model/fencing-job.ts';
import { healthShape } from '../model/health.ts';
import { unknownMachine } from '../model/identity.ts';
import type { BmcDistrust } from '../model/kv.ts';
import { parserOf } from './parse.ts';

const roundKeys = { host: shape.name, openedAt: shape.epochMs, round: shape.count };
const vectorShape = shape.recordOf(healthShape);

type EncodedJob = shape.TypeOf<typeof jobShape>;
const jobShape = shape.object({
	kind: shape.oneOf('fence', 'refence', 'block', 'force-down', 'finish-power-off'),
	...roundKeys,
	/** The job's `action`. A first block in Ceph has the kind `block` instead. */
	next: shape.oneOf('off', 'read', 'block'),
	vector: vectorShape,
	alongWith: shape.optional(
		shape.listOf(shape.object({ ...roundKeys, vector: shape.optional(vectorShape) })),
	),
	/** The job's `commitExpiresAt`. */
	deadline: shape.uptimeSeconds,
});

const inputShape = shape.object({
	job: jobShape,
	/** The hosts that are matched with the names in the fencing file. */
	knownHosts: shape.listOf(shape.string),
	/** By host, why its BMC's "off" confirms nothing. */
	distrustedBmcs: shape.optional(
		shape.recordOf(
			shape.object({
				kind: shape.oneOf('foreign', 'false-off', 'long-silent'),
				owner: shape.optional(shape.string),
				isOwn: shape.optional(shape.boolean),
			}),
		),
	),
});

export interface FencingInput {
	readonly job: FencingJob;
	readonly knownHosts: readonly string[];
	readonly distrustedBmcs?: Readonly<Record<string, BmcDistrust>>;
}

function decodeJob(encoded: EncodedJob): FencingJob {
	const { kind, host, openedAt, round, next, vector, alongWith } = encoded;
	const committed = { host, openedAt, commitExpiresAt: encoded.deadline };
	if (kind === 'force-down' || kind === 'finish-power-off') return { kind, ...committed };
	const action = kind === 'block' ? 'block' : next === 'off' ? 'power-off' : next;
	if (kind === 'refence') return { kind, ...committed, round, action };
	const others = alongWith && { alongWith: alongWith.map((other) => ({ vector, ...other })) };
	return { kind: 'fence', ...committed, round, action, vector, ...others };
}

function encodeJob(committed: FencingJob): EncodedJob {
	const { commitExpiresAt: deadline, ...job } = committed;
	const unused = { round: 0, vector: {}, next: 'read' } as const;
	if (job.kind === 'force-down' || job.kind === 'finish-power-off')
		return { ...unused, ...job, deadline };
	const { action, ...rest } = job;
	if (job.kind === 'fence' && action === 'block')
		return { ...unused, ...rest, kind: 'block', deadline };
	return { ...unused, ...rest, next: action === 'power-off' ? 'off' : action, deadline };
}

const parseInput = parserOf('fencing-input', inputShape);

export function parseFencingInput(json: unknown, source: string): FencingInput {
	const { job, knownHosts, distrustedBmcs } = parseInput(json, source);
	const distrusted =
		distrustedBmcs &&
		mapValues(
			distrustedBmcs,
			({ kind, owner = unknownMachine, isOwn }): BmcDistrust =>
				kind === 'foreign' ? { kind, owner } : { kind, ...(isOwn && { isOwn }) },
		);
	return { job: decodeJob(job), knownHosts, ...(distrusted && { distrustedBmcs: distrusted }) };
}

export const fencingInputText = (input: FencingInput): string =>
	JSON.stringify({ ...input, job: encodeJob(input.job) });

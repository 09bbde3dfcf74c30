/**
 * The stored form of an incident, in KV `hosts/<host>`, and of the records in `history/`.
 * `model/incident.ts` explains the fields.
 */

import * as shape from '../base/shape.ts';
import type { EpochMs } from '../base/time.ts';
import { healthShape } from '../model/health.ts';
import {
	autoEvacuationShape,
	type ClosedIncident,
	commandRecordShape,
	type Fencing,
	type FencingResult,
	type HeldOutage,
	type Incident,
	statusShape,
	withheldRecoveryShape,
} from '../model/incident.ts';
import { type Codec, keepingUnknown, restoringUnknown, withKeyRenamed } from './codec.ts';
import { decodeFencingMode, encodeFencingMode } from './fencing-mode.ts';
import { decodePastHolds, encodePastHolds } from './holds.ts';

/** A time in Masakari's format: UTC, in whole seconds. */
const generatedTime = shape.matching(
	'^\\d{4}-\\d\\d-\\d\\dT\\d\\d:\\d\\d:\\d\\dZ$',
	'a time such as 2024-01-31T09:30:00Z',
);
const [optionalEpochMs, optionalText] = [shape.optional(shape.epochMs), shape.optional(shape.text)];

type StoredFencing = shape.TypeOf<typeof fencingShape>;
const fencingShape = shape.object({
	mode: shape.oneOf('verify', 'off'),
	round: shape.count,
	controller: shape.name,
	offs: shape.count,
	off_at: optionalEpochMs,
	readings: shape.count,
	read_at: optionalEpochMs,
	power: shape.optional(shape.oneOf('on', 'off')),
	failures: shape.count,
	error: optionalText,
	next_try: shape.epochMs,
	proven_at: optionalEpochMs,
	doubt: optionalText,
	in_storm: shape.optional(shape.boolean),
});

export type StoredIncident = shape.TypeOf<typeof incidentShape>;
const incidentShape = shape.kvValue({
	name: shape.name,
	state: shape.oneOf('fencing', 'notifying', 'notified'),
	vector: shape.recordOf(healthShape),
	fell_at: optionalEpochMs,
	seen_at: optionalEpochMs,
	opened_at: shape.epochMs,
	outages: shape.optional(shape.recordOf(shape.count)),
	generated_times: shape.listOf(generatedTime),
	attempt: shape.object({
		number: shape.count,
		controller: shape.name,
		generated_time: generatedTime,
		committed_at: shape.epochMs,
		outcome: shape.optional(shape.oneOf('accepted', 'refused', 'unsent', 'ambiguous')),
		error: optionalText,
		look_ups: shape.listOf(shape.epochMs),
	}),
	next_try: shape.epochMs,
	fencing: shape.optional(fencingShape),
	nova: shape.optional(
		shape.object({
			since: shape.epochMs,
			down_at: optionalEpochMs,
			error: optionalText,
			// This time is by Nova's clock, so it is no `EpochMs` that could be compared with ours.
			heard_at: shape.optional(shape.time),
			reports: shape.optional(shape.count),
		}),
	),
	notified_at: optionalEpochMs,
	uuid: shape.optional(shape.name),
	masakari_status: shape.optional(statusShape),
	ended_as: shape.optional(statusShape),
	status_at: optionalEpochMs,
	vms: shape.optional(
		shape.object({
			total: shape.count,
			running: shape.count,
			failed: shape.count,
			why: shape.listOf(shape.text),
			first_at: optionalEpochMs,
			last_at: optionalEpochMs,
			stayed: shape.optional(shape.count),
		}),
	),
	auto_evacuation: shape.optional(autoEvacuationShape),
	recover: shape.optional(commandRecordShape),
	acknowledged: shape.optional(commandRecordShape),
	forgotten: shape.optional(commandRecordShape),
});

export type StoredClosedIncident = shape.TypeOf<typeof closedIncidentShape>;
const closedIncidentShape = shape.object({
	...incidentShape.properties,
	closed_at: shape.epochMs,
	reason: shape.oneOf('returned', 'forgotten'),
	served_at: optionalEpochMs,
	started: shape.optional(
		shape.object({
			state: shape.oneOf('pending', 'accepted', 'refused'),
			generated_time: generatedTime,
			tries: shape.count,
			error: optionalText,
		}),
	),
});

export type StoredHeldOutage = shape.TypeOf<typeof heldOutageShape>;
const heldOutageShape = shape.kvValue({
	name: shape.name,
	reason: shape.exactly('held'),
	held: shape.recordOf(shape.text),
	withheld: shape.optional(withheldRecoveryShape),
	fell_at: shape.epochMs,
	closed_at: shape.epochMs,
});

/**
 * Compat 0.2.0: a result that is no reading is stored as one of these values of `read_at`. To that
 * release each is the time of a reading that has long expired.
 */
const resultMarks = { 'crash-kernel': 1001, block: 1002, unanswered: 1003 } as const;

function decodeResult(at: EpochMs): FencingResult {
	if (at === resultMarks['crash-kernel']) return { kind: 'proof', source: 'crash-kernel' };
	if (at === resultMarks.block) return { kind: 'proof', source: 'block' };
	return at === resultMarks.unanswered ? { kind: 'unanswered' } : { kind: 'reading', at };
}

function encodeResult(result: FencingResult): number {
	if (result.kind === 'reading') return result.at;
	return resultMarks[result.kind === 'proof' ? result.source : result.kind];
}

const decodeFencing = (stored: StoredFencing): Fencing => ({
	...withKeyRenamed(stored, 'read_at', 'last_result', decodeResult),
	mode: decodeFencingMode(stored.mode),
});
const encodeFencing = (fencing: Fencing): StoredFencing => ({
	...withKeyRenamed(fencing, 'last_result', 'read_at', encodeResult),
	mode: encodeFencingMode(fencing.mode),
});

function decodeIncident(stored: StoredIncident): Incident {
	const dated = withKeyRenamed(stored, 'fell_at', 'failed_at', Number);
	const renamed = withKeyRenamed(dated, 'seen_at', 'last_seen_at', Number);
	return withKeyRenamed(renamed, 'fencing', 'fencing', decodeFencing);
}

function encodeIncident(incident: Incident): StoredIncident {
	const dated = withKeyRenamed(incident, 'failed_at', 'fell_at', Number);
	const renamed = withKeyRenamed(dated, 'last_seen_at', 'seen_at', Number);
	return withKeyRenamed(renamed, 'fencing', 'fencing', encodeFencing);
}

export const incidentCodec: Codec<StoredIncident, Incident> = {
	shape: incidentShape,
	decode: decodeIncident,
	encode: encodeIncident,
};

/** The fields that only a closed incident has are stored as they are. */
export const closedIncidentCodec: Codec<StoredClosedIncident, ClosedIncident> = {
	shape: closedIncidentShape,
	decode: (stored) => decodeIncident(stored) as ClosedIncident,
	encode: (closed) => encodeIncident(closed) as StoredClosedIncident,
};

export const heldOutageCodec: Codec<StoredHeldOutage, HeldOutage> = {
	shape: heldOutageShape,
	decode: (stored) => {
		const { name, reason, held, fell_at, closed_at, withheld } = stored;
		const holds = decodePastHolds(held);
		const outage = {
			name,
			reason,
			holds,
			failed_at: fell_at,
			closed_at,
			...(withheld && { withheld }),
		};
		return keepingUnknown(stored, heldOutageShape, outage);
	},
	encode: (outage) => {
		const { name, reason, holds, failed_at, closed_at, withheld } = outage;
		const held = encodePastHolds(holds);
		const stored = { version: 1, name, reason, held, fell_at: failed_at, closed_at } as const;
		return restoringUnknown(outage, { ...stored, ...(withheld && { withheld }) });
	},
};

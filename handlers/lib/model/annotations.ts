import * as is from '../shape.ts';
import { statementShape } from './incident.ts';
import type { Entry } from './kv.ts';

/** KV `before/<host>/`. */
export type Before = is.TypeOf<typeof beforeShape>;

export const beforeShape = is.kvValue({
	/** Wall ms. */
	at: is.time,
	/** Absent unless an operator had disabled the host. */
	disabled: is.optional(is.object({ reason: is.orNull(is.string) })),
	/** The ids of the VMs that ran; absent if Nova did not say. */
	running: is.optional(is.listOf(is.name)),
});

/** By kind, what a note says. */
export const noteShapes = {
	/** The operator's `recover` of the same moment also says that the host has no power. */
	'said-off': is.kvValue(statementShape.properties),
	/** The host was down in the maintenance that ends at `until`, and is not back. A view forgets that in a reboot. */
	'in-repair': is.kvValue({ until: is.time }),
	before: beforeShape,
};

export type NoteKind = keyof typeof noteShapes;

export type NoteValues = { [Kind in NoteKind]: is.TypeOf<(typeof noteShapes)[Kind]> };

/** All notes, by kind and host. */
export type Notes = {
	readonly [Kind in NoteKind]: Readonly<Record<string, Entry<NoteValues[Kind]>>>;
};

import * as shape from '../shape.ts';
import { statementShape } from './incident.ts';
import type { Entry } from './kv.ts';

/** KV `before/<host>/`. */
export type Baseline = shape.TypeOf<typeof baselineShape>;

export const baselineShape = shape.kvValue({
	/** Wall ms. */
	at: shape.time,
	/** Absent unless an operator had disabled the host. */
	disabled: shape.optional(shape.object({ reason: shape.orNull(shape.string) })),
	/** The ids of the VMs that ran; absent if Nova did not say. */
	running: shape.optional(shape.listOf(shape.name)),
});

/** By kind, what a note says. */
export const annotationShapes = {
	/** The operator's `recover` of the same moment also says that the host has no power. */
	'said-off': shape.kvValue(statementShape.properties),
	/** The host was down in the maintenance that ends at `until`, and is not back. A view forgets that in a reboot. */
	'in-repair': shape.kvValue({ until: shape.time }),
	before: baselineShape,
};

export type AnnotationKind = keyof typeof annotationShapes;

export type AnnotationValues = {
	[Kind in AnnotationKind]: shape.TypeOf<(typeof annotationShapes)[Kind]>;
};

/** All notes, by kind and host. */
export type Annotations = {
	readonly [Kind in AnnotationKind]: Readonly<Record<string, Entry<AnnotationValues[Kind]>>>;
};

import * as shape from '../shape.ts';
import { outlookShape } from './forecast.ts';

/** Why nobody can tell whether VMs would find room. */
export type UnknownReason = shape.TypeOf<typeof unknownReasonShape>;
const unknownReasonShape = shape.object({
	kind: shape.oneOf(
		'not-read',
		'outdated',
		'unlisted',
		'refused',
		'not-admin',
		'unreadable',
		'slow',
		'silent-cell',
		'left-out',
	),
	/** A service, a request with its error, or hosts. */
	about: shape.listOf(shape.string),
});

/** The end of one reading: either an `outlook` or a `doubt`. This is `room` of `status --json`. */
export type CapacityReport = shape.TypeOf<typeof capacityReportShape>;

export const capacityReportShape = shape.object({
	/** Wall ms; null before the first reading. */
	read_at: shape.orNull(shape.time),
	outlook: shape.orNull(outlookShape),
	doubt: shape.orNull(unknownReasonShape),
});

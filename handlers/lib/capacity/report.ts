/** The result of the capacity check, as it is cached and as `status --json` shows it. */

import * as shape from '../shape.ts';
import { cloudForecastShape } from './forecast.ts';

/** Why no forecast could be made. */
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
		'missing-vms',
	),
	/** The details, depending on `kind`: a service, a request with its error, or host names. */
	about: shape.listOf(shape.string),
});

/**
 * The result of one run: either the forecast (`outlook`) or the reason why there is none (`doubt`).
 * This is the key `room` of `status --json`.
 */
export type CapacityReport = shape.TypeOf<typeof capacityReportShape>;

export const capacityReportShape = shape.object({
	/** When the cloud was read, as wall time in ms; null before the first run. */
	read_at: shape.orNull(shape.time),
	outlook: shape.orNull(cloudForecastShape),
	doubt: shape.orNull(unknownReasonShape),
});

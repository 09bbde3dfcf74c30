import * as is from '../shape.ts';
import { outlookShape } from './forecast.ts';

/** Why nobody can tell whether VMs would find room. */
export type Doubt = is.TypeOf<typeof doubtShape>;
const doubtShape = is.object({
	kind: is.among(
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
	about: is.listOf(is.string),
});

/** The end of one reading: either an `outlook` or a `doubt`. This is `room` of `status --json`. */
export type RoomReport = is.TypeOf<typeof roomReportShape>;

export const roomReportShape = is.object({
	/** Wall ms; null before the first reading. */
	read_at: is.orNull(is.time),
	outlook: is.orNull(outlookShape),
	doubt: is.orNull(doubtShape),
});

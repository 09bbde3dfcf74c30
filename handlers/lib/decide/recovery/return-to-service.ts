/** Finds the recovery that has taken a host out of service. The check `masakari` returns the host. */

import { type ClosedIncident, closedIncidentsOf, type Incident } from '../../model/incident.ts';
import type { Stored } from '../../model/world.ts';

/**
 * Whether a recovery took the host out of service, and it has not been returned since
 * (`served_at`).
 */
export const awaitsReturnToService = ({
	reason,
	state,
	nova,
	served_at,
}: ClosedIncident): boolean =>
	reason === 'returned' && (state === 'notified' || nova !== undefined) && served_at === undefined;

/** Returns the host's most recently closed incident with its history key, or null. */
export function lastClosedIncident(host: string, stored: Stored) {
	const [last] = closedIncidentsOf(host, stored).toSorted(
		([, a], [, b]) => b.closed_at - a.closed_at,
	);
	return last ? { key: last[0], record: last[1] } : null;
}

/** Returns the incident that has taken the host out of service, unless it has returned since. */
export function unreturnedIncident(host: string, stored: Stored): Incident | undefined {
	const closed = lastClosedIncident(host, stored)?.record;
	return (
		stored.incidents[host]?.value ?? (closed && awaitsReturnToService(closed) ? closed : undefined)
	);
}

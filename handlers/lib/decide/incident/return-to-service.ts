/**
 * A recovery leaves its host out of service: disabled or forced down in Nova, and on maintenance in
 * Masakari. This file finds the incident of that recovery. The return to service itself is done by
 * the command `return`, or by the check `masakari`.
 */

import { closedIncidentsOf } from '../../model/history.ts';
import type { ClosedIncident, Incident } from '../../model/incident.ts';
import type { Stored } from '../../model/world.ts';

/**
 * Whether the host of this closed incident is up again (the reason `returned`), but is still out of
 * service after its recovery. `served_at` is set when it returns to service.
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

/**
 * Returns the host's open incident, or else its last closed one if the host has yet to return to
 * service after it.
 */
export function unreturnedIncident(host: string, stored: Stored): Incident | undefined {
	const closed = lastClosedIncident(host, stored)?.record;
	return (
		stored.incidents[host]?.value ?? (closed && awaitsReturnToService(closed) ? closed : undefined)
	);
}

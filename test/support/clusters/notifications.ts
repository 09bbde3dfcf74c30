/**
 * Queries and assertions about notifications: the POSTs that the embedded Masakari received, the
 * rows that it stored, and the incidents in KV that refer to them.
 */

import assert from 'node:assert/strict';
import type { Incident } from '#core/model/incident.ts';
import type { Stored } from '#core/model/world.ts';
import type { Notification } from '#core/protocol/masakari.ts';
import type { MasakariApi } from '../stand-in/masakari/api.ts';
import type { Call } from '../stand-in/masakari/faults.ts';

/** Returns the notification in a POST, if its body was read completely. */
function bodyOf({ body }: Call): Notification['notification'] | undefined {
	return (body as Notification | null)?.notification;
}

/** Whether a request is a STOPPED notification. */
export const isStopped = (call: Call): boolean => bodyOf(call)?.payload.event === 'STOPPED';

/** Whether a request is a STOPPED notification for this host. */
export const isStoppedFor =
	(host: string) =>
	(call: Call): boolean =>
		isStopped(call) && bodyOf(call)?.hostname === host;

/** Returns every STOPPED notification that Masakari read, accepted or not, oldest first. */
export const stoppedPosts = ({ calls }: MasakariApi): Notification[] =>
	calls.filter(isStopped).map(({ body }) => body as Notification);

/**
 * Returns the arrival time and `generated_time` of each STOPPED POST for this host, oldest first.
 */
export function stoppedPostTimes({ calls }: MasakariApi, host: string) {
	return calls
		.filter(isStoppedFor(host))
		.map((call) => ({ at: call.at, generated_time: bodyOf(call)?.generated_time }));
}

/** Returns the uuids of the notifications that Masakari accepted for this host, oldest first. */
export function acceptedUuids(masakari: MasakariApi, host: string, event = 'STOPPED'): string[] {
	return masakari.notifications
		.filter((row) => row.host.name === host && row.payload['event'] === event)
		.map(({ uuid }) => uuid);
}

/**
 * Returns a function that finds the host's incident in KV once it is `notified` and, if one is
 * given, has this Masakari status.
 */
export const notifiedIncident =
	(host: string, status?: Incident['masakari_status']) =>
	({ incidents }: Stored): Incident | false => {
		const incident = incidents[host]?.value;
		if (incident?.state !== 'notified') return false;
		return (status === undefined || incident.masakari_status === status) && incident;
	};

/**
 * Asserts that Masakari has exactly one STOPPED row for this host, and that the incident refers to
 * it (I2).
 */
export function assertNotifiedOnce(masakari: MasakariApi, host: string, incident: Incident): void {
	assert.deepEqual(acceptedUuids(masakari, host), [incident.uuid], `one accepted row of ${host}`);
}

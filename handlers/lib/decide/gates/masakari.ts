/**
 * The gate `masakari`. It holds a failed host if Masakari cannot be read, would refuse or ignore a
 * notification about the host, or already has one for this outage (I2).
 */

import { isUpNowhere } from '../../model/health.ts';
import { closedIncidentsOf } from '../../model/history.ts';
import type { Cause } from '../../model/hold.ts';
import { finalStatuses } from '../../model/incident.ts';
import { isValidNotificationName } from '../../model/names.ts';
import { isOwnNotification, type NotificationRow } from '../../model/openstack.ts';
import { timersMs } from '../../model/timers.ts';
import type { HostFacts, PlanContext, Stored, World } from '../../model/world.ts';
import { evaluateHost } from '../host/evaluate.ts';
import { hasRecoverOverride } from '../host/recover-override.ts';
import { awaitsReturnToService, lastClosedIncident } from '../incident/return-to-service.ts';
import { ambiguousNames } from '../network/masakari-names.ts';

export function masakariHold({ host, name }: HostFacts, context: PlanContext): Cause | null {
	const { masakari, stored, now, shared } = context;
	// Masakari was not read in this cycle. The plan then postpones the recovery to the next one.
	if (masakari === null) return null;
	if (!masakari.ok) return { kind: 'masakari-unreadable', error: masakari.error };
	if (!isValidNotificationName(name)) return { kind: 'name-refused' };

	const segmentHost = masakari.hosts.get(host);
	if (segmentHost === undefined) {
		const names = ambiguousNames(host, shared.unpairedNames());
		return names.length > 0 ? { kind: 'name-ambiguous', names } : { kind: 'no-segment', name };
	}
	const { segment } = segmentHost;
	if (!segmentHost.segment_enabled) return { kind: 'segment-disabled', segment };

	// Masakari must get only one notification for each outage (I2).
	if (ourNotification(context, host)) return { kind: 'told-already' };
	const rows = shared.stoppedNotifications().get(segmentHost.uuid) ?? [];
	// A STOPPED notification that none of our incidents explains is another monitor's, or one whose
	// record we have lost. It holds the host until an operator runs `recover`.
	const foreignRow = hasRecoverOverride(context, host)
		? undefined
		: rows.find((row) => !isAccountedFor(stored, host, row));
	// `status` also calls this gate with the facts of an imagined failure (`what-if.ts`). So
	// `isReachable` and `isHealthy` do not use the first argument, but evaluate the real host.
	if (foreignRow) {
		const isReachable = !isUpNowhere(evaluateHost(host, context).vector);
		const { uuid, generated_time, host_status } = foreignRow;
		const effect = host_status === 'UNKNOWN' && ({ moves_no_vm: true } as const);
		return { kind: 'told-by-others', name, uuid, generated_time, well: isReachable, ...effect };
	}
	if (segmentHost.on_maintenance) {
		// The message may advise the command `return`, which accepts only a host whose verdict is
		// `none`.
		const isHealthy = evaluateHost(host, context).verdict === 'none';
		const last = lastClosedIncident(host, stored)?.record;
		const isOurs = last?.state === 'notified' && awaitsReturnToService(last);
		return {
			kind: 'out-of-service',
			name,
			segment,
			alive: isHealthy,
			...(isOurs && { by_recovery: true }),
		};
	}

	// Masakari refuses a notification that is dated too close to an earlier one of the same host.
	const duplicateWindowEnds = rows.map(
		(row) => Date.parse(row.generated_time) + timersMs.duplicateWindow + 1000,
	);
	const until = Math.max(0, ...duplicateWindowEnds);
	// A notification is dated by our clock or by Masakari's, whichever is behind.
	const generatedAt = Math.min(now, masakari.date);
	return until > generatedAt ? { kind: 'too-soon', until } : null;
}

/** Returns Masakari's STOPPED notifications of this host, newest first. */
export function stoppedNotifications({ masakari }: Pick<World, 'masakari'>, host: string) {
	if (!masakari?.ok) return [];
	const uuid = masakari.hosts.get(host)?.uuid;
	return masakari.rows.filter((row) => row.source_host_uuid === uuid && row.event === 'STOPPED');
}

/** Returns Masakari's STOPPED notifications of all hosts, by each host's uuid in Masakari. */
export function stoppedNotificationsByHost({ masakari }: Pick<World, 'masakari'>) {
	const byHost = new Map<string, NotificationRow[]>();
	for (const row of masakari?.ok ? masakari.rows : []) {
		const { event, source_host_uuid: uuid } = row;
		if (event === 'STOPPED') byHost.getOrInsert(uuid, []).push(row);
	}
	return byHost;
}

/**
 * Returns the notification that the open incident created in Masakari, even if its answer was lost.
 */
export function ourNotification(
	world: Pick<World, 'stored' | 'masakari'>,
	host: string,
): NotificationRow | undefined {
	const incident = world.stored.incidents[host]?.value;
	return (
		incident && stoppedNotifications(world, host).find((row) => isOwnNotification(row, incident))
	);
}

/**
 * Whether one of our incidents accounts for this notification. Either the incident has sent it, or
 * somebody else has sent it in that incident's outage: it is dated before the host's return, and
 * Masakari has ended it.
 */
function isAccountedFor(stored: Stored, host: string, row: NotificationRow): boolean {
	const open = stored.incidents[host]?.value;
	const closed = closedIncidentsOf(host, stored).map(([, record]) => record);
	const isOfEarlierOutage =
		finalStatuses.includes(row.status) &&
		closed.some(
			({ reason, closed_at }) =>
				reason === 'returned' && Date.parse(row.generated_time) < closed_at,
		);
	return (
		isOfEarlierOutage ||
		[...(open ? [open] : []), ...closed].some(
			(record) => record.uuid === row.uuid || isOwnNotification(row, record),
		)
	);
}

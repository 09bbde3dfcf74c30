/**
 * Decides until when an outage that began as planned work stays planned. A minute for which an operator is paged
 * was not planned. A maintenance that is set later plans nothing, or it could hide any failure from the report.
 */

import type { EpochMs } from '#core/base/time.ts';
import { pausesInForce, type World } from '#core/model/world.ts';
import type { DowntimeRecord } from '../../model/downtime.ts';

export type PlannedWork = Pick<World, 'stored' | 'now'>;

/** Returns the end of the host's maintenance, which may be past. Infinity if it has no end, and null without one. */
export function maintenanceEndOf(host: string, { stored }: PlannedWork): EpochMs | null {
	const isInConsul = Object.values(stored.snapshots).some(({ value }) =>
		value.maintenance.includes(host),
	);
	const override = stored.maintenance[host]?.value;
	return isInConsul ? Infinity : override ? (override.until ?? Infinity) : null;
}

/**
 * Returns the record's `planned_until`, if that is known yet. `last` is the record as it is stored. `pagesAt` is when
 * a clean shutdown pages without a maintenance. A pause defers that page.
 */
export function plannedEndOf(
	{ host, at }: Pick<DowntimeRecord, 'host' | 'at'>,
	last: DowntimeRecord | undefined,
	world: PlannedWork,
	pagesAt?: EpochMs,
): Pick<DowntimeRecord, 'planned_until'> {
	const { now } = world;
	if (last?.planned_until !== undefined && last.planned_until <= now)
		return { planned_until: last.planned_until };
	const ofMaintenance = maintenanceEndOf(host, world) ?? at;
	const isPaused = pagesAt !== undefined && pausesInForce(world).length > 0;
	const withoutMaintenance = isPaused ? Infinity : Math.max(pagesAt ?? at, last ? now : at);
	const end = ofMaintenance > at ? ofMaintenance : withoutMaintenance;
	return end < Infinity ? { planned_until: end } : {};
}

/**
 * Decides whether hostmonitor may cut a host's power (I27). `fencing.mode: power-off` allows that for
 * every host. With `verify`, an operator allows it for one host and one outage, by the order
 * `recover --power-off`. That host is then fenced by the same rules, and with the same guards.
 *
 * Until the notification, the order is a part of the `recover`, and ends with it. It is also copied to the
 * incident, where it keeps the host off during the evacuation, however late that begins.
 */

import { isOutageOver } from '../../model/catalog-outages.ts';
import { type Incident, wasPowerOffSent } from '../../model/incident.ts';
import type { EnabledFencing } from '../../model/settings.ts';
import { timersMs } from '../../model/timers.ts';
import type { World } from '../../model/world.ts';
import { hasRecoverOverride, recoverOf } from './recover-override.ts';

type PowerOffOrder = NonNullable<Incident['power_off_order']>;

/** An order that was replaced, was withdrawn or has expired unused stays in the incident only for the history. */
function hasLedToReport({ at, was_used }: PowerOffOrder, incident: Incident): boolean {
	const isInTime = was_used || incident.attempt.committed_at - at <= timersMs.recoverLifetime;
	return incident.recover?.at === at && (isInTime || wasPowerOffSent(incident));
}

/** Returns the order that applies to the host now, or null. */
function powerOffOrderOf(host: string, world: World): PowerOffOrder | null {
	const incident = world.stored.incidents[host]?.value;
	const copy = incident?.power_off_order;
	if (incident?.state === 'notified') return copy && hasLedToReport(copy, incident) ? copy : null;
	const override = recoverOf(host, world.stored);
	if (override === undefined || !hasRecoverOverride(world, host)) return null;
	const { who, why, at, power_off } = override;
	// An attempt to notify Masakari deletes the key of the `recover`, and leaves only the copy.
	const outages = power_off?.outages ?? (copy?.at === at ? copy.outages : undefined);
	return outages && !isOutageOver(host, outages, world) ? { who, why, at, outages } : null;
}

/** Whether the host may be powered off, if it has failed and no gate objects. */
export function mayPowerOff(host: string, world: World): boolean {
	const { mode } = world.settings.fencing;
	return mode === 'power-off' || (mode === 'verify' && powerOffOrderOf(host, world) !== null);
}

/** Returns the settings by which this host is fenced. */
export const fencingOf = (host: string, fencing: EnabledFencing, world: World): EnabledFencing =>
	mayPowerOff(host, world) ? { ...fencing, mode: 'power-off' } : fencing;

/** Returns the incident with a copy of the host's order, if it has one. */
export function withPowerOffOrder(incident: Incident, host: string, world: World): Incident {
	const inForce = powerOffOrderOf(host, world);
	const order = inForce ?? incident.power_off_order;
	if (!order) return incident;
	// Only the last attempt counts. An order that a failed one has used may have expired since.
	const { was_used: _, ...unused }: PowerOffOrder = order;
	if (incident.state !== 'notifying') return { ...incident, power_off_order: order };
	return { ...incident, power_off_order: { ...unused, ...(inForce && { was_used: true }) } };
}

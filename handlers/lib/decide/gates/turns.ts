/**
 * The part of the gate `masakari` that reports hosts in turn, unless at most one engine retries (I2). Each
 * engine lists the notifications in `error`, and takes them up one after the other without looking again.
 * With two on the list, a second engine takes up the one that is still waiting, and the first repeats it
 * minutes later. A VM is then evacuated twice, and can run twice.
 *
 * Only the notification waits. The host is fenced and forced down first, so that its old VMs stop, and
 * Nova sends no VMs to it.
 */

import type { Cause } from '../../model/hold.ts';
import { finalStatuses, type Incident } from '../../model/incident.ts';
import { lostNotifications } from '../../model/lost-recovery.ts';
import { reportsInTurn } from '../../model/settings.ts';
import type { HostFacts, PlanContext, World } from '../../model/world.ts';
import { needsForceDown } from '../fencing/compute-service.ts';
import { proofOf } from '../fencing/proof.ts';
import { standingProofOf } from '../host/fencing-status.ts';
import { nextAttemptAt } from '../incident/attempts.ts';

/** A POST whose answer is missing counts too, until the look-ups have shown that Masakari lacks it. */
function mayBeUnfinished(incident: Incident): boolean {
	const { state, ended_as, masakari_status = 'new' } = incident;
	if (state !== 'notified') return nextAttemptAt(incident) === null;
	return !finalStatuses.includes(ended_as ?? masakari_status);
}

/**
 * Returns Masakari's names of the hosts whose notifications may be unfinished. Our records count until
 * Masakari has shown their end, so an empty list releases no host. The list adds the notifications that
 * KV lacks: those of a forgotten host, from before a loss of KV, or of another monitor.
 *
 * A notification that a restart of the engine has left `running` does not count. No engine lists it for a
 * retry, and it would hold every other host until it expires, a day later.
 */
export function hostsWithUnfinishedNotification(
	world: Pick<World, 'stored' | 'masakari' | 'settings' | 'now'>,
	ofReturnedHosts: readonly Incident[],
): string[] {
	const { stored, masakari } = world;
	const lost = lostNotifications(world);
	const isLost = (uuid?: string) => uuid !== undefined && lost.has(uuid);
	const records = [
		...Object.values(stored.incidents).map(({ value }) => value),
		...ofReturnedHosts,
	];
	const sources = new Set(
		(masakari?.ok ? masakari.rows : [])
			.filter(({ event, status }) => event === 'STOPPED' && !finalStatuses.includes(status))
			.filter(({ uuid, status }) => status !== 'running' || !isLost(uuid))
			.map(({ source_host_uuid }) => source_host_uuid),
	);
	const listed = masakari?.ok && sources.size > 0 ? [...masakari.hosts.values()] : [];
	const unfinished = [
		...records.filter((record) => mayBeUnfinished(record) && !isLost(record.uuid)),
		...listed.filter(({ uuid }) => sources.has(uuid)),
	];
	return [...new Set(unfinished.map(({ name }) => name))].sort();
}

/** A recorded proof counts after it has aged, or the hold would end whenever the BMC is due to be read again. */
function needsOnlyNotification(facts: HostFacts, context: PlanContext): boolean {
	const { fencing } = context.settings;
	if (fencing.mode === 'none' || needsForceDown(facts.incident, fencing, context.now)) return false;
	return (proofOf(facts, context) ?? standingProofOf(facts, context)) !== null;
}

/** Returns the hosts for whose evacuations a fenced host waits, or null. */
export function turnHold(facts: HostFacts, context: PlanContext): Cause | null {
	const { settings, masakari, shared } = context;
	if (!reportsInTurn(settings)) return null;
	const ownName = facts.incident?.name ?? (masakari?.ok && masakari.hosts.get(facts.host)?.name);
	const names = shared.hostsWithUnfinishedNotification().filter((name) => name !== ownName);
	return names.length > 0 && needsOnlyNotification(facts, context)
		? { kind: 'waits-for-turn', names }
		: null;
}

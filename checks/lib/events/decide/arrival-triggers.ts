/**
 * The warning about VMs that were evacuated to a host in maintenance. Nova knows nothing of a maintenance,
 * and prefers a host that was emptied for one. Its operator may be about to cut the power.
 */

import { isShutdownMaintenance } from '#core/decide/host/shutdown.ts';
import type { Plan } from '#core/decide/plan.ts';
import { newcomersAmong, vmLists } from '#core/model/stored-vm-lists.ts';
import { movedVmsOf } from '#core/model/vm-list.ts';
import { hostByNovaName } from '#core/vms/decide/stray-guests.ts';
import { arrivalsMessage } from '../../messages/arrivals.ts';
import { lineOf } from '../../messages/parts.ts';
import type { QueuedEvent } from '../../model/event.ts';
import { levels } from '../../model/finding.ts';
import { type EventTrigger, triggerOf } from './trigger.ts';

const code = 'held-by-maintenance';

/** The finding with that code sends no other warning. */
export const isAboutArrivals = (event: Pick<QueuedEvent, 'code' | 'level' | 'host'>): boolean =>
	event.code === code && event.level === 'warning' && event.host !== null;

/** Leaves time for the other VMs of the evacuation, so that one warning names them all. */
const minDurationMs = 20_000;

export function arrivalTriggers({ world }: Plan): EventTrigger[] {
	const { stored } = world;
	if (Object.keys(stored.annotations['maintenance-vms']).length === 0) return [];
	const moved = vmLists(stored).flatMap(([, list]) =>
		movedVmsOf(list).map((vm) => ({ ...vm, source: list.name })),
	);
	return [...new Set(moved.flatMap(({ on }) => on ?? []))].flatMap((destination) => {
		const facts = hostByNovaName(destination, world);
		if (facts?.verdict !== 'none' || !facts.maintenance) return [];
		const { host, maintenance } = facts;
		const vms = newcomersAmong(
			moved.filter(({ on }) => on === destination),
			host,
			stored,
		);
		if (vms.length === 0 || isShutdownMaintenance(maintenance)) return [];
		const message = arrivalsMessage(
			destination,
			'said' in maintenance ? maintenance.said : null,
			vms,
		);
		const found = { ...message, code, level: levels.warning, host, text: lineOf(message) } as const;
		return { ...triggerOf('host-waits', [host, code], found), minDurationMs };
	});
}

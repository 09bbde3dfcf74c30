/**
 * The warning about VMs that were evacuated to a host in maintenance. Nova knows nothing of a maintenance,
 * and prefers a host that was emptied for one. Its operator may be about to cut the power.
 */

import { isShutdownMaintenance } from '#core/decide/host/shutdown.ts';
import type { Plan } from '#core/decide/plan.ts';
import { vmLists } from '#core/model/stored-vm-lists.ts';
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
	const { stored, now } = world;
	const firstBegan = Math.min(...Object.values(stored.maintenance).map(({ value }) => value.at));
	const moved = vmLists(stored).flatMap(([, list]) => {
		const { name: source, running_at: arrivedBy = now } = list;
		return arrivedBy > firstBegan
			? movedVmsOf(list).map((vm) => ({ ...vm, source, arrivedBy }))
			: [];
	});
	return [...new Set(moved.flatMap(({ on }) => on ?? []))].flatMap((destination) => {
		const facts = hostByNovaName(destination, world);
		const { maintenance } = facts ?? {};
		if (facts?.verdict !== 'none' || maintenance?.kind !== 'maintenance') return [];
		const { said } = maintenance;
		const vms = moved.filter(({ on, arrivedBy }) => on === destination && arrivedBy > said.at);
		if (vms.length === 0 || isShutdownMaintenance(maintenance)) return [];
		const message = arrivalsMessage(destination, said, vms);
		const found = {
			...message,
			code,
			level: levels.warning,
			host: facts.host,
			text: lineOf(message),
		} as const;
		return { ...triggerOf('host-waits', [facts.host, code, said.at], found), minDurationMs };
	});
}

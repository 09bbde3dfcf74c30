import { failureTimeMs, hostOfRecord, type Incident } from '#core/model/incident.ts';
import { vmListOf } from '#core/model/stored-vm-lists.ts';
import { timersMs } from '#core/model/timers.ts';
import type { World } from '#core/model/world.ts';
import { otherDamageText } from '../../messages/vms.ts';
import type { EventTrigger } from './trigger.ts';

/** Returns the hosts that have an incident from the time of this one, including its own host. */
function hostsFailedWith(incident: Incident, { stored }: World): string[] {
	const isOfThatTime = (other: Incident) =>
		Math.abs(failureTimeMs(other) - failureTimeMs(incident)) <= timersMs.stormWindow;
	const open = Object.entries(stored.incidents).flatMap(([host, { value }]) =>
		isOfThatTime(value) ? host : [],
	);
	const closed = Object.entries(stored.history).flatMap(([key, { value }]) =>
		isOfThatTime(value) ? hostOfRecord(key, value) : [],
	);
	return [...new Set([...open, ...closed])].sort();
}

/** Marks the good news of an incident as fit for a common event, unless it has to name harmed VMs. */
export const sharedWithRack = (
	host: string,
	incident: Incident,
	world: World,
): Pick<EventTrigger, 'failedWith'> =>
	otherDamageText([vmListOf(host, world.stored)])
		? {}
		: { failedWith: () => hostsFailedWith(incident, world) };

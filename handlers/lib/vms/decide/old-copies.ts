/**
 * Tells the `done` records that may stand for old copies on a host from those of an earlier installation.
 *
 * Nova keeps the records of a host whose service is deleted. A new nova-compute on that host removes any
 * old copy when it first starts, as always, but completes the records only at its second start. Nova does
 * not say to which service a record belongs, so KV `evacuated/<host>/` notes that.
 */

import type { EpochMs } from '../../base/time.ts';
import { disabledByOperator } from '../../decide/host/disabled.ts';
import type { Evacuated } from '../../model/annotations.ts';
import type { ComputeService, Evacuation } from '../../model/openstack.ts';
import { vmListOf } from '../../model/stored-vm-lists.ts';
import { timersMs } from '../../model/timers.ts';
import { movedVmsOf } from '../../model/vm-list.ts';
import type { Stored, World } from '../../model/world.ts';

/** The note is stored under the host's name in Nova, because Consul may have forgotten the host. */
export const noteKeyOf = ({ host }: ComputeService): string => host.toLowerCase();

export const noteOn = (service: ComputeService, { annotations }: Stored): Evacuated | undefined =>
	annotations.evacuated[noteKeyOf(service)]?.value;

/** Leaves out the records that belong to an earlier service of the host. */
export function recordsOfService(
	records: readonly Evacuation[],
	service: ComputeService | undefined,
	stored: Stored,
): readonly Evacuation[] {
	const note = service && noteOn(service, stored);
	if (!note || note.service === service.id) return records;
	return records.filter(({ updatedAt = Infinity }) => updatedAt > note.until);
}

/**
 * Whether anything but its records shows that this service was evacuated. That decides for records of
 * which KV has no note, as after an installation. Nova evacuates only a service that is down.
 */
function showsEvacuation(host: string, service: ComputeService, until: EpochMs, stored: Stored) {
	const isLeftDisabled = !service.isEnabled && !disabledByOperator(service, undefined);
	const isRecent = (service.updatedAt ?? 0) - until < timersMs.lastPowerStateSync;
	const isKnown =
		host in stored.incidents ||
		movedVmsOf(vmListOf(host, stored)).length > 0 ||
		host in stored.annotations['old-copies'];
	return !service.isUp || isLeftDisabled || isRecent || isKnown;
}

/** Returns the note on a host whose newest `done` record is dated `until`. */
export function nextNote(
	host: string,
	service: ComputeService,
	until: EpochMs,
	{ stored, now }: Pick<World, 'stored' | 'now'>,
): Evacuated {
	const last = noteOn(service, stored);
	const isOwn = last ? until > last.until : showsEvacuation(host, service, until, stored);
	const id = isOwn ? service.id : last?.service;
	const isUp = Object.values(stored.snapshots).some(({ value }) => value.up[host] !== undefined);
	const back_at = last?.is_down ? now : last?.back_at;
	return {
		version: 1,
		until: Math.max(until, last?.until ?? 0),
		...(id !== undefined && { service: id }),
		...(isUp ? back_at && { back_at } : { is_down: true }),
	};
}

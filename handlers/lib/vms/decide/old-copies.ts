/**
 * Tells the `done` records that may stand for old copies on a host from those of an earlier installation.
 *
 * Nova keeps the records of a host whose service is deleted. A new nova-compute on that host removes any
 * old copy when it first starts, as always, but completes the records only at its second start. Nova does
 * not say to which service a record belongs, so KV `evacuated/<host>/` notes that.
 *
 * Records without a note count as the present service's. That costs a false alert if the host was
 * reinstalled before any controller saw them. Any other guess could hide two writers.
 *
 * Without fencing, only these records show old copies, so `vms-run-twice` comes only while Nova answers.
 */

import type { EpochMs } from '../../base/time.ts';
import type { Evacuated } from '../../model/annotations.ts';
import type { ComputeService, Evacuation } from '../../model/openstack.ts';
import type { Stored, World } from '../../model/world.ts';

/** The note is stored under the host's name in Nova, because Consul may have forgotten the host. */
export const noteKeyOf = ({ host }: ComputeService): string => host.toLowerCase();

/** A stored note may name no service. It then shows nothing, and is made anew. */
export function noteOn(service: ComputeService, { annotations }: Stored): Evacuated | undefined {
	const note = annotations.evacuated[noteKeyOf(service)]?.value;
	return note?.service === undefined ? undefined : note;
}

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

/** Returns the note on a host whose newest `done` record is dated `until`. */
export function nextNote(
	host: string,
	service: ComputeService,
	until: EpochMs,
	{ stored, now }: Pick<World, 'stored' | 'now'>,
): Evacuated {
	const last = noteOn(service, stored);
	const id = last?.service === undefined || until > last.until ? service.id : last.service;
	const isUp = Object.values(stored.snapshots).some(({ value }) => value.up[host] !== undefined);
	const back_at = last?.is_down ? now : last?.back_at;
	return {
		version: 1,
		until: Math.max(until, last?.until ?? 0),
		service: id,
		...(isUp ? back_at && { back_at } : { is_down: true }),
	};
}

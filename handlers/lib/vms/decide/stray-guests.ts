/**
 * Decides where an evacuated VM may be running, apart from the host on which Nova has it (I23).
 *
 * A destination starts the guest first, and saves the VM afterwards. If that fails, as it does
 * after Masakari's retry has reset the VM, Nova records the evacuation as `failed`, and the guest
 * goes on running. Nova never stops such a stray guest. So each destination that an evacuation of
 * this outage has named may have one, until that host is proven off or an operator has looked. Only
 * an evacuation that found no destination, or ended there early (`refusals.ts`), cannot have left a guest.
 * The VM's old host is suspect too, once it has replayed a request (`old-requests.ts`).
 */

import { evaluateHost } from '../../decide/host/evaluate.ts';
import {
	hasFailed,
	isOpenEvacuation,
	isReplay,
	overlappingDestinations,
} from '../../decide/incident/evacuations.ts';
import { hostsOfConsul } from '../../decide/network/masakari-names.ts';
import { hostMatcher } from '../../model/host-match.ts';
import type { Evacuation } from '../../model/openstack.ts';
import type { ListedVm, StrayGuest, VmList } from '../../model/vm-list.ts';
import type { HostFacts, World } from '../../model/world.ts';
import { isDeletedByReplay, replayedActionOf, vanishedVms } from './old-requests.ts';
import { namedVmOf, type VmReading } from './reading.ts';

/** Returns the facts of the host that has this name in Nova. Null if no host or several match. */
export function hostByNovaName(name: string, world: World): HostFacts | null {
	const [host, ...others] = hostMatcher(hostsOfConsul(world))(name);
	return host !== undefined && others.length === 0 ? evaluateHost(host, world) : null;
}

/**
 * Returns the ids of the records that did not succeed, and cannot have left a stray guest. Either
 * their destination is off, or the VM has arrived on that very host, which can have only one guest
 * of it. The ids are stored, because neither shows any more once the hosts are back in service.
 */
export function harmlessRecords(
	evacuations: readonly Evacuation[],
	isHostOff: (name: string) => boolean,
): number[] {
	const hasArrivedThere = ({ vm, to }: Evacuation) =>
		evacuations.some((other) => other.vm === vm && other.to === to && other.status === 'done');
	const isHarmless = (record: Evacuation) =>
		record.to !== null &&
		record.status !== 'done' &&
		!record.isHarmless &&
		(isHostOff(record.to) || (hasFailed(record) && hasArrivedThere(record)));
	return evacuations.filter(isHarmless).map(({ id }) => id);
}

interface VmHistory {
	readonly vm: Pick<StrayGuest, 'id' | 'name'>;
	/** Its stored entry. */
	readonly last: StrayGuest | undefined;
	/** It ran on the failed host, and Nova has never shown it anywhere else. */
	readonly hasNeverLeft: boolean;
	readonly evacuations: readonly Evacuation[];
}

const recordsOf = (entry: StrayGuest | undefined): number[] => [
	...(entry?.records ?? []),
	...(entry?.open_records ?? []),
];

/** Returns the VM's evacuations whose destinations may have a stray guest of it. */
function suspectRecords({ vm, last, hasNeverLeft, evacuations }: VmHistory) {
	const overlapping = overlappingDestinations(vm.id, evacuations);
	return evacuations.flatMap((record) => {
		const { id, to, status, isHarmless } = record;
		if (record.vm !== vm.id || to === null || isHarmless) return [];
		// When the failed host boots, it marks a record as `completed` even if the rebuild never ended.
		const isCutShort = status === 'completed' && hasNeverLeft;
		const wasSuspect = recordsOf(last).includes(id) && status !== 'done';
		const isSuspect = hasFailed(record) || overlapping.includes(to) || isCutShort || wasSuspect;
		return isSuspect ? [{ ...record, to }] : [];
	});
}

/**
 * Whether the entry already stands for this record. A rebuild that was open may start its guest at any
 * moment, also after an operator has looked, so its end counts as news.
 */
function isCovered(record: Evacuation & { readonly to: string }, entry: StrayGuest): boolean {
	const { id, to, createdAt = 0 } = record;
	// A stored entry may name no records.
	if (entry.records === undefined)
		return entry.hosts.includes(to) && createdAt <= (entry.acknowledged?.at ?? Infinity);
	return (isOpenEvacuation(record) ? recordsOf(entry) : entry.records).includes(id);
}

/**
 * Returns a VM's entry after a reading, or undefined if it needs none. A suspect record that the entry
 * does not cover yet ends an operator's acknowledgement.
 */
function entryAfter(history: VmHistory, list: VmList): StrayGuest | undefined {
	const { vm, last, evacuations } = history;
	const suspects = suspectRecords(history);
	// Nova deletes the records with their VM, but not a stray guest. So only records that Nova still
	// lists with their destination can take a host off the entry.
	const isStillListed = (id: number) =>
		evacuations.some((record) => record.id === id && record.to !== null);
	const mayShrink = last?.records !== undefined && recordsOf(last).every(isStillListed);
	const lastHosts = (last?.hosts ?? []).filter(
		(host) => !mayShrink || suspects.some(({ to }) => to === host),
	);
	const news = suspects.filter((record) => !last || !isCovered(record, last));
	if (news.length === 0) {
		if (last?.acknowledged) return last;
		return last && lastHosts.length > 0 ? { ...last, hosts: lastHosts } : undefined;
	}
	// An operator has already looked at the hosts of an acknowledged entry.
	const hosts = new Set([...(last?.acknowledged ? [] : lastHosts), ...news.map(({ to }) => to)]);
	const open = suspects.filter(isOpenEvacuation).map(({ id }) => id);
	const all = new Set([...recordsOf(last), ...suspects.map(({ id }) => id)]);
	return {
		...vm,
		hosts: [...hosts].sort(),
		records: [...all].filter((id) => !open.includes(id)),
		...(open.length > 0 && { open_records: open }),
		...(news.some((record) => isReplay(record, list)) && { is_replayed: true }),
		...(last?.action && !last.acknowledged && { action: last.action }),
	};
}

/** A replayed request has no record. Nova never lists this id, so only an operator ends such an entry. */
const noRecord = 0;

type Reading = Pick<VmReading, 'evacuations' | 'onHost' | 'departures' | 'logs' | 'elsewhere'>;

/** Returns the VM's entry with its old host, if that has replayed a request which the entry does not cover. */
function withReplayedAction(
	entry: StrayGuest | undefined,
	vm: VmHistory['vm'],
	list: VmList,
	{ departures = [], logs }: Reading,
): StrayGuest | undefined {
	const record = departures.find((one) => one.vm === vm.id);
	const action = record && replayedActionOf(record, logs.get(vm.id) ?? [], list);
	if (!action || (entry?.action && entry.records?.includes(record.id))) return entry;
	const { acknowledged, hosts = [], records = [], ...rest } = entry ?? {};
	return {
		...rest,
		...vm,
		hosts: [...new Set([...(acknowledged ? [] : hosts), list.name])].sort(),
		records: [...new Set([...records, record.id, noRecord])],
		is_replayed: true,
		action,
	};
}

/** The old host has deleted the VM in Nova, but only its new host could have stopped its guest. */
function withReplayedDeletion(
	entry: StrayGuest | undefined,
	vm: VmHistory['vm'],
	to: string,
): StrayGuest {
	const hosts = [...new Set([...(entry?.acknowledged ? [] : (entry?.hosts ?? [])), to])].sort();
	return { ...vm, hosts, records: [noRecord], is_replayed: true, action: 'delete' };
}

/** Returns the list's new `overlaps`: an entry for each VM that may have a stray guest. */
export function strayGuestsAfter(
	list: VmList,
	listed: readonly ListedVm[],
	reading: Reading,
): StrayGuest[] {
	const [{ overlaps: entries = [] }, { evacuations, departures = [], onHost }] = [list, reading];
	const records = [...evacuations, ...departures];
	const deleted = vanishedVms(list, departures).filter((id) =>
		isDeletedByReplay(reading.logs.get(id) ?? [], list.departed?.[id]?.at ?? 0),
	);
	const ids = new Set([...entries.map(({ id }) => id), ...records.map(({ vm }) => vm), ...deleted]);
	return [...ids].flatMap((id) => {
		const last = entries.find((entry) => entry.id === id);
		const listedVm = listed.find((vm) => vm.id === id);
		const vm = namedVmOf(last ?? listedVm ?? reading.elsewhere.get(id) ?? { id, name: id });
		const hasNeverLeft = !!listedVm && !listedVm.on && onHost.some((one) => one.id === id);
		const entry = entryAfter({ vm, last, hasNeverLeft, evacuations }, list);
		const to = deleted.includes(id) && list.departed?.[id]?.to;
		if (to) return withReplayedDeletion(entry, vm, to);
		return withReplayedAction(entry, vm, list, reading) ?? [];
	});
}

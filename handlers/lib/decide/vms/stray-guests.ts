/**
 * Decides where an evacuated VM may be running, apart from the host on which Nova has it (I23).
 *
 * A destination starts the guest first, and saves the VM afterwards. If that fails, as it does
 * after Masakari's retry has reset the VM, Nova records the evacuation as `failed`, and the guest
 * goes on running. Nova never stops such a stray guest. So each destination that an evacuation of
 * this outage has named may have one, until that host is proven off or an operator has looked. Only
 * an evacuation that found no destination cannot have left a guest.
 */

import { isUpNowhere } from '../../model/health.ts';
import { hostMatcher } from '../../model/host-match.ts';
import { nonPowerProofOf, stillSendsHeartbeats } from '../../model/incident.ts';
import type { Evacuation } from '../../model/openstack.ts';
import type { ListedVm, StrayGuest, VmList } from '../../model/vm-list.ts';
import type { HostFacts, World } from '../../model/world.ts';
import { evaluateHost } from '../host/evaluate.ts';
import { hostsOfConsul } from '../network/masakari-names.ts';
import { hasFailed, isOpenEvacuation, overlappingDestinations } from './evacuations.ts';

/**
 * Whether the host has no guest now: it is proven to be off, or to run its crash kernel, and
 * nothing has contradicted that. A block in Ceph is not enough, because the guests outlast it.
 */
export function isProvenOff({ host, incident, vector }: HostFacts, { stored }: World): boolean {
	if (incident?.fencing?.proven_at === undefined || nonPowerProofOf(incident) === 'block')
		return false;
	const hasBooted =
		stored.annotations['early-return'][host]?.value.opened_at === incident.opened_at;
	const isContradicted = hasBooted || !!incident.fencing.doubt || stillSendsHeartbeats(incident);
	return !isContradicted && isUpNowhere(vector);
}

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
		(hasFailed(record) || isOpenEvacuation(record)) &&
		(isHostOff(record.to) || (hasFailed(record) && hasArrivedThere(record)));
	return evacuations.filter(isHarmless).map(({ id }) => id);
}

/** Returns a VM's evacuations that have failed on their destination, or have overlapped another. */
function suspectRecords(vm: string, evacuations: readonly Evacuation[]) {
	const overlapping = overlappingDestinations(vm, evacuations);
	return evacuations.flatMap((record) => {
		const { id, to, isHarmless } = record;
		if (record.vm !== vm || to === null || isHarmless) return [];
		return hasFailed(record) || overlapping.includes(to) ? [{ id, to }] : [];
	});
}

/**
 * Returns a VM's entry after a reading, or undefined if it needs none. `last` is its stored entry.
 * A suspect record that the entry does not have yet ends an operator's acknowledgement. An entry of
 * release 0.7.0 has no `records`, so its hosts are compared instead.
 */
function entryAfter(
	vm: Pick<StrayGuest, 'id' | 'name'>,
	last: StrayGuest | undefined,
	evacuations: readonly Evacuation[],
): StrayGuest | undefined {
	const suspects = suspectRecords(vm.id, evacuations);
	const isKnown = ({ id, to }: (typeof suspects)[number]) =>
		last?.records?.includes(id) ?? last?.hosts.includes(to);
	// Nova deletes the records with their VM, but not a stray guest. So only records that Nova still
	// lists can take a host off the entry.
	const isStillListed = (id: number) => evacuations.some((record) => record.id === id);
	const isSuspect = (host: string) =>
		!last?.records?.every(isStillListed) || suspects.some(({ to }) => to === host);
	const lastHosts = last?.hosts.filter(isSuspect) ?? [];
	const news = suspects.filter((record) => !isKnown(record));
	if (news.length === 0) {
		if (last?.acknowledged) return last;
		return last && lastHosts.length > 0 ? { ...last, hosts: lastHosts } : undefined;
	}
	// An operator has already looked at the hosts of an acknowledged entry.
	const hosts = new Set([...(last?.acknowledged ? [] : lastHosts), ...news.map(({ to }) => to)]);
	const records = new Set([...(last?.records ?? []), ...suspects.map(({ id }) => id)]);
	return { ...vm, hosts: [...hosts].sort(), records: [...records] };
}

/** Returns the list's new `overlaps`: an entry for each VM that may have a stray guest. */
export function strayGuestsAfter(
	{ overlaps: entries = [] }: VmList,
	listed: readonly ListedVm[],
	evacuations: readonly Evacuation[],
): StrayGuest[] {
	const ids = new Set([...entries.map(({ id }) => id), ...evacuations.map(({ vm }) => vm)]);
	return [...ids].flatMap((id) => {
		const last = entries.find((entry) => entry.id === id);
		const name = last?.name ?? listed.find((vm) => vm.id === id)?.name ?? id;
		return entryAfter({ id, name }, last, evacuations) ?? [];
	});
}

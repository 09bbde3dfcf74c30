/**
 * Decides when a host is put on Ceph's blocklist, and when that block is lifted. A block ends no VM:
 * it only keeps the old ones from writing. So it is the last resort, for a host that is down on all
 * networks and whose BMC answers no reading. `block-address.ts` decides whether the address is the
 * right one.
 *
 * The annotation `blocked` exists whenever Ceph may have the block. All times are wall ms.
 */

import { reasons } from '../../messages/reasons.ts';
import type { Block } from '../../model/annotations.ts';
import {
	closedIncidentsOf,
	finalStatuses,
	type Incident,
	nonPowerProofOf,
} from '../../model/incident.ts';
import { timersMs } from '../../model/timers.ts';
import type { HostFacts, Stored, World } from '../../model/world.ts';
import { addressChanges } from '../host/address.ts';
import { sharedAddresses } from '../host/crash-kernel.ts';
import { evaluateHost } from '../host/evaluate.ts';
import { hostIpIn } from './block-address.ts';
import { isDownWithBmcUnanswered } from './fencing.ts';

const isDownEverywhere = ({ vector }: HostFacts): boolean =>
	Object.values(vector).every((health) => health === 'down');

export const isBeingLifted = ({ lifting_at }: Block, now: number): boolean =>
	lifting_at !== undefined && Math.abs(now - lifting_at) < timersMs.blockLifting;

/** Returns the block that was begun for the host's open incident, if there is one. */
function blockOfIncident(
	{ host, incident }: HostFacts,
	{ annotations }: Stored,
): Block | undefined {
	const block = annotations.blocked[host]?.value;
	return block?.opened_at === incident?.opened_at ? block : undefined;
}

/** Whether fencing has failed, so that a block may be next, and Ceph has confirmed none. */
export function isWaitingForBlock(facts: HostFacts, { settings, stored, now }: World): boolean {
	const { incident } = facts;
	if (settings.fencing.block === undefined || incident === undefined) return false;
	const isConfirmed = blockOfIncident(facts, stored)?.confirmed_at !== undefined;
	return isDownWithBmcUnanswered(facts, incident, now) && !isConfirmed;
}

/** Whether the host may be blocked, or its block be confirmed, as far as Consul and its BMC show. */
export function isBlockCandidate(facts: HostFacts, world: World): boolean {
	const isOpen = facts.incident !== undefined && facts.incident.state !== 'notified';
	if (world.settings.fencing.block === undefined || !isOpen || !isDownEverywhere(facts))
		return false;
	return isWaitingForBlock(facts, world) || blockOfIncident(facts, world.stored) !== undefined;
}

/**
 * Returns the address that may be blocked now, or null. If Nova cannot be read, the check for
 * heartbeats is skipped.
 */
export function addressToBlock(facts: HostFacts, world: World): string | null {
	const { settings, snapshots, stored, novaHeartbeatsForProofs, now } = world;
	const { host } = facts;
	if (!isBlockCandidate(facts, world)) return null;
	// The VMs of a running host would lose their disks, and Nova would evacuate none of them. That is
	// an outage, but no VM would run twice, so the block does not wait for a Nova that cannot be read.
	if (now - (novaHeartbeatsForProofs?.get(host) ?? 0) < timersMs.heartbeatTimeout) return null;
	const address = hostIpIn(snapshots[settings.fencing.block ?? ''], host);
	const mayBeAnothers =
		addressChanges(host, world).length > 0 || sharedAddresses(world).has(address ?? '');
	// The annotation holds one address. Overwriting it would leave the old entry in Ceph's blocklist.
	const last = stored.annotations.blocked[host]?.value;
	const conflictsWithLastBlock =
		last !== undefined && (last.address !== address || isBeingLifted(last, now));
	return mayBeAnothers || conflictsWithLastBlock ? null : address;
}

/**
 * Whether a block is next because the BMC has just answered no reading. It need not wait for the
 * back-off, which only limits the load on the BMC. Each round clears that result, so while
 * both fail, rounds alternate between the BMC and Ceph. A BMC that answers, and only fails to power
 * the host off, is tried again.
 */
export function isNewBlockDue(facts: HostFacts, world: World): boolean {
	const { last_result, next_try = 0 } = facts.incident?.fencing ?? {};
	// An old failure does not count: the BMC may have recovered while a gate held the host.
	const isRecent = world.now - next_try <= timersMs.fencingProofLifetime;
	return last_result?.kind === 'unanswered' && isRecent && addressToBlock(facts, world) !== null;
}

/** Whether the next round of fencing is one in Ceph: a new block, or one that is no longer fresh. */
export function isBlockNext(facts: HostFacts, world: World): boolean {
	const wasProof = nonPowerProofOf(facts.incident ?? {}) === 'block';
	return wasProof ? addressToBlock(facts, world) !== null : isNewBlockDue(facts, world);
}

/** Whether the host's block is a proof: Ceph has just listed it, and the host is still down. */
export function hasBlockProof(facts: HostFacts, { stored, now }: World): boolean {
	const confirmedAt = blockOfIncident(facts, stored)?.confirmed_at ?? -Infinity;
	return isDownEverywhere(facts) && Math.abs(now - confirmedAt) <= timersMs.fencingProofLifetime;
}

/** Returns the annotation to store before Ceph is asked. */
export const newBlock = (last: Block | null, address: string, { opened_at }: Incident): Block => ({
	version: 1,
	address,
	since: last?.since ?? opened_at,
	opened_at,
	...(last?.confirmed_at !== undefined && { confirmed_at: last.confirmed_at }),
});

/** Whether Ceph has had the block, and lost it without our lifting it. */
export const isLostFromBlocklist = ({ confirmed_at, listed }: Block): boolean =>
	confirmed_at !== undefined && listed === false;

// Lifting

/** Returns the keys and records of the closed incidents that the block has covered. */
export const incidentsUnderBlock = (host: string, { since }: Block, { history }: Stored) =>
	closedIncidentsOf(host, history).filter(([, { opened_at }]) => opened_at >= since);

/** Whether Masakari was certainly not notified while the host was blocked. */
export function wasMasakariNeverNotified(host: string, block: Block, stored: Stored): boolean {
	const open = stored.incidents[host]?.value;
	const closed = incidentsUnderBlock(host, block, stored).map(([, record]) => record);
	const records = open ? [...closed, open] : closed;
	const hasFirst = records.some(({ opened_at }) => opened_at === block.since);
	return hasFirst && records.every(({ state }) => state !== 'notified');
}

/**
 * Returns the blocked hosts that are back before Masakari was notified. Their blocks are lifted
 * without the operator's command `return`.
 */
export function hostsToUnblock(world: World): string[] {
	const { settings, stored, now } = world;
	if (settings.mode === 'observe') return [];
	return Object.entries(stored.annotations.blocked).flatMap(([host, { value: block }]) => {
		const isDue = !stored.incidents[host] && !isBeingLifted(block, now);
		const isBack = isDue && evaluateHost(host, world).verdict === 'none';
		return isBack && wasMasakariNeverNotified(host, block, stored) ? [host] : [];
	});
}

/**
 * Returns why the block of a host that is back must stay, or null. An old copy of an evacuated VM
 * would write again. `oldCopies` is their number in Nova, or null if Nova is not used.
 */
export function liftingObjection(
	host: string,
	block: Block,
	stored: Stored,
	oldCopies: number | null,
): { readonly kind: 'wait' | 'refuse'; readonly why: string } | null {
	const isMoving = incidentsUnderBlock(host, block, stored).some(
		([, { state, masakari_status = 'new' }]) =>
			state === 'notified' && !finalStatuses.includes(masakari_status),
	);
	if (stored.incidents[host] || isMoving) return { kind: 'wait', why: reasons.stillEvacuating };
	if (oldCopies === null && !wasMasakariNeverNotified(host, block, stored))
		return { kind: 'refuse', why: reasons.oldCopiesUnknown(block.address) };
	return oldCopies ? { kind: 'wait', why: reasons.oldCopies(oldCopies) } : null;
}

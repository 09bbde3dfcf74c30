/**
 * Decides when a host is put on Ceph's blocklist, and when that block is lifted. A block stops no
 * VM: it only keeps the VMs on that host from writing to their disks. So it is the last resort, for
 * two cases:
 *
 * - The host is down on all networks, and its BMC answers no reading.
 * - The host runs during its evacuation, and cannot be powered off (`decide/refence.ts`).
 *
 * `block-address.ts` decides whether the host's address is the one that Ceph sees. The record of a
 * block is the KV key `blocked/<host>/`. It is written before Ceph is asked, so it exists whenever
 * Ceph may have the block.
 */

import type { EpochMs } from '../../base/time.ts';
import { reasons } from '../../messages/reasons.ts';
import type { Block } from '../../model/block.ts';
import { closedIncidentsOf } from '../../model/history.ts';
import {
	finalStatuses,
	type Incident,
	nonPowerProofOf,
	wasPowerOffSent,
} from '../../model/incident.ts';
import type { Snapshot } from '../../model/kv.ts';
import type { Evacuation, Vm } from '../../model/openstack.ts';
import type { Settings } from '../../model/settings.ts';
import { snapshotLists } from '../../model/snapshot.ts';
import { vmsRunningBefore } from '../../model/stored-vm-lists.ts';
import { actionAfterStormHold } from '../../model/storm-hold-end.ts';
import { timersMs } from '../../model/timers.ts';
import type { HostFacts, PlanContext, SharedWorld, Stored, World } from '../../model/world.ts';
import { addressChanges } from '../host/address.ts';
import { evaluateHost } from '../host/evaluate.ts';
import { hasMissedHeartbeats } from '../host/heartbeats.ts';
import { hostIpIn, isDownForBlock } from './block-address.ts';
import { isDownWithBmcUnanswered } from './fencing.ts';

export const isBeingLifted = ({ lifting_at }: Block, now: EpochMs): boolean =>
	lifting_at !== undefined && Math.abs(now - lifting_at) < timersMs.blockLifting;

type HostWithIncident = Pick<HostFacts, 'host' | 'incident'>;

/** Returns the block that was begun for the host's open incident, if there is one. */
function blockOfIncident({ host, incident }: HostWithIncident, { annotations }: Stored) {
	const block = annotations.blocked[host]?.value;
	return block?.opened_at === incident?.opened_at ? block : undefined;
}

/** Whether Ceph has confirmed a block for the host's open incident. */
export const hasConfirmedBlock = (facts: HostWithIncident, stored: Stored): boolean =>
	blockOfIncident(facts, stored)?.confirmed_at !== undefined;

/**
 * Whether Ceph may have a block for the host's open incident. An unconfirmed block counts unless
 * Ceph was seen without it, because a controller can be killed before it stores Ceph's answer.
 */
export function mayBeBlocked(facts: HostWithIncident, stored: Stored): boolean {
	const block = blockOfIncident(facts, stored);
	return block !== undefined && (block.confirmed_at !== undefined || block.listed !== false);
}

/**
 * Whether we may have stopped the host's VMs, by a power-off or a block. Operators must be alerted
 * to such a host even during a pause or a maintenance (I16).
 */
export const mayBeFenced = (facts: HostWithIncident, stored: Stored): boolean =>
	wasPowerOffSent(facts.incident) || mayBeBlocked(facts, stored);

/**
 * Whether fencing through the BMC has failed so that a block may follow, and Ceph has not confirmed
 * a block yet.
 */
export function isWaitingForBlock(facts: HostFacts, { settings, stored, now }: World): boolean {
	const { incident } = facts;
	if (settings.fencing.block === undefined || incident === undefined) return false;
	return isDownWithBmcUnanswered(facts, incident, now) && !hasConfirmedBlock(facts, stored);
}

/**
 * Whether the host may be blocked, or its block be confirmed again, as far as Consul and the host's
 * BMC show.
 */
function isBlockCandidate(facts: HostFacts, world: PlanContext): boolean {
	// The host has failed together with others, and the operator's time limit for that hold is over.
	if (actionAfterStormHold(facts.host, world) === 'block') return true;
	const isOpen = facts.incident !== undefined && facts.incident.state !== 'notified';
	if (world.settings.fencing.block === undefined || !isOpen || !isDownForBlock(facts, world))
		return false;
	return isWaitingForBlock(facts, world) || blockOfIncident(facts, world.stored) !== undefined;
}

/**
 * Returns the address that may be blocked now, or null. If Nova shows the host's heartbeats, the
 * host must first have missed one. But a block that Ceph has already confirmed is renewed whatever
 * the heartbeats show, because the VMs have lost their disks, and only an evacuation helps them.
 */
export function addressToBlock(facts: HostFacts, world: PlanContext): string | null {
	const { stored, heartbeats } = world;
	const { host } = facts;
	if (!isBlockCandidate(facts, world)) return null;
	const mayRun = world.services?.ok && heartbeats.has(host) && !hasMissedHeartbeats(host, world);
	if (mayRun && !hasConfirmedBlock(facts, stored)) return null;
	return blockableAddress(host, world);
}

/**
 * Returns the host's address on Ceph's network (`fencing.block`), or null if it is unsafe to block
 * that address: it may be another host's, or it conflicts with the host's last block.
 */
export function blockableAddress(host: string, world: SharedWorld): string | null {
	const { settings, snapshots, stored, now } = world;
	const address = hostIpIn(snapshots[settings.fencing.block ?? ''], host);
	const mayBeAnothers =
		addressChanges(host, world).length > 0 || world.shared.sharedAddresses().has(address ?? '');
	// The annotation holds one address. Overwriting it would leave the old entry in Ceph's blocklist.
	const last = stored.annotations.blocked[host]?.value;
	const conflictsWithLastBlock =
		last !== undefined && (last.address !== address || isBeingLifted(last, now));
	return mayBeAnothers || conflictsWithLastBlock ? null : address;
}

/**
 * Whether a block is next because the BMC has just answered no reading. The block need not wait for
 * the back-off of fencing, which only limits the load on the BMC. Each new attempt clears the
 * result `unanswered`, so while both fail, attempts alternate between the BMC and Ceph. A BMC that
 * answers, and only fails to power the host off, is tried again and leads to no block.
 */
export function isNewBlockDue(facts: HostFacts, world: PlanContext): boolean {
	const { last_result, next_try = 0 } = facts.incident?.fencing ?? {};
	// An old failure does not count: the BMC may have recovered while a gate held the host. Its age
	// is measured from `next_try`, when the back-off after that failure ends.
	const isRecent = world.now - next_try <= timersMs.fencingProofLifetime;
	return last_result?.kind === 'unanswered' && isRecent && addressToBlock(facts, world) !== null;
}

/**
 * Whether the next attempt at fencing uses Ceph and not the BMC. It either sets a new block, or
 * confirms again a block whose last confirmation is too old to be a proof.
 */
export function isBlockNext(facts: HostFacts, world: PlanContext): boolean {
	const wasProof = nonPowerProofOf(facts.incident ?? {}) === 'block';
	return wasProof ? addressToBlock(facts, world) !== null : isNewBlockDue(facts, world);
}

/**
 * Whether the host's block proves that its VMs cannot write: Ceph has just listed the block, and
 * the host is still down.
 */
export function hasBlockProof(facts: HostFacts, world: World): boolean {
	const { confirmed_at: confirmedAt = -Infinity, listed } =
		blockOfIncident(facts, world.stored) ?? {};
	return (
		listed !== false &&
		isDownForBlock(facts, world) &&
		Math.abs(world.now - confirmedAt) <= timersMs.fencingProofLifetime
	);
}

/**
 * Returns the annotation to store before Ceph is asked. One block can cover several incidents:
 * `since` is when the first of them was opened, and `opened_at` is when the latest was.
 */
export const newBlock = (last: Block | null, address: string, { opened_at }: Incident): Block => ({
	version: 1,
	address,
	since: last?.since ?? opened_at,
	opened_at,
	...(last?.confirmed_at !== undefined && { confirmed_at: last.confirmed_at }),
});

/**
 * Returns a new record for each monitored host that is on Ceph's blocklist but has no record in KV,
 * as after a loss of KV. Such a record belongs to no incident (`opened_at` is 0), so only an
 * operator's `return` lifts that block.
 */
export function unrecordedBlocks(
	blocklist: readonly string[],
	snapshot: Snapshot | undefined,
	{ annotations: { blocked } }: Stored,
): (readonly [string, Block])[] {
	const recorded = Object.values(blocked).map(({ value }) => value.address);
	const unrecorded = blocklist.filter((address) => !recorded.includes(address));
	const hosts =
		unrecorded.length > 0 && snapshot
			? snapshotLists.flatMap((list) => Object.keys(snapshot[list]))
			: [];
	return hosts.flatMap((host) => {
		const address = hostIpIn(snapshot, host) ?? '';
		const block = { version: 1, address, since: 0, opened_at: 0, listed: true } as const;
		return unrecorded.includes(address) && !blocked[host] ? [[host, block] as const] : [];
	});
}

// Lifting

/** Returns the keys and records of the closed incidents that the block has covered. */
export const incidentsUnderBlock = (host: string, { since }: Block, stored: Stored) =>
	closedIncidentsOf(host, stored).filter(([, { opened_at }]) => opened_at >= since);

/** Whether Masakari was certainly not notified while the host was blocked. */
export function wasMasakariNeverNotified(host: string, block: Block, stored: Stored): boolean {
	const open = stored.incidents[host]?.value;
	const closed = incidentsUnderBlock(host, block, stored).map(([, record]) => record);
	const records = open ? [...closed, open] : closed;
	// If the incident that set the block is no longer in KV, we cannot be certain.
	const hasFirst = records.some(({ opened_at }) => opened_at === block.since);
	return hasFirst && records.every(({ state }) => state !== 'notified');
}

/**
 * Whether the block of a host that is back will soon be lifted automatically. That is so if
 * Masakari was not notified, and the incident is still open or has only just been closed.
 */
export function isAboutToBeLifted(host: string, block: Block, { stored, now }: World): boolean {
	const open = stored.incidents[host]?.value;
	if (open) return open.state !== 'notified';
	const hasJustClosed = incidentsUnderBlock(host, block, stored).some(
		([, { closed_at }]) => Math.abs(now - closed_at) < timersMs.blockLifting,
	);
	return hasJustClosed && wasMasakariNeverNotified(host, block, stored);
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
 * Returns why the block of a host that is back must stay, or null if it may be lifted. The kind is
 * `wait` if the obstacle may pass by itself, and `refuse` if it needs an operator.
 *
 * An "old copy" is what is left of an evacuated VM on this host. It may still run, and would write
 * to the VM's disks again. `oldCopies` is their number according to Nova. It is null if Nova is not
 * used, or has no service of the host's name.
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

/**
 * Whether Nova shows that none of the VMs that ran on the host has an old copy there. Each VM must
 * either still belong to this host, or have an evacuation that is `completed`, which means that its
 * copy was removed. A deleted VM is not accounted for, because Nova no longer lists its
 * evacuations.
 */
export function isEachVmAccountedFor(
	host: string,
	block: Block,
	stored: Stored,
	inNova: { readonly vms: readonly Vm[]; readonly evacuations: readonly Evacuation[] },
): boolean {
	const [first, ...later] = incidentsUnderBlock(host, block, stored);
	// The list of the VMs that were running is kept only for the latest incident. So if the block has
	// covered several incidents, some VMs are unknown.
	const isOnlyIncident = first?.[1].opened_at === block.since && later.length === 0;
	const running = isOnlyIncident ? vmsRunningBefore(host, first[1], stored) : undefined;
	const isAccountedFor = (id: string) =>
		inNova.vms.some((vm) => vm.id === id) ||
		inNova.evacuations.find(({ vm }) => vm === id)?.status === 'completed';
	return running?.every(isAccountedFor) === true;
}

/**
 * Whether Ceph's list of sessions would show an old copy that runs on the host. That needs the host
 * to be up on Ceph's network. A blocked client keeps its session, but a client without a link loses
 * it after `mon_session_timeout`, and writes again when the link is back. With a custom matrix, a
 * host can count as back although that link is still down.
 */
export const wouldCephShowClients = (host: string, { snapshots }: Stored, { fencing }: Settings) =>
	snapshots[fencing.block ?? '']?.value.up[host] !== undefined;

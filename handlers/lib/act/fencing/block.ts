/**
 * Puts a host's address on Ceph's blocklist, so that its VMs cannot write to their disks, and lifts
 * that block again. This is the way to fence a host that cannot be powered off. The rules are in
 * `decide/fencing/block.ts` and `block-address.ts`.
 *
 * Like a power-off, a block is a round of fencing: it is committed to KV under the lock, and then
 * runs in a separate process. The host's annotation `blocked` in KV is written before Ceph is asked
 * for the block, and deleted only after Ceph has lifted it, so that no block is forgotten (I13).
 */

import { messageOf } from '../../base/errors.ts';
import type { Context } from '../../context.ts';
import {
	addressToBlock,
	hasConfirmedBlock,
	incidentsUnderBlock,
	isBeingLifted,
	isEachVmAccountedFor,
	liftingObjection,
	newBlock,
	wasMasakariNeverNotified,
	wouldCephShowClients,
} from '../../decide/fencing/block.ts';
import { addressObjection } from '../../decide/fencing/block-address.ts';
import { poolsObjection } from '../../decide/fencing/cinder-pools.ts';
import { isCurrentRound, withRoundResult } from '../../decide/fencing/fencing.ts';
import { withNonPowerProof } from '../../decide/fencing/proof.ts';
import { countOldCopies } from '../../decide/incident/evacuations.ts';
import { contextOf, type Plan, plan } from '../../decide/plan.ts';
import type { Ceph } from '../../io/ceph/ceph.ts';
import { deleteAnnotation, updateAnnotation, updateClosedIncident } from '../../kv/store.ts';
import { journalTexts } from '../../messages/journal.ts';
import { reasons } from '../../messages/reasons.ts';
import type { Block } from '../../model/block.ts';
import type { FenceJob } from '../../model/fencing-job.ts';
import type { Incident } from '../../model/incident.ts';
import type { Evacuation } from '../../model/openstack.ts';
import { actionAfterStormHold } from '../../model/storm-hold-end.ts';
import { timers, timersMs } from '../../model/timers.ts';
import type { Stored } from '../../model/world.ts';
import { observe } from '../../observe/observe.ts';
import { jobsOfRound, recordInRound, renewLease, whileLeased } from './fencing-round.ts';
import { refreshPools } from './read-pools.ts';
import { type CephObjection, cephObjectionBy } from './storm-survey.ts';

/** Stands in for `context.ceph`, which is absent if the fencing mode is `none`. */
const withoutCeph: Ceph = async () => ({ ok: false, error: 'fencing is disabled' });

/** Whether fencing and `fencing.block` are still configured, so that a block can be lifted. */
export const isBlockEnabled = ({ ceph, settings }: Context): boolean =>
	ceph !== undefined && settings.fencing.block !== undefined;

const updateBlock = (
	{ uninterruptibleKv }: Context,
	host: string,
	update: (block: Block | null) => Block | null,
) => updateAnnotation(uninterruptibleKv, 'blocked', host, update);

/**
 * The addresses of Ceph's clients, the cluster's fsid, and a plan from an observation that began after Ceph answered.
 */
interface Observed {
	readonly clients: readonly string[];
	readonly fsid: string;
	readonly cephObjection: CephObjection;
	readonly current: Plan;
}

/**
 * Lists Ceph's clients and Cinder's pools, and then observes and plans again. Ceph can take longer than the commit is
 * valid (`timers.commitLifetime`), so a block is always decided on new reads. For hosts that failed
 * together (`isStorm`), Ceph's status is read too, to see whether Ceph still accepts writes. Throws
 * if the clients cannot be listed.
 */
export async function observeAfterCeph(
	context: Context,
	{ isStorm = false } = {},
): Promise<Observed> {
	const { ceph = withoutCeph } = context;
	const [clients, health] = await Promise.all([
		ceph('clients'),
		isStorm ? ceph('test-health') : null,
		refreshPools(context),
	]);
	if (!clients.ok) throw new Error(reasons.cephUnreadable(clients.error));
	const current = plan(await observe(context));
	const { addresses, fsid = 'unknown' } = clients;
	return { clients: addresses, fsid, cephObjection: cephObjectionBy(clients, health), current };
}

/**
 * Blocks the host, if the new plan still allows that and no gate holds the host. Returns null once
 * Ceph lists the block, and otherwise the reason why the host does not count as blocked.
 */
async function setBlock(
	job: FenceJob,
	{ clients, fsid, current, cephObjection }: Observed,
	context: Context,
) {
	const { host } = job;
	const { hosts, holds } = current;
	// The observation, together with what the plan has derived from it, such as the hosts' states.
	const world = contextOf(current);
	const facts = hosts.get(host);
	const address = facts ? addressToBlock(facts, world) : null;
	const incident = facts?.incident;
	// `holds` has an empty list for a host that may be recovered. It has no entry for a host that is
	// no longer failed, or of which Masakari is already notified.
	if (!incident || !address || !isCurrentRound(incident, job) || holds.get(host)?.length !== 0)
		return reasons.blockWithdrawn;
	// Hosts that fail together (a storm) are held, but that hold can time out. Such a host gets its
	// first block only if Ceph has no objection, such as that the host is still connected. The
	// renewal of a confirmed block needs no such check.
	const isNewInStorm =
		actionAfterStormHold(host, world) !== null && !hasConfirmedBlock(facts, world.stored);
	const objection = isNewInStorm ? cephObjection(host, world) : null;
	if (objection !== null) return objection;
	return blockAddress({ host, address, incident }, { clients, fsid, current }, context);
}

/**
 * Blocks the address, unless Ceph may know the host by a different address, or volumes may be outside
 * this cluster. The block would then not stop its writes (I13). The block is recorded in KV before Ceph is asked. Returns null
 * once Ceph lists the block, and otherwise the reason why the host does not count as blocked.
 */
export async function blockAddress(
	{ host, address, incident }: { host: string; address: string; incident: Incident },
	{ clients, fsid, current: { world } }: Omit<Observed, 'cephObjection'>,
	context: Context,
): Promise<string | null> {
	const { ceph = withoutCeph, clock, log } = context;
	const objection = poolsObjection(world, fsid) ?? addressObjection(host, world, clients);
	if (objection !== null) return objection;
	const isExpired = () => clock.uptime() - world.readsBeganAt > timers.observationLifetime;
	if (isExpired()) return reasons.blockWithdrawn;
	await updateBlock(context, host, (last) => newBlock(last, address, incident));
	// The write to KV may have been slow, so check the age of the observation again. Nothing may be
	// awaited between this check and the request to Ceph.
	if (isExpired()) return reasons.blockWithdrawn;
	log('warn', journalTexts.blocking(address), { host, decision: 'block' });
	const askedAt = clock.now();
	const blocked = await ceph('block', address);
	const isListed = blocked.ok && blocked.addresses.includes(address);
	// After an error, read the blocklist to record what Ceph really has. A request that has timed out
	// may still have worked, but one that Ceph has refused has not.
	const found = blocked.ok ? blocked : await ceph('blocks');
	// The annotation is written again if it was deleted meanwhile, because no block may exist without
	// it. `confirmed_at` makes the block a proof. It is not set if the annotation was deleted or is
	// marked as being lifted, because the removal from Ceph may then have come after our request.
	await updateBlock(context, host, (last) => {
		const listed = found.ok && { listed: found.addresses.includes(address) };
		const block = { ...(last ?? newBlock(null, address, incident)), ...listed };
		return isListed && last && !last.lifting_at ? { ...block, confirmed_at: askedAt } : block;
	});
	if (!blocked.ok) return reasons.cephUnreadable(blocked.error);
	return isListed ? null : reasons.blockNotListed;
}

/**
 * Runs a committed round that blocks one host, or several hosts that failed together. Ceph's
 * clients are listed once for all of them, and each host's result is stored in its incident.
 */
export async function runBlockRound(job: FenceJob, context: Context): Promise<void> {
	const observed = observeAfterCeph(context, { isStorm: job.alongWith !== undefined });
	await Promise.all(jobsOfRound(job).map((each) => blockAndRecord(each, observed, context)));
}

async function blockAndRecord(job: FenceJob, observed: Promise<Observed>, context: Context) {
	const { self: controller, log } = context;
	const attempt = observed.then((found) => setBlock(job, found, context)).catch(messageOf);
	const error = await whileLeased(context, () => renewLease(context, job), attempt);
	await recordInRound(context, job, { continues: false }, (incident, progress) => {
		if (error !== null) return withRoundResult(incident, { ok: false, error }, progress);
		const start = { controller, now: progress.now };
		// `power-off` is only the fencing mode to record, if the incident has none yet.
		return isCurrentRound(incident, job)
			? withNonPowerProof(incident, 'block', start, 'power-off')
			: incident;
	});
	if (error === null) log('info', journalTexts.blocked, { host: job.host });
	else log('warn', journalTexts.notBlocked, { host: job.host, reason: error });
}

/**
 * Deletes a host's annotation `blocked` if Ceph no longer has the block. Returns whether the
 * annotation was deleted.
 */
export async function forgetRemovedBlock(host: string, stored: Stored, context: Context) {
	const { ceph = withoutCeph, kv } = context;
	const entry = stored.annotations.blocked[host];
	const blocked = entry && (await ceph('blocks'));
	if (!entry || !blocked?.ok || blocked.addresses.includes(entry.value.address)) return false;
	return deleteAnnotation(kv, 'blocked', host, entry.index);
}

/**
 * Returns why the block must stay although Nova shows no duplicate of an evacuated VM, or null if it
 * may be lifted.
 *
 * Nova cannot account for every VM: if a VM is deleted, its evacuation records go with it, but its
 * old copy may still run on the host. In that case Ceph is asked, and the block stays while Ceph
 * has a client at the host's address, or while the host is not up on Ceph's network, so that Ceph
 * would not list such a client. Nor does it list all clients just after its monitors have formed a
 * quorum.
 */
export async function unaccountedVmObjection(
	host: string,
	block: Block,
	stored: Stored,
	evacuations: readonly Evacuation[],
	{ ceph = withoutCeph, nova, settings }: Context,
) {
	if (wasMasakariNeverNotified(host, block, stored)) return null;
	const name = incidentsUnderBlock(host, block, stored).at(-1)?.[1].name ?? host;
	const vms = await nova?.readVms(name);
	const inNova = { vms: vms?.ok ? vms.value : [], evacuations };
	if (isEachVmAccountedFor(host, block, stored, inNova)) return null;
	if (!wouldCephShowClients(host, stored, settings))
		return { kind: 'wait', why: reasons.clientsUnseen } as const;
	const clients = await ceph('clients');
	const wait = (why: string) => ({ kind: 'wait', why }) as const;
	if (!clients.ok) return wait(reasons.notUnblocked(clients.error));
	if (clients.addresses.includes(block.address)) return wait(reasons.oldCopiesPossible);
	return clients.isIncomplete ? wait(reasons.notUnblocked(reasons.cephQuorumYoung)) : null;
}

/**
 * Lifts the block of a host that is back, once the host has no old copy of an evacuated VM. An old
 * copy is the guest that the evacuation has left behind in the host's hypervisor. It would write to
 * the same disk as the VM on its new host.
 *
 * Returns null if the host has no block any more. Otherwise returns the obstacle, whose kind is
 * `wait` if it may pass by itself, and `refuse` if it needs an operator.
 */
export async function liftBlock(host: string, stored: Stored, context: Context) {
	const { ceph = withoutCeph, clock, nova, kv, log, self: controller } = context;
	const entry = stored.annotations.blocked[host];
	if (entry === undefined) return null;
	const wait = (error: string) => ({ kind: 'wait', why: reasons.notUnblocked(error) }) as const;
	const { confirmed_at, ...block } = entry.value;
	// The last closed incident that the block has covered, and its key in KV. There may be none.
	const [key, record] = incidentsUnderBlock(host, block, stored).at(-1) ?? [];
	// If the host came back before Masakari was notified, its VMs were not evacuated, but the block
	// has cut them off from their disks. The proof `block` in the closed incident raises the alert
	// for them.
	const markBlockInClosedIncident = async () => {
		if (!key || record?.state === 'notified') return;
		await updateClosedIncident(kv, key, (closed) =>
			withNonPowerProof(closed, 'block', { controller, now: closed.closed_at }, 'power-off'),
		);
	};
	const found = await ceph('blocks');
	if (!found.ok)
		return isBlockEnabled(context)
			? wait(found.error)
			: ({ kind: 'refuse', why: reasons.blockDisabled } as const);
	// Ceph does not have the block: it may have refused it, or an operator may have removed it. Only
	// the annotation is then left to delete.
	if (!found.addresses.includes(block.address)) {
		// An earlier request to lift the block may still reach Ceph, and would remove a new block. So
		// keep the annotation for now: it prevents a new block until that request must have ended.
		if (isBeingLifted(block, clock.now())) return wait('an earlier attempt may still be running');
		if (confirmed_at !== undefined) await markBlockInClosedIncident();
		const isDeleted = await deleteAnnotation(kv, 'blocked', host, entry.index);
		return isDeleted ? null : wait('its record in KV has just changed');
	}

	// The service is read to verify the host's name. For an unknown name Nova lists no evacuations,
	// which would look as if no old copy were left.
	const name = record?.name ?? host;
	const [service, evacuations] = await Promise.all([
		nova?.readService(name),
		nova?.readEvacuations(name),
	]);
	if (service && !service.ok) return wait(service.error);
	if (evacuations && !evacuations.ok) return wait(evacuations.error);
	// Null means unknown: there is no Nova to ask, or Nova has no service of that name.
	const oldCopies = service?.value && evacuations ? countOldCopies(evacuations.value) : null;
	const objection =
		liftingObjection(host, block, stored, oldCopies) ??
		(await unaccountedVmObjection(host, block, stored, evacuations?.value ?? [], context));
	if (objection !== null) return objection;

	// Mark the annotation as being lifted before Ceph is asked. `block` has no `confirmed_at`, so
	// this write also ends the block's use as a proof. A different `opened_at` means that the host
	// has failed again, and that its new incident needs the block.
	const lifting_at = clock.now();
	const isClaimedByThisCall = (current: Block | null) => current?.lifting_at === lifting_at;
	const claimed = await updateBlock(context, host, (current) =>
		current?.opened_at === block.opened_at ? { ...block, lifting_at } : current,
	);
	if (claimed === null) return null;
	if (!isClaimedByThisCall(claimed)) return wait('the host has failed again');
	await markBlockInClosedIncident();
	if (clock.now() - lifting_at > timersMs.observationLifetime) return wait('KV was too slow');
	const blocked = await ceph('unblock', block.address);
	if (!blocked.ok) return wait(blocked.error);
	if (blocked.addresses.includes(block.address)) return wait('Ceph still lists it');
	await updateBlock(context, host, (current) => (isClaimedByThisCall(current) ? null : current));
	log('info', journalTexts.unblocked, { host });
	return null;
}

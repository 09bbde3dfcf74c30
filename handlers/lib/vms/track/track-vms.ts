/**
 * Keeps each host's list of the VMs that must run up to date, and copies their count into the
 * host's incident. A cycle skips the hosts whose recovery it follows, because `follow.ts` does that
 * for them.
 */

import type { EpochMs } from '../../base/time.ts';
import type { Context } from '../../context.ts';
import type { Plan } from '../../decide/plan.ts';
import { stepsOf } from '../../decide/steps.ts';
import { updateClosedIncident, updateIncident } from '../../kv/store.ts';
import {
	automaticAcknowledgement,
	type Incident,
	isEvacuationOver,
	nonPowerProofOf,
	wasPowerOffSent,
} from '../../model/incident.ts';
import { fromRandomStart } from '../../model/selection.ts';
import { recoveryOf, vmLists } from '../../model/stored-vm-lists.ts';
import {
	awaitsListing,
	downVmsOf,
	hasMovingVm,
	isUnsettled,
	type VmList,
} from '../../model/vm-list.ts';
import { type HostFacts, isSameJson, type World } from '../../model/world.ts';
import { readServices } from '../../observe/nova.ts';
import { countVms } from '../decide/count.ts';
import { hasLeftAllNetworks, type ListToRead, listsToRead } from '../decide/lifecycle.ts';
import { recoveryProblem } from '../decide/problems.ts';
import { trackMovedVms } from './track-moved-vms.ts';
import { isTurnToRead, updateVmList } from './update-vm-list.ts';

/** One run reads at most this many hosts at once, because listing VMs is expensive for Nova. */
const maxHostsAtOnce = 8;

function withCount<T extends Incident>(incident: T, list: VmList, now: EpochMs): T {
	// If Nova is too slow, a cycle stores Masakari's `finished` without checking the VMs. A VM that
	// Nova is still moving shows that the evacuation goes on, so the status is set back (I17).
	const isUnfinished = incident.masakari_status === 'finished' && hasMovingVm(list);
	const current = isUnfinished ? { ...incident, masakari_status: 'running' as const } : incident;
	const vms = countVms(list, current, now);
	return vms && !isSameJson(vms, current.vms) ? { ...current, vms } : current;
}

/**
 * Returns an incident with the count of its list. A closed incident that ended badly would raise an
 * alert by itself once the list is deleted. So it is marked as acknowledged when an operator has
 * acknowledged the list, or when no VM is down any more.
 */
function withList<T extends Incident>(last: T, list: VmList, now: EpochMs): T {
	const isNotified = last.state === 'notified';
	const incident = isNotified && !list.acknowledged ? withCount(last, list, now) : last;
	if (!('closed_at' in incident) || incident.acknowledged) return incident;
	// An incident has ended badly if its evacuation had a problem, or if our power-off stopped the
	// VMs and Masakari was never notified.
	const hasAlert = isNotified
		? isEvacuationOver(incident) && !!list.vms?.length && recoveryProblem(incident, now) !== null
		: wasPowerOffSent(incident) && nonPowerProofOf(incident) !== 'block';
	// The host is back, Nova has listed the VMs of its outage, and none of them is down.
	const isSettled =
		list.back_at !== undefined && !awaitsListing(list) && downVmsOf(list).length === 0;
	const acknowledged = list.acknowledged ?? (isSettled && automaticAcknowledgement(now));
	return hasAlert && acknowledged ? { ...incident, acknowledged } : incident;
}

async function storeInIncident(
	host: string,
	list: VmList,
	{ stored, now }: World,
	{ kv }: Context,
) {
	// `record` is the incident of this list's outage. It has a `key` in the history if it is closed.
	const { record, key } = recoveryOf(host, list, stored) ?? {};
	if (!record || withList(record, list, now) === record) return;
	// An incident that has changed meanwhile may have a later count.
	const update = <T extends Incident>(current: T) =>
		isSameJson(current, record) ? withList(current, list, now) : current;
	await (key ? updateClosedIncident(kv, key, update) : updateIncident(kv, host, update));
}

async function track(due: ListToRead, world: World, context: Context): Promise<void> {
	const read = await updateVmList(due, world, context);
	if (read?.reading.ok) await storeInIncident(due.facts.host, read.list, world, context);
}

/**
 * Reads the lists that are due. A cycle asks for the `urgent` ones, and the check `masakari` for
 * `all` that a reading could change. The lists whose host has just failed or come back (`changed`)
 * are read first. If there are too many, each controller starts at a random one.
 */
export async function trackVms(
	{ hosts, steps, world }: Plan,
	context: Context,
	which: 'urgent' | 'all',
): Promise<void> {
	const { nova, clock } = context;
	// A slow Nova must not make the check miss its deadline.
	if (nova === null || clock.uptime() > context.requestStartDeadline) return;
	const followed = new Set(which === 'all' ? [] : stepsOf(steps, 'follow').map(({ host }) => host));
	const rotated = (lists: readonly ListToRead[]) => {
		const open = lists.filter(({ facts }) => !followed.has(facts.host));
		return fromRandomStart(maxHostsAtOnce, open, clock.random);
	};
	// No cycle reads the services for a host whose shutdown may hang, because that is no reason for a recovery.
	const mayHang = (facts: HostFacts) => facts.verdict === 'none' && hasLeftAllNetworks(facts);
	const needsServices = which === 'all' && !world.services && [...hosts.values()].some(mayHang);
	const services = needsServices ? await readServices(nova, world) : world.services;
	const { changed, others } = listsToRead(hosts, { ...world, services }, which);
	const own = others.filter(({ facts, list }) => isTurnToRead(facts.host, list, world, context));
	const due = [...rotated(changed), ...rotated(own)].slice(0, maxHostsAtOnce);
	// A list is settled once it is acknowledged, or none of its VMs is down or still being watched.
	// Its incident may have missed the list's last change, so that is copied here without a reading.
	const settled = vmLists(world.stored).filter(
		([host, list]) =>
			(list.acknowledged || !list.vms?.some(isUnsettled)) &&
			!followed.has(host) &&
			!due.some((one) => one.facts.host === host),
	);
	await Promise.allSettled([
		...due.map((one) => track(one, world, context)),
		...settled.map(([host, list]) => storeInIncident(host, list, world, context)),
		which === 'all' && trackMovedVms({ hosts, world }, context),
	]);
}

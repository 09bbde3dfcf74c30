/**
 * Keeps the lists of VMs up to date, apart from those whose recovery a cycle follows anyway, and
 * searches for the outages that no controller has seen.
 */

import type { Context } from '../context.ts';
import { evaluateHost } from '../decide/host/evaluate.ts';
import { hostsOfConsul, rekeyByHost } from '../decide/network/host-match.ts';
import type { Plan } from '../decide/plan.ts';
import { stepsOf } from '../decide/steps.ts';
import { countVms } from '../decide/vms/count.ts';
import { type ListToRead, listsToRead } from '../decide/vms/lifecycle.ts';
import {
	currentSweep,
	listOfUnseenOutage,
	mayHaveBootedUnseen,
	storedSweep,
	sweepKey,
	withSweepProgress,
} from '../decide/vms/sweep.ts';
import { type Nova, stoppedVmsPerPage } from '../io/openstack/nova-client.ts';
import {
	automaticAcknowledgement,
	type Incident,
	nonPowerProofOf,
	wasPowerOffSent,
} from '../model/incident.ts';
import { hostIdOf } from '../model/names.ts';
import { recoveryOf, vmLists } from '../model/stored-vm-lists.ts';
import {
	downVmsOf,
	hasMovingVm,
	isUnread,
	isUnsettled,
	type VmList,
	type VmSweep,
} from '../model/vm-list.ts';
import { isSameJson, type World } from '../model/world.ts';
import { putAnnotation, updateClosedIncident, updateIncident } from '../store.ts';
import { updateVmList } from './update-vm-list.ts';

/** One run reads at most this many hosts at once, because listing VMs is expensive for Nova. */
const maxHostsAtOnce = 8;

/**
 * Returns an incident with what its list shows. The alert of a host that we powered off would return
 * once the list is deleted, so that is acknowledged as soon as its VMs run.
 */
function withList<T extends Incident>(incident: T, list: VmList, now: number): T {
	if (incident.state === 'notified') {
		// The cycles have believed Masakari, because Nova was too slow for them (I17).
		const isUnfinished = incident.masakari_status === 'finished' && hasMovingVm(list);
		const current = isUnfinished ? { ...incident, masakari_status: 'running' as const } : incident;
		const vms = countVms(list, current, now);
		return vms && !isSameJson(vms, current.vms) ? { ...current, vms } : current;
	}
	const isSettled = list.back_at !== undefined && !isUnread(list) && downVmsOf(list).length === 0;
	const wasPoweredOff = wasPowerOffSent(incident) && nonPowerProofOf(incident) !== 'block';
	return isSettled && wasPoweredOff && !incident.acknowledged
		? { ...incident, acknowledged: automaticAcknowledgement(now) }
		: incident;
}

async function storeInIncident(
	host: string,
	list: VmList,
	{ stored, now }: World,
	{ kv }: Context,
) {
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
 * Reads the lists that are due: the `urgent` ones, or `all`. If there are too many, each controller
 * starts at a random one.
 */
export async function trackVms(
	{ hosts, steps, world }: Plan,
	context: Context,
	which: 'urgent' | 'all',
): Promise<void> {
	const { nova, clock } = context;
	// A slow Nova must not make the check miss its deadline.
	if (nova === null || clock.uptime() > context.latestRequestStart) return;
	const followed = new Set(which === 'all' ? [] : stepsOf(steps, 'follow').map(({ host }) => host));
	const rotated = (lists: readonly ListToRead[]) => {
		const open = lists.filter(({ facts }) => !followed.has(facts.host));
		const first = open.length > maxHostsAtOnce ? Math.floor(clock.random() * open.length) : 0;
		return [...open.slice(first), ...open.slice(0, first)];
	};
	const { changed, others } = listsToRead(hosts, world, which);
	const due = [...rotated(changed), ...rotated(others)].slice(0, maxHostsAtOnce);
	// A list that is settled is not read again, so its incident may have missed its last change.
	const settled = vmLists(world.stored).filter(
		([host, list]) =>
			!list.vms?.some(isUnsettled) &&
			!followed.has(host) &&
			!due.some((one) => one.facts.host === host),
	);
	await Promise.allSettled([
		...due.map((one) => track(one, world, context)),
		...settled.map(([host, list]) => storeInIncident(host, list, world, context)),
	]);
}

/** Gives a list to each of these hosts that has booted unseen. Returns whether any has. */
async function listBootedHosts(
	names: ReadonlyMap<string, string>,
	sweep: VmSweep,
	world: World,
	context: Context & { readonly nova: Nova },
): Promise<boolean> {
	const listIfBooted = async ([host, name]: readonly [string, string]) => {
		const vms = await context.nova.readVms(name);
		const list = vms.ok && listOfUnseenOutage(name, vms.value, sweep, world.now);
		if (list) await updateVmList({ facts: evaluateHost(host, world), list }, world, context);
		return !!list;
	};
	const suspects = [...names].filter(([host]) => mayHaveBootedUnseen(host, sweep, world));
	let hasFound = false;
	while (suspects.length > 0) {
		const found = await Promise.all(suspects.splice(0, maxHostsAtOnce).map(listIfBooted));
		hasFound ||= found.includes(true);
	}
	return hasFound;
}

/** Goes on with the search after an observation gap, for as many pages as the time allows. */
export async function sweepForStoppedVms(world: World, context: Context): Promise<void> {
	const { nova, clock } = context;
	const sweep = nova && currentSweep(world);
	if (!nova || !sweep) return;
	const services = await nova.readServices();
	let next = sweep;
	if (services.ok && services.value.some(({ isUp }) => isUp)) {
		const monitored = hostsOfConsul(world);
		let [marker, hasFoundHost] = [sweep.marker, false];
		do {
			const page = await nova.readStoppedVms(sweep.stopped_after, marker);
			// Nova refuses the marker of a VM that no longer exists.
			const vms = page.ok ? page.value : [];
			const names = vms.flatMap(({ host, status, updatedAt = 0 }) =>
				host && status === 'SHUTOFF' && updatedAt >= sweep.stopped_after ? host : [],
			);
			const byHost = rekeyByHost(new Map(names.map((name) => [hostIdOf(name), name])), monitored);
			const ours = new Map([...byHost].filter(([host]) => monitored.has(host)));
			if (await listBootedHosts(ours, sweep, world, { ...context, nova })) hasFoundHost = true;
			marker = vms.length === stoppedVmsPerPage ? vms.at(-1)?.id : undefined;
		} while (marker && clock.uptime() <= context.latestRequestStart);
		next = withSweepProgress(sweep, { hasFoundHost, ...(marker && { marker }) }, world.now);
	}
	if (!isSameJson(next, storedSweep(world)))
		await putAnnotation(context, world.stored, 'vm-sweep', sweepKey, next);
}

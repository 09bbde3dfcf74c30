/** Searches Nova for hosts that have booted while no controller observed them. */

import type { Context } from '../../context.ts';
import { evaluateHost } from '../../decide/host/evaluate.ts';
import { hostsOfConsul } from '../../decide/network/masakari-names.ts';
import type { Nova } from '../../io/openstack/nova-client.ts';
import type { NovaFailure } from '../../io/openstack/nova-result.ts';
import { putAnnotation, readStored } from '../../kv/store.ts';
import { rekeyByHost } from '../../model/host-match.ts';
import { hostIdOf } from '../../model/names.ts';
import { type Migration, stoppedStatuses, type Vm } from '../../model/openstack.ts';
import { mapWithLimit, maxParallelRequests } from '../../model/selection.ts';
import { vmListOf } from '../../model/stored-vm-lists.ts';
import { timersMs } from '../../model/timers.ts';
import type { VmSweep } from '../../model/vm-list.ts';
import { isSameJson, type World } from '../../model/world.ts';
import { failureReasonOf, readAllVms } from '../../observe/nova.ts';
import { storedSweep, sweepKey } from '../decide/sweep.ts';
import { followsLossOfKv } from '../decide/unobserved.ts';
import {
	currentSweep,
	hasStartedUnseen,
	listOfUnseenOutage,
	listOfUnseenStart,
	type SweepProgress,
	unaccountedSince,
	withSweepProgress,
} from '../decide/unseen-outages.ts';
import { updateVmList } from './update-vm-list.ts';

type SweepContext = Context & { readonly nova: Nova };

/** Returns the monitored hosts with a stopped VM that none of our lists accounts for. */
function suspectsAmong(vms: readonly Vm[], sweep: VmSweep, world: World) {
	const lastStops = new Map<string, { name: string; at: number }>();
	for (const { host: name, status, updatedAt: at = 0 } of vms)
		if (name && stoppedStatuses.includes(status) && at > (lastStops.get(hostIdOf(name))?.at ?? 0))
			lastStops.set(hostIdOf(name), { name, at });
	const monitored = hostsOfConsul(world);
	return [...rekeyByHost(lastStops, monitored)].flatMap(([host, { name, at }]) => {
		const since = monitored.has(host) ? unaccountedSince(host, sweep, world) : null;
		return since !== null && at >= since ? [{ host, name, since }] : [];
	});
}

/**
 * Returns the hosts that may have booted during a live migration, and whose marks were lost with KV (I26).
 * Their VMs may have stopped long before that loss, but their boot has set Nova's record to `error`.
 */
function interruptedHostsIn(records: readonly Migration[], sweep: VmSweep, world: World) {
	const starts = records.flatMap(({ type, from, to, updatedAt = 0 }) =>
		type === 'live-migration' && from && to && world.now - updatedAt < timersMs.followAfterReturn
			? [[hostIdOf(from), { name: from, since: updatedAt }] as const]
			: [],
	);
	const monitored = hostsOfConsul(world);
	return [...rekeyByHost(new Map(starts.toReversed()), monitored)].flatMap(([host, start]) => {
		const isUnlisted = monitored.has(host) && !vmListOf(host, world.stored);
		return isUnlisted && unaccountedSince(host, sweep, world) !== null ? { host, ...start } : [];
	});
}

/** Gives a list to each of these hosts that has booted. Returns whether any has, or may have. */
async function listBootedHosts(
	suspects: ReturnType<typeof suspectsAmong>,
	sweep: VmSweep,
	world: World,
	context: SweepContext,
): Promise<boolean> {
	const listIfBooted = async (suspect: (typeof suspects)[number]) => {
		if (context.clock.uptime() > context.requestStartDeadline) return true;
		const onHost = await readAllVms(suspect.name, context.nova);
		const list = onHost.ok && listOfUnseenOutage(suspect, onHost.value, sweep, world);
		if (!list) return list !== null;
		// This check has just dated a list that still has stopped VMs, so its index in KV is a new one.
		const last = vmListOf(suspect.host, world.stored);
		const stored = last ? await readStored(context) : world.stored;
		if (vmListOf(suspect.host, stored)?.at === last?.at)
			await updateVmList(
				{ facts: evaluateHost(suspect.host, world), list },
				{ ...world, stored },
				context,
			);
		return true;
	};
	return (await mapWithLimit(suspects, maxParallelRequests, listIfBooted)).some(Boolean);
}

const progressAfter = (failure: NovaFailure): SweepProgress => ({
	kind: failureReasonOf(failure) === 'refused' ? 'refused' : 'unanswered',
});

/**
 * Marks the list of each evacuated host that has started unobserved, and so may have replayed a request.
 * Returns why it has not finished, or null if it has.
 */
async function listStartedHosts(sweep: VmSweep, world: World, context: SweepContext) {
	const started = await context.nova.readEvacuatedHosts('completed');
	if (!started.ok) return progressAfter(started);
	const byName = [...started.value].map(
		([name, at]) => [hostIdOf(name), { name, startedAt: at }] as const,
	);
	const monitored = hostsOfConsul(world);
	for (const [host, start] of rekeyByHost(new Map(byName), monitored)) {
		if (!monitored.has(host) || !hasStartedUnseen(host, start.startedAt, sweep, world)) continue;
		if (context.clock.uptime() > context.requestStartDeadline)
			return { kind: 'unanswered' } as const;
		const onHost = await readAllVms(start.name, context.nova);
		if (!onHost.ok) return progressAfter(onHost);
		const list = vmListOf(host, world.stored) ?? listOfUnseenStart(start, onHost.value, world);
		await putAnnotation(context, world.stored, 'must-run', host, {
			...list,
			has_unread_queue: true,
		});
	}
	return null;
}

async function readPages(sweep: VmSweep, world: World, context: SweepContext) {
	const { nova, clock } = context;
	const services = await nova.readServices();
	if (!services.ok) return progressAfter(services);
	if (!services.value.some(({ isUp }) => isUp)) return { kind: 'unanswered' } as const;
	// While KV has its marks, a record in `error` is that of a migration which has merely failed.
	const failed = followsLossOfKv(sweep, world)
		? await nova.readMigrations({ status: 'error' })
		: null;
	const interrupted = interruptedHostsIn(failed?.ok ? failed.value : [], sweep, world);
	let marker = sweep.marker;
	let hasFoundHost = await listBootedHosts(interrupted, sweep, world, context);
	do {
		const page = await nova.readStoppedVms(sweep.stopped_after, marker);
		if (!page.ok) return progressAfter(page);
		const suspects = suspectsAmong(page.value.vms, sweep, world);
		if (await listBootedHosts(suspects, sweep, world, context)) hasFoundHost = true;
		marker = page.value.next;
	} while (marker && clock.uptime() <= context.requestStartDeadline);
	if (marker) return { kind: 'read', marker, hasFoundHost } as const;
	const unread = failed?.ok === false ? progressAfter(failed) : null;
	if (unread?.kind === 'unanswered') return unread;
	// This comes last, because a host that has a list is not searched for earlier stops or migrations.
	const unfinished = await listStartedHosts(sweep, world, context);
	return unfinished ?? unread ?? ({ kind: 'read', marker, hasFoundHost } as const);
}

/** Goes on with the search after an observation gap, for as many pages as the time allows. */
export async function sweepForStoppedVms(world: World, context: Context): Promise<void> {
	const { nova } = context;
	const sweep = nova && currentSweep(world);
	if (!nova || !sweep) return;
	const progress = await readPages(sweep, world, { ...context, nova });
	const next = withSweepProgress(sweep, progress, world.now);
	if (!isSameJson(next, storedSweep(world)))
		await putAnnotation(context, world.stored, 'vm-sweep', sweepKey, next);
}

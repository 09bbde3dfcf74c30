/** Searches Nova for hosts that have booted while no controller observed them. */

import type { Context } from '../../context.ts';
import { evaluateHost } from '../../decide/host/evaluate.ts';
import { hostsOfConsul } from '../../decide/network/masakari-names.ts';
import type { Nova } from '../../io/openstack/nova-client.ts';
import type { NovaFailure } from '../../io/openstack/nova-result.ts';
import { deleteAnnotation, putAnnotation, readStored } from '../../kv/store.ts';
import { reasons } from '../../messages/reasons.ts';
import { rekeyByHost } from '../../model/host-match.ts';
import { hostIdOf } from '../../model/names.ts';
import {
	type ComputeService,
	type Migration,
	stoppedStatuses,
	type Vm,
} from '../../model/openstack.ts';
import { mapWithLimit, maxParallelRequests } from '../../model/selection.ts';
import { vmListOf } from '../../model/stored-vm-lists.ts';
import { timersMs } from '../../model/timers.ts';
import type { VmSweep } from '../../model/vm-list.ts';
import { hasNovaEverAnswered, isSameJson, type World } from '../../model/world.ts';
import { isServerError, readAllVms, servicesOfHosts } from '../../observe/nova.ts';
import { sweepKey } from '../decide/sweep.ts';
import { followsLossOfKv } from '../decide/unobserved.ts';
import {
	areSilentHostsLate,
	currentSweep,
	hasStartedUnseen,
	haveControllersBooted,
	listOfUnseenOutage,
	listOfUnseenStart,
	type Suspect,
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
		type === 'live-migration' && from && to && sweep.at - updatedAt < timersMs.followAfterReturn
			? [[hostIdOf(from), { name: from, since: updatedAt }] as const]
			: [],
	);
	const monitored = hostsOfConsul(world);
	return [...rekeyByHost(new Map(starts.toReversed()), monitored)].flatMap(([host, start]) => {
		const isUnlisted = monitored.has(host) && !vmListOf(host, world.stored);
		return isUnlisted && unaccountedSince(host, sweep, world) !== null ? { host, ...start } : [];
	});
}

/** Returns the monitored hosts that are up in Consul and down in Nova, unless a list accounts for them. */
function silentHostsIn(services: readonly ComputeService[], sweep: VmSweep, world: World) {
	const { byHost } = servicesOfHosts(services, world);
	const monitored = hostsOfConsul(world);
	return [...byHost].flatMap(([host, { host: name, isUp, isForcedDown }]) => {
		// A host that is forced down counts as down although its nova-compute runs.
		const isSilent = !isUp && !isForcedDown;
		const since = isSilent && monitored.has(host) ? unaccountedSince(host, sweep, world) : null;
		return since === null ? [] : { host, name, since, isSilent };
	});
}

/** Gives a list to each of these hosts that has booted. Returns whether any has, or may have. */
async function listBootedHosts(
	suspects: readonly Suspect[],
	sweep: VmSweep,
	world: World,
	context: SweepContext,
): Promise<boolean> {
	const listIfBooted = async (suspect: Suspect) => {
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

const progressAfter = ({ error }: Pick<NovaFailure, 'error'>) =>
	({ kind: 'unanswered', error }) as const;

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
			return { kind: 'read', hasFoundHost: true } as const;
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

async function readPages(
	sweep: VmSweep,
	world: World,
	context: SweepContext,
): Promise<SweepProgress> {
	const { nova, clock } = context;
	const services = await nova.readServices();
	if (!services.ok) return progressAfter(services);
	const [first] = services.value;
	if (!first) return progressAfter({ error: reasons.noServices });
	// Unless the site has lost its power, the cause is Nova's message bus, and says nothing about any host.
	if (!haveControllersBooted(sweep) && !services.value.some(({ isUp }) => isUp))
		return progressAfter({ error: reasons.noHostIsUp });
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
	if (marker) return { kind: 'read', marker, hasFoundHost };
	// A host that has just got its list is not listed again, because KV refuses that write.
	const silent = areSilentHostsLate(world) ? silentHostsIn(services.value, sweep, world) : [];
	if (await listBootedHosts(silent, sweep, world, context)) hasFoundHost = true;
	if (failed?.ok === false) return progressAfter(failed);
	// This comes late, because a host that has a list is not searched for earlier stops or migrations.
	const unfinished = await listStartedHosts(sweep, world, context);
	if (unfinished) return unfinished;
	// Nova leaves a cell whose query fails out of all those lists. Only this request then fails.
	const ofAllCells = await nova.readVmIds(first.host);
	if (!ofAllCells.ok && isServerError(ofAllCells)) return progressAfter(ofAllCells);
	return { kind: 'read', hasFoundHost };
}

/**
 * Goes on with the search after an observation gap, for as many pages as the time allows. Returns why Nova
 * keeps that search from its end, if it does.
 */
export async function sweepForStoppedVms(world: World, context: Context): Promise<string | null> {
	const { nova } = context;
	const sweep = nova && currentSweep(world, context.hubOutage.read());
	if (!nova || !sweep) return null;
	const progress = await readPages(sweep, world, { ...context, nova });
	const next = withSweepProgress(sweep, progress, world);
	const entry = world.stored.annotations['vm-sweep'][sweepKey];
	if (!next) await deleteAnnotation(context.kv, 'vm-sweep', sweepKey, entry?.index ?? 0);
	else if (!isSameJson(next, entry?.value))
		await putAnnotation(context, world.stored, 'vm-sweep', sweepKey, next);
	return progress.kind === 'unanswered' && hasNovaEverAnswered(world.stored)
		? progress.error
		: null;
}

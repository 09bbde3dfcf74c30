/**
 * Finds the outages that no controller has seen, as when the whole site loses its power. After
 * the controllers could not observe the hosts (an observation gap), or after a loss of
 * KV, a sweep searches Nova for VMs that have stopped since. If all VMs of a host have stopped,
 * that host has rebooted, and gets a list of VMs like any host that is back. So does a host whose
 * nova-compute does not run, because Nova shows its VMs as they were before.
 */

import type { EpochMs } from '../../base/time.ts';
import { evaluateHost } from '../../decide/host/evaluate.ts';
import { liveViews } from '../../decide/host/state.ts';
import { otherViews } from '../../decide/host/vote.ts';
import { isUpNowhere } from '../../model/health.ts';
import type { Vm } from '../../model/openstack.ts';
import { vmListOf } from '../../model/stored-vm-lists.ts';
import { timers, timersMs } from '../../model/timers.ts';
import { includesBoot } from '../../model/view.ts';
import { isStoppedOrBroken, vmConditionOf, wasRunning } from '../../model/vm-condition.ts';
import {
	afterGapMs,
	awaitsListing,
	earliestNovaDateMs,
	isDown,
	isUnsettled,
	mustRun,
	type VmList,
	type VmSweep,
} from '../../model/vm-list.ts';
import { type HubOutage, hasNovaEverAnswered, type World } from '../../model/world.ts';
import { isReadFrequently, leftOverFrom } from './lifecycle.ts';
import { namedVmOf } from './reading.ts';
import { storedSweep } from './sweep.ts';
import { followsLossOfKv, lastHubGap, recentLossOfKv } from './unobserved.ts';

/**
 * Returns this controller's last observation gap, unless the others have observed the hosts meanwhile. Half
 * the controllers must have had a gap, and no majority, because one that has rebooted may have lost its record.
 * A controller whose agent was stopped records none either. So one gap is enough if it has not cost this
 * controller its view, as when the hub had no leader.
 */
export function unobservedGap(world: World, outage: HubOutage | null = null) {
	const { hub } = world.settings;
	const views = liveViews(world);
	const withGap = views.filter(([, { gaps }]) => gaps[hub]?.length);
	const mayHaveHadNoLeader =
		outage?.hasKeptView && world.uptime - outage.ended < timers.stormCooldown;
	return mayHaveHadNoLeader || 2 * withGap.length >= views.length ? lastHubGap(world) : undefined;
}

/**
 * Whether another controller has had the gap without a reboot. It can date the gap, and shows that the
 * site has kept its power. A controller that has booted would take any earlier stop for a power cut's.
 */
const isGapDatedByPeer = (world: World): boolean =>
	otherViews(world).some(([, { gaps }]) => {
		const ofHub = gaps[world.settings.hub] ?? [];
		return ofHub.length > 0 && !ofHub.some(includesBoot);
	});

/** Returns the sweep that is to go on now, if any. A new gap prolongs it. */
export function currentSweep(world: World, outage: HubOutage | null = null): VmSweep | undefined {
	const running = storedSweep(world);
	const gap = unobservedGap(world, outage) ?? recentLossOfKv(world);
	if (!gap) return running;
	if (!running) {
		const hasBooted = gap.stoppedAfter < gap.began;
		if (hasBooted && isGapDatedByPeer(world)) return undefined;
		return { version: 1, at: gap.began, stopped_after: gap.stoppedAfter };
	}
	// The end was set `lastPowerStateSync` ahead. If that was before the gap ended, the end is
	// removed, and the next run that reads Nova sets a new one.
	const { until = Infinity, ...open } = running;
	return until - timersMs.lastPowerStateSync < gap.ended ? open : running;
}

/**
 * What one run has achieved. `unanswered`: Nova could not show all stopped VMs. `marker` is the VM after
 * which the next run goes on reading Nova's pages.
 */
export type SweepProgress =
	| { readonly kind: 'unanswered'; readonly error: string }
	| { readonly kind: 'read'; readonly marker?: string | undefined; readonly hasFoundHost: boolean };

/**
 * Returns the sweep after a run, or null if it is over. Only a run that has read all pages ends it, once Nova
 * has shown no further host for `lastPowerStateSync`. A Nova that has never answered us is not waited for.
 */
export function withSweepProgress(
	last: VmSweep,
	progress: SweepProgress,
	{ stored, now }: Pick<World, 'stored' | 'now'>,
): VmSweep | null {
	// Nova refuses the marker of a VM that no longer exists, so a failed run starts over.
	const { marker: _, until: lastUntil, ...sweep } = last;
	if (progress.kind === 'unanswered' && hasNovaEverAnswered(stored)) return sweep;
	const { marker, hasFoundHost } = progress.kind === 'read' ? progress : {};
	const until = (!hasFoundHost && lastUntil) || now + timersMs.lastPowerStateSync;
	return now >= until && !marker ? null : { ...sweep, until, ...(marker && { marker }) };
}

/** `stopped_after` is earlier than the gap only if the controllers have booted, as after a power cut. */
export const haveControllersBooted = ({ at, stopped_after }: VmSweep): boolean =>
	stopped_after < at;

/**
 * Whether a nova-compute that is still silent is late. The message bus often fails together with Consul, and
 * a list for each host that is about to reconnect would only keep Nova busy.
 */
export function areSilentHostsLate(world: World): boolean {
	const { ended = 0 } = lastHubGap(world) ?? recentLossOfKv(world) ?? {};
	return world.now - ended >= timersMs.vmReadingAge;
}

/** Whether the host has no outage that gives it a list anyway. One unreadable network leaves its verdict undecided. */
function isUp(host: string, world: World): boolean {
	const { verdict, vector, incident } = evaluateHost(host, world);
	return !incident && (verdict === 'none' || (verdict === 'undecided' && !isUpNowhere(vector)));
}

/**
 * Returns the time after which the stop of a VM on this host is explained by no list. Returns null
 * if the sweep has to leave the host alone: it is down, or its list is still being read for
 * VMs that may be running.
 */
export function unaccountedSince(host: string, sweep: VmSweep, world: World): EpochMs | null {
	const list = vmListOf(host, world.stored);
	if (list && (list.back_at === undefined || awaitsListing(list))) return null;
	const { vms = [], back_at = 0, checked_at = 0, running_at = 0 } = list ?? {};
	const isFollowed = list !== undefined && isReadFrequently(list);
	if (isFollowed && vms.some((vm) => isUnsettled(vm) && vm.state !== 'stopped')) return null;
	if (!isUp(host, world)) return null;
	return Math.max(sweep.stopped_after, back_at, isFollowed ? 0 : checked_at, running_at);
}

/** A host that may have rebooted after `since`. `name` is its name in Nova. */
export interface Suspect {
	readonly host: string;
	readonly name: string;
	readonly since: EpochMs;
	/** Nova has its service down, so the status of its VMs proves nothing. */
	readonly isSilent?: boolean;
}

/** Returns a new list for a suspect whose VMs do not rule out a reboot, or else null. */
export function listOfUnseenOutage(
	{ host, name, since, isSilent }: Suspect,
	onHost: readonly Vm[],
	sweep: VmSweep,
	world: World,
): VmList | null {
	const { stored, now } = world;
	const last = vmListOf(host, stored);
	const at = Math.max(sweep.at, Math.min(since + 1, now));
	// A VM is no evidence if it has arrived on the host later, or if the last list explains its stop.
	const isOfThisGap = (last?.back_at ?? 0) >= sweep.at;
	const isExplained = (id: string) =>
		last?.vms?.some((vm) => vm.id === id && (isDown(vm) || (isOfThisGap && !mustRun(vm))));
	const evidence = onHost.filter(({ id, arrivedAt = 0 }) => arrivedAt < at && !isExplained(id));
	const changed = evidence.filter(({ updatedAt = 0 }) => updatedAt >= since);
	// A VM whose evacuation is stuck stays unchanged across a boot, because nova-compute skips it.
	const runs = (vm: Vm) => wasRunning(vm) && vmConditionOf(vm) !== 'moving';
	const hasKeptRunning = evidence.some((vm) => runs(vm) && !changed.includes(vm));
	const hasStopped = !hasKeptRunning && changed.some(isStoppedOrBroken);
	// A host that is silent may have booted after the arrival of its VMs, however late they came.
	const isUnconfirmed = isSilent && onHost.some((vm) => runs(vm) && !isExplained(vm.id));
	if (!hasStopped && !isUnconfirmed) return null;
	// Without a power cut, a single stopped VM is weak evidence: its guest may have shut itself down.
	const isDoubtful = !haveControllersBooted(sweep) && (!hasStopped || changed.length < 2);
	return {
		version: 1,
		name,
		at,
		stopped_after: since,
		back_at: now,
		unconfirmed_since: afterGapMs(at, now),
		...leftOverFrom(last, host, world),
		...(evaluateHost(host, world).maintenance && { is_planned: true }),
		...(isDoubtful && { is_doubtful: true }),
	};
}

/**
 * Whether an evacuated host has started unobserved, or KV has lost its list since. `startedAt` is when
 * Nova has completed the records of its evacuation.
 */
export function hasStartedUnseen(
	host: string,
	startedAt: EpochMs,
	sweep: VmSweep,
	world: World,
): boolean {
	// With KV, the alert about an earlier start is lost too.
	const since =
		sweep.stopped_after - (followsLossOfKv(sweep, world) ? timersMs.followAfterReturn : 0);
	if (startedAt < since) return false;
	const list = vmListOf(host, world.stored);
	// A list that was made after the loss knows of no evacuation, and is not read if no VM on it must run.
	if (list)
		return (
			startedAt >= earliestNovaDateMs(list) && list.heard_at === undefined && !list.has_unread_queue
		);
	return isUp(host, world);
}

/** Returns the list of such a host, if it has none. No VM on it is down: it serves to look for replayed requests. */
export const listOfUnseenStart = (
	{ name, startedAt }: { readonly name: string; readonly startedAt: EpochMs },
	onHost: readonly Vm[],
	{ now }: World,
): VmList => ({
	version: 1,
	name,
	at: Math.min(startedAt, now),
	back_at: now,
	unconfirmed_since: now,
	is_doubtful: true,
	vms: onHost
		.filter(wasRunning)
		.map((vm) => ({ ...namedVmOf(vm), state: 'running', status: vm.status })),
});

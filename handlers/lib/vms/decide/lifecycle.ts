/**
 * Decides when a host gets a list of the VMs that must run (`model/vm-list.ts`), when Nova is read
 * for that list, and when the list is deleted. The list is stored even if Nova does not answer, so
 * that the outage is not forgotten meanwhile.
 */

import type { EpochMs } from '../../base/time.ts';
import { evaluateHost } from '../../decide/host/evaluate.ts';
import {
	hasMissedHeartbeats,
	keepsSendingHeartbeats,
	summarizeNova,
} from '../../decide/host/heartbeats.ts';
import { isPlannedOutage } from '../../decide/host/probes.ts';
import { failedAtMs, isSeenAlive, lastOutageStart, phaseOf } from '../../decide/host/state.ts';
import { otherViews } from '../../decide/host/vote.ts';
import { unreturnedIncident } from '../../decide/incident/return-to-service.ts';
import { isUpNowhere } from '../../model/health.ts';
import {
	failureTimeMs,
	hasMovedAllVms,
	isEvacuating,
	isEvacuationOver,
	lacksVmCount,
} from '../../model/incident.ts';
import { addressIn } from '../../model/snapshot.ts';
import {
	mayHaveDownVms,
	recoveryOf,
	recoverySince,
	vmListOf,
	vmLists,
} from '../../model/stored-vm-lists.ts';
import { timersMs } from '../../model/timers.ts';
import {
	afterGapMs,
	awaitsListing,
	downVmsOf,
	hasMovingVm,
	isDown,
	isUnsettled,
	type ListedVm,
	markedVmsOf,
	mayChange,
	showsEmptyHost,
	strayGuestsOf,
	unconfirmedSinceMs,
	type VmList,
} from '../../model/vm-list.ts';
import type { HostFacts, World } from '../../model/world.ts';
import { withDoubt } from './boot-evidence.ts';
import { isLost } from './follower.ts';
import { mayStillArrive } from './queued-requests.ts';
import { unsweptSince } from './sweep.ts';
import { lastHubGap } from './unobserved.ts';

/** The VMs of a host that has just come back are read this often. */
const checkIntervalMs = 30_000;
/** Nova has a silent service down after a minute, and the check `masakari` sees that within another. */
const novaDetectionMs = 120_000;

/**
 * Whether a host in maintenance has gone down without a shutdown, in which its agents would have
 * left. The agent of a Consul server never leaves, so its crash looks like its reboot.
 */
function hasCrashedInMaintenance(facts: HostFacts, { snapshots }: World): boolean {
	const { host, maintenance, left, vector } = facts;
	const isServer = Object.values(snapshots).some(({ servers }) => servers.includes(host));
	return maintenance !== null && left.length === 0 && isUpNowhere(vector) && !isServer;
}

/** Its kernel may still answer, so that its verdict is `none`. */
export const hasLeftAllNetworks = ({ left, vector }: HostFacts): boolean =>
	left.length === Object.keys(vector).length;

/**
 * Returns whether the host is `down` or `back`. Returns null if that is unknown, or if a peer that
 * Consul has up sees the opposite: the two would otherwise open and close the host's list in turns.
 */
function conditionOf(facts: HostFacts, world: World) {
	const { host, verdict, vector, incident } = facts;
	// The verdict is the matrix's: `recovery` means that the host has failed, and `none` that it
	// needs no recovery.
	if (incident || verdict === 'recovery') return 'down';
	const peers = otherViews(world).filter(([name]) => !isLost(name, world));
	const ofPeers = peers.flatMap(([, { hosts }]) => hosts.get(host) ?? []);
	if (verdict === 'none') {
		if (ofPeers.some((state) => phaseOf(state) === 'failed')) return null;
		if (!hasLeftAllNetworks(facts)) return 'back';
		// Only Nova tells a shutdown that hangs from agents that were merely stopped.
		const service = world.services?.ok ? world.services.byHost.get(host) : undefined;
		// Another controller may just have seen its agents join.
		const backForMs = world.now - (vmListOf(host, world.stored)?.back_at ?? 0);
		if (!service || Math.abs(backForMs) < novaDetectionMs) return null;
		if (service.isUp) return 'back';
		return summarizeNova(world.services, world).receivesNoHeartbeats ? null : 'down';
	}
	// The host is up for a peer whose last verdict is that it needs no recovery.
	const isUpForPeer = ofPeers.some((state) => isSeenAlive(state) && phaseOf(state) !== 'unknown');
	return isUpNowhere(vector) && !isUpForPeer ? 'down' : null;
}

/**
 * Returns a VM as the list of its host's next outage has it. The state `left` means left behind on
 * the failed host. `since` keeps the time of the failure that first stopped the VM.
 */
function carriedOver(
	{ tries, tried_at, stopped_at, not_started, rebuild, ...vm }: ListedVm,
	last: VmList,
): ListedVm {
	const state = vm.state === 'stopped' ? vm.state : 'left';
	if (last.is_planned) return { ...vm, state, shut_down_at: vm.shut_down_at ?? last.at };
	return { ...vm, state, since: vm.since ?? last.at };
}

/**
 * Returns what the list of a host's next outage takes over: each question that Nova has yet to answer.
 * `is_partial` means that Nova has yet to list the others. `paused` has the VMs that were paused or
 * in rescue, and `overlaps` those that may have a stray guest on another host. `harmless_records`
 * are Nova's records of evacuations that cannot have left such a guest.
 */
export function leftOverFrom(
	last: VmList | undefined,
	host: string,
	{ stored }: World,
): Partial<VmList> {
	if (!last) return {};
	const { started_at, paused, overlaps, harmless_records, refused_records, queued_requests } = last;
	const migrations = markedVmsOf(last);
	const isOpen = mayHaveDownVms(host, stored);
	// Masakari knows of no acknowledgement, and may still move or stop such a VM.
	const record = recoveryOf(host, last, stored)?.record;
	const keepsDownVms = isOpen || isEvacuating(record);
	const vms = [
		...(keepsDownVms ? (last.vms ?? []).filter(isDown).map((vm) => carriedOver(vm, last)) : []),
		...(last.vms ?? []).filter((vm) => vm.state === 'deleted' && isUnsettled(vm)),
	];
	return {
		...(isOpen && { unconfirmed_since: unconfirmedSinceMs(last) }),
		...(vms.length > 0 && { vms, is_partial: true }),
		...(started_at && { started_at }),
		...(vms.length > 0 && paused && { paused }),
		...(overlaps && { overlaps }),
		...(migrations.length > 0 && { migrations }),
		...(harmless_records && { harmless_records }),
		...(refused_records && { refused_records }),
		...(queued_requests && { queued_requests }),
		...(last.has_unread_queue && { has_unread_queue: true }),
		...(last.departed && { departed: last.departed }),
	};
}

/** Returns the list of an outage that began at `at`. */
function newList(facts: HostFacts, at: EpochMs, last: VmList | undefined, world: World): VmList {
	const { host, name, incident, last: state } = facts;
	const isDownOnPurpose = phaseOf(state) === 'failed' ? state?.isPlanned : isPlannedOutage(facts);
	const isPlanned = isDownOnPurpose && !incident && !hasCrashedInMaintenance(facts, world);
	const isOpen = last && mayHaveDownVms(host, world.stored);
	// If the outage began soon after a period in which the controllers observed nothing, the host may
	// have rebooted in that period. Nova may then have stopped its VMs already, so those that it has
	// stopped since `stopped_after` are listed too.
	const gap = lastHubGap(world);
	const isAfterGap = gap !== undefined && at - gap.ended < timersMs.stormWindow;
	const stopped_after =
		(isOpen && last.stopped_after) ||
		(isAfterGap && Math.max(unsweptSince(gap, world), last?.running_at ?? 0));
	return {
		version: 1,
		name: last?.name ?? incident?.name ?? name,
		at,
		...(isPlanned && { is_planned: true }),
		...(stopped_after && { unconfirmed_since: afterGapMs(stopped_after, at) }),
		...leftOverFrom(last, host, world),
		// The host may still never have stopped, unless it has been shut down now.
		...(isOpen && last.is_doubtful && !isPlanned && { is_doubtful: true }),
		...(stopped_after && { stopped_after }),
	};
}

/**
 * Marks the list as doubtful while Nova receives the host's heartbeats, because only Consul may
 * have lost the host. The mark is removed once the heartbeats stop too. A host that is back sends
 * them again while its incident is still open, which says nothing about its outage.
 */
function withHeartbeats(last: VmList, { host, verdict }: HostFacts, world: World): VmList {
	const { is_doubtful, ...list } = last;
	if (is_doubtful) return hasMissedHeartbeats(host, world, 2) ? list : last;
	const isUnexplained = verdict !== 'none' && keepsSendingHeartbeats(host, world);
	return isUnexplained ? withDoubt(list) : last;
}

/**
 * Lets the deadline count from the gap of this controller that has ended as the outage was first seen.
 * The controller that has stored the list may just have booted, and then knows nothing of that gap.
 */
function withGap(list: VmList, world: World): VmList {
	const gap = lastHubGap(world);
	if (!gap || list.unconfirmed_since !== undefined) return list;
	const since = afterGapMs(gap.began, list.at);
	const isAfterGap = Math.abs(list.at - gap.ended) < timersMs.stormWindow;
	return isAfterGap && since < unconfirmedSinceMs(list)
		? { ...list, unconfirmed_since: since }
		: list;
}

function listOfDownHost(facts: HostFacts, last: VmList | undefined, world: World) {
	const { host, incident } = facts;
	const { stored, now } = world;
	// The last list's outage is over if the host came back, or if its incident was closed. An
	// incident can be closed while Consul has the host down, if Nova has the host in service again
	// (I17). The open incidents are hidden here, so that only a closed one is found.
	const closedAt = recoverySince(last?.at ?? now, host, { ...stored, incidents: {} })?.record
		.closed_at;
	const endedAt = last?.back_at ?? (last && closedAt && closedAt >= last.at ? closedAt : undefined);
	if (last && endedAt === undefined) return withHeartbeats(withGap(last, world), facts, world);
	// An evacuation that ended long ago gets no list, because what its VMs do today says nothing
	// about it. Nor does one that has just ended, if Nova has shown that all its VMs run.
	if (!last && incident && isEvacuationOver(incident) && !lacksVmCount(incident, now))
		return undefined;
	const seenAt = facts.verdict === 'none' ? now - novaDetectionMs : now;
	const failedAt = (incident ? failureTimeMs(incident) : failedAtMs(facts.last)) ?? seenAt;
	return newList(facts, Math.max(Math.min(failedAt, now), (endedAt ?? 0) + 1), last, world);
}

/**
 * After its first heartbeat, nova-compute needs a minute to check its VMs. If the controllers were cut
 * off in that minute, it may have been, too. Its minute then begins anew with its next heartbeat.
 */
function withoutInterruptedCheck(last: VmList, world: World): VmList {
	const { heard_at, ...list } = last;
	if (heard_at === undefined || last.running_at !== undefined) return last;
	const gap = lastHubGap(world);
	if (!gap || gap.began >= heard_at + timersMs.powerStateSync) return last;
	// If the list was read late in the gap, only this controller was cut off. An earlier reading may
	// have come between two outages, which count as one gap.
	const lostBy = gap.began + timersMs.checkInterval + timersMs.clockSkew;
	const lateFrom = Math.max(lostBy, gap.ended - timersMs.powerStateSync);
	return Math.max(last.checked_at ?? 0, heard_at) < lateFrom ? list : last;
}

function listOfReturnedHost(facts: HostFacts, last: VmList | undefined, world: World) {
	const { uptime, now } = world;
	// A host in its cooldown has just come back from a failure. If that failure was so short that no
	// controller has stored a list for it, the list is made now.
	const start = phaseOf(facts.last, uptime) === 'cooldown' ? lastOutageStart(facts.last) : null;
	const failedAt = start === null ? null : Math.round(now - (uptime - start) * 1000);
	const isUnlisted = failedAt !== null && failedAt > (last?.back_at ?? (last ? Infinity : 0));
	const list = isUnlisted ? newList(facts, failedAt, last, world) : last;
	if (!list) return list;
	if (list.back_at !== undefined) return withoutInterruptedCheck(list, world);
	const stopped_after = list.stopped_after ?? list.at;
	return {
		...list,
		back_at: Math.max(now, list.at),
		...(awaitsListing(list) && { stopped_after }),
	};
}

/** Returns the host's list as it follows from its health, before Nova is read. */
export function currentVmList(facts: HostFacts, world: World): VmList | undefined {
	const last = vmListOf(facts.host, world.stored);
	const condition = conditionOf(facts, world);
	if (condition === null) return last;
	return (condition === 'down' ? listOfDownHost : listOfReturnedHost)(facts, last, world);
}

/** Whether the host is back, and its VMs may change at any moment, so that the cycles read them. */
export const isReadFrequently = ({ vms = [], back_at, acknowledged }: VmList): boolean =>
	back_at !== undefined && !acknowledged && vms.some(isUnsettled);

export interface ListToRead {
	readonly facts: HostFacts;
	readonly list: VmList;
}

/**
 * Returns the lists for which Nova is to be read. `changed` are those whose host has just failed or
 * come back. A cycle asks only for the `urgent` others. The check `masakari` asks for `all` that a
 * reading could change.
 */
export function listsToRead(
	hosts: ReadonlyMap<string, HostFacts>,
	world: World,
	which: 'urgent' | 'all',
): { readonly changed: ListToRead[]; readonly others: ListToRead[] } {
	const { stored, now } = world;
	const lists = new Map(vmLists(stored));
	const [changed, others]: [ListToRead[], ListToRead[]] = [[], []];
	for (const host of new Set([...hosts.keys(), ...lists.keys()])) {
		const facts = hosts.get(host) ?? evaluateHost(host, world);
		const [last, list] = [lists.get(host), currentVmList(facts, world)];
		if (!list || (last && !isVmListNeeded(last, host, world) && list.at === last.at)) continue;
		const { back_at, checked_at = 0 } = list;
		const isDue = Math.abs(now - checked_at) >= checkIntervalMs;
		// Another run's write can keep a reading out of the list, although the incident has its count.
		const isBehindCount =
			!!facts.incident?.vms && hasMovedAllVms(facts.incident) && hasMovingVm(list);
		const isUrgent =
			isBehindCount ||
			(awaitsListing(list) && !list.is_unlistable) ||
			(isDue && isReadFrequently(list));
		// Until Nova notices the failure, it may still schedule new VMs to the dead host.
		// A host that counts as empty raises no alert, so its list is read for as long as that lasts.
		const mayBeFilled = !facts.incident && showsEmptyHost(list);
		const mayGrow = back_at === undefined && (now - list.at < timersMs.stormWindow || mayBeFilled);
		// Acknowledged VMs are read too, or they would count as down after an operator has restarted them.
		const isOpen = mayGrow || mayChange(list);
		if (list.at !== last?.at || back_at !== last.back_at || list.is_doubtful !== last.is_doubtful)
			changed.push({ facts, list });
		else if (isUrgent || (which === 'all' && isOpen)) others.push({ facts, list });
	}
	return { changed, others };
}

/**
 * Whether a list must stay in KV. Even if all its VMs run, it is kept for a while, for two reasons.
 * A host that has just come back would otherwise get a new list for the same outage. And
 * `start_vms` needs the time of its last start, to notice that the host has crashed again.
 */
export function isVmListNeeded(list: VmList, host: string, world: World): boolean {
	const { stored, snapshots, now } = world;
	// A stray guest runs on another host, so it also outlasts the removal of this host. So does a mark.
	if (strayGuestsOf(list).length + markedVmsOf(list).length > 0) return true;
	const isListed = Object.values(snapshots).some((each) => addressIn(each, host) !== undefined);
	if (!isListed) return false;
	if (list.queued_requests?.some(({ at }) => mayStillArrive(at, host, world))) return true;
	const { back_at, heard_at = now, running_at = 0, started_at = 0 } = list;
	if (back_at === undefined || stored.incidents[host] || stored.annotations.blocked[host])
		return true;
	const record = recoveryOf(host, list, stored)?.record;
	if (isEvacuating(record)) return true;
	// Only the list shows that our force-up has stopped an evacuation before any VM had left.
	if (unreturnedIncident(host, stored)?.nova?.up_at !== undefined) return true;
	// Only Nova's answer or an operator ends the question whether a VM runs. Acknowledged VMs stay for a week.
	if (mayHaveDownVms(host, stored) || isReadFrequently(list)) return true;
	const mayBeDown = downVmsOf(list).length > 0 || (awaitsListing(list) && !list.is_unlistable);
	// A credential that may not read action logs never shows a replay. nova-compute takes its queue when it
	// starts, so that search ends a day after its first heartbeat.
	const mayShowReplay = !!list.has_unread_queue && now - heard_at < timersMs.followAfterReturn;
	return (
		(mayBeDown && now - back_at < timersMs.acknowledgedVms) ||
		mayShowReplay ||
		now - Math.max(back_at, running_at) < timersMs.lastPowerStateSync ||
		now - started_at < timersMs.repeatedCrash
	);
}

/**
 * Finds the VMs that an outage has stopped on a host that came back without being evacuated.
 *
 * Nova shows a VM as ACTIVE for as long as its host is down, and corrects that only after
 * nova-compute has started again. So the running VMs are listed when the host fails, and compared
 * for a while after its return. The list is stored in the annotation `vm-watch`.
 */

import type { VmWatch } from '../../model/annotations.ts';
import { isUpNowhere } from '../../model/health.ts';
import { hasMovedAllVms } from '../../model/incident.ts';
import type { ComputeService, Vm } from '../../model/openstack.ts';
import { timersMs } from '../../model/timers.ts';
import type { HostState, View } from '../../model/view.ts';
import type { HostFacts, World } from '../../model/world.ts';
import { evaluateHost } from '../host/evaluate.ts';
import { isHeartbeat, readingOf } from '../host/heartbeats.ts';
import { isPlannedOutage } from '../host/probes.ts';
import { phaseOf } from '../host/state.ts';
import { otherViews } from '../host/vote.ts';
import { addressIn } from '../network/snapshot.ts';
import { vmsRunningBefore, wasRunning } from './baseline.ts';
import { lastClosedIncident } from './return-to-service.ts';

/** The VMs of a host that is back are listed this often. */
const checkIntervalMs = 30_000;
/** nova-compute compares the power states within this time of its start. */
const syncMs = 60_000;
/** For this long, any VM that stops is attributed to the outage. */
const firstSyncMs = 300_000;
/**
 * It compares them again after `sync_power_state_interval`, 10 min by default. Until then VMs count
 * only if all have stopped, as after a reboot. A single one was probably stopped by its owner.
 */
const secondSyncMs = 900_000;

/** Other statuses, such as PAUSED or SHELVED, result from an owner's request. */
const isStopped = ({ status }: Vm): boolean => status === 'SHUTOFF' || status === 'ERROR';

/** Whether the VMs of this watch need no further check. */
export function isVmWatchOver(watch: VmWatch): boolean {
	const { running, stopped, checked_at, heard_at, acknowledged } = watch;
	if (checked_at === undefined) return false;
	if (acknowledged || running.length === 0) return true;
	return stopped.length === 0 && checked_at - (heard_at ?? checked_at) >= secondSyncMs;
}

/**
 * Returns the VMs that an outage has stopped, or may have: until nova-compute has compared their
 * power states, that is unknown.
 */
export function watchedVms(watch: VmWatch | undefined): readonly string[] {
	if (watch === undefined || watch.acknowledged) return [];
	const { running, stopped, checked_at = 0, heard_at = Infinity } = watch;
	return checked_at - heard_at < syncMs ? running : stopped;
}

/**
 * `begin`: list the VMs of a host that has failed. `check`: compare them, because it is back.
 * `shutdown`: it is down on purpose, so VMs that stop from now on do not count.
 */
export interface VmWatchTask {
	readonly kind: 'begin' | 'check' | 'shutdown';
	readonly host: string;
	readonly name: string;
}

/** Whether Masakari was notified of the current or a recent outage. `vms.ts` counts those VMs. */
function wasRecentlyNotified(host: string, { stored, now }: World): boolean {
	if (stored.incidents[host]) return stored.incidents[host].value.state === 'notified';
	const record = lastClosedIncident(host, stored)?.record;
	return record?.state === 'notified' && now - record.closed_at < timersMs.stormCooldown;
}

/**
 * Whether a host in maintenance has gone down without a shutdown, in which its agents would have
 * left. The agent of a Consul server never leaves, so its crash looks like its reboot.
 */
function hasCrashedInMaintenance(facts: HostFacts, { snapshots }: World): boolean {
	const { host, maintenance, left, vector } = facts;
	const isServer = Object.values(snapshots).some(({ servers }) => servers.includes(host));
	return maintenance !== null && left.length === 0 && isUpNowhere(vector) && !isServer;
}

function taskKindOf(
	facts: HostFacts,
	state: HostState | undefined,
	world: World,
): VmWatchTask['kind'] | null {
	const { host, verdict, vector, incident } = facts;
	const watch = world.stored.annotations['vm-watch'][host]?.value;
	if (verdict === 'recovery' || (verdict === 'undecided' && isUpNowhere(vector))) {
		if (!state || incident?.state === 'notified') return null;
		if (watch && watch.checked_at === undefined) return null;
		const isPlanned = (state.isPlanned || verdict === 'undecided') && isPlannedOutage(facts);
		if (!isPlanned || hasCrashedInMaintenance(facts, world)) return 'begin';
		return watch && watch.running.length > watchedVms(watch).length ? 'shutdown' : null;
	}
	if (verdict !== 'none') return null;
	// Nova was not read during the outage. It may not have corrected the statuses yet.
	if (!watch)
		return phaseOf(state, world.uptime) === 'cooldown' && !wasRecentlyNotified(host, world)
			? 'begin'
			: null;
	// Controllers that disagree about the host would begin and check in turns.
	const isFailedForPeer = otherViews(world).some(
		([, { hosts }]) => phaseOf(hosts.get(host)) === 'failed',
	);
	if (incident || isFailedForPeer || isVmWatchOver(watch)) return null;
	return Math.abs(world.now - (watch.checked_at ?? 0)) >= checkIntervalMs ? 'check' : null;
}

/** Returns what is due for the hosts that have failed, or are back. */
export function dueVmWatchTasks(
	hosts: ReadonlyMap<string, HostFacts>,
	view: View,
	world: World,
): VmWatchTask[] {
	const watches = world.stored.annotations['vm-watch'];
	return [...new Set([...hosts.keys(), ...Object.keys(watches)])].flatMap((host) => {
		const facts = hosts.get(host) ?? evaluateHost(host, world);
		const kind = taskKindOf(facts, view.hosts.get(host), world);
		return kind ? [{ kind, host, name: watches[host]?.value.name ?? facts.name }] : [];
	});
}

/** Returns the watch for a new outage. VMs that an earlier one has stopped still count. */
export function beginVmWatch(
	name: string,
	vms: readonly Vm[],
	previous: VmWatch | undefined,
	now: number,
): VmWatch {
	const earlier = watchedVms(previous);
	const stopped = vms.filter((vm) => isStopped(vm) && earlier.includes(vm.id)).map(({ id }) => id);
	const running = [...vms.filter(wasRunning).map(({ id }) => id), ...stopped];
	const at = previous && stopped.length > 0 ? previous.at : now;
	return { version: 1, name, at, running, stopped };
}

/** Returns the watch after a check. A VM leaves it once it runs again, has moved or is deleted. */
export function withVmCheck(
	watch: VmWatch,
	vms: readonly Vm[],
	service: ComputeService,
	now: number,
): VmWatch {
	const reading = readingOf(service);
	const hasHeartbeat = watch.service !== undefined && isHeartbeat(watch.service, reading);
	// nova-compute reports no power state while Nova has lost it.
	const { heard_at: lastHeardAt, ...unheard } = watch;
	const isLost = !service.isUp && !service.isForcedDown;
	const heard_at = isLost ? undefined : (lastHeardAt ?? (hasHeartbeat ? now : undefined));
	const wasStopped = ({ id }: Vm) => watch.stopped.includes(id);
	const watched = vms.filter(
		(vm) => watch.running.includes(vm.id) && (isStopped(vm) || !wasStopped(vm)),
	);
	const ageMs = (watch.checked_at ?? now) - (heard_at ?? now);
	const isDueToOutage = ageMs < firstSyncMs || (ageMs < secondSyncMs && watched.every(isStopped));
	const stopped = watched.filter((vm) => isStopped(vm) && (isDueToOutage || wasStopped(vm)));
	const running = watched.filter((vm) => !isStopped(vm) || stopped.includes(vm));
	return {
		...unheard,
		running: running.map(({ id }) => id),
		stopped: stopped.map(({ id }) => id),
		checked_at: now,
		service: reading,
		...(heard_at !== undefined && { heard_at }),
	};
}

/** Returns the hosts that have come back with stopped VMs, unless that is acknowledged. */
export const hostsWithStoppedVms = ({ stored }: Pick<World, 'stored'>) =>
	Object.entries(stored.annotations['vm-watch']).flatMap(([host, { value: watch }]) =>
		watch.stopped.length > 0 &&
		!watch.acknowledged &&
		stored.incidents[host]?.value.state !== 'notified'
			? [{ host, watch }]
			: [],
	);

/**
 * Whether the watch must stay in KV. A finished watch is kept beyond the host's cooldown, because a
 * host in cooldown that has no watch would get a new one.
 */
export function isVmWatchNeeded(watch: VmWatch, host: string, world: World): boolean {
	const { stored, snapshots, now } = world;
	const isListed = Object.values(snapshots).some((each) => addressIn(each, host) !== undefined);
	if (!isListed) return false;
	const incident = stored.incidents[host]?.value;
	if (incident?.state === 'notified') {
		// Without a baseline, as with a slow Nova, only the watch has the VMs that were stopped earlier.
		const isSettled = incident.acknowledged || (incident.vms && hasMovedAllVms(incident));
		return watch.stopped.length > 0 && !isSettled && !vmsRunningBefore(host, incident, stored);
	}
	return !isVmWatchOver(watch) || now - (watch.checked_at ?? 0) < 2 * timersMs.stormCooldown;
}

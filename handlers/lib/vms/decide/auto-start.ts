/**
 * `start_vms: auto`: decides which VMs hostmonitor starts (I21). These are the VMs of a host that
 * has crashed and is back, those that our block in Ceph has broken, and those that Masakari has
 * moved and then stopped. It starts a VM only where Nova has it, and evacuates none.
 *
 * `restart.ts` decides whether a start is safe, as it does for `restart-vms`. This file adds what
 * only a person may decide. A listed VM has `on`, its new host, only if it has left the failed host.
 */

import type { EpochMs } from '../../base/time.ts';
import { standingProofOf } from '../../decide/host/fencing-status.ts';
import { hasReachedDestination } from '../../decide/incident/evacuations.ts';
import { isEvacuating } from '../../model/incident.ts';
import type { Settings } from '../../model/settings.ts';
import { isAcknowledged, recoveryOf } from '../../model/stored-vm-lists.ts';
import { timersMs } from '../../model/timers.ts';
import {
	downVmsOf,
	hasLocalDisk,
	isHitByFailure,
	type ListedVm,
	type StartObjection,
	type VmList,
} from '../../model/vm-list.ts';
import { type HostFacts, pausesInForce, type World } from '../../model/world.ts';
import { isLockOfMasakari } from './action-log.ts';
import type { Circumstances } from './reading.ts';
import {
	decideRestart,
	examineVm,
	type Obstacle,
	type ReadHost,
	type Surroundings,
} from './restart.ts';
import { hostByNovaName } from './stray-guests.ts';

/**
 * Whether a setting asks for this VM's start. `evacuate_vms: auto` also finishes Masakari's moves, and starts
 * the VMs that have waited for their host to keep their disks.
 */
export const isStartEnabled = (
	vm: ListedVm,
	list: VmList,
	settings: Settings,
	keepsDisks: boolean | undefined,
): boolean =>
	!!settings.startsVms ||
	(!!settings.evacuatesVms && !!(vm.is_stopped_by_masakari || vm.is_stranded)) ||
	(!!settings.evacuatesVms && !!keepsDisks && !!vm.is_unprotected && hasLocalDisk(vm, list));

const hasKeptDisks = ({ host }: HostFacts, list: VmList, { stored }: World) =>
	recoveryOf(host, list, stored)?.record.keeps_disks;

/** Whether Nova shows that the VM is down because of the outage, or because of its recovery. */
export function isStoppedByOutage(vm: ListedVm): boolean {
	if (vm.on) return !!vm.is_stopped_by_masakari;
	// Our own block has broken such a VM, and the start of an `ACTIVE` VM is a hard reboot.
	if (vm.status === 'ACTIVE') return !!vm.is_cut_off;
	if (vm.status === 'ERROR') return !!vm.is_stranded;
	return vm.status === 'SHUTOFF' && !!vm.is_stopped_by_nova;
}

const maxTries = 3;
/** VMs that all boot at once would overload their host and its storage. */
const maxStartsAtOnce = 10;

/** Returns what an operator has set that forbids any start or evacuation for this host. */
export function operatorsObjection(
	{ maintenance }: HostFacts,
	world: World,
): StartObjection | null {
	if (world.settings.mode === 'observe') return 'observes';
	if (pausesInForce(world).length > 0) return 'paused';
	return maintenance ? 'maintenance' : null;
}

/** Returns why no VM is started on the host that had failed. */
function objectionToHost(list: VmList, isNotified: boolean): StartObjection | null {
	const { at, back_at, is_disabled, started_at = -Infinity } = list;
	if (back_at === undefined) return 'unhealthy';
	// We have not notified Masakari, and yet the host is disabled in Nova. So an operator is working
	// on it, or another monitor has begun an evacuation.
	if (is_disabled && !isNotified) return 'disabled';
	// The host has crashed soon after we started its VMs. One of those VMs may be the cause.
	if (started_at < at && at - started_at < timersMs.repeatedCrash) return 'crashed-again';
	return null;
}

/** Even if an operator has destroyed a stray guest, the VM's disk may need a repair first. */
export const hasHadStrayGuest = (id: string, { overlaps = [] }: VmList): boolean =>
	overlaps.some((entry) => entry.id === id);

function objectionToVm(vm: ListedVm, list: VmList): StartObjection | null {
	const { id, status, on, tries = 0 } = vm;
	if (hasHadStrayGuest(id, list)) return 'stray-guest';
	// The same goes for a live migration that the failure has interrupted.
	if (list.migrations?.some((mark) => mark.id === id)) return 'needs-repair';
	if (vm.ran_in_error) return 'needs-repair';
	if (!isStoppedByOutage(vm)) return status === 'SHUTOFF' ? 'cause-unknown' : 'needs-repair';
	if (status === 'SHUTOFF' && !on && !isHitByFailure(vm, list)) return 'cause-unknown';
	return tries >= maxTries ? 'tries-used-up' : null;
}

/** Returns why a stopped VM is not started, or null. */
function objectionTo(vm: ListedVm, { facts, list }: ReadHost, world: World): StartObjection | null {
	const destination = vm.on ? hostByNovaName(vm.on, world) : null;
	const record = recoveryOf(facts.host, list, world.stored)?.record;
	const lasting =
		operatorsObjection(facts, world) ??
		(destination && operatorsObjection(destination, world)) ??
		vm.not_started ??
		(vm.on ? null : objectionToHost(list, record?.state === 'notified')) ??
		objectionToVm(vm, list);
	if (lasting || vm.on) return lasting;
	// This objection comes last, because it ends by itself, and must not hide one that does not.
	if (isEvacuating(record)) return 'evacuating';
	return null;
}

const stoppedVmsOf = ({ vms = [] }: VmList) => vms.filter(({ state }) => state === 'stopped');

/** Returns the stopped VMs of the host that are left to an operator, each with the reason. */
export const startObjections = (facts: HostFacts, list: VmList, world: World) =>
	stoppedVmsOf(list).flatMap((vm) => {
		const objection = objectionTo(vm, { facts, list }, world);
		return objection ? [{ vm, objection }] : [];
	});

/** Whether VMs of the host are down, and each is starting, or is about to be started by hostmonitor. */
export function areBeingStarted(facts: HostFacts, list: VmList, world: World): boolean {
	const isNext = (vm: ListedVm) =>
		isStartEnabled(vm, list, world.settings, hasKeptDisks(facts, list, world)) &&
		objectionTo(vm, { facts, list }, world) === null;
	const down = downVmsOf(list);
	const isStarting = (vm: ListedVm) =>
		vm.state === 'stopped' ? isNext(vm) : vm.state === 'starting';
	return down.length > 0 && down.every(isStarting);
}

/** Returns the stopped VMs whose start a setting asks for. */
export const startCandidates = ({ facts, list }: ReadHost, world: World): ListedVm[] =>
	stoppedVmsOf(list).filter(
		(vm) =>
			isStartEnabled(vm, list, world.settings, hasKeptDisks(facts, list, world)) &&
			!isAcknowledged(facts.host, list, world.stored),
	);

/** Returns what `restart-vms` would do with a VM. KV stands in for its readings of Masakari and the BMC. */
function decideAsCommand(
	vm: ListedVm,
	of: Required<ReadHost>,
	recovery: Circumstances['recovery'],
	surroundings: Surroundings,
) {
	const { shown } = examineVm(vm, of, surroundings);
	// An owner's lock hides Masakari's work until the recovery ends, and Masakari's own lock outlasts that.
	const mayBeInWork =
		recovery === 'evacuating' || isLockOfMasakari(of.reading.logs.get(vm.id) ?? [], of.list.at);
	// Our credential cannot read ports and volumes. They are where the last rebuild has taken them.
	const boundTo = shown.evacuations.find(hasReachedDestination)?.to;
	return decideRestart({
		...shown,
		masakari: mayBeInWork ? 'working' : 'given-up',
		isWanted: false,
		isFenced: standingProofOf(of.facts, surroundings.world) !== null,
		mayHaveStrayBindings: !!boundTo && boundTo !== vm.on,
	});
}

/** Returns an obstacle as the alert names it, or undefined if it is about to pass. */
function objectionOf(
	obstacle: Obstacle,
	host: HostFacts | null,
	{ stored }: World,
): ListedVm['not_started'] {
	switch (obstacle) {
		case 'out-of-service':
			return host && stored.annotations.blocked[host.host] ? 'blocked' : 'forced-down';
		case 'failed':
		case 'unready':
			return host && !Object.values(host.vector).includes('down') ? undefined : 'unhealthy';
		case 'old-copy':
		case 'unfenced':
			return 'old-copies';
		case 'stray-guest':
			return obstacle;
		case 'marked':
		case 'stray-bindings':
		case 'needs-confirmation':
			return 'needs-repair';
		default:
			return undefined;
	}
}

/**
 * Returns the VMs to start now, first those with the fewest tries. The list that it returns has each
 * lasting obstacle, because the alerts do not read Nova.
 */
export function decideStarts(
	of: Required<ReadHost>,
	recovery: Circumstances['recovery'],
	surroundings: Surroundings,
): { readonly list: VmList; readonly allowed: ListedVm[] } {
	const [{ facts, list, reading }, { world }] = [of, surroundings];
	const decisions = new Map(
		startCandidates(of, world).map((vm) => [vm, decideAsCommand(vm, of, recovery, surroundings)]),
	);
	const withObstacle = (last: ListedVm): ListedVm => {
		const [{ not_started: _, ...vm }, decision] = [last, decisions.get(last)];
		if (decision?.kind !== 'leave') return vm;
		const host = vm.on ? hostByNovaName(vm.on, world) : facts;
		const not_started = objectionOf(decision.obstacle, host, world);
		return { ...vm, ...(not_started && { not_started }) };
	};
	// This run may just have read the end of the recovery, which KV does not have yet.
	const harmless = recovery === 'over' ? [null, 'evacuating'] : [null];
	const allowed = [...decisions]
		.flatMap(([vm, { kind }]) => (kind === 'start' ? withObstacle(vm) : []))
		// Without the action log, we would not see that the owner has just asked for a stop.
		.filter((vm) => harmless.includes(objectionTo(vm, of, world)) && reading.logs.has(vm.id))
		.sort((a, b) => (a.tries ?? 0) - (b.tries ?? 0))
		.slice(0, maxStartsAtOnce);
	return { list: { ...list, vms: (list.vms ?? []).map(withObstacle) }, allowed };
}

/**
 * Whether all that is left of a recovery is our start of the VMs that Masakari has moved and
 * stopped. The recovery then counts as running, so that nobody is alerted for VMs that are about to
 * run.
 */
export function isFinishingByStarts(list: VmList | undefined): boolean {
	const down = downVmsOf(list);
	const isBeingStarted = ({ state, on, tries }: ListedVm) =>
		state === 'starting' && !!on && !!tries;
	return (
		down.some(isBeingStarted) && down.every((vm) => isBeingStarted(vm) || vm.is_stopped_by_masakari)
	);
}

/** Returns the list to store before Nova is asked to start these VMs. */
export function withStartsBegun(list: VmList, vms: readonly ListedVm[], now: EpochMs): VmList {
	const tried = (vm: ListedVm): ListedVm =>
		vms.some(({ id }) => id === vm.id)
			? { ...vm, state: 'starting', tries: (vm.tries ?? 0) + 1, tried_at: now }
			: vm;
	const isOnListedHost = vms.some(({ on }) => on === undefined);
	return { ...list, vms: (list.vms ?? []).map(tried), ...(isOnListedHost && { started_at: now }) };
}

/**
 * Decides when a host on Ceph's blocklist gets the power-off that its BMC did not take (I13). The
 * blocklist keeps the old copies of its evacuated VMs from their disks. But they still use their
 * addresses on the tenant network, and write to whatever their guests have mounted.
 *
 * The power-off is sent once, when the host is up on any network. Until then its copies harm nobody, and
 * it may be updating its firmware, however long that takes. Nova must show such copies, unless Ceph has
 * lost the block. A host that runs daemons of Ceph is left to an operator: a rack that comes back would
 * otherwise lose its OSDs again.
 */

import type { EpochMs, Seconds } from '../../base/time.ts';
import {
	type Block,
	isJustPoweredOff,
	isLostFromBlocklist,
	type PendingPowerOff,
} from '../../model/block.ts';
import { shortName } from '../../model/host-match.ts';
import { type Incident, isByOperator, isEvacuating } from '../../model/incident.ts';
import { hostIdOf } from '../../model/names.ts';
import type { PowerReading } from '../../model/power.ts';
import { servedVolumesHold } from '../../model/stored-pools.ts';
import { timers, timersMs } from '../../model/timers.ts';
import type { HostState } from '../../model/view.ts';
import type { HostFacts, World } from '../../model/world.ts';
import { mayPowerOff } from '../host/power-off-order.ts';
import { isUpInCatalog } from '../host/signs-of-life.ts';
import { isSeenAlive, returnedAt } from '../host/state.ts';
import { hostIpIn } from './block-address.ts';
import { earlyReturnOf } from './early-return.ts';

/** Whether its nova-compute runs, and has not removed the old copies, as it does when it starts. */
const runsWithoutReboot = ({ is_cleaned_up }: Block): boolean => is_cleaned_up === false;

/** Whether Consul has the host on any network, or Nova has it without its Consul agents. */
export const isBlockedHostUp = (host: string, block: Block, world: World): boolean =>
	isUpInCatalog(host, world) || runsWithoutReboot(block);

/** Whether the host was blocked for this incident, and still needs its power-off. This has no time limit. */
export function isPowerOffPending(host: string, incident: Incident, world: World): boolean {
	const { stored } = world;
	const block = stored.annotations.blocked[host]?.value;
	if (block?.confirmed_at === undefined || !mayPowerOff(host, world)) return false;
	if (block.is_cleaned_up || block.power_off?.is_over) return false;
	// The block may be older than our knowledge that the host serves volumes to the VMs of other hosts.
	if (servedVolumesHold({ host }, world)) return false;
	const { state, opened_at, acknowledged, forgotten, fencing } = incident;
	if (state !== 'notified' || opened_at !== block.opened_at) return false;
	if (forgotten || (acknowledged && isByOperator(acknowledged))) return false;
	// A refence has its own limit of power-offs, and may have found the BMC to be another host's.
	const { offs = 0, doubt = false } = earlyReturnOf(host, incident, stored) ?? {};
	return offs === 0 && !doubt && fencing?.doubt === undefined;
}

/**
 * Whether the incident of a host that has been back for `backSeconds` stays open for its power-off, which
 * would otherwise look like a new failure. It waits for one try. If the BMC answers, it also waits until
 * Nova can show whether the host has old copies.
 */
export function staysOpenForPowerOff(
	host: string,
	incident: Incident,
	backSeconds: Seconds,
	world: World,
): boolean {
	const block = world.stored.annotations.blocked[host]?.value;
	if (block && isJustPoweredOff(block, world.now)) return true;
	if (!isPowerOffPending(host, incident, world)) return false;
	return block?.power_off?.on_since === undefined
		? backSeconds < timers.fencingProofLifetime + timers.detectionSkew
		: backSeconds < timers.computeStart || isEvacuating(incident);
}

/** Whether a blocked host that is back needs no operator yet, because its power-off is at most minutes away. */
export function isBeingPoweredOff(
	host: string,
	state: HostState | undefined,
	world: World,
): boolean {
	const { stored, uptime, now } = world;
	const [block, incident] = [
		stored.annotations.blocked[host]?.value,
		stored.incidents[host]?.value,
	];
	if (block && isJustPoweredOff(block, now)) return true;
	const backSeconds = uptime - (returnedAt(state) ?? -Infinity);
	if (!incident || !state || !isSeenAlive(state) || backSeconds >= timers.computeStart)
		return false;
	return staysOpenForPowerOff(host, incident, backSeconds, world);
}

/** Whether the next try may begin. A host that has just come up, and whose BMC answers, is tried more often. */
export function isPendingTryDue({ power_off }: Block, isUp: boolean, now: EpochMs): boolean {
	const { tried_at = 0, up_since, on_since, sent_at } = power_off ?? {};
	if (isUp && up_since === undefined) return true;
	const hasJustComeUp = tried_at - (up_since ?? -Infinity) < timersMs.fencingProofLifetime;
	const isUrgent = hasJustComeUp && on_since !== undefined && sent_at === undefined;
	return (
		Math.abs(now - tried_at) >= (isUrgent ? timersMs.firstRetry : timersMs.fencingProofLifetime)
	);
}

/** Returns the record with the claim of a try. */
export function withPendingTry(host: string, block: Block, world: World): PendingPowerOff {
	const { now } = world;
	const { up_since = now, ...pending } = block.power_off ?? {};
	return { ...pending, tried_at: now, ...(isBlockedHostUp(host, block, world) && { up_since }) };
}

/**
 * Returns the record with a reading of the BMC. A host that is off has lost its old copies. But until its
 * evacuation is over, a boot can start the VMs that have yet to move.
 */
export function withPendingReading(
	{ on_since, ...pending }: PendingPowerOff,
	{ kind }: PowerReading,
	incident: Incident | undefined,
	now: EpochMs,
): PendingPowerOff {
	if (kind === 'on') return { ...pending, on_since: on_since ?? now };
	return kind === 'off' && !isEvacuating(incident) ? { ...pending, is_over: true } : pending;
}

/**
 * Whether the host is up, so that its pending power-off is sent now.
 *
 * A host that has just booted looks the same: its agents join their networks one by one, and Nova shows its
 * old copies until nova-compute starts. It gets a moment for each, or every boot after a repair or a power
 * cut would end in a power-off. Nothing is awaited if Ceph has lost the block.
 */
export function isPowerOffDue(
	{ host, vector }: Pick<HostFacts, 'host' | 'vector'>,
	world: World,
): boolean {
	const block = world.stored.annotations.blocked[host]?.value;
	if (!block || !isBlockedHostUp(host, block, world)) return false;
	if (runsWithoutReboot(block) || isLostFromBlocklist(block)) return true;
	const upMs = Math.abs(world.now - (block.power_off?.up_since ?? world.now));
	const lacksNetwork = Object.values(vector).includes('down');
	return upMs >= (lacksNetwork ? timersMs.detectionSkew : timersMs.fencingProofLifetime);
}

/** Whether Ceph has a daemon at one of the host's addresses, or under its name. */
export function runsCephDaemon(
	host: string,
	daemons: { readonly addresses: readonly string[]; readonly hostnames?: readonly string[] },
	{ snapshots }: World,
): boolean {
	const shortNameOf = (name: string) => shortName(hostIdOf(name));
	return (
		Object.values(snapshots).some((one) => daemons.addresses.includes(hostIpIn(one, host) ?? '')) ||
		!!daemons.hostnames?.some((name) => shortNameOf(name) === shortNameOf(host))
	);
}

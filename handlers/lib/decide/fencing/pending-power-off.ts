/**
 * Decides when a host on Ceph's blocklist gets the power-off that its BMC did not take (I13). The
 * blocklist keeps the old copies of its evacuated VMs from their disks. But they still use their
 * addresses on the tenant network, and write to whatever their guests have mounted.
 *
 * The power-off is sent once, and only while Nova shows such copies. A host that has rebooted has
 * none, and a host that runs daemons of Ceph is left to an operator: a rack that comes back would
 * otherwise lose its OSDs again.
 */

import type { EpochMs, Seconds } from '../../base/time.ts';
import { type Block, isJustPoweredOff, type PendingPowerOff } from '../../model/block.ts';
import { type Incident, isByOperator, isEvacuating } from '../../model/incident.ts';
import { hostIdOf } from '../../model/names.ts';
import type { PowerReading } from '../../model/power.ts';
import { timers, timersMs } from '../../model/timers.ts';
import type { HostState } from '../../model/view.ts';
import type { World } from '../../model/world.ts';
import { mayPowerOff } from '../host/power-off-order.ts';
import { isSeenAlive, returnedAt } from '../host/state.ts';
import { hostIpIn } from './block-address.ts';
import { servedVolumesHold } from './cinder-pools.ts';
import { earlyReturnOf } from './early-return.ts';

/** Whether its nova-compute runs, and has not removed the old copies, as it does when it starts. */
export const runsWithoutReboot = ({ is_cleaned_up }: Block): boolean => is_cleaned_up === false;

/**
 * Whether the host was blocked for this incident, and still needs its power-off. A host that Nova does
 * not show running is left alone after `timers.maxKeepOff`, because somebody may have started it for
 * its repair by then.
 */
export function isPowerOffPending(host: string, incident: Incident, world: World): boolean {
	const { stored, now } = world;
	const block = stored.annotations.blocked[host]?.value;
	if (block?.confirmed_at === undefined || !mayPowerOff(host, world)) return false;
	if (block.is_cleaned_up || block.power_off?.is_over) return false;
	// The block may be older than our knowledge that the host serves volumes to the VMs of other hosts.
	if (servedVolumesHold({ host }, world)) return false;
	const { state, opened_at, acknowledged, forgotten, fencing, notified_at = 0 } = incident;
	if (state !== 'notified' || opened_at !== block.opened_at) return false;
	if (forgotten || (acknowledged && isByOperator(acknowledged))) return false;
	// A refence has its own limit of power-offs, and may have found the BMC to be another host's.
	const { offs = 0, doubt = false } = earlyReturnOf(host, incident, stored) ?? {};
	if (offs > 0 || doubt || fencing?.doubt !== undefined) return false;
	return runsWithoutReboot(block) || Math.abs(now - notified_at) < timersMs.maxKeepOff;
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

/** Returns the record with a reading of the BMC. A host that has been off has lost its old copies. */
export function withPendingReading(
	{ on_since, ...pending }: PendingPowerOff,
	{ kind }: PowerReading,
	now: EpochMs,
): PendingPowerOff {
	if (kind === 'on') return { ...pending, on_since: on_since ?? now };
	return kind === 'off' ? { ...pending, is_over: true } : pending;
}

/**
 * Whether the BMC reports "on", and the host is not booting. A BMC that has lost its power with its
 * host also answers again, and that host removes its old copies by itself.
 */
export function isOnWithoutBoot(block: Block, now: EpochMs): boolean {
	const onSince = block.power_off?.on_since;
	return onSince !== undefined && (runsWithoutReboot(block) || now - onSince >= timersMs.boot);
}

/** Whether Ceph has a daemon at one of the host's addresses, or under its name. */
export function runsCephDaemon(
	host: string,
	daemons: { readonly addresses: readonly string[]; readonly hostnames?: readonly string[] },
	{ snapshots }: World,
): boolean {
	const shortNameOf = (name: string) => hostIdOf(name).split('.')[0];
	return (
		Object.values(snapshots).some((one) => daemons.addresses.includes(hostIpIn(one, host) ?? '')) ||
		!!daemons.hostnames?.some((name) => shortNameOf(name) === shortNameOf(host))
	);
}

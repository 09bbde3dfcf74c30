/**
 * Finds the outages that no controller has seen, as when the whole site loses its power. After an
 * observation gap of most controllers, Nova is searched for VMs that have stopped since. A host on
 * which they all have has booted, and gets a list like any host that is back.
 */

import type { Vm } from '../../model/openstack.ts';
import { vmListOf } from '../../model/stored-vm-lists.ts';
import { timersMs } from '../../model/timers.ts';
import { type VmList, type VmSweep, wasRunning } from '../../model/vm-list.ts';
import type { World } from '../../model/world.ts';
import { evaluateHost } from '../host/evaluate.ts';
import { liveViews, ownView } from '../host/state.ts';

/** The annotation's name in place of a host's. */
export const sweepKey = 'nova';

/** Nova may be up, and have stopped VMs, this long before the controllers have booted. */
const maxHeadStartMs = 900_000;

export const storedSweep = ({ stored }: Pick<World, 'stored'>): VmSweep | undefined =>
	stored.annotations['vm-sweep'][sweepKey]?.value;

export const isSweepOver = ({ until = Infinity }: VmSweep, now: number): boolean => now >= until;

/** Returns this controller's last gap on the hub, unless enough others have observed the hosts then. */
function sharedGap(world: World) {
	const { hub } = world.settings;
	const views = liveViews(world);
	const withGap = views.filter(([, { gaps }]) => gaps[hub]?.length);
	return 2 * withGap.length > views.length ? ownView(world)?.gaps[hub]?.at(-1) : undefined;
}

/** Returns the sweep that is to go on now, if any. A new gap prolongs it. */
export function currentSweep(world: World): VmSweep | undefined {
	const { now, uptime } = world;
	const last = storedSweep(world);
	const running = last && !isSweepOver(last, now) ? last : undefined;
	const gap = sharedGap(world);
	if (!gap) return running;
	const wallTimeOf = (seconds: number) => Math.max(0, Math.round(now - (uptime - seconds) * 1000));
	if (running) {
		const { until = Infinity, ...open } = running;
		return until - timersMs.lastPowerStateSync < wallTimeOf(gap.ended ?? uptime) ? open : running;
	}
	const at = wallTimeOf(gap.began);
	return { version: 1, at, stopped_after: Math.max(0, at - (gap.began > 0 ? 0 : maxHeadStartMs)) };
}

/** Returns the sweep after Nova had a host up. It lasts for as long as it finds further hosts. */
export function withSweepProgress(
	{ marker: _, ...sweep }: VmSweep,
	{ marker, hasFoundHost }: { readonly marker?: string; readonly hasFoundHost: boolean },
	now: number,
): VmSweep {
	const until = (!hasFoundHost && sweep.until) || now + timersMs.lastPowerStateSync;
	return { ...sweep, until, ...(marker && { marker }) };
}

/** Whether a host with newly stopped VMs is healthy, and has no list that covers the gap. */
export function mayHaveBootedUnseen(
	host: string,
	{ stopped_after }: VmSweep,
	world: World,
): boolean {
	const list = vmListOf(host, world.stored);
	const lastActiveAt = list && Math.max(list.back_at ?? Infinity, list.running_at ?? Infinity);
	const { verdict, incident, maintenance } = evaluateHost(host, world);
	return (lastActiveAt ?? 0) < stopped_after && verdict === 'none' && !incident && !maintenance;
}

/** Returns the list of such a host, or null if one of its VMs has been running all along. */
export function listOfUnseenOutage(
	name: string,
	onHost: readonly Vm[],
	{ at, stopped_after }: VmSweep,
	now: number,
): VmList | null {
	const hasSurvivor = onHost.some((vm) => wasRunning(vm) && (vm.updatedAt ?? 0) < stopped_after);
	return hasSurvivor ? null : { version: 1, name, at, stopped_after, back_at: now };
}

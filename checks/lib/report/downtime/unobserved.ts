/**
 * Notes in the index when no controller could observe the hosts. No list of VMs shows what happened then: a core
 * switch that cuts off all VMs also takes Consul's quorum, and the hosts are back as soon as the controllers are.
 */

import { timersMs } from '#core/model/timers.ts';
import type { World } from '#core/model/world.ts';
import { storedSweep } from '#core/vms/decide/sweep.ts';
import { followsLossOfKv } from '#core/vms/decide/unobserved.ts';
import { haveControllersBooted, unobservedGap } from '#core/vms/decide/unseen-outages.ts';
import type { DowntimeIndex, DowntimeRecord, DowntimeRecords } from '../../model/downtime.ts';
import { withLoss } from './folder-index.ts';

/** The index is one value in KV. The time before the gaps that it keeps counts as incomplete. */
const maxGaps = 500;

/** If this controller has booted in the gap, one that has kept running has stored its start with the sweep. */
function datedGapOf(world: World) {
	const [gap, sweep] = [unobservedGap(world), storedSweep(world)];
	const hasBooted = gap && gap.stoppedAfter < gap.began;
	return hasBooted && sweep ? { ...gap, began: Math.min(gap.began, sweep.at) } : gap;
}

/** A controller whose agents were stopped has no gap. But one that has kept running begins the sweep when its gap ends. */
function gapBeforeSweep({ unobserved = [] }: DowntimeIndex, world: World) {
	const sweep = storedSweep(world);
	if (!sweep || followsLossOfKv(sweep, world)) return undefined;
	const { at, until = Infinity } = sweep;
	const ended = Math.min(world.now, until - timersMs.lastPowerStateSync);
	const isNoted = unobserved.some((gap) => gap.until >= at);
	return isNoted ? undefined : { began: at, ended: Math.max(at, ended) };
}

function withGap(index: DowntimeIndex, world: World): DowntimeIndex {
	const { began, ended = 0 } = datedGapOf(world) ?? gapBeforeSweep(index, world) ?? {};
	if (began === undefined) return index;
	const { unobserved: known = [], complete_from } = index;
	// A controller has a gap for some minutes, in which that can grow.
	const same = known.filter(({ since, until }) => since <= ended && until >= began);
	const since = Math.min(began, same[0]?.since ?? began);
	const gap = { since, until: Math.max(ended, same.at(-1)?.until ?? ended) };
	const all = [...known.filter((one) => !same.includes(one)), gap].sort(
		(a, b) => a.since - b.since,
	);
	const dropped = all.at(-maxGaps - 1)?.until ?? 0;
	return {
		...index,
		unobserved: all.slice(-maxGaps),
		complete_from: Math.max(complete_from, dropped),
	};
}

/** After a power cut of the whole site, nothing shows for how long VMs were down before the controllers booted. */
function withUndatedOutage(index: DowntimeIndex, records: DowntimeRecords, world: World) {
	const sweep = storedSweep(world);
	if (!sweep || !haveControllersBooted(sweep)) return index;
	// Such an outage is dated to a controller's boot, or to the first look at its host.
	const firstLook = Math.max(sweep.at, index.unobserved?.at(-1)?.until ?? 0);
	const isUndated = ({ at, is_planned }: DowntimeRecord) =>
		!is_planned && at > sweep.at - timersMs.stormWindow && at < firstLook + timersMs.stormWindow;
	const hasStoppedVms = records
		.values()
		.some((one) => isUndated(one) && one.vms.some((vm) => vm.has_stopped));
	return hasStoppedVms ? withLoss(index, sweep.at) : index;
}

export const withUnobservedTime = (index: DowntimeIndex, records: DowntimeRecords, world: World) =>
	withUndatedOutage(withGap(index, world), records, world);

/** Changes when `withUnobservedTime` has a new gap to note. */
export function unobservedKeyOf(world: World): string {
	const { began = 0, ended = 0 } = datedGapOf(world) ?? {};
	return `${Math.round((ended - began) / 1000)} ${storedSweep(world)?.at}`;
}

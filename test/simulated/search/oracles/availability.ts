/**
 * The oracle `false-screen/availability`: the minutes that `history --by-project` gives a project differ from those
 * in which its VMs have really served nobody. Each VM counts as a project, so that no two errors cancel out.
 */

import type { VirtualVm } from '#cli/simulator/virtual-vm.ts';
import { readMinutes } from '../outputs.ts';
import type { World } from '../world/world.ts';
import { tickSeconds, type Verdicts } from './verdicts.ts';

/** For each outage: Consul notices it late, and Nova shows its end late. */
const toleranceSeconds = 90;
/** The manual says that a shorter loss of a network is not counted. */
const minLossSeconds = 180;

interface Outage {
	seconds: number;
	/** The VM ran throughout. */
	isCutOff: boolean;
	lastAt: number;
}

interface Truth {
	readonly createdAtMs: number;
	readonly outages: Outage[];
	/**
	 * For how long it had no guest, while its owner's start, stop or deletion waited for a host that had failed. Nobody
	 * can say whether the owner wanted it to run then, so the report may count that time or not.
	 */
	waitingSeconds: number;
}

export class Availability {
	readonly #truths = new Map<VirtualVm, Truth>();

	tick(world: World): void {
		for (const vm of world.nova.vms) {
			const truth = this.#truths.getOrInsertComputed(vm, () => ({
				createdAtMs: world.cloud.time.wallTimeMs,
				outages: [],
				waitingSeconds: 0,
			}));
			const [isDown, hasGuest] = [world.downVms.has(vm), vm.copies.has(vm.host)];
			if (!isDown && !hasGuest && vm.task !== null) truth.waitingSeconds += tickSeconds;
			if (!isDown && (!hasGuest || world.hasLink(vm.host, 'tenant'))) continue;
			const last = truth.outages.at(-1);
			const goesOn = last?.lastAt === world.now - tickSeconds;
			const outage = goesOn ? last : { seconds: 0, isCutOff: true, lastAt: 0 };
			if (!goesOn) truth.outages.push(outage);
			outage.seconds += tickSeconds;
			outage.isCutOff &&= !isDown;
			outage.lastAt = world.now;
		}
	}

	judge(world: World, verdicts: Verdicts): void {
		const { cloud, desk } = world;
		const plan = desk && cloud.controller(desk).lastPlan;
		if (!plan) return;
		const now = cloud.time.wallTimeMs;
		const minutesOf = readMinutes(cloud.kv, plan, now - world.now * 1000, now);
		for (const [vm, { createdAtMs, outages, waitingSeconds }] of this.#truths) {
			const told = minutesOf(vm.id, createdAtMs);
			if (!told) continue;
			const certain = told.down_seconds + told.cut_off_seconds + told.planned_seconds;
			const sumOf = (some: Outage[]) => some.reduce((sum, { seconds }) => sum + seconds, 0);
			const counted = outages.filter(
				({ isCutOff, seconds }) => !isCutOff || seconds > minLossSeconds + toleranceSeconds,
			);
			const tolerance = toleranceSeconds * Math.max(1, outages.length);
			const text = `${vm.id} has served nobody for ${sumOf(outages)} s, and the report has ${certain} s, and ${told.uncertain_seconds} uncertain ones`;
			if (certain + told.uncertain_seconds < sumOf(counted) - tolerance)
				verdicts.judge('false-screen/availability-too-good', text);
			if (certain > sumOf(outages) + waitingSeconds + tolerance)
				verdicts.judge('false-screen/availability-too-bad', text);
		}
	}
}

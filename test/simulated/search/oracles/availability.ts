/**
 * The oracle `false-screen/availability`: the minutes that `history --by-project` gives a project differ from those
 * in which its VMs have really served nobody. Each VM counts as a project, so that no two errors cancel out.
 */

import type { VirtualVm } from '#cli/simulator/virtual-vm.ts';
import { readMinutes } from '../outputs.ts';
import type { Story } from '../story.ts';
import type { VerbName } from '../vocabulary.ts';
import type { World } from '../world/world.ts';
import { tickSeconds, type Verdicts } from './verdicts.ts';

/** For each outage: Consul notices it late, and Nova shows its end late. */
const toleranceSeconds = 90;
/** The manual says that a shorter loss of a network is not counted. */
const minLossSeconds = 180;

/**
 * The single faults whose minutes are judged. Among the others, the report lacks the time in which a core switch has
 * cut off the controllers too, and it counts a VM whose owner's start or stop waits for a dead host.
 */
const judgedVerbs: readonly VerbName[] = [
	...(['crash', 'panic', 'power-loss', 'power-loss-before-old-gossip'] as const),
	...(['link-down', 'switch-down-with-bmcs', 'firewall', 'clean-reboot', 'shut-down'] as const),
	...(['drain', 'drain-with-a-failure', 'drain-with-a-hang', 'drain-with-a-late-end'] as const),
];

/** `AVAILABILITY=all` judges every story. Some with several faults then fail. */
export const areMinutesJudged = ({ setup, steps }: Story): boolean =>
	process.env['AVAILABILITY'] === 'all' ||
	(steps.length === 1 &&
		!(setup.defaults || setup.storage || setup.method || setup.hasUnmarkedVm) &&
		steps.every((step) => !step.repeats && judgedVerbs.includes(step.do)));

export class Availability {
	/** By VM, the lengths of the times in which it has served nobody. `isCutOff`: it ran throughout. */
	readonly #outages = new Map<
		VirtualVm,
		{ seconds: number; isCutOff: boolean; lastAt: number }[]
	>();

	tick(world: World): void {
		for (const vm of world.nova.vms) {
			const isDown = world.downVms.has(vm);
			if (!isDown && (!vm.copies.has(vm.host) || world.hasLink(vm.host, 'tenant'))) continue;
			const all = this.#outages.getOrInsert(vm, []);
			const last = all.at(-1);
			const goesOn = last?.lastAt === world.now - tickSeconds;
			const outage = goesOn ? last : { seconds: 0, isCutOff: true, lastAt: 0 };
			if (!goesOn) all.push(outage);
			outage.seconds += tickSeconds;
			outage.isCutOff &&= !isDown;
			outage.lastAt = world.now;
		}
	}

	judge(world: World, verdicts: Verdicts): void {
		const { cloud, desk } = world;
		const plan = desk && cloud.controller(desk).lastPlan;
		const minutesOf = plan && readMinutes(cloud.kv, plan, cloud.time.wallTimeMs);
		if (!minutesOf) return;
		for (const vm of world.nova.vms) {
			const told = minutesOf(vm.id);
			const certain = told.down_seconds + told.cut_off_seconds + told.planned_seconds;
			const outages = this.#outages.get(vm) ?? [];
			const sumOf = (some: typeof outages) => some.reduce((sum, { seconds }) => sum + seconds, 0);
			const counted = outages.filter(
				({ isCutOff, seconds }) => !isCutOff || seconds > minLossSeconds + toleranceSeconds,
			);
			const tolerance = toleranceSeconds * Math.max(1, outages.length);
			const text = `${vm.id} has served nobody for ${sumOf(outages)} s, and the report has ${certain} s, and ${told.uncertain_seconds} uncertain ones`;
			if (certain + told.uncertain_seconds < sumOf(counted) - tolerance)
				verdicts.judge('false-screen/availability-too-good', text);
			if (certain > sumOf(outages) + tolerance)
				verdicts.judge('false-screen/availability-too-bad', text);
		}
	}
}

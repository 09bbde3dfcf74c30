/** Most looks of a long scene come to the same as the last one. The product's own plan says which need not be played. */

import { type Plan, plan } from '../../../handlers/lib/decide/plan.ts';
import { bmcsToRead } from '../../../handlers/lib/decide/recovery/power-loss.ts';
import { isSame } from '../../../handlers/lib/model/world.ts';
import { decideFindings } from '../../../handlers/lib/report/pipeline-check.ts';

/** The same look this many seconds later. */
export function later({ world }: Plan, seconds: number): Plan {
	const { readAt, endedAt, uptime, now, masakari } = world;
	return plan({
		...world,
		readAt: readAt + seconds,
		endedAt: endedAt + seconds,
		uptime: uptime + seconds,
		now: now + seconds * 1000,
		masakari: masakari?.ok ? { ...masakari, date: masakari.date + seconds * 1000 } : masakari,
	});
}

/** For how many seconds after this look time alone brings nothing new. */
export function quietSeconds(planned: Plan): number {
	const { view, world, steps } = planned;
	// BMCs, and the old doors of hosts that move, are asked outside of the plan.
	const isMoving = Object.values(world.snapshots).some((one) => Object.keys(one.moving).length > 0);
	if (steps.length > 0 || isMoving || bmcsToRead(view, world).length > 0) return 0;
	const loudness = (one: Plan) =>
		decideFindings(one)
			.map(({ level }) => level)
			.join();
	const isQuiet = (then: Plan) =>
		then.steps.length === 0 && isSame(then.view, view) && loudness(then) === loudness(planned);
	return [280, 40].find((seconds) => isQuiet(later(planned, seconds))) ?? 0;
}

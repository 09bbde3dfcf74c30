/** What the findings of hosts that failed together say about the end of their hold by time (I20). */

import type { EpochMs } from '#core/base/time.ts';
import type { Plan } from '#core/decide/plan.ts';
import type { StormHoldEnd } from '#core/model/storm-hold-end.ts';
import { withHoldEndOutlook } from '../../../messages/hold-ends.ts';
import { reworded } from '../../../messages/parts.ts';
import type { Finding } from '../../../model/finding.ts';
import type { HoldEndFacts } from '../../../model/finding-facts.ts';

export const holdEndMs = ({ at }: StormHoldEnd, { world }: Plan): EpochMs =>
	Math.round(world.now + (at - world.uptime) * 1000);

export const isFencingAnnounced = (host: string, { stormHoldEnds }: Plan): boolean =>
	stormHoldEnds.byHost.get(host)?.isAnnounced === true;

export function holdEndFactsOf(host: string, plan: Plan): HoldEndFacts | undefined {
	const holdEnd = plan.stormHoldEnds.byHost.get(host);
	if (!holdEnd) return undefined;
	const { setting, obstacle, isAnnounced, hostsInTheWay } = holdEnd;
	// Rounded to the minute, since a check's output must not change with each run. It is rounded down,
	// so that a pause before that time is early enough.
	const at = Math.floor(holdEndMs(holdEnd, plan) / 60_000) * 60_000;
	const inTheWay = hostsInTheWay.length > 0 && { in_the_way: hostsInTheWay };
	return { at, objection: obstacle, setting, announced: isAnnounced, ...inTheWay };
}

/** Returns the ends of the holds of these findings' hosts, each with the name of its host. */
export const holdEndsOf = (findings: readonly Finding[], plan: Plan) =>
	findings.flatMap(({ host, why: facts }) => {
		const holdEnd = holdEndFactsOf(host ?? '', plan);
		return holdEnd && 'name' in facts ? { ...holdEnd, name: facts.name } : [];
	});

/** Whether nothing but a gate against mass evacuations, and the votes that follow from it, holds the host. */
const isHeldOnlyByStorm = ({ code, why: facts }: Finding): boolean =>
	code === 'held-by-together' &&
	facts.holds.every(({ gate }) => gate === 'together' || gate === 'outvoted');

/**
 * Returns the finding of a failed host with the end of its hold. If that is announced, it replaces
 * the outlook of any finding, because nothing may say "Not evacuating" while the notice runs.
 */
export function withHoldEnd(found: Finding, plan: Plan): Finding {
	const [holdEnd] = holdEndsOf([found], plan);
	const isShown = holdEnd && (holdEnd.announced || isHeldOnlyByStorm(found));
	return isShown
		? reworded(
				found,
				withHoldEndOutlook(found, [holdEnd], { keepsStep: !isHeldOnlyByStorm(found) }),
			)
		: found;
}

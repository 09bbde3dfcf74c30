/** What the message of hosts that failed together says about the end of their hold by time. */

import { fixes, nameListText, timeText } from '#core/messages/text.ts';
import type { HoldEndFacts } from '../model/finding-facts.ts';
import { sentences, type Wording } from './parts.ts';

type HoldEnd = HoldEndFacts & { readonly name: string };

/** Returns one sentence for each obstacle. It names its hosts, unless all have that obstacle. */
function obstacleTexts(holdEnds: readonly HoldEnd[]): string[] {
	const firstOfEach = new Map(holdEnds.map((holdEnd) => [holdEnd.objection, holdEnd]));
	return [...firstOfEach.values()].flatMap(({ setting, objection, announced }) => {
		if (objection === null) return [];
		const names = holdEnds.flatMap((other) => (other.objection === objection ? other.name : []));
		const which = names.length < holdEnds.length ? ` for ${nameListText(names)}` : '';
		return `${setting} ${announced ? 'waits' : 'does not apply'}${which}: ${objection}`;
	});
}

/**
 * Returns the wording of held hosts with the time at which their hold ends, or with why it does not.
 * If other hosts are in the way, the details say to disable them. If all are to
 * be fenced, the step no longer asks for the same by hand, unless it is another hold's (`keepsStep`).
 */
export function withHoldEndOutlook<W extends Wording>(
	wording: W,
	holdEnds: readonly HoldEnd[],
	{ keepsStep = false } = {},
): W {
	const evidence = sentences(wording.evidence, ...obstacleTexts(holdEnds).slice(0, 2));
	const names = holdEnds.find(({ in_the_way }) => in_the_way)?.in_the_way;
	const disable =
		names && `To have only the other hosts evacuated, run: ${fixes.disableInNova({ names })}`;
	const instead = (step: string) => ({
		next: `check the power and the switches. ${step}`,
		details: sentences(wording.details, `To recover sooner, ${wording.next}`),
	});
	const shown = {
		...wording,
		evidence,
		details: sentences(wording.details, !keepsStep && disable),
	};
	const times = holdEnds.flatMap(({ at, announced }) => (announced ? [at] : []));
	if (times.length === 0) return shown;
	const which = times.length < holdEnds.length ? ` ${times.length} of them` : '';
	const onlyBlocks = holdEnds.every(({ setting }) => setting === 'fencing.block_after');
	const action = onlyBlocks ? `Blocking${which} in Ceph` : `Fencing${which}`;
	const outlook = `${action} and evacuating at ${timeText(Math.min(...times))}, unless you run hostmonitor pause.`;
	if (keepsStep || which || names) return { ...shown, outlook };
	return { ...shown, outlook, ...instead('A host that is back before that time is left alone.') };
}

/**
 * Decides whether the process of the check `events` makes another run. Starting Node costs several
 * times as much as a run that finds nothing to send.
 */

import { timers } from '#core/model/timers.ts';
import type { NextAction } from '../run-check.ts';

export interface EventProcess {
	/** The seconds for which it may still begin runs. */
	readonly secondsLeft: () => number;
	/** Whether its executable was replaced, as by an upgrade. */
	readonly isOutdated: () => boolean;
	/** Returns the output that Consul's agent has for this check. */
	readonly readAgentOutput: () => Promise<string | undefined>;
	readonly sleep: (ms: number) => Promise<unknown>;
}

/**
 * Waits as long as Consul would before the next run. The process ends only right after a run, because
 * Consul begins its own wait then. It ends as soon as the agent has another output than `text`, or none.
 */
export async function waitForNextRun(text: string, running: EventProcess): Promise<NextAction> {
	if (running.secondsLeft() < timers.checkInterval || running.isOutdated()) return 'end';
	if ((await running.readAgentOutput().catch(() => null)) !== text) return 'end';
	await running.sleep(timers.checkInterval * 1000);
	return 'rerun';
}

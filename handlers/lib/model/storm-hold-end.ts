/**
 * Hosts that fail together (a "storm") are held, because a switch is the likely cause. The settings
 * `storm.recover_after` and `fencing.block_after` end that hold after a time (I20).
 * `decide/gates/storm-hold-end.ts` has the rules.
 */

import type { UptimeSeconds } from '../base/time.ts';

export interface StormHoldEnd {
	/** The setting whose time ends first. */
	readonly setting: 'storm.recover_after' | 'fencing.block_after';
	/** When the time of that setting is over. */
	readonly dueAt: UptimeSeconds;
	/**
	 * When the hold ends, unless there is an objection. It is later than `dueAt` if operators have not
	 * had their notice by then, or if other hosts have to be fenced at the same time.
	 */
	readonly at: UptimeSeconds;
	readonly action: 'power-off' | 'block';
	/**
	 * Why the hold does not end, or null. Before `dueAt`, only objections that can be known in advance are
	 * given.
	 */
	readonly objection: string | null;
	/** Why the host would not be fenced at `at`: the objection, or the cause of another closed gate. */
	readonly obstacle: string | null;
	/** If the obstacle is that Nova could send VMs to other failed hosts, their names in Nova. */
	readonly hostsInTheWay: readonly string[];
	/** Findings and events say that the host will be fenced. */
	readonly isAnnounced: boolean;
	/** What this controller does about the host's stored notice (`decide/gates/storm-notice.ts`). */
	readonly notice: 'give' | 'withdraw' | 'leave';
}

/** Failed hosts to which Nova would still send VMs, by their names in Nova. */
export interface FailedDestinations {
	/** Those that are about to be fenced, or to be forced down. */
	readonly leaving: readonly string[];
	/**
	 * Those that Nova's scheduler can choose for minutes or for good, unless an operator disables
	 * them.
	 */
	readonly staying: readonly string[];
}

export interface StormHoldEnds {
	readonly byHost: ReadonlyMap<string, StormHoldEnd>;
	readonly failedDestinations: FailedDestinations;
}

export const noStormHoldEnds: StormHoldEnds = {
	byHost: new Map(),
	failedDestinations: { leaving: [], staying: [] },
};

/** Returns how the host may be fenced now although it has failed with others, or null if it may not. */
export function actionAfterStormHold(
	host: string,
	{
		stormHoldEnds,
		uptime,
	}: { readonly stormHoldEnds: StormHoldEnds; readonly uptime: UptimeSeconds },
): StormHoldEnd['action'] | null {
	const holdEnd = stormHoldEnds.byHost.get(host);
	return holdEnd?.objection === null && holdEnd.at <= uptime ? holdEnd.action : null;
}

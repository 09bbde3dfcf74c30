/** The timed end of a storm's hold (I20). `decide/gates/storm-hold-end.ts` has its rules. */

import type { UptimeSeconds } from '../base/time.ts';

export interface StormHoldEnd {
	/** The setting whose time ends first. */
	readonly setting: 'storm.recover_after' | 'fencing.block_after';
	readonly at: UptimeSeconds;
	readonly action: 'power-off' | 'block';
	/** Why the host stays held. Before `at`, it is one of those that can be known in advance. */
	readonly objection: string | null;
}

/** Failed hosts to which Nova would still send VMs, by their names in Nova. */
export interface FailedDestinations {
	/** Those that are about to be fenced, or to be forced down. */
	readonly leaving: readonly string[];
	/** Those that stay in Nova's choice for minutes or for good, unless an operator disables them. */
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

/**
 * Decides whether an unreachable host that failed with others may be booting. Its BMC reports "on"
 * both during a boot and behind a dead switch. Only the earlier readings tell the two apart: a host
 * behind a dead switch has had power ever since it failed.
 */

import type { UptimeSeconds } from '../../base/time.ts';
import { isUpNowhere } from '../../model/health.ts';
import { wasPowerOffSent } from '../../model/incident.ts';
import { timers } from '../../model/timers.ts';
import type { HostState } from '../../model/view.ts';
import type { HostFacts, PlanContext } from '../../model/world.ts';
import { lastOutageStart } from './state.ts';
import { otherViews } from './vote.ts';

/**
 * Whether the readings suggest that the host is, or has been, without power. A BMC that does not
 * answer may have lost its power too. But the first reading after a failure has a short timeout,
 * which a slow BMC misses, so that one does not count.
 */
export function suggestsPowerLoss(state: HostState): boolean {
	const { power } = state;
	if (power?.answer === 'nothing')
		return power.lastAt - (lastOutageStart(state) ?? 0) >= timers.detectionSkew;
	return power?.answer === 'off' || power?.followsPowerLoss === true;
}

/**
 * Returns the test of whether a host has failed together with one that has lost its power. An older
 * or later power cut says nothing about it.
 */
export function sharesPowerLossIn(states: Iterable<HostState>): (state: HostState) => boolean {
	const starts = [...states].filter(suggestsPowerLoss).map(lastOutageStart);
	return (state) => {
		const own = lastOutageStart(state);
		return starts.some(
			(start) => own === null || start === null || Math.abs(own - start) <= timers.stormWindow,
		);
	};
}

/**
 * Returns until when the host may be booting, or 0 if nothing suggests a boot. It may be booting if
 * any controller has seen its power return, or if none has read "on" since about its failure.
 */
export function bootEndOf(
	{ host, vector, incident }: HostFacts,
	context: PlanContext,
): UptimeSeconds {
	if (!isUpNowhere(vector) || wasPowerOffSent(incident)) return 0;
	const own = context.states.get(host);
	const onSeries = [own, ...otherViews(context).map(([, { hosts }]) => hosts.get(host))].flatMap(
		(state) =>
			state?.power?.answer === 'on'
				? { ...state.power, failedAt: lastOutageStart(state) ?? -Infinity }
				: [],
	);
	const mayBoot =
		onSeries.some(({ followsPowerLoss }) => followsPowerLoss) ||
		onSeries.every(({ firstAt, failedAt }) => firstAt - failedAt > timers.stormWindow);
	if (onSeries.length === 0 || !mayBoot) return 0;
	if (own?.power?.answer === 'on') return own.power.firstAt + timers.boot;
	// Another controller's uptime cannot be compared with ours, but the length of its series can.
	const secondsOn = Math.min(...onSeries.map(({ firstAt, lastAt }) => lastAt - firstAt));
	return context.uptime - secondsOn + timers.boot;
}

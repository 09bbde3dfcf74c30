/** What one cycle contributes to the event queue. */

import type { ReturnFacts } from '../../messages/rack-news.ts';
import type { QueuedEvent } from '../../model/event.ts';
import type { AlertStates } from './controller-triggers.ts';
import type { HostProgress, HostSummary } from './host-summary.ts';
import type { LinkObservation } from './link-events.ts';
import type { EventTrigger } from './trigger.ts';
import type { IsUntold } from './vm-triggers.ts';

export interface ObservedHosts {
	/** Computes a host's record when it is first needed, because most hosts have no event. */
	readonly summaryOf: (host: string) => HostSummary;
	readonly overdueTriggers: (isUntold: IsUntold) => EventTrigger[];
	/**
	 * The other controllers that run checks. Each ends its own alarms, because controllers that disagree
	 * about a host would report it as failed and as back in turns.
	 */
	readonly peers: readonly string[];
	/** A network that could not be read is back, but not for long enough. */
	readonly hasRecentGap: boolean;
	readonly hasFencing: boolean;
	readonly deletesQueues: boolean;
	/** `return_to_service: auto` is at work. */
	readonly returnsHosts: boolean;
}

export interface EventObservation {
	readonly triggers: readonly EventTrigger[];
	/** Null if this controller has observed no hosts. It then ends no alarm about one. */
	readonly hosts: ObservedHosts | null;
	readonly controllerAlerts?: AlertStates;
	readonly links?: LinkObservation;
}

/** Returns the observed hosts, unless the end of this alarm is up to another controller. */
export const hostsToJudge = ({ seen_by }: QueuedEvent, { hosts }: EventObservation) =>
	hosts?.peers.includes(seen_by) ? null : hosts;

/** Returns how far the trouble of a host is over, for which it has had an alarm with this code. */
export function progressOf(host: string, code: string | null, hosts: ObservedHosts): HostProgress {
	const { progress, isUp, lacksNetwork, isEmptyInMaintenance, hasAlarm } = hosts.summaryOf(host);
	// The page about VMs that are cut off ends with their move, because the repair may take days.
	if (isUp && code === 'left-alone' && lacksNetwork)
		return isEmptyInMaintenance && !hasAlarm ? 'excluded' : 'failed';
	// Consul never had these hosts failed, so their cooldown is that of the network.
	return isUp && code === 'host-cut-off' && hosts.hasRecentGap ? 'returning' : progress;
}

export const returnFactsOf = (names: readonly string[], hosts: ObservedHosts): ReturnFacts => ({
	unreturned: names.flatMap((host) => hosts.summaryOf(host).unreturned ?? []),
	unreported: names.filter(
		(host) => !hosts.summaryOf(host).isUp && !hosts.summaryOf(host).unreturned,
	),
	hasFencing: hosts.hasFencing,
	deletesQueues: hosts.deletesQueues,
	returnsHosts: hosts.returnsHosts,
	vms: names.map(hosts.summaryOf).flatMap(({ isUp, vms }) => (isUp ? [vms] : [])),
	vmsOfDownHosts: names.map(hosts.summaryOf).flatMap(({ isUp, vms }) => (isUp ? [] : [vms])),
});

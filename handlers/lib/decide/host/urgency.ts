/**
 * Orders the hosts that are not healthy. Only so many can be probed, or have a state in a view, and
 * this order decides which. It keeps the newest failure in front, however many older ones there are.
 *
 * Hosts in the same situation form a queue, and the queues take turns. So neither a dead switch nor
 * hosts that were retired long ago can hide a crash. The order within a queue is that of Consul's
 * catalog, on which all controllers agree without a clock.
 */

import { isEvacuationOver } from '../../model/incident.ts';
import { inTurns } from '../../model/selection.ts';
import type { HostFacts, World } from '../../model/world.ts';
import { isPlannedOutage } from './probes.ts';
import { hasRecoverOverride } from './recover-override.ts';
import { isLastKnownFailed } from './state.ts';

/** So many hosts are all probed, even with eight networks, and need no order. */
const fewHosts = 48;

/** Returns the name of a host's queue if its recovery is at hand or has begun, and else null. */
function recoveryQueueOf({ host, incident, last }: HostFacts, world: World): string | null {
	if (hasRecoverOverride(world, host)) return 'recover';
	if (incident) return isEvacuationOver(incident) ? 'evacuated' : incident.state;
	const isDue =
		last && isLastKnownFailed(last) && last.holds.every(({ gate }) => gate === 'outvoted');
	return isDue ? 'due' : null;
}

function inQueues(hosts: readonly HostFacts[], world: World): HostFacts[] {
	const { settings, reads } = world;
	const readable = [...new Set([settings.hub, ...settings.networks])].flatMap((network) => {
		const reading = reads[network];
		return reading?.ok ? [{ network, nodes: reading.nodes }] : [];
	});
	const queues = new Map<string, { facts: HostFacts; index: number }[]>();
	for (const facts of hosts) {
		// The vector would not do, because the probes change it.
		const lost = readable.filter(({ nodes }) => nodes.get(facts.host)?.health !== 'up');
		const name = recoveryQueueOf(facts, world) ?? `lost ${lost.map(({ network }) => network)}`;
		const queue = queues.get(name) ?? [];
		queue.push({ facts, index: lost[0]?.nodes.get(facts.host)?.checkIndex ?? 0 });
		queues.set(name, queue);
	}
	const newestFirst = [...queues.values()].map((queue) => queue.sort((a, b) => b.index - a.index));
	return inTurns(newestFirst).map(({ facts }) => facts);
}

/** Planned outages come last, unless an operator has asked for their recovery. */
export function mostUrgentFirst(hosts: readonly HostFacts[], world: World): HostFacts[] {
	const isFew = hosts.length <= fewHosts;
	const canWait = (facts: HostFacts) =>
		isPlannedOutage(facts) && (isFew || !hasRecoverOverride(world, facts.host));
	const parts = [hosts.filter((facts) => !canWait(facts)), hosts.filter(canWait)];
	return parts.flatMap((part) => (isFew ? part : inQueues(part, world)));
}

/**
 * Orders the hosts that are not healthy. In a large outage only so many hosts can be probed, or
 * have their state stored in KV, and this order decides which. It keeps the newest failure near the
 * front, however many older ones there are.
 *
 * Hosts that have lost the same networks, or are at the same stage of their recovery, form a queue,
 * and the queues take turns. So neither the hosts of a dead switch nor hosts that were retired long
 * ago can crowd out a host that has just crashed. Within a queue the newest failure comes first.
 * That is judged by the index in Consul's catalog, on which all controllers agree without a clock.
 */

import { isEvacuationOver } from '../../model/incident.ts';
import { inTurns } from '../../model/selection.ts';
import type { HostFacts, World } from '../../model/world.ts';
import { isPlannedOutage } from './probes.ts';
import { hasRecoverOverride } from './recover-override.ts';
import { isLastKnownFailed } from './state.ts';

/** Up to this many hosts are all probed, even with eight networks, so they need no queues. */
const fewHosts = 48;

/**
 * Returns the name of a host's queue if its recovery has begun or is close, and otherwise null. It
 * is close if an operator has run `recover`, or if no gate but the controllers' vote holds the
 * failed host.
 */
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
		// This uses Consul's own readings, and not the host's vector. The probes change the vector, so
		// the order would depend on which hosts it had allowed to be probed.
		const lost = readable.filter(({ nodes }) => nodes.get(facts.host)?.health !== 'up');
		const name = recoveryQueueOf(facts, world) ?? `lost ${lost.map(({ network }) => network)}`;
		queues
			.getOrInsert(name, [])
			.push({ facts, index: lost[0]?.nodes.get(facts.host)?.checkIndex ?? 0 });
	}
	const newestFirst = [...queues.values()].map((queue) => queue.sort((a, b) => b.index - a.index));
	return inTurns(newestFirst).map(({ facts }) => facts);
}

/**
 * Returns the hosts, the most urgent first. Hosts that are in maintenance or were shut down come
 * last. Among many hosts, one for which an operator has run `recover` is exempt from that, so that
 * the limits do not cut it off.
 */
export function mostUrgentFirst(hosts: readonly HostFacts[], world: World): HostFacts[] {
	const isFew = hosts.length <= fewHosts;
	const canWait = (facts: HostFacts) =>
		isPlannedOutage(facts) && (isFew || !hasRecoverOverride(world, facts.host));
	const parts = [hosts.filter((facts) => !canWait(facts)), hosts.filter(canWait)];
	return parts.flatMap((part) => (isFew ? part : inQueues(part, world)));
}

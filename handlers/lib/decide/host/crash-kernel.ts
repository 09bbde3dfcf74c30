/**
 * A host that runs its crash kernel runs no VMs. `fence_kdump_send` announces that by UDP, and
 * `kdump-listener.ts` stores the message in KV. Anyone can forge such a
 * message, so it counts only while nothing else shows that the old kernel runs.
 */

import { parseAddress } from '../../model/address.ts';
import type { CrashKernelMessage } from '../../model/annotations.ts';
import { addressIn, snapshotLists } from '../../model/snapshot.ts';
import { timersMs } from '../../model/timers.ts';
import type { HostFacts, World } from '../../model/world.ts';
import { addressChanges } from './address.ts';
import { hasMissedHeartbeats, hasRecentHeartbeat } from './heartbeats.ts';

/** A failed host, and what is stored if a message comes from one of its addresses. */
export interface KdumpCandidate extends Pick<CrashKernelMessage, 'network' | 'outage'> {
	readonly host: string;
}

/**
 * Returns the catalog index of the host's `serfHealth` check by network, which identifies its
 * outage. Null unless gossip and the catalog have the host down on the hub, and on all other
 * networks that can be read.
 */
function outageOnAllNetworks(host: string, { settings, reads }: World) {
	const outage: Record<string, number> = {};
	for (const network of settings.networks) {
		const reading = reads[network];
		if (!reading?.ok && network !== settings.hub) continue;
		const node = reading?.ok ? reading.nodes.get(host) : undefined;
		if (node?.health !== 'down' || node.checkIndex === undefined) return null;
		outage[network] = node.checkIndex;
	}
	return outage;
}

/** Returns the IP addresses that the snapshots list for more than one host. */
export function sharedAddresses({ snapshots }: Pick<World, 'snapshots'>): ReadonlySet<string> {
	const owners = new Map<string, string>();
	const shared = new Set<string>();
	const lists = Object.values(snapshots).flatMap((each) => snapshotLists.map((list) => each[list]));
	for (const [host, agentAddress] of lists.flatMap((list) => Object.entries(list))) {
		const { address } = parseAddress(agentAddress);
		if ((owners.get(address) ?? host) !== host) shared.add(address);
		owners.set(address, host);
	}
	return shared;
}

/**
 * Returns the hosts whose message would count now, by each IP address at which they were last up.
 * An address that may be another machine's is left out.
 */
export function kdumpCandidatesByAddress(world: World): ReadonlyMap<string, KdumpCandidate> {
	const { settings, snapshots, stored } = world;
	const candidates = new Map<string, KdumpCandidate>();
	const down = settings.fencing.kdump ? Object.keys(snapshots[settings.hub]?.down ?? {}) : [];
	for (const host of down) {
		const outage = outageOnAllNetworks(host, world);
		const isNotified = stored.incidents[host]?.value.state === 'notified';
		if (outage === null || isNotified || addressChanges(host, world).length > 0) continue;
		for (const network of settings.networks) {
			const agentAddress = addressIn(snapshots[network], host);
			if (agentAddress)
				candidates.set(parseAddress(agentAddress).address, { host, network, outage });
		}
	}
	if (candidates.size > 0) for (const address of sharedAddresses(world)) candidates.delete(address);
	return candidates;
}

/**
 * Returns the network on which the host's crash kernel has just sent a message, or null if none
 * counts. The outage must be the one that had begun before the message, and the host must send no
 * heartbeats. A crash kernel may refuse probes: on that network, and on the others if Nova has
 * to confirm the silence first. Any other response to a probe comes from a kernel that can run VMs.
 */
export function crashKernelNetwork(host: string, world: World): string | null {
	const { settings, stored, probes, heartbeats, services, now } = world;
	const message = stored.annotations['crash-kernel'][host]?.value;
	if (!settings.fencing.kdump || message === undefined) return null;
	if (Math.abs(now - message.at) > timersMs.crashKernelProofLifetime) return null;
	const outage = outageOnAllNetworks(host, world);
	if (outage === null || hasRecentHeartbeat(host, world)) return null;
	const isNovaAway = services?.ok === false && services.reason === 'away';
	const isConsistent = (network: string) => {
		// An unreadable network may have no address to probe. That voids no proof (I18).
		const isUnknown = !world.reads[network]?.ok && !addressIn(world.snapshots[network], host);
		const found = probes[network]?.get(host) ?? 'silent';
		const probe = found === 'unsent' && isUnknown ? 'silent' : found;
		const mayRefuse = network === message.network || heartbeats.has(host) || isNovaAway;
		const isSameOutage =
			(outage[network] ?? message.outage[network]) === (message.outage[network] ?? outage[network]);
		return isSameOutage && (probe === 'silent' || (probe === 'refused' && mayRefuse));
	};
	return settings.networks.every(isConsistent) ? message.network : null;
}

/** Whether the host's crash kernel is a proof. If Nova is used, it must show a missed heartbeat. */
export const runsCrashKernel = ({ host }: HostFacts, world: World): boolean =>
	crashKernelNetwork(host, world) !== null &&
	(world.services === null || hasMissedHeartbeats(host, world));

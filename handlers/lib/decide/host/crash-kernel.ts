/**
 * After a kernel panic, a host with kdump boots a small crash kernel to write a dump. That kernel
 * runs no VMs, so the host can be evacuated without a power-off, which would destroy the dump.
 *
 * The crash kernel announces itself by UDP with `fence_kdump_send`, and `kdump-listener.ts` stores
 * the message in KV. Anyone can forge such a message, so it counts only while nothing shows that
 * the host's normal kernel is still running.
 *
 * Without a quorum no message can be stored. So a host that is writing its dump may be powered off
 * as soon as the quorum is back.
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
 * Returns, by network, the catalog index at which the host's `serfHealth` check became critical.
 * These indexes identify the outage. Returns null unless Consul has the host down on the hub (the
 * cluster that holds our KV), and on every other network that can be read.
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
 * Returns the hosts from which a crash kernel's message would count now, keyed by each IP address
 * at which they were last up. The sender's address is all that identifies a message, so an address
 * that may belong to another host is left out.
 */
export function kdumpCandidatesByAddress(world: World): ReadonlyMap<string, KdumpCandidate> {
	const { settings, snapshots, stored } = world;
	const candidates = new Map<string, KdumpCandidate>();
	const down = settings.fencing.kdump ? Object.keys(snapshots[settings.hub]?.down ?? {}) : [];
	for (const host of down) {
		const outage = outageOnAllNetworks(host, world);
		const isNotified = stored.incidents[host]?.value.state === 'notified';
		// `addressChanges` has the networks on which the host has moved to another address, or on which
		// a live Consul member has taken its address.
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
 * Returns the network on which the host's crash kernel has just sent a message, or null if no
 * message counts. A message counts only if all of this holds:
 *
 * - The message is recent, and the host is still in the outage that had begun before the message.
 * - Nova has received no recent heartbeat from the host.
 * - Each TCP probe of the host was refused or got no answer. A crash kernel runs no Consul agent,
 *   so a connection that is accepted comes from a kernel that can run VMs.
 */
export function crashKernelNetwork(host: string, world: World): string | null {
	const { settings, stored, probes, heartbeats, services, now } = world;
	const message = stored.annotations['crash-kernel'][host]?.value;
	if (!settings.fencing.kdump || message === undefined) return null;
	if (Math.abs(now - message.at) > timersMs.crashKernelProofLifetime) return null;
	const outage = outageOnAllNetworks(host, world);
	if (outage === null || hasRecentHeartbeat(host, world)) return null;
	// `away` means that Nova is not working, and not that it is only slow or refuses our credentials.
	const isNovaAway = services?.ok === false && services.reason === 'away';
	const isConsistent = (network: string) => {
		// If a network cannot be read and no address of the host is known there, no probe can be sent.
		// That is this controller's own fault, and must not void the proof (I18).
		const isUnknown = !world.reads[network]?.ok && !addressIn(world.snapshots[network], host);
		// A host that was not probed at all counts as `silent`, which means no answer. A probe that was
		// due and not sent (`unsent`, `skipped`) voids the proof, with the exception above.
		const found = probes[network]?.get(host) ?? 'silent';
		const probe = found === 'unsent' && isUnknown ? 'silent' : found;
		// A refusal is expected on the network that the crash kernel sends from. On another network it
		// could also come from the normal kernel. There it is tolerated only if Nova has to confirm
		// first that the host sends no heartbeats, which `runsCrashKernel` demands. That is the case if
		// the host's heartbeats are being tracked, or if Nova is away and the proof has to wait for it.
		const mayRefuse = network === message.network || heartbeats.has(host) || isNovaAway;
		// The indexes must be equal. A network that lacks one of the two contradicts nothing.
		const isSameOutage =
			(outage[network] ?? message.outage[network]) === (message.outage[network] ?? outage[network]);
		return isSameOutage && (probe === 'silent' || (probe === 'refused' && mayRefuse));
	};
	return settings.networks.every(isConsistent) ? message.network : null;
}

/**
 * Whether the crash kernel's message proves that the host runs no VMs. If this cycle has asked Nova
 * for its services, the host must also have missed a heartbeat.
 */
export const runsCrashKernel = ({ host }: HostFacts, world: World): boolean =>
	crashKernelNetwork(host, world) !== null &&
	(world.services === null || hasMissedHeartbeats(host, world));

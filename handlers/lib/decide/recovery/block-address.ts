/**
 * Decides whether a block of a host's address would stop its VMs. Ceph accepts any address. If it
 * sees the host at another one, behind NAT or on a second interface, the block is a false proof.
 *
 * So a VM must be connected to Ceph from the host's own address, and no VM may be connected from an
 * address that belongs to no monitored host.
 */

import { reasons } from '../../messages/reasons.ts';
import { parseAddress } from '../../model/address.ts';
import type { CephClients } from '../../model/annotations.ts';
import type { CephSession } from '../../model/ceph-caps.ts';
import { sessionsWithRight } from '../../model/ceph-caps.ts';
import { isUpNowhere } from '../../model/health.ts';
import type { Snapshot } from '../../model/kv.ts';
import { addressIn, snapshotLists } from '../../model/snapshot.ts';
import type { HostFacts, World } from '../../model/world.ts';
import { liveViews } from '../host/state.ts';

export const noCephClients: CephClients = { version: 1, seen: {}, doubted: {}, errors: {} };

const ipOf = (agentAddress: string): string => parseAddress(agentAddress).address;

/** Returns the IP address at which the host's agent was last up on this network, or null. */
export function hostIpIn(snapshot: Snapshot | undefined, host: string): string | null {
	const agentAddress = addressIn(snapshot, host);
	return agentAddress ? ipOf(agentAddress) : null;
}

/** Only the network of the block must have the host down (I18). The hub may have forgotten it. */
export function isDownForBlock(
	{ host, vector }: HostFacts,
	{ settings, snapshots }: World,
): boolean {
	const { hub, fencing } = settings;
	const isLostOnHub = vector[hub] === 'down' || snapshots[hub]?.vanished[host] !== undefined;
	return isUpNowhere(vector) && isLostOnHub && vector[fencing.block ?? hub] === 'down';
}

/** Returns the addresses of clients that belong to no monitored host. */
export function unknownClients(
	clients: readonly string[],
	snapshot: Snapshot | undefined,
): string[] {
	// A fast path: the protection report calls this for every host, with an empty list.
	if (clients.length === 0) return [];
	const lists = snapshot ? snapshotLists.map((list) => Object.values(snapshot[list])) : [];
	const known = new Set(lists.flat().map(ipOf));
	return clients.filter((address) => !known.has(address)).sort();
}

/** Returns each host that is up and has a VM that may not add to the blocklist, with its Ceph user. */
export function hostsThatCannotBlocklist(sessions: readonly CephSession[], snapshot: Snapshot) {
	const unable = sessionsWithRight(sessions, 'no').sort((a, b) => (a.user < b.user ? -1 : 1));
	const userAt = new Map(unable.map(({ address, user }) => [address, user]));
	return Object.entries(snapshot.up).flatMap(([host, address]) => {
		const user = userAt.get(ipOf(address));
		return user === undefined ? [] : [[host, user] as const];
	});
}

/**
 * Returns the record with Ceph's current clients. A host that is not up keeps its last entry. The
 * `hub` decides that too, because a network without a leader still has a failed host up. If it has
 * no session, an unknown client may be its own. That doubt has to outlast the client's session,
 * which Ceph ends five minutes after the host was cut off.
 */
export function withCephClients(
	before: CephClients,
	clients: readonly string[],
	snapshot: Snapshot,
	sessions: readonly CephSession[] = [],
	hub: Snapshot = snapshot,
): CephClients {
	const [unknown] = unknownClients(clients, snapshot);
	const up = Object.entries(snapshot.up).map(([host, address]) => [host, ipOf(address)] as const);
	const isKept = ([host]: readonly [string, string]) =>
		!(snapshot.up[host] && hub.up[host]) && addressIn(snapshot, host) !== undefined;
	const merge = (last: CephClients['seen'], current: readonly (readonly [string, string])[]) =>
		Object.fromEntries([...Object.entries(last).filter(isKept), ...current].sort());
	const { cannot_blocklist: lastUnable = {}, ...rest } = before;
	const unable = merge(lastUnable, hostsThatCannotBlocklist(sessions, snapshot));
	const suspects = [
		...up,
		...Object.entries(before.seen).filter((entry) => isKept(entry) && !clients.includes(entry[1])),
	];
	const doubts = unknown ? suspects.map(([host]) => [host, unknown] as const) : [];
	return {
		...rest,
		seen: merge(before.seen, unknown ? [] : up.filter(([, address]) => clients.includes(address))),
		doubted: merge(before.doubted, doubts),
		...(Object.keys(unable).length > 0 && { cannot_blocklist: unable }),
	};
}

/**
 * Returns why a block of the host's address would prove nothing, or null if it would. `clients` are
 * those that Ceph has now. Without them only what the last fencing check stored is used.
 */
export function addressObjection(
	host: string,
	{ settings, snapshots, stored }: World,
	clients: readonly string[] = [],
): string | null {
	const { block: network = '' } = settings.fencing;
	const { seen, doubted } = stored.annotations['ceph-clients'][network]?.value ?? noCephClients;
	const address = hostIpIn(snapshots[network], host);
	const unknown = unknownClients(clients, snapshots[network])[0] ?? doubted[host];
	if (unknown !== undefined) return reasons.unknownCephClient(unknown);
	const isSeen = address !== null && (seen[host] === address || clients.includes(address));
	return isSeen ? null : reasons.noCephClient;
}

/** Returns why a running host would not be blocked, by the last checks, or null if it would. */
export function reasonNotBlockable(host: string, world: World): string | null {
	const { block: network = '' } = world.settings.fencing;
	const { errors } = world.stored.annotations['ceph-clients'][network]?.value ?? noCephClients;
	const found = liveViews(world).map(([controller]) => errors[controller]);
	const [error] = found;
	return error && found.every(Boolean)
		? reasons.cephUnreadable(error)
		: addressObjection(host, world);
}

export const isBlockable = (host: string, world: World): boolean =>
	world.settings.fencing.block !== undefined && reasonNotBlockable(host, world) === null;

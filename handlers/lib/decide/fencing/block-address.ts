/**
 * Decides whether putting a host's address on Ceph's blocklist would stop the writes of its VMs.
 * Ceph accepts any address. If Ceph sees the host at another address, behind NAT or on a second
 * interface, the block succeeds while the VMs go on writing.
 *
 * So a block counts only if a VM has been connected to Ceph from the address of the host's Consul
 * agent, and no VM is connected from an address that belongs to no monitored host. Ceph forgets the
 * clients of a dead host within minutes, so the fencing check records them in KV (`CephClients`)
 * while the hosts are up.
 */

import { reasons } from '../../messages/reasons.ts';
import { parseAddress } from '../../model/address.ts';
import type { CephClients } from '../../model/annotations.ts';
import { type CephSession, sessionsWithRight } from '../../model/ceph-caps.ts';
import { isUpNowhere } from '../../model/health.ts';
import type { Snapshot } from '../../model/kv.ts';
import { addressIn, snapshotLists } from '../../model/snapshot.ts';
import type { HostFacts, World } from '../../model/world.ts';
import { liveViews } from '../host/state.ts';
import { poolsObjection } from './cinder-pools.ts';

export const noCephClients: CephClients = { version: 1, seen: {}, doubted: {}, errors: {} };

const ipOf = (agentAddress: string): string => parseAddress(agentAddress).address;

/** Returns the IP address that this snapshot has for the host's agent, or null if it has none. */
export function hostIpIn(snapshot: Snapshot | undefined, host: string): string | null {
	const agentAddress = addressIn(snapshot, host);
	return agentAddress ? ipOf(agentAddress) : null;
}

/**
 * Whether the host is down enough to be blocked. It must be up on no network, and down on Ceph's
 * network. On the hub, the Consul cluster that stores our state, it must be down or no longer
 * listed. Any other network may be unreadable, because the block does not depend on it (I18).
 *
 * The setting `fencing.block` is the name of Ceph's network. It is unset if blocks are not used.
 */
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

/**
 * Returns each host that is up and has a VM whose Ceph user lacks the right to add to the
 * blocklist, together with that user.
 */
export function hostsThatCannotBlocklist(sessions: readonly CephSession[], snapshot: Snapshot) {
	const unable = sessionsWithRight(sessions, 'no').sort((a, b) => (a.user < b.user ? -1 : 1));
	const userAt = new Map(unable.map(({ address, user }) => [address, user]));
	return Object.entries(snapshot.up).flatMap(([host, address]) => {
		const user = userAt.get(ipOf(address));
		return user === undefined ? [] : [[host, user] as const];
	});
}

/**
 * Returns the record `before`, updated with Ceph's current clients. `snapshot` is that of Ceph's
 * network.
 *
 * - `seen` gets each host that is up and has a client at its own address, unless there is an
 *   unknown client: one at an address of no monitored host.
 * - `doubted` gets each host to which an unknown client may belong: all hosts that are up, and
 *   those that were seen before, are not up now, and have no client at their own address.
 *
 * A host that is not up keeps its last entries. So a doubt outlasts the unknown client's session,
 * which Ceph ends five minutes after the host was cut off. For this purpose a host is up only if
 * `hub` has it up too, because a network without a Consul leader still shows a failed host as up.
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
 * Returns the record after a reading in which clients may be missing (`CephAnswer.isIncomplete`).
 * `after` is what `withCephClients` has made of that reading. The clients that it shows count, but
 * no entry is removed for a client that it lacks.
 */
export const withNoEntryRemoved = (before: CephClients, after: CephClients): CephClients => ({
	...before,
	seen: { ...before.seen, ...after.seen },
	doubted: { ...before.doubted, ...after.doubted },
});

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

/**
 * Returns why a running host could not be blocked if it failed now, or null if it could. This uses
 * what the last fencing checks have stored. Ceph counts as unreadable only if no live controller
 * can query it.
 */
export function reasonNotBlockable(host: string, world: World): string | null {
	const { block: network = '' } = world.settings.fencing;
	const { errors } = world.stored.annotations['ceph-clients'][network]?.value ?? noCephClients;
	const found = liveViews(world).map(([controller]) => errors[controller]);
	const [error] = found;
	return error && found.every(Boolean)
		? reasons.cephUnreadable(error)
		: (poolsObjection(world) ?? addressObjection(host, world));
}

export const isBlockable = (host: string, world: World): boolean =>
	world.settings.fencing.block !== undefined && reasonNotBlockable(host, world) === null;

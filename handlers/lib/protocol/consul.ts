/**
 * Combines the catalog, the gossip members and the Raft peers of one network into a `Reading`. A
 * compromised host can forge names and tags in gossip, so several rules here keep it from having
 * another host recovered or left unmonitored.
 */

import * as shape from '../base/shape.ts';
import { reasons } from '../messages/reasons.ts';
import { memberAddress, parseAddress } from '../model/address.ts';
import type {
	Health,
	NetworkReadings,
	NodeReading,
	OwnAgent,
	ReachChecks,
	Reading,
} from '../model/health.ts';
import { includedHosts } from '../model/host-match.ts';
import type { Snapshot } from '../model/kv.ts';
import { hostIdOf, hostNameOfNode } from '../model/names.ts';
import type { Settings } from '../model/settings.ts';
import { addressIn } from '../model/snapshot.ts';

/** One entry of `/v1/health/state/any`. Only `serfHealth` and `_node_maintenance` matter here. */
export type CatalogCheck = shape.TypeOf<typeof catalogCheckShape>;
export const catalogCheckShape = shape.object({
	Node: shape.nonEmpty,
	CheckID: shape.string,
	/** `passing`, `warning` or `critical`. Any other value, from a future Consul, proves nothing. */
	Status: shape.string,
	/** For `_node_maintenance`, the reason. */
	Notes: shape.optional(shape.string),
	/** The index of the check's last write. */
	ModifyIndex: shape.optional(shape.count),
});

const tag = shape.optional(shape.string);

/** One entry of `/v1/agent/members`. */
export type Member = shape.TypeOf<typeof memberShape>;
export const memberShape = shape.object({
	Name: shape.nonEmpty,
	Addr: shape.string,
	Port: { ...shape.count, maximum: 65_535 },
	/** serf.MemberStatus: 1 alive, 2 leaving, 3 left, 4 failed. */
	Status: { ...shape.count, maximum: 4 },
	/** Only the tags that are used here. */
	Tags: shape.orNull(shape.object({ id: tag, dc: tag, build: tag, role: tag })),
});

/**
 * A Raft peer. Raft records its address, and `node` is the name that gossip has for that address.
 * It is null if gossip has none. Such a peer still counts for Raft's quorum.
 */
export interface Peer {
	readonly node: string | null;
	readonly address: string;
}

/** The responses of one network's local agent. */
export interface AgentResponses {
	readonly checks: readonly CatalogCheck[];
	readonly members: readonly Member[];
	readonly peers: readonly Peer[];
	/** The header `X-Consul-Results-Filtered-By-ACLs`, of Consul 1.11 and later. */
	readonly filtered: boolean;
}

/** The values of serf.MemberStatus. */
export const [alive, leaving, left, failed] = [1, 2, 3, 4];

/** A host is down only if catalog and gossip agree, because each alone can be wrong. */
function decideHealth(serfHealth: string | undefined, status: number | undefined): Health {
	if (status === leaving || status === left) return 'left';
	if (serfHealth === 'critical' && status === failed) return 'down';
	if (serfHealth === 'passing' && status === alive) return 'up';
	return 'unknown';
}

/** Indexes the catalog's checks by host. If two nodes of one host disagree, neither status counts. */
function indexCatalog(checks: readonly CatalogCheck[], nameOf: (node: string) => string) {
	const serfHealth = new Map<string, string>();
	const indexes = new Map<string, number>();
	const spellings = new Map<string, string>();
	const maintenance = new Set<string>();
	for (const { Node, CheckID, Status, ModifyIndex } of checks) {
		const name = nameOf(Node);
		const host = hostIdOf(name);
		if (CheckID === '_node_maintenance') maintenance.add(host);
		if (CheckID !== 'serfHealth') continue;
		spellings.set(host, name);
		if (ModifyIndex !== undefined) indexes.set(host, ModifyIndex);
		const earlierStatus = serfHealth.get(host) ?? Status;
		serfHealth.set(host, earlierStatus === Status ? Status : 'contradictory');
	}
	return { serfHealth, indexes, spellings, maintenance };
}

/**
 * Indexes the gossip members by host. If several map to one host, as `N1` and `n1` do, the first of
 * these counts:
 *
 * 1. A live member. Otherwise an attacker could let the other name fail and have the host
 *    recovered.
 * 2. The member that failed at the host's last address. Otherwise an attacker could let the other
 *    name fail elsewhere, which would make every probe of the host invalid.
 * 3. The member that the catalog lists.
 */
function indexMembers(
	responses: AgentResponses,
	nameOf: (node: string) => string,
	previous: Snapshot,
) {
	const inCatalog = new Set(responses.checks.map(({ Node }) => Node));
	const rank = (host: string, member: Member) => {
		if (member.Status === alive) return 0;
		const failedAtLastAddress =
			member.Status === failed && addressIn(previous, host) === memberAddress(member);
		return failedAtLastAddress ? 1 : inCatalog.has(member.Name) ? 2 : 3;
	};
	const members = new Map<string, Member>();
	const nameCollisions: string[][] = [];
	for (const member of responses.members) {
		const host = hostIdOf(nameOf(member.Name));
		const other = members.get(host);
		if (other) nameCollisions.push([other.Name, member.Name]);
		if (!other || rank(host, member) < rank(host, other)) members.set(host, member);
	}
	return { members, nameCollisions };
}

/**
 * Whether a Raft peer really is the host whose name it has. An attacker could make gossip give a
 * controller's address the name of a compute host, whose failure would then be ignored as a
 * server's. So a host that was last up at another address is not a peer.
 */
function isAtLastKnownAddress(host: string, { address }: Peer, previous: Snapshot): boolean {
	const lastAddress = addressIn(previous, host);
	return !lastAddress || parseAddress(lastAddress).address === parseAddress(address).address;
}

/**
 * Returns the Raft peers, and former peers until they are seen alive as clients. The `role` tag
 * alone makes no server, because an agent can set it freely. A former peer that gossip has lost
 * counts as replaced once there is again an odd number of peers, at least three. Clusters have 3, 5
 * or 7 servers, so any other number suggests that it is still missing.
 */
function serversOf(
	peers: readonly string[],
	previousServers: readonly string[],
	members: ReadonlyMap<string, Member>,
): ReadonlySet<string> {
	const former = previousServers.filter((host) => {
		const member = members.get(host);
		if (member === undefined) return peers.length < 3 || peers.length % 2 === 0;
		return member.Status !== alive || member.Tags?.role === 'consul';
	});
	return new Set([...peers, ...former]);
}

function ownAgent(member: Member | undefined): OwnAgent | null {
	const { id, dc, build } = member?.Tags ?? {};
	const [version] = build?.split(':') ?? [];
	return id || dc ? { ...(id && { id }), ...(dc && { dc }), ...(version && { version }) } : null;
}

/**
 * Returns the reading of one network. `self` is this controller's host name, and `rule` is the
 * network's entry of `node_names`. The whole reading fails if ACLs filtered nodes out. Consul 1.11
 * and later report that in a header. With older versions it shows in the agent's own node missing.
 */
export function decideReading(
	responses: AgentResponses,
	self: string,
	hosts: Settings['hosts'],
	previous: Snapshot,
	rule?: string,
): Reading {
	const nameOf = (node: string) => hostNameOfNode(node, rule);
	const { serfHealth, indexes, spellings, maintenance } = indexCatalog(responses.checks, nameOf);
	const { members, nameCollisions } = indexMembers(responses, nameOf, previous);
	const isFiltered =
		responses.filtered || !serfHealth.has(hostIdOf(self)) || !members.has(hostIdOf(self));
	if (isFiltered) return { ok: false, error: reasons.trimmedByAcl };

	const peers = responses.peers.flatMap((peer) => {
		if (peer.node === null) return [];
		const host = hostIdOf(nameOf(peer.node));
		return isAtLastKnownAddress(host, peer, previous) ? [host] : [];
	});
	const servers = serversOf(peers, previous.servers, members);
	const { up, down, left: leftHosts, vanished, unknown } = previous;
	const known = new Set([up, down, leftHosts, vanished, unknown].flatMap(Object.keys));
	const nodes = new Map<string, NodeReading>();
	const unmonitored = new Set<string>();
	const all = new Set([...members.keys(), ...serfHealth.keys(), ...known]);
	const included = includedHosts(new Set([...all, ...maintenance]), hosts);
	const liveAddresses = new Set(
		responses.members.filter(({ Status }) => Status === alive).map(memberAddress),
	);
	for (const host of all) {
		const member = members.get(host);
		// Gossip keeps the old name of a renamed host for days, even after an operator's `forget`.
		if (member?.Status === failed && !known.has(host) && liveAddresses.has(memberAddress(member)))
			continue;
		const isServer = servers.has(host) && !hosts.servers;
		if (isServer || !included.has(host)) unmonitored.add(host);
		else if (member !== undefined || (known.has(host) && serfHealth.has(host))) {
			const status = serfHealth.get(host);
			const health = decideHealth(status, member?.Status);
			const isReportedFailed = status === 'critical' || member?.Status === failed;
			nodes.set(host, {
				name: member ? nameOf(member.Name) : (spellings.get(host) ?? host),
				health,
				isFailureDisputed: health === 'unknown' && isReportedFailed,
				alive: member?.Status === alive,
				checkIndex: indexes.get(host),
				address: member && memberAddress(member),
			});
		}
	}
	const liveVoters = peers.flatMap((host) => {
		const member = members.get(host);
		const isUp = member && decideHealth(serfHealth.get(host), member.Status) === 'up';
		return isUp ? [[host, memberAddress(member)] as const] : [];
	});
	const agent = ownAgent(members.get(hostIdOf(self)));
	return {
		ok: true,
		nodes,
		unmonitored,
		registered: new Set(serfHealth.keys()),
		maintenance: new Set([...maintenance].filter((host) => included.has(host))),
		servers,
		voterCount: responses.peers.length,
		liveVoters: new Map(liveVoters),
		liveAddresses,
		nameCollisions,
		...(agent && { agent }),
	};
}

/**
 * Whether both are the same agent. Node ids may be derived from the hardware, and then the agents of
 * one host differ only in their datacenter.
 */
const isSameAgent = (a: OwnAgent, b: OwnAgent): boolean =>
	a.id !== undefined && a.id === b.id && a.dc === b.dc;

/**
 * Returns the reads, with an error for each network whose agent belongs to another network. If a
 * failure of one network were attributed to another, a healthy host could be recovered. An agent
 * without identifying tags is not rejected.
 */
export function rejectMisplacedAgents(
	reads: NetworkReadings,
	networks: readonly string[],
): NetworkReadings {
	const agentOf = (network: string): OwnAgent => {
		const read = reads[network];
		return (read?.ok && read.agent) || {};
	};
	const agentError = (network: string): string | null => {
		const agent = agentOf(network);
		const others = networks.filter((other) => other !== network);
		const networkWithSameAgent = others.find((other) => isSameAgent(agent, agentOf(other)));
		if (networkWithSameAgent !== undefined)
			return reasons.sharedAgent(network, networkWithSameAgent);
		const owner = others.find((other) => other.toLowerCase() === agent.dc?.toLowerCase());
		return owner === undefined ? null : reasons.foreignAgent(owner);
	};
	return Object.fromEntries(
		Object.entries(reads).map(([network, read]) => {
			const error = agentError(network);
			return [network, error === null ? read : { ok: false, error }];
		}),
	);
}

/** Returns each datacenter name that several networks share, with those networks. */
export function sharedDatacenters(reads: NetworkReadings): ReadonlyMap<string, readonly string[]> {
	const byDc = new Map<string, string[]>();
	for (const [network, read] of Object.entries(reads)) {
		const dc = read.ok ? read.agent?.dc : undefined;
		if (dc !== undefined) byDc.getOrInsert(dc, []).push(network);
	}
	return new Map([...byDc].filter(([, networks]) => networks.length > 1));
}

/** Names the failed members, servers first. Without a failed server they explain no loss of the quorum. */
export function failedNodesWithServers(members: readonly Member[]): string[] {
	const lost = members.filter(({ Status }) => Status === failed);
	const servers = lost.filter(({ Tags }) => Tags?.role === 'consul');
	return servers.length > 0 ? [...new Set([...servers, ...lost])].map(({ Name }) => Name) : [];
}

/** Groups one catalog's reach checks by host. `nameRule` is that network's entry of `node_names`. */
export function passingReachChecks(
	checks: readonly CatalogCheck[],
	nameRule?: string,
): ReachChecks {
	const passingByHost = new Map<string, string[]>();
	for (const { Node, CheckID, Status } of checks) {
		const host = hostIdOf(hostNameOfNode(Node, nameRule));
		const passing = passingByHost.get(host) ?? [];
		passingByHost.set(host, Status === 'passing' ? [...passing, CheckID] : passing);
	}
	return passingByHost;
}

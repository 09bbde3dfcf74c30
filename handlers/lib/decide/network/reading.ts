import { reasons } from '../../messages/reasons.ts';
import type { Health, NodeReading, OwnAgent, Reading, Reads } from '../../model/health.ts';
import type { Snapshot } from '../../model/kv.ts';
import { hostNameOf, hostOf } from '../../model/names.ts';
import type { Settings } from '../../model/settings.ts';
import * as shape from '../../shape.ts';
import { includedOf } from './host-match.ts';
import { addressIn } from './snapshot.ts';

/** One entry of the catalog's `/v1/health/state/any`: only serfHealth and _node_maintenance matter. */
export type CatalogCheck = shape.TypeOf<typeof catalogCheckShape>;
export const catalogCheckShape = shape.object({
	Node: shape.nonEmpty,
	CheckID: shape.string,
	/** `passing`, `warning` or `critical`; what else Consul may say one day proves nothing. */
	Status: shape.string,
	/** Of `_node_maintenance`: the reason. */
	Notes: shape.optional(shape.string),
	/** Of the last write of it. */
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
	/** Only those that we read. */
	Tags: shape.orNull(shape.object({ id: tag, dc: tag, build: tag, role: tag })),
});

/** One of Raft's peers. Raft knows its address; the name is what gossip calls whoever is there. */
export interface Peer {
	readonly node: string;
	readonly address: string;
}

/** What one agent answered of its network. */
export interface Answers {
	readonly checks: readonly CatalogCheck[];
	readonly members: readonly Member[];
	readonly peers: readonly Peer[];
	/** `X-Consul-Results-Filtered-By-ACLs`, Consul 1.11 and later. */
	readonly filtered: boolean;
}

/** serf.MemberStatus. */
export const [alive, leaving, left, failed] = [1, 2, 3, 4];

/** Where agents gossip unless they are told otherwise. */
const defaultPort = 8301;

/** An agent's address in one word: `10.0.0.5`, or `10.0.0.5:8311` where the port is not 8301. */
export function memberAddress({ Addr, Port }: Pick<Member, 'Addr' | 'Port'>): string {
	if (Port === defaultPort) return Addr;
	return Addr.includes(':') ? `[${Addr}]:${Port}` : `${Addr}:${Port}`;
}

/** Address and port of a door. */
export function parseAddress(door: string): { readonly address: string; readonly port: number } {
	const [, six, four, port] = /^(?:\[(.+)\]|([^:]+)):(\d+)$/.exec(door) ?? [];
	return { address: six ?? four ?? door, port: Number(port ?? defaultPort) };
}

/** Down only if catalog and gossip both say so: each alone has been seen to lie. */
function decideHealth(serfHealth: string | undefined, status: number | undefined): Health {
	if (status === leaving || status === left) return 'left';
	if (serfHealth === 'critical' && status === failed) return 'down';
	if (serfHealth === 'passing' && status === alive) return 'up';
	return 'unknown';
}

/** The catalog's checks by host. Two nodes of one host that say different things cancel each other. */
function catalogOf(checks: readonly CatalogCheck[], nameOf: (node: string) => string) {
	const serfHealth = new Map<string, string>();
	const indexes = new Map<string, number>();
	const spelled = new Map<string, string>();
	const maintenance = new Set<string>();
	for (const { Node, CheckID, Status, ModifyIndex } of checks) {
		const name = nameOf(Node);
		const host = hostOf(name);
		if (CheckID === '_node_maintenance') maintenance.add(host);
		if (CheckID !== 'serfHealth') continue;
		spelled.set(host, name);
		if (ModifyIndex !== undefined) indexes.set(host, ModifyIndex);
		const same = serfHealth.get(host) ?? Status;
		serfHealth.set(host, same === Status ? Status : 'contradictory');
	}
	return { serfHealth, indexes, spelled, maintenance };
}

/**
 * Gossip's members by host. Where the names of several differ only in case, a living one counts: somebody could
 * use the other name to have the host called dead. Among dead ones, the one counts that failed where the host was last
 * up, and otherwise the one that the catalog lists: somebody could have the other name die elsewhere, and no knock counts.
 */
function membersOf(answers: Answers, nameOf: (node: string) => string, previous: Snapshot) {
	const listed = new Set(answers.checks.map(({ Node }) => Node));
	const rank = (host: string, member: Member) => {
		if (member.Status === alive) return 0;
		const isAtHome =
			member.Status === failed && addressIn(previous, host) === memberAddress(member);
		return isAtHome ? 1 : listed.has(member.Name) ? 2 : 3;
	};
	const members = new Map<string, Member>();
	const twins: string[][] = [];
	for (const member of answers.members) {
		const host = hostOf(nameOf(member.Name));
		const other = members.get(host);
		if (other) twins.push([other.Name, member.Name]);
		if (!other || rank(host, member) < rank(host, other)) members.set(host, member);
	}
	return { members, twins };
}

/**
 * Whether Raft's peer is the host that it is called. Its name is hearsay: somebody could have gossip call a controller's
 * address by a neighbour's name, and the neighbour's death would be a server's. So a host that was seen up somewhere else
 * is no peer.
 */
function isAtHome(host: string, { address }: Peer, previous: Snapshot): boolean {
	const door = addressIn(previous, host);
	return !door || parseAddress(door).address === parseAddress(address).address;
}

/**
 * Raft's peers, and former ones until they are seen alive as clients: a tag says what its agent likes. A former peer that
 * gossip has lost was replaced, if the peers are an odd number again.
 */
function serversOf(
	peers: readonly string[],
	before: readonly string[],
	members: ReadonlyMap<string, Member>,
): ReadonlySet<string> {
	const former = before.filter((host) => {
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
 * One network as its own agent tells it. `self` is this controller's host name, `rule` how the network calls its
 * nodes. An answer is refused as a whole if an ACL left nodes out: Consul 1.11 and later say so in a header,
 * before that this agent's own node is missing.
 */
export function decideReading(
	answers: Answers,
	self: string,
	hosts: Settings['hosts'],
	previous: Snapshot,
	rule?: string,
): Reading {
	const nameOf = (node: string) => hostNameOf(node, rule);
	const { serfHealth, indexes, spelled, maintenance } = catalogOf(answers.checks, nameOf);
	const { members, twins } = membersOf(answers, nameOf, previous);
	const isTrimmed = answers.filtered || !serfHealth.has(hostOf(self)) || !members.has(hostOf(self));
	if (isTrimmed) return { ok: false, error: reasons.trimmedByAcl };

	const peers = answers.peers.flatMap((peer) => {
		const host = hostOf(nameOf(peer.node));
		return isAtHome(host, peer, previous) ? [host] : [];
	});
	const servers = serversOf(peers, previous.servers, members);
	const { up, down, left: gone, vanished, unknown } = previous;
	const known = new Set([up, down, gone, vanished, unknown].flatMap(Object.keys));
	const nodes = new Map<string, NodeReading>();
	const unmonitored = new Set<string>();
	const all = new Set([...members.keys(), ...serfHealth.keys(), ...known]);
	const included = includedOf(new Set([...all, ...maintenance]), hosts);
	const livingAt = new Set(
		answers.members.filter(({ Status }) => Status === alive).map(memberAddress),
	);
	for (const host of all) {
		const member = members.get(host);
		// Gossip keeps the old name of a renamed host for days, also after an operator has said `forget`.
		if (member?.Status === failed && !known.has(host) && livingAt.has(memberAddress(member)))
			continue;
		const isServer = servers.has(host) && !hosts.servers;
		if (isServer || !included.has(host)) unmonitored.add(host);
		else if (member !== undefined || (known.has(host) && serfHealth.has(host))) {
			const status = serfHealth.get(host);
			const health = decideHealth(status, member?.Status);
			const isAccused = status === 'critical' || member?.Status === failed;
			nodes.set(host, {
				name: member ? nameOf(member.Name) : (spelled.get(host) ?? host),
				health,
				suspect: health === 'unknown' && isAccused,
				alive: member?.Status === alive,
				checkIndex: indexes.get(host),
				door: member && memberAddress(member),
			});
		}
	}
	const agent = ownAgent(members.get(hostOf(self)));
	return {
		ok: true,
		nodes,
		unmonitored,
		registered: new Set(serfHealth.keys()),
		maintenance: new Set([...maintenance].filter((host) => included.has(host))),
		servers,
		livingAt,
		twins,
		...(agent && { agent }),
	};
}

/** Whether both are one agent: node ids may be derived from the host, and then differ in datacenter only. */
const isSame = (a: OwnAgent, b: OwnAgent): boolean =>
	a.id !== undefined && a.id === b.id && a.dc === b.dc;

/**
 * The reads without those of agents that stand for another network: if a storage cable's death is read as the
 * tenant's, a healthy host is recovered. An agent that does not say who it is proves nothing.
 */
export function checkAgents(reads: Reads, networks: readonly string[]): Reads {
	const agentOf = (network: string): OwnAgent => {
		const read = reads[network];
		return (read?.ok && read.agent) || {};
	};
	const wrongWith = (network: string): string | null => {
		const own = agentOf(network);
		const others = networks.filter((other) => other !== network);
		const twin = others.find((other) => isSame(own, agentOf(other)));
		if (twin !== undefined) return reasons.sharedAgent(network, twin);
		const owner = others.find((other) => other.toLowerCase() === own.dc?.toLowerCase());
		return owner === undefined ? null : reasons.foreignAgent(owner);
	};
	return Object.fromEntries(
		Object.entries(reads).map(([network, read]) => {
			const error = wrongWith(network);
			return [network, error === null ? read : { ok: false, error }];
		}),
	);
}

/** Datacenters that several networks' own agents belong to, each with its networks. */
export function sharedDatacenters(reads: Reads): ReadonlyMap<string, readonly string[]> {
	const byDc = new Map<string, string[]>();
	for (const [network, read] of Object.entries(reads)) {
		const dc = read.ok ? read.agent?.dc : undefined;
		if (dc !== undefined) byDc.set(dc, [...(byDc.get(dc) ?? []), network]);
	}
	return new Map([...byDc].filter(([, networks]) => networks.length > 1));
}

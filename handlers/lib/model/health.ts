import * as shape from '../shape.ts';

/** One network's word on one node. Absent is `unknown`, never `down`. */
export type Health = shape.TypeOf<typeof healthShape>;
export const healthShape = shape.oneOf('up', 'down', 'left', 'unknown');

/** A host's health by network name. */
export type Vector = Readonly<Record<string, Health>>;

/** Whether no network has a host up. A host that speaks on any network is living. */
export const isUnreachable = (vector: Vector): boolean => !Object.values(vector).includes('up');

/** One node as a network shows it right now, catalog and gossip put together. */
export interface NodeReading {
	/** The host's name as this network's cluster spells it. */
	readonly name: string;
	readonly health: Health;
	/** The health is unknown, and either the catalog or gossip, one of them alone, speaks for `down`. */
	readonly suspect?: boolean;
	/** This agent's gossip has it alive, whatever the catalog says. */
	readonly alive?: boolean;
	/** Catalog index of the last write of its serfHealth. */
	readonly checkIndex?: number | undefined;
	/** Where gossip has its agent, as a snapshot spells it. */
	readonly door?: string | undefined;
}

/** Who a network's own agent says it is, by its gossip tags; what it does not say is absent. */
export interface OwnAgent {
	/** Node id. */
	readonly id?: string;
	/** Datacenter. */
	readonly dc?: string;
	/** Consul's version, as in `1.14.11`. */
	readonly version?: string;
}

/** One network, read once, by lower-cased host name; or why it could not be read. */
export type Reading =
	| {
			readonly ok: true;
			/** The monitored hosts. */
			readonly nodes: ReadonlyMap<string, NodeReading>;
			/** Nodes seen or known before that are not monitored: servers, or not named by `hosts`. */
			readonly unmonitored: ReadonlySet<string>;
			/** Nodes with a serfHealth in the catalog: only these can show that a maintenance ended. */
			readonly registered: ReadonlySet<string>;
			/** Hosts that carry `_node_maintenance` (`consul maint`), also without a serfHealth. */
			readonly maintenance: ReadonlySet<string>;
			/** Raft's peers, and former ones until they are seen alive as clients. */
			readonly servers: ReadonlySet<string>;
			/** The doors of all living members, servers included. */
			readonly livingAt: ReadonlySet<string>;
			/** Pairs of members that stand for one host, as `N1` and `n1` do. */
			readonly twins: readonly (readonly string[])[];
			/** This controller's own agent there. */
			readonly agent?: OwnAgent;
			/** Who is critical in its catalog, by which write: to notice a change. */
			readonly critical?: string;
			/** The token may not ask Raft who votes: `servers` also has peers that do not. */
			readonly isRaftRefused?: boolean;
	  }
	| { readonly ok: false; readonly error: string };

/** A network that could be read. */
export type Readable = Extract<Reading, { ok: true }>;

/** All networks, read in one run, by network name. */
export type Reads = Readonly<Record<string, Reading>>;

/** By host that has such checks, the ids of its checks that pass. */
export type ReachChecks = ReadonlyMap<string, readonly string[]>;

/** On one network, the address at which a host was last up is no longer its own. */
export interface AddressChange {
	readonly network: string;
	readonly address: string;
	/** Where gossip has the host now. Null: at that same address, where a member of another name lives. */
	readonly moved_to: string | null;
	/** Whether anybody answers at the old address. */
	readonly answers: boolean;
}

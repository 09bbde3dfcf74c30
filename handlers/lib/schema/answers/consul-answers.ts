/** What Consul's API answers. */

import { isUtf8 } from 'node:buffer';
import type { CatalogCheck, Member, Peer } from '../../decide/networks/network.ts';
import { inputError, type Parse, parseJson, parserOf } from '../parse.ts';
import { count, listOf, recordOf, theirs } from '../parts.ts';

/** A row of `/v1/kv/...`. */
export interface KvEntry {
	readonly Key: string;
	/** Base64; null is an empty value. */
	readonly Value: string | null;
	readonly ModifyIndex: number;
	readonly Flags: number;
	/** Session that holds the key; a watch's stdin has an empty one where there is none. */
	readonly Session?: string;
}

const string = { type: 'string' };

/** Takes a list; Consul says `null` for an empty one. */
function listParser<T>(name: string, items: object): Parse<readonly T[]> {
	const parse = parserOf<readonly T[] | null>(name, { ...listOf(items), nullable: true });
	return (value, key) => parse(value, key) ?? [];
}

/** Keys with their values, from the API or a watch's stdin. */
export const parseKv = listParser<KvEntry>(
	'kv',
	theirs<KvEntry>(
		{
			Key: { ...string, minLength: 1 },
			Value: { ...string, nullable: true },
			ModifyIndex: count,
			Flags: count,
			Session: string,
		},
		['Session'],
	),
);

/** A value as text; one that is not UTF-8 is an InputError. */
export function textOf(entry: KvEntry): string {
	const bytes = Buffer.from(entry.Value ?? '', 'base64');
	if (!isUtf8(bytes)) throw inputError(entry.Key, 'is not UTF-8 text');
	return bytes.toString('utf8');
}

/** A value that is JSON, parsed; whatever is wrong with it is an InputError that names the key. */
export function parseEntry<T>(entry: KvEntry, parse: Parse<T>): T {
	return parse(parseJson(textOf(entry), entry.Key), entry.Key);
}

/** `/v1/agent/self`: who the local agent is. */
interface AgentSelf {
	readonly Config: { readonly NodeName: string; readonly Version: string };
}

const filled = { type: 'string', minLength: 1 };

/** The local agent's word on itself. */
export const parseAgentSelf = parserOf<AgentSelf>(
	'agent-self',
	theirs<AgentSelf>({
		Config: theirs<AgentSelf['Config']>({ NodeName: filled, Version: filled }),
	}),
);

/** A check as the agent that runs it has it. */
interface AgentCheck {
	readonly Output: string;
}

/** `/v1/agent/checks`: the local agent's own, by their ids. */
export const parseAgentChecks = parserOf<Readonly<Record<string, AgentCheck>>>(
	'agent-checks',
	recordOf(theirs<AgentCheck>({ Output: string })),
);

/** The catalog's checks, from the API or a watch's stdin. */
export const parseChecks = listParser<CatalogCheck>(
	'checks',
	theirs<CatalogCheck>(
		{
			Node: { ...string, minLength: 1 },
			CheckID: string,
			Status: string,
			Notes: string,
			ModifyIndex: count,
		},
		['Notes', 'ModifyIndex'],
	),
);

type Tags = NonNullable<Member['Tags']>;
const tags = ['id', 'dc', 'build', 'role'] as const;

/** An agent's members. */
export const parseMembers = listParser<Member>(
	'members',
	theirs<Member>({
		Name: { ...string, minLength: 1 },
		Addr: string,
		Port: { type: 'integer', minimum: 0, maximum: 65_535 },
		Status: { type: 'integer', minimum: 0, maximum: 4 },
		Tags: {
			...theirs<Tags>({ id: string, dc: string, build: string, role: string }, tags),
			nullable: true,
		},
	}),
);

/** `/v1/status/peers`: where Raft's peers are. */
export const parseAddresses = listParser<string>('addresses', string);

/** `/v1/operator/raft/configuration`, as far as we read it. */
interface RaftConfiguration {
	readonly Servers: readonly {
		readonly Node: string;
		readonly Address: string;
		readonly Voter: boolean;
	}[];
}

const parseRaft = parserOf<RaftConfiguration>(
	'raft',
	theirs<RaftConfiguration>({
		Servers: listOf(theirs({ Node: string, Address: string, Voter: { type: 'boolean' } })),
	}),
);

/**
 * Raft's peers that vote; one that gossip has lost is called `(unknown)`. The leader adds whoever gossip calls a server,
 * and lets it vote once it has answered as one.
 */
export const parsePeers: Parse<readonly Peer[]> = (value, key) =>
	parseRaft(value, key)
		.Servers.filter(({ Node, Voter }) => Voter && Node !== '(unknown)')
		.map(({ Node, Address }) => ({ node: Node, address: Address }));

/** A row of `/v1/acl/policies`; those of `/v1/acl/tokens` have an AccessorID instead. */
interface AclRow {
	readonly ID?: string;
	readonly AccessorID?: string;
	readonly Name?: string;
	readonly Description: string;
}

export const parseAclRows = listParser<AclRow>(
	'acl',
	theirs<AclRow>({ ID: string, AccessorID: string, Name: string, Description: string }, [
		'ID',
		'AccessorID',
		'Name',
	]),
);

/** The answer of `/v1/session/create`; the ID is one path segment. */
export const parseSession = parserOf<{ readonly ID: string }>(
	'session',
	theirs({ ID: { type: 'string', pattern: '^[0-9A-Za-z-]{1,64}$' } }),
);

/** The answer of `/v1/txn`: what was done, or (409) what stood against it. */
interface Committed {
	readonly Results?:
		| readonly {
				readonly KV?: { readonly Key: string; readonly ModifyIndex: number };
		  }[]
		| null;
	readonly Errors?: readonly { readonly What: string }[] | null;
}

const result = theirs({ KV: theirs({ Key: { type: 'string' }, ModifyIndex: count }) }, ['KV']);

export const parseCommitted = parserOf<Committed>(
	'txn',
	theirs(
		{
			Results: { ...listOf(result), nullable: true },
			Errors: { ...listOf(theirs({ What: { type: 'string' } })), nullable: true },
		},
		['Results', 'Errors'],
	),
);

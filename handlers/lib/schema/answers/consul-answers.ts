/** What Consul's API answers. */

import { isUtf8 } from 'node:buffer';
import { catalogCheckShape, memberShape, type Peer } from '../../decide/network/reading.ts';
import * as shape from '../../shape.ts';
import { inputError, type Parse, parseJson, parserOf } from '../parse.ts';
import { uuid } from '../parts.ts';

/** A row of `/v1/kv/...`. */
export type KvEntry = shape.TypeOf<typeof kvEntryShape>;
const kvEntryShape = shape.object({
	Key: shape.nonEmpty,
	/** Base64; null is an empty value. */
	Value: shape.orNull(shape.string),
	ModifyIndex: shape.count,
	Flags: shape.count,
	/** Session that holds the key; a watch's stdin has an empty one where there is none. */
	Session: shape.optional(shape.string),
});

/** Takes a list; Consul says `null` for an empty one. */
function listParser<T>(name: string, items: shape.Shape<T>): Parse<readonly T[]> {
	const parse = parserOf(name, shape.orNull(shape.listOf(items)));
	return (value, key) => parse(value, key) ?? [];
}

/** Keys with their values, from the API or a watch's stdin. */
export const parseKv = listParser('kv', kvEntryShape);

/** A value as text; one that is not UTF-8 is an InputError. */
export function textOf(entry: KvEntry): string {
	const bytes = Buffer.from(entry.Value ?? '', 'base64');
	if (!isUtf8(bytes)) throw inputError(entry.Key, 'is not UTF-8 text');
	return bytes.toString('utf8');
}

/** The virtual cloud hands out the same entry until its key is written. Parsing it anew would take a third of its time. */
const parsed = new WeakMap<KvEntry, { readonly by: unknown; readonly value: unknown }>();

/** A value that is JSON, parsed; whatever is wrong with it is an InputError that names the key. */
export function parseEntry<T>(entry: KvEntry, parse: Parse<T>): T {
	const known = parsed.get(entry);
	if (known?.by === parse) return known.value as T;
	const value = parse(parseJson(textOf(entry), entry.Key), entry.Key);
	parsed.set(entry, { by: parse, value });
	return value;
}

/** `/v1/agent/self`: who the local agent is. */
export const parseAgentSelf = parserOf(
	'agent-self',
	shape.object({ Config: shape.object({ NodeName: shape.nonEmpty, Version: shape.nonEmpty }) }),
);

/** `/v1/agent/checks`: the local agent's own, by their ids. */
export const parseAgentChecks = parserOf(
	'agent-checks',
	shape.recordOf(shape.object({ Output: shape.string })),
);

/** The catalog's checks, from the API or a watch's stdin. */
export const parseChecks = listParser('checks', catalogCheckShape);

/** An agent's members. */
export const parseMembers = listParser('members', memberShape);

/** `/v1/status/peers`: where Raft's peers are. */
export const parseAddresses = listParser('addresses', shape.string);

const server = shape.object({ Node: shape.string, Address: shape.string, Voter: shape.boolean });

/** `/v1/operator/raft/configuration`, as far as we read it. */
const parseRaft = parserOf('raft', shape.object({ Servers: shape.listOf(server) }));

/**
 * Raft's peers that vote; one that gossip has lost is called `(unknown)`. The leader adds whoever gossip calls a server,
 * and lets it vote once it has answered as one.
 */
export const parsePeers: Parse<readonly Peer[]> = (value, key) =>
	parseRaft(value, key)
		.Servers.filter(({ Node, Voter }) => Voter && Node !== '(unknown)')
		.map(({ Node, Address }) => ({ node: Node, address: Address }));

/** A row of `/v1/acl/policies`; those of `/v1/acl/tokens` have an AccessorID instead. */
export const parseAclRows = listParser(
	'acl',
	shape.object({
		ID: shape.optional(shape.string),
		AccessorID: shape.optional(shape.string),
		Name: shape.optional(shape.string),
		Description: shape.string,
		Policies: shape.optional(shape.orNull(shape.listOf(shape.object({ Name: shape.string })))),
	}),
);

/** `/v1/catalog/nodes`. */
export const parseNodes = listParser(
	'nodes',
	shape.object({ Node: shape.string, Meta: shape.orNull(shape.recordOf(shape.string)) }),
);

/** `/v1/operator/keyring`. The gossip keys are the names in `Keys`, so no error looks into it (I7). */
export const parseKeyrings = listParser('keyrings', shape.object({ Keys: shape.object({}) }));

/** The answer of `/v1/session/create`; the ID is one path segment. */
export const parseSession = parserOf('session', shape.object({ ID: uuid }));

const result = shape.object({
	KV: shape.optional(shape.object({ Key: shape.string, ModifyIndex: shape.count })),
});

/** The answer of `/v1/txn`: what was done, or (409) what stood against it. */
export const parseCommitted = parserOf(
	'txn',
	shape.object({
		Results: shape.optional(shape.orNull(shape.listOf(result))),
		Errors: shape.optional(shape.orNull(shape.listOf(shape.object({ What: shape.string })))),
	}),
);

/** A check with what it last said. */
export type ServiceCheck = shape.TypeOf<typeof serviceCheck>;
const serviceCheck = shape.object({
	Node: shape.string,
	CheckID: shape.string,
	Status: shape.string,
	Output: shape.string,
});

/** `/v1/agent/checks`, as far as commands read it. */
export const parseOwnChecks = parserOf('own-checks', shape.recordOf(serviceCheck));

/** `/v1/health/service/NAME`: of each node, its own checks and those of the service. */
export const parseServiceHealth = listParser(
	'service-health',
	shape.object({ Checks: shape.listOf(serviceCheck) }),
);

/** `/v1/agent/self`: the address by which others know the agent. */
export const parseOwnAddress = parserOf(
	'own-address',
	shape.object({ Member: shape.object({ Addr: shape.string }) }),
);

/** Shapes and parsers for the responses of Consul's HTTP API. */

import * as shape from '../../base/shape.ts';
import { catalogCheckShape, memberShape, type Peer } from '../../protocol/consul.ts';
import { kvEntryShape } from '../kv/entry.ts';
import { rowTestOf } from '../lenient.ts';
import { type Parse, parserOf } from '../parse.ts';
import { uuid } from '../primitives.ts';
import { valueAt } from '../validate.ts';

/** Returns a parser for a list. Consul sends `null` for an empty one. */
function listParser<T>(name: string, items: shape.Shape<T>): Parse<readonly T[]> {
	const parse = parserOf(name, shape.orNull(shape.listOf(items)));
	return (value, key) => parse(value, key) ?? [];
}

/** By the id of a check. Other programs' checks may have ids of any length. */
const byCheckId = <T>(check: shape.Shape<T>) => ({ ...shape.recordOf(check), propertyNames: true });

/** Keys with their values, from the API or a watch's stdin. */
export const parseKv = listParser('kv', kvEntryShape);

/** `/v1/kv/PREFIX?keys` */
export const parseKeyNames = listParser('key-names', shape.nonEmpty);

/** `/v1/agent/self`: the local agent's node name and version. */
export const parseAgentSelf = parserOf(
	'agent-self',
	shape.object({ Config: shape.object({ NodeName: shape.nonEmpty, Version: shape.nonEmpty }) }),
);

/** `/v1/agent/checks`: the local agent's checks, by id. */
export const parseAgentChecks = parserOf(
	'agent-checks',
	byCheckId(shape.object({ Output: shape.string })),
);

const parseAllChecks = listParser('checks', catalogCheckShape);
const isCheck = rowTestOf('check', catalogCheckShape);

/** The catalog's checks, from the API or a watch's stdin. A service's malformed check is left out. */
export const parseChecks: typeof parseAllChecks = (value, key) => {
	const isKept = (row: unknown) => !valueAt(row, '/ServiceID') || isCheck(row);
	return parseAllChecks(Array.isArray(value) ? value.filter(isKept) : value, key);
};

/** `/v1/agent/members`: the gossip members. */
export const parseMembers = listParser('members', memberShape);

/** `/v1/status/peers`: the addresses of Raft's peers. */
export const parsePeerAddresses = listParser('addresses', shape.string);

const server = shape.object({ Node: shape.string, Address: shape.string, Voter: shape.boolean });

/** The fields of `/v1/operator/raft/configuration` that are used. */
const parseRaft = parserOf('raft', shape.object({ Servers: shape.listOf(server) }));

/**
 * Returns Raft's voting peers. Consul gives the name `(unknown)` to those that gossip has lost.
 * Non-voters are skipped: the leader adds every member that is tagged as a server in gossip, but
 * makes it a voter only once it has responded as one.
 */
export const parseVotingPeers: Parse<readonly Peer[]> = (value, key) =>
	parseRaft(value, key)
		.Servers.filter(({ Voter }) => Voter)
		.map(({ Node, Address }) => ({ node: Node === '(unknown)' ? null : Node, address: Address }));

/**
 * The rows of `/v1/acl/policies`, which have an ID, or of `/v1/acl/tokens`, which have an
 * AccessorID.
 */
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

/**
 * `/v1/operator/keyring`. The property names in `Keys` are the gossip keys, so its content is not
 * validated and cannot appear in an error (I7).
 */
export const parseKeyrings = listParser('keyrings', shape.object({ Keys: shape.object({}) }));

/** `/v1/session/create`. The ID is validated so that it is safe as a segment of a URL path. */
export const parseSession = parserOf('session', shape.object({ ID: uuid }));

const txnResult = shape.object({
	KV: shape.optional(shape.object({ Key: shape.string, ModifyIndex: shape.count })),
});

/** `/v1/txn`: the results of a transaction or, with status 409, why it was rolled back. */
export const parseTxnResponse = parserOf(
	'txn',
	shape.object({
		Results: shape.optional(shape.orNull(shape.listOf(txnResult))),
		Errors: shape.optional(shape.orNull(shape.listOf(shape.object({ What: shape.string })))),
	}),
);

/** `/v1/txn`, for a transaction that only reads. `Results` must be there, so that no error looks like an empty KV. */
export const parseTxnEntries = parserOf(
	'txn-entries',
	shape.object({ Results: shape.orNull(shape.listOf(shape.object({ KV: kvEntryShape }))) }),
);

export type ServiceCheck = shape.TypeOf<typeof serviceCheck>;
const serviceCheck = shape.object({
	Node: shape.string,
	CheckID: shape.string,
	Status: shape.string,
	Output: shape.string,
});

/** The fields of `/v1/agent/checks` that operator commands use. */
export const parseAgentCheckDetails = parserOf('own-checks', byCheckId(serviceCheck));

/** `/v1/health/service/NAME`: for each node, its node checks and the checks of the service. */
export const parseServiceHealth = listParser(
	'service-health',
	shape.object({ Checks: shape.listOf(serviceCheck) }),
);

/** `/v1/agent/self`: the address that the agent advertises. */
export const parseAdvertisedAddress = parserOf(
	'own-address',
	shape.object({ Member: shape.object({ Addr: shape.string }) }),
);

/** Tests the parsers for Consul's responses and for the values of KV entries. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
	parseAgentSelf,
	parseChecks,
	parseKv,
	parseMembers,
	parseSession,
	parseVotingPeers,
} from '#core/schema/answers/consul-answers.ts';
import { type KvEntry, parseEntry } from '#core/schema/kv/entry.ts';
import { parseHostOverride } from '#core/schema/kv/stored.ts';
import { type Parse, parseJson } from '#core/schema/parse.ts';
import { key, parseErrorOf } from '#test/fixtures/samples/parse-error.ts';
import { override } from '#test/fixtures/samples/values.ts';

const refused: readonly {
	name: string;
	parse: Parse<unknown>;
	value: unknown;
	expected: string;
}[] = [
	{
		name: 'checks that are not a list',
		parse: parseChecks,
		value: { Node: 'n1' },
		expected: 'is an object, expected a list',
	},
	{
		name: 'a check without a node',
		parse: parseChecks,
		value: [{ CheckID: 'serfHealth', Status: 'critical' }],
		expected: '/0 has no "Node", expected text',
	},
	{
		name: 'a member with a status that serf does not have',
		parse: parseMembers,
		value: [{ Name: 'n1', Addr: '::1', Port: 8301, Status: 5, Tags: {} }],
		expected: '/0/Status must be <= 4',
	},
	{
		name: 'an agent without a name',
		parse: parseAgentSelf,
		value: { Config: { NodeName: '', Version: '1.8.7' } },
		expected: '/Config/NodeName must NOT have fewer than 1 characters',
	},
	{
		name: 'a session ID that would span several path segments',
		parse: parseSession,
		value: { ID: '../kv/hostmonitor' },
		expected: '/ID expected a uuid',
	},
	{
		name: 'a KV entry without an index',
		parse: parseKv,
		value: [{ Key: 'a', Value: null, Flags: 0 }],
		expected: '/0 has no "ModifyIndex", expected a whole number',
	},
];

for (const { name, parse, value, expected } of refused) {
	test(`refuses ${name} (I8)`, () => {
		assert.equal(parseErrorOf(parse, value), expected);
	});
}

test("Consul's responses may have extra fields, and null is an empty list", () => {
	const check = { Node: 'n1', CheckID: 'serfHealth', Status: 'critical', Output: 'x', Tags: [] };
	assert.deepEqual(parseChecks([check, { ...check, Notes: '' }], key).length, 2);
	const member = { Name: 'n1', Addr: '::1', Port: 8301, Status: 4, Tags: null, DelegateMax: 5 };
	assert.deepEqual(parseMembers([member, { ...member, Tags: { role: 'node' } }], key).length, 2);
	const self = { Config: { NodeName: 'n1', Version: '1.22.0+ent', Server: true }, Coord: {} };
	assert.equal(parseAgentSelf(self, key).Config.NodeName, 'n1');
	for (const parse of [parseChecks, parseMembers, parseKv]) assert.deepEqual(parse(null, key), []);
});

test("Raft's peers are its voters, and one that gossip has lost has no name", () => {
	const Address = '10.0.0.1:8300';
	const Servers = [
		{ Node: 'c1', Address, Leader: true, Voter: true },
		{ Node: 'n1', Address, Leader: false, Voter: false },
		{ Node: '(unknown)', Address, Voter: true },
	];
	assert.deepEqual(parseVotingPeers({ Servers, Index: 0 }, key), [
		{ node: 'c1', address: Address },
		{ node: null, address: Address },
	]);
});

const entry = (text: string | Uint8Array): KvEntry => ({
	Key: key,
	Value: Buffer.from(text).toString('base64'),
	ModifyIndex: 7,
	Flags: 0,
});
const fromKv = (value: KvEntry) => parseEntry(value, parseHostOverride);

test('a value in KV is decoded, parsed and validated', () => {
	assert.deepEqual(fromKv(entry(JSON.stringify(override))), override);
});

const invalidValues: readonly { name: string; value: KvEntry; expected: string }[] = [
	{ name: 'a null value', value: { ...entry(''), Value: null }, expected: 'is empty' },
	{ name: 'an empty value', value: entry(''), expected: 'is empty' },
	{
		name: 'a truncated value',
		value: entry('{"version":1,'),
		expected: 'is not JSON: "{\\"version\\":1,"',
	},
	{
		name: 'a long text that is not JSON',
		value: entry('x'.repeat(100_000)),
		expected: `is not JSON: "${'x'.repeat(39)}…"`,
	},
	{ name: 'binary data', value: entry(Uint8Array.of(0xff, 0xfe)), expected: 'is not UTF-8 text' },
];
for (const { name, value, expected } of invalidValues) {
	test(`${name} in KV is an InputError that names the key (I8)`, () => {
		assert.equal(
			parseErrorOf(() => fromKv(value), null),
			expected,
		);
	});
}

test('JSON that is nested too deeply is an InputError (I8)', () => {
	assert.match(
		parseErrorOf(() => parseJson('['.repeat(100_000), key), null),
		/^cannot be parsed/,
	);
});

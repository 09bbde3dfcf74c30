/** Tests how a network is read from its Consul agent. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ConsulError } from '#core/base/errors.ts';
import type { ConsulCall } from '#core/io/consul/consul-client.ts';
import {
	readNetwork,
	readNetworks,
	waitForCriticalChange,
} from '#core/io/consul/consul-networks.ts';
import { emptySnapshot } from '#core/model/snapshot.ts';
import { networks, readsOf, settings, storedOf } from '#test/support/memory/world.ts';
import { type StubResponse, stubConsul } from '#test/support/servers/consul.ts';

// Reading a network

const checks = ['c1', 'n1'].map((Node) => ({ Node, CheckID: 'serfHealth', Status: 'critical' }));
const members = ['c1', 'n1'].map((Name) => {
	return { Name, Addr: '10.0.0.9', Port: 8301, Status: 4, Tags: { role: 'node' } };
});
const peers = { Servers: [{ Node: 'c1', Address: '10.0.0.9:8300', Voter: true }] };

/** A stubbed agent that reports n1 as down, except where `overrides` replaces a response. */
const stubAgent = (
	overrides: { catalog?: StubResponse; gossip?: StubResponse; raft?: StubResponse } = {},
) =>
	stubConsul(({ path }) => {
		if (path.startsWith('/v1/agent/members')) return { json: members, ...overrides.gossip };
		if (path.startsWith('/v1/operator')) return { json: peers, ...overrides.raft };
		return { json: checks, ...overrides.catalog };
	});
const readStorage = ({ consul }: ReturnType<typeof stubAgent>) =>
	readNetwork(consul, 'c1', 'storage', settings, emptySnapshot);

test('the catalog is read in consistent mode, and gossip and Raft from the same agent (I1)', async () => {
	const agent = stubAgent();
	const reading = await readStorage(agent);
	assert.equal(reading.ok && reading.nodes.get('n1')?.health, 'down');
	const urls = agent.calls.map(({ path }) => new URL(path, 'http://agent'));
	assert.deepEqual(
		urls.map(({ pathname }) => pathname),
		['/v1/health/state/any', '/v1/agent/members', '/v1/operator/raft/configuration'],
	);
	assert.equal(urls[0]?.searchParams.get('consistent'), '', 'the read is consistent');
});
const filtered = { headers: { 'x-consul-results-filtered-by-acls': 'true' } };
const broken: readonly (readonly [why: string, instead: Parameters<typeof stubAgent>[0]])[] = [
	['the catalog has no leader', { catalog: { status: 500 } }],
	['reading the gossip members is refused', { gossip: { status: 403 } }],
	['the Raft peers cannot be read', { raft: { status: 500 } }],
	['an ACL filtered nodes out of the catalog', { catalog: filtered }],
	['an ACL filtered out members', { gossip: filtered }],
	['the agent itself is not in the catalog', { catalog: { json: checks.slice(1) } }],
	['the agent itself is not a member', { gossip: { json: members.slice(1) } }],
	['the catalog is not a list', { catalog: { json: { Node: 'n1' } } }],
];
for (const [condition, overrides] of broken) {
	test(`a network is unreadable as a whole if ${condition} (I5, I8)`, async () => {
		assert.equal((await readStorage(stubAgent(overrides))).ok, false);
	});
}

test('waiting for critical checks ends when a node has failed since the reading, and not on other writes', async () => {
	const reading = await readStorage(stubAgent());
	assert.ok(reading.ok);
	const newlyFailed = { Node: 'n2', CheckID: 'serfHealth', Status: 'critical' };
	const responses = [checks, checks, [...checks, newlyFailed]];
	const agent = stubConsul(() => {
		const json = responses.shift();
		return { json, headers: { 'x-consul-index': String(9 - responses.length) } };
	});
	assert.equal(await waitForCriticalChange(agent.consul, reading, { waitMs: 5000 }), true);
	const indexes = agent.calls.map(({ path }) => /index=\d+/.exec(path)?.[0]);
	assert.deepEqual(indexes, ['index=0', 'index=7', 'index=8']);
});

test('a network that was just unreadable gets a timeout of 500 ms, and the others the default', async () => {
	const timeouts = new Map<string, number | undefined>();
	const agentOf = (network: string) => ({
		call: async ({ timeoutMs }: ConsulCall) => {
			timeouts.set(network, timeoutMs);
			throw new ConsulError('no answer');
		},
	});
	const options = { stored: storedOf(), only: networks, before: readsOf({}, ['tenant']) };
	const reads = await readNetworks(agentOf, 'c1', settings, options);
	assert.deepEqual(Object.fromEntries(timeouts), {
		management: undefined,
		tenant: 500,
		storage: undefined,
	});
	assert.deepEqual(reads['storage'], { ok: false, error: 'no answer' });
});

import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer, type IncomingHttpHeaders } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { emptySnapshot } from '../../../handlers/lib/decide/network/snapshot.ts';
import { ConsulError } from '../../../handlers/lib/errors.ts';
import {
	type ConsulCall,
	openConsul,
	portHint,
	readNetwork,
	readNetworks,
	readSelf,
	waitForCritical,
} from '../../../handlers/lib/io/consul-client.ts';
import { networks, readsOf, settings, storedOf } from '../../fixtures/memory/world.ts';
import { type Said, sayingConsul } from '../../fixtures/servers/consul.ts';

// One network

const checks = ['c1', 'n1'].map((Node) => ({ Node, CheckID: 'serfHealth', Status: 'critical' }));
const members = ['c1', 'n1'].map((Name) => {
	return { Name, Addr: '10.0.0.9', Port: 8301, Status: 4, Tags: { role: 'node' } };
});
const peers = { Servers: [{ Node: 'c1', Address: '10.0.0.9:8300', Voter: true }] };

/** An agent that shows n1 down, except what it says instead. */
const agent = (instead: { catalog?: Said; gossip?: Said; raft?: Said } = {}) =>
	sayingConsul(({ path }) => {
		if (path.startsWith('/v1/agent/members')) return { json: members, ...instead.gossip };
		if (path.startsWith('/v1/operator')) return { json: peers, ...instead.raft };
		return { json: checks, ...instead.catalog };
	});
const read = ({ consul }: ReturnType<typeof agent>) =>
	readNetwork(consul, 'c1', 'storage', settings, emptySnapshot);

test('the catalog is read as its leader confirms it, gossip and Raft as the same agent has them (I1)', async () => {
	const asked = agent();
	const reading = await read(asked);
	assert.equal(reading.ok && reading.nodes.get('n1')?.health, 'down');
	const urls = asked.calls.map(({ path }) => new URL(path, 'http://agent'));
	assert.deepEqual(
		urls.map(({ pathname }) => pathname),
		['/v1/health/state/any', '/v1/agent/members', '/v1/operator/raft/configuration'],
	);
	assert.equal(urls[0]?.searchParams.get('consistent'), '', 'confirmed by the leader');
});
const filtered = { headers: { 'x-consul-results-filtered-by-acls': 'true' } };
const broken: readonly (readonly [why: string, instead: Parameters<typeof agent>[0]])[] = [
	['the catalog has no leader', { catalog: { status: 500 } }],
	['gossip is refused', { gossip: { status: 403 } }],
	['nobody says who is a server', { raft: { status: 500 } }],
	['an ACL left nodes out of the catalog', { catalog: filtered }],
	['an ACL left members out', { gossip: filtered }],
	['the agent itself is not in the catalog', { catalog: { json: checks.slice(1) } }],
	['the agent itself is no member', { gossip: { json: members.slice(1) } }],
	['the catalog is no list', { catalog: { json: { Node: 'n1' } } }],
];
for (const [why, instead] of broken) {
	test(`a network is unreadable as a whole if ${why} (I5, I8)`, async () => {
		assert.equal((await read(agent(instead))).ok, false);
	});
}

test('who waits for a critical node is woken by one that fell since the reading, and by no other write', async () => {
	const reading = await read(agent());
	assert.ok(reading.ok);
	const fallen = { Node: 'n2', CheckID: 'serfHealth', Status: 'critical' };
	const answers = [checks, checks, [...checks, fallen]];
	const asked = sayingConsul(() => {
		const json = answers.shift();
		return { json, headers: { 'x-consul-index': String(9 - answers.length) } };
	});
	assert.equal(await waitForCritical(asked.consul, reading, { waitMs: 5000 }), true);
	const indexes = asked.calls.map(({ path }) => /index=\d+/.exec(path)?.[0]);
	assert.deepEqual(indexes, ['index=0', 'index=7', 'index=8']);
});

test('a network that could not be read a moment ago is given half a second, the others all their time', async () => {
	const limits = new Map<string, number | undefined>();
	const agentOf = (network: string) => ({
		call: async ({ timeoutMs }: ConsulCall) => {
			limits.set(network, timeoutMs);
			throw new ConsulError('no answer');
		},
	});
	const known = { stored: storedOf(), only: networks, before: readsOf({}, ['tenant']) };
	const reads = await readNetworks(agentOf, 'c1', settings, known);
	assert.deepEqual(Object.fromEntries(limits), {
		management: undefined,
		tenant: 500,
		storage: undefined,
	});
	assert.deepEqual(reads['storage'], { ok: false, error: 'no answer' });
});
test("a controller is called what its hub's agent is called", async () => {
	const json = { Config: { NodeName: 'C1', Version: '1.21.5' } };
	assert.equal(await readSelf(sayingConsul(() => ({ json })).consul), 'C1');
});

// One agent

const { signal } = new AbortController();

/** An agent on a unix socket that answers every request so, and what it was asked. */
async function serve(t: TestContext, status: number, body: string) {
	const dir = mkdtempSync(join(tmpdir(), 'hostmonitor-'));
	const asked: { url: string | undefined; headers: IncomingHttpHeaders }[] = [];
	const server = createServer(({ url, headers }, response) => {
		asked.push({ url, headers });
		response.writeHead(status, { 'Content-Type': 'application/json' }).end(body);
	});
	t.after(() => server.close(() => rmSync(dir, { recursive: true })));
	await new Promise<void>((resolve) => server.listen(join(dir, 'agent.sock'), resolve));
	return { dir, asked, httpAddr: `unix://${dir}/agent.sock` };
}

test('an agent is reached over a unix socket, with the token of its file', async (t) => {
	const { dir, asked, httpAddr } = await serve(t, 200, '[]');
	const tokenFile = join(dir, 'token');
	writeFileSync(tokenFile, 'secret\n');
	const consul = openConsul({ httpAddr, tokenFile, tls: {} }, signal);
	assert.deepEqual((await consul.call({ method: 'GET', path: '/v1/x?y' })).json(), []);
	assert.deepEqual(
		asked.map(({ url, headers }) => [url, headers['x-consul-token']]),
		[['/v1/x?y', 'secret']],
	);
});
test('an error names the agent and the path, and no secret (I7)', async (t) => {
	const { dir, httpAddr } = await serve(t, 403, 'Permission denied');
	const tokenFile = join(dir, 'token');
	writeFileSync(tokenFile, 'secret');
	const consul = openConsul({ httpAddr, tokenFile, tls: {} }, signal);
	const calling = consul.call({ method: 'GET', path: '/v1/kv/x?token=secret' });
	await assert.rejects(
		calling,
		new ConsulError(
			`consul: ${httpAddr}/v1/kv/x: 403 Permission denied: that needs a token with key:read`,
		),
	);
	const away = openConsul({ httpAddr: `unix://${dir}/away.sock`, tls: {} }, signal);
	await assert.rejects(
		away.call({ method: 'GET', path: '/v1/x' }),
		/away\.sock.*no agent runs there/,
	);
	assert.throws(() => openConsul({ httpAddr, tokenFile: `${dir}/none`, tls: {} }, signal), {
		code: 'CONFIG',
	});
});
test('only an address without a port is asked for one', () => {
	const hintOf = (httpAddr: string) => portHint({ httpAddr, tls: {} });
	assert.match(hintOf('http://[::1]'), /port 80 was asked.*:8500/);
	assert.deepEqual(['http://[::1]:8500', 'unix:///a.sock'].map(hintOf), ['', '']);
});
test('an answer that is expected is no error', async (t) => {
	const { httpAddr } = await serve(t, 404, '');
	const consul = openConsul({ httpAddr, tls: {} }, signal);
	const { status } = await consul.call({ method: 'GET', path: '/v1/kv/x', accept: [404] });
	assert.equal(status, 404);
});

/** Tests the client of a Consul agent: its address, its token and its errors. */

import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer, type IncomingHttpHeaders } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { ConsulError } from '#core/base/errors.ts';
import { openConsul, portHint, readNodeName } from '#core/io/consul/consul-client.ts';
import { stubConsul } from '#test/support/servers/consul.ts';
import { extendTimeouts } from '#test/support/timeouts.ts';

test("a controller's name is the node name of its hub agent", async () => {
	const json = { Config: { NodeName: 'C1', Version: '1.21.5' } };
	assert.equal(await readNodeName(stubConsul(() => ({ json })).consul), 'C1');
});

// Calls to one agent

const { signal } = new AbortController();

/**
 * Starts an agent on a unix socket that gives every request this response, and records the
 * requests.
 */
async function serve(t: TestContext, status: number, body: string) {
	extendTimeouts(t);
	const dir = mkdtempSync(join(tmpdir(), 'hostmonitor-'));
	const requests: { url: string | undefined; headers: IncomingHttpHeaders }[] = [];
	const server = createServer(({ url, headers }, response) => {
		requests.push({ url, headers });
		response.writeHead(status, { 'Content-Type': 'application/json' }).end(body);
	});
	t.after(() => server.close(() => rmSync(dir, { recursive: true })));
	await new Promise<void>((resolve) => server.listen(join(dir, 'agent.sock'), resolve));
	return { dir, requests, httpAddr: `unix://${dir}/agent.sock` };
}

test('an agent is reached over a unix socket, with the token from its token file', async (t) => {
	const { dir, requests, httpAddr } = await serve(t, 200, '[]');
	const tokenFile = join(dir, 'token');
	writeFileSync(tokenFile, 'secret\n');
	const consul = openConsul({ httpAddr, tokenFile, tls: {} }, signal);
	assert.deepEqual((await consul.call({ method: 'GET', path: '/v1/x?y' })).json(), []);
	assert.deepEqual(
		requests.map(({ url, headers }) => [url, headers['x-consul-token']]),
		[['/v1/x?y', 'secret']],
	);
});
test('an error names the agent and the path, and no secret (I7)', async (t) => {
	const { dir, httpAddr } = await serve(t, 403, 'Permission denied');
	const tokenFile = join(dir, 'token');
	writeFileSync(tokenFile, 'secret');
	const consul = openConsul({ httpAddr, tokenFile, tls: {} }, signal);
	const pendingCall = consul.call({ method: 'GET', path: '/v1/kv/x?token=secret' });
	await assert.rejects(
		pendingCall,
		new ConsulError(
			`consul: ${httpAddr}/v1/kv/x: 403 Permission denied. This request needs an ACL token with key:read`,
		),
	);
	const missingAgent = openConsul({ httpAddr: `unix://${dir}/away.sock`, tls: {} }, signal);
	await assert.rejects(
		missingAgent.call({ method: 'GET', path: '/v1/x' }),
		/away\.sock.*No Consul agent/,
	);
	assert.throws(() => openConsul({ httpAddr, tokenFile: `${dir}/none`, tls: {} }, signal), {
		code: 'CONFIG',
	});
});
test('the hint about a missing port is given only for an address without one', () => {
	const hintOf = (httpAddr: string) => portHint({ httpAddr, tls: {} });
	assert.match(hintOf('http://[::1]'), /port 80 was used.*:8500/);
	assert.deepEqual(['http://[::1]:8500', 'unix:///a.sock'].map(hintOf), ['', '']);
});
test('a status that the caller accepts is not an error', async (t) => {
	const { httpAddr } = await serve(t, 404, '');
	const consul = openConsul({ httpAddr, tls: {} }, signal);
	const { status } = await consul.call({
		method: 'GET',
		path: '/v1/kv/x',
		acceptedStatuses: [404],
	});
	assert.equal(status, 404);
});

/**
 * Tests the TCP probe of a Consul agent. Other servers that may respond at a dead host's address
 * must not count as proof that the host is alive.
 */

import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer, type Socket } from 'node:net';
import { type TestContext, test } from 'node:test';
import { probe } from '#core/io/consul/probe.ts';

const neverAborted = new AbortController().signal;

/** Starts a server that handles each connection with `onConnection`, and returns its address. */
async function serve(t: TestContext, onConnection: (socket: Socket) => void): Promise<string> {
	const server = createServer({ allowHalfOpen: true }, (socket) => {
		socket.on('error', () => {});
		t.after(() => socket.destroy());
		onConnection(socket);
	});
	t.after(() => server.close());
	await once(server.listen(0, '127.0.0.1'), 'listening');
	const address = server.address();
	assert.ok(address !== null && typeof address === 'object');
	return `127.0.0.1:${address.port}`;
}

/**
 * Behaves like memberlist: waits for the first byte, and closes if the client closes without
 * sending one.
 */
const actAsAgent = (socket: Socket) => void socket.on('end', () => socket.end()).resume();

test('an agent that sends nothing and closes after the probe does counts as answered', async (t) => {
	assert.equal(await probe(await serve(t, actAsAgent), neverAborted), 'answered');
});

const otherServers: readonly { name: string; onConnection: (socket: Socket) => void }[] = [
	{
		name: 'closes first, like a proxy without a backend,',
		onConnection: (socket) => void socket.resume().end(),
	},
	{
		name: 'sends data first, like another service,',
		onConnection: (socket) => void socket.resume().write('220'),
	},
	{
		name: 'sends data and closes, like an HTTP proxy,',
		onConnection: (socket) => void socket.resume().end('HTTP'),
	},
	{
		name: 'sends data after the half-close',
		onConnection: (socket) => void socket.on('end', () => socket.end('400')).resume(),
	},
	{
		name: 'resets after the half-close',
		onConnection: (socket) => void socket.on('end', () => socket.resetAndDestroy()).resume(),
	},
	{ name: 'resets immediately', onConnection: (socket) => void socket.resetAndDestroy() },
];
for (const { name, onConnection } of otherServers) {
	test(`a server that ${name} proves nothing`, async (t) => {
		assert.equal(await probe(await serve(t, onConnection), neverAborted), 'silent');
	});
}

test('a connection that is accepted and never served is told apart from no answer', async (t) => {
	const address = await serve(t, (socket) => void socket.resume());
	assert.equal(await probe(address, neverAborted), 'accepted');
});

test('a refused connection is reported as refused, which shows that the kernel is alive', async () => {
	const server = createServer().listen(0, '127.0.0.1');
	await once(server, 'listening');
	const address = server.address();
	assert.ok(address !== null && typeof address === 'object');
	server.close();
	await once(server, 'close');
	assert.equal(await probe(`127.0.0.1:${address.port}`, neverAborted), 'refused');
});
test('a probe of an invalid address does not count', async () => {
	assert.equal(await probe('127.0.0.1:99999', neverAborted), 'unsent');
});
test('a probe returns immediately if the run is or becomes aborted', async (t) => {
	// A probe that waited would be answered by this server.
	const agentAddress = await serve(t, actAsAgent);
	assert.equal(await probe(agentAddress, AbortSignal.abort()), 'silent');
	const abortController = new AbortController();
	const pendingProbe = probe(agentAddress, abortController.signal);
	abortController.abort();
	assert.equal(await pendingProbe, 'silent');
});

/** What answers at a dead host's address is no proof that the host lives. */

import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer, type Socket } from 'node:net';
import { type TestContext, test } from 'node:test';
import { probe } from '../../../handlers/lib/io/probe.ts';

const never = new AbortController().signal;

/** The door of a server that does this with whoever connects. */
async function serve(t: TestContext, meet: (socket: Socket) => void): Promise<string> {
	const server = createServer({ allowHalfOpen: true }, (socket) => {
		socket.on('error', () => {});
		t.after(() => socket.destroy());
		meet(socket);
	});
	t.after(() => server.close());
	await once(server.listen(0, '127.0.0.1'), 'listening');
	const address = server.address();
	assert.ok(address !== null && typeof address === 'object');
	return `127.0.0.1:${address.port}`;
}

/** As memberlist: waits for a first byte, and ends where there is none. */
const wait = (socket: Socket) => void socket.on('end', () => socket.end()).resume();

test('an agent that ends its side after ours, and says nothing, answers', async (t) => {
	assert.equal(await probe(await serve(t, wait), never), 'answered');
});

const others: readonly { name: string; meet: (socket: Socket) => void }[] = [
	{
		name: 'ends first, as a proxy without a backend',
		meet: (socket) => void socket.resume().end(),
	},
	{ name: 'speaks first, as another service', meet: (socket) => void socket.resume().write('220') },
	{ name: 'speaks and ends, as an HTTP proxy', meet: (socket) => void socket.resume().end('HTTP') },
	{
		name: 'speaks once we have ended',
		meet: (socket) => void socket.on('end', () => socket.end('400')).resume(),
	},
	{
		name: 'resets once we have ended',
		meet: (socket) => void socket.on('end', () => socket.resetAndDestroy()).resume(),
	},
	{ name: 'resets at once', meet: (socket) => void socket.resetAndDestroy() },
	{ name: 'takes it and hangs', meet: (socket) => void socket.resume() },
];
for (const { name, meet } of others) {
	test(`a server that ${name} proves nothing`, async (t) => {
		assert.equal(await probe(await serve(t, meet), never), 'silent');
	});
}

test('a door that refuses belongs to a living kernel', async () => {
	const server = createServer().listen(0, '127.0.0.1');
	await once(server, 'listening');
	const address = server.address();
	assert.ok(address !== null && typeof address === 'object');
	server.close();
	await once(server, 'close');
	assert.equal(await probe(`127.0.0.1:${address.port}`, never), 'refused');
});
test('no knock counts at a door that cannot be', async () => {
	assert.equal(await probe('127.0.0.1:99999', never), 'none');
});
test('a run that ends, or has ended, waits for nobody', async (t) => {
	// Whoever waited would get an answer.
	const door = await serve(t, wait);
	assert.equal(await probe(door, AbortSignal.abort()), 'silent');
	const ending = new AbortController();
	const knocked = probe(door, ending.signal);
	ending.abort();
	assert.equal(await knocked, 'silent');
});

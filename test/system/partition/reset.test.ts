/**
 * Tests what happens to a request that was written to a broken link and then aborted. With a TCP
 * reset it is discarded. Without one it is delivered when the link is back, long after the sender
 * has exited. One notification for each outage (I2) depends on the reset.
 */

import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createServer, type Socket } from 'node:net';
import { after, before, test } from 'node:test';
import { execa } from 'execa';
import { fromRoot } from '#cli/repository.ts';
import { eventually } from '#test/support/eventually.ts';
import { makeNets, type Nets } from './nets.ts';

const server = createServer();
let nets: Nets;
let endpoint: { readonly host: string; readonly port: number };
before(async () => {
	nets = await makeNets(['management'], ['sender']);
	server.listen(0, nets.bridgeAddress);
	await once(server, 'listening');
	const address = server.address();
	assert.ok(typeof address === 'object' && address !== null);
	endpoint = { host: nets.bridgeAddress, port: address.port };
});
after(() => server.close());

/**
 * Returns a script that connects with our Masakari client and prints a line. On input it POSTs,
 * aborts, and exits at once.
 */
const masakariClientScript = () => {
	const clientModule = fromRoot('handlers/lib/io/openstack/masakari-client.ts');
	const url = `http://${endpoint.host}:${endpoint.port}/v1`;
	return `
		import { openMasakari } from '${clientModule}';
		const stop = new AbortController();
		const address = { auth: 'none', endpoint: '${url}', tls: {} };
		const connection = await openMasakari(address, { signal: stop.signal }).connect();
		console.log('connected');
		process.stdin.once('data', async () => {
			const posted = connection.post({ notification: { hostname: 'n1' } });
			setTimeout(() => stop.abort(), 200);
			const { kind } = await posted;
			process.exit(kind === 'ambiguous' ? 0 : 1);
		});`;
};

/** Returns the same script with a plain socket, which is closed without a reset. */
const plainSocketScript = () => `
	import { connect } from 'node:net';
	const socket = connect(${endpoint.port}, '${endpoint.host}', () => console.log('connected'));
	process.stdin.once('data', () => {
		socket.write('POST /v1/notifications HTTP/1.1\\r\\n\\r\\n');
		setTimeout(() => {
			socket.destroy();
			process.exit(0);
		}, 200);
	});`;

/**
 * Waits until the request has left the kernel's neighbour queue, where a reset cannot remove it. A
 * host loses its ARP entries with its link, and the data stays queued for the 3 s of address
 * resolution: until that fails, or TCP has retransmitted five times.
 */
async function untilQueueDropped(): Promise<void> {
	const [enter = '', ...rest] = nets.enter(1);
	const runInSender = async (...command: readonly string[]) =>
		(await execa(enter, [...rest, ...command])).stdout;
	const isDropped = async () =>
		/^$| FAILED\s*$/.test(await runInSender('ip', 'neigh', 'show', 'to', endpoint.host)) ||
		/timer:\(on,[^,]*,[5-9]\)/.test(await runInSender('ss', '-tnoH'));
	await eventually(isDropped, { timeoutMs: 60_000, what: 'the kernel to drop the queued request' });
}

/**
 * Runs a client whose link is cut before it writes, and restored after it has exited. Returns the
 * server's socket, and the data that it receives.
 */
async function sendOnBrokenLink(script: string): Promise<{ socket: Socket; read: Buffer[] }> {
	const [enter = '', ...rest] = nets.enter(1);
	const node = [process.execPath, '--import', 'tsx', '--input-type=module', '-e', script];
	const child = spawn(enter, [...rest, ...node], { stdio: ['pipe', 'pipe', 'inherit'] });
	const exited = once(child, 'exit');
	const [[socket]] = await Promise.all([once(server, 'connection'), once(child.stdout, 'data')]);
	assert.ok(socket);
	const read: Buffer[] = [];
	socket.on('data', (chunk: Buffer) => read.push(chunk));
	await nets.cut('sender');
	child.stdin.end('go');
	assert.deepEqual(await exited, [0, null]);
	await untilQueueDropped();
	assert.deepEqual(read, [], 'nothing arrives on a broken link');
	await nets.reconnect('sender');
	return { socket, read };
}

test('a POST that was aborted on a broken link is not delivered when the link is back (I2)', async () => {
	const { socket, read } = await sendOnBrokenLink(masakariClientScript());
	const failed = once(socket, 'error');
	// The sender's kernel has dropped the connection, so it answers with a reset, and has nothing
	// left to deliver.
	socket.write('is anybody there?');
	const [error] = await failed;
	assert.equal(error.code, 'ECONNRESET');
	assert.deepEqual(read, []);
});

test('without a reset, the kernel delivers the POST after the sender has exited', async () => {
	const { socket, read } = await sendOnBrokenLink(plainSocketScript());
	if (read.length === 0) await once(socket, 'data');
	assert.match(String(Buffer.concat(read)), /^POST /);
	socket.destroy();
});

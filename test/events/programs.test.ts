/**
 * Tests the two bundled event programs, `mail` and `webhook`, and the event of a controller that
 * cannot reach the hub.
 */

import assert from 'node:assert/strict';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer as createHttpServer } from 'node:http';
import { type AddressInfo, createServer, type Server } from 'node:net';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { createInterface } from 'node:readline';
import { after, test } from 'node:test';
import { queueOnDisk } from '../../handlers/lib/act/send-events.ts';
import { runBundle } from '../fixtures/bundle.ts';

const dir = mkdtempSync(join(tmpdir(), 'hostmonitor-events-'));
after(() => rmSync(dir, { recursive: true }));

function configure(...run: readonly string[]): string[] {
	const file = join(dir, 'hostmonitor.yaml');
	const networks = { storage: { http_addr: `unix://${dir}/no.sock` } };
	writeFileSync(
		file,
		JSON.stringify({ networks, masakari: { cloud: 'none' }, cache_dir: dir, events: { run } }),
	);
	return ['--config', file];
}

async function sendTestEvent(
	server: Server,
	scheme: string,
	program: string,
	...args: readonly string[]
) {
	await once(server.listen(0, '127.0.0.1'), 'listening');
	const curlOptionsFile = join(dir, 'events.curl');
	writeFileSync(
		curlOptionsFile,
		`url = "${scheme}://127.0.0.1:${(server.address() as AddressInfo).port}"\n`,
	);
	const config = configure(
		resolve(import.meta.dirname, '../../consul.d/events', program),
		curlOptionsFile,
		...args,
	);
	return await runBundle('scripts/hostmonitor', ['events', '--test', ...config]).finally(() =>
		server.close(),
	);
}

test('a mail reaches all its recipients', async () => {
	const lines: string[] = [];
	const server = createServer((socket) => {
		let isData = false;
		socket.write('220 ready\r\n');
		createInterface({ input: socket, crlfDelay: Infinity }).on('line', (line) => {
			lines.push(line);
			if (isData && line !== '.') return;
			isData = line === 'DATA';
			socket.write(isData ? '354 go on\r\n' : '250 ok\r\n');
		});
	});
	const result = await sendTestEvent(
		server,
		'smtp',
		'mail',
		'c1@example.org',
		'ann@example.org',
		'bo@example.org',
	);
	assert.equal(result.exitCode, 0, result.all);
	assert.match(
		lines.join('\n'),
		/RCPT TO:<ann@.*RCPT TO:<bo@.*\nSubject: [^\n]*test.*\n\nThis is a test event/s,
	);
});

test('a webhook that responds with a redirect counts as a failed delivery', async () => {
	const server = createHttpServer((_, response) => response.writeHead(302).end());
	const result = await sendTestEvent(server, 'http', 'webhook');
	assert.equal(result.exitCode, 78, result.all);
	assert.match(result.stderr, /302/);
});

test('a controller that could not read the hub for a minute sends one event about it', async () => {
	const config = configure('tee', '-a', join(dir, 'arrived'));
	const check = async () => assert.equal((await runBundle('checks/events', config)).exitCode, 2);
	await check();
	await queueOnDisk(dir)((queue) => queue.map((event) => ({ ...event, at: event.at - 60_000 })));
	await check();
	await check();
	const { kind, code, level } = JSON.parse(readFileSync(join(dir, 'arrived'), 'utf8'));
	assert.deepEqual([kind, code, level], ['controller-fails', 'hub-unreadable', 'critical']);
});

/**
 * Tests the executables as an agent runs them: in `/`, with a bare environment, and with any input.
 */

import assert from 'node:assert/strict';
import { chmodSync, mkdirSync, mkdtempSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { before, describe, test } from 'node:test';
import { expectOneLogLine, runBundle } from '#test/support/bundle.ts';
import { openSharedCloud, type SharedCloud, unreachableMasakari } from './shared-cloud.ts';

const handlers = {
	'handlers/snapshot-network': ['--network', 'storage'],
	'handlers/aggregate-hosts': [],
};
type Handler = keyof typeof handlers;
const handlerNames = Object.keys(handlers) as Handler[];
const checks = ['checks/pipeline', 'checks/masakari', 'checks/fencing'];

// These tests can run concurrently: they only read, or write what KV already has.
describe('executables', { concurrency: 3 }, () => {
	let shared: SharedCloud;
	let config = '';
	before(async () => {
		shared = await openSharedCloud();
		config = shared.writeConfig();
	});

	const writeFile = (name: string, content: string) => {
		// Concurrent tests use the same names, and one must not truncate the file of another.
		const file = join(mkdtempSync(join(shared.controller.dir, 'files-')), name);
		writeFileSync(file, content);
		return file;
	};
	const runHandler = (handler: Handler, file: string, stdin = 'null') =>
		runBundle(handler, [...handlers[handler], '--config', file], stdin);

	test('handlers accept the output of a real watch, and `null`', async () => {
		const watch = (...args: string[]) => shared.hub.runConsul('watch', ...args);
		const passing = await watch('-type=checks', '-state=passing');
		assert.match(passing, /"serfHealth"/);
		expectOneLogLine(await runHandler('handlers/snapshot-network', config, passing), 0);
		const snapshots = await watch('-type=keyprefix', '-prefix=hostmonitor/networks/');
		assert.match(snapshots, /"hostmonitor\/networks\/storage"/);
		expectOneLogLine(await runHandler('handlers/aggregate-hosts', config, snapshots), 0);
		for (const handler of handlerNames) expectOneLogLine(await runHandler(handler, config), 0);
	});

	test('a handler accepts the input for a network of 10,000 nodes', async () => {
		const check = { Node: 'n'.repeat(60), CheckID: 'serfHealth', Status: 'critical' };
		const rows = Array.from({ length: 10_000 }, () => ({ ...check, Output: 'x'.repeat(400) }));
		expectOneLogLine(
			await runHandler('handlers/snapshot-network', config, JSON.stringify(rows)),
			0,
		);
	});

	for (const handler of handlerNames) {
		test(`${handler} exits with 65 if stdin is not what a Consul watch sends (I8)`, async () => {
			const result = runHandler(handler, config, '[{"Node":');
			assert.match(expectOneLogLine(await result, 65).message, /: stdin: not JSON \(9 bytes\)$/);
			assert.match(
				expectOneLogLine(await runHandler(handler, config, '{}'), 65).message,
				/expected a list$/,
			);
		});

		test(`${handler} exits with 78 and names the file and line of a configuration error`, async () => {
			const { message } = expectOneLogLine(await runHandler(handler, '/none.yaml'), 78);
			assert.match(message, /\/none\.yaml: configuration file not found/);
			const invalidConfig = 'networks:\n  storage: { http_addr: ftp://n }\nconfirm: soon\n';
			const file = writeFile('wrong.yaml', invalidConfig);
			const { message: locations } = expectOneLogLine(await runHandler(handler, file), 78);
			for (const line of [2, 3]) assert.ok(locations.includes(`${file}:${line}:`), locations);
		});

		test(`${handler} exits with 69 and names the agent that does not respond`, async () => {
			const networks = { storage: { http_addr: 'http://127.0.0.1:9' } };
			const file = writeFile(
				'away.yaml',
				JSON.stringify({ networks, masakari: unreachableMasakari }),
			);
			const { message } = expectOneLogLine(await runHandler(handler, file), 69);
			assert.match(message, /127\.0\.0\.1:9\/\S+: connection refused\. No Consul agent/);
		});
	}

	test('snapshot-network exits with 64 if the network is missing or unknown', async () => {
		const run = (...args: string[]) =>
			runBundle('handlers/snapshot-network', ['--config', config, ...args]);
		assert.match(expectOneLogLine(await run(), 64).message, /--network NAME is missing/);
		const unknown = expectOneLogLine(await run('--network', 'internet'), 64).message;
		assert.match(unknown, /the configuration has management, tenant, storage$/);
	});

	test('a bundle recognises characters beyond ASCII as its source does', async () => {
		const text = 'hosts: { exclude: [“n1”] }\n';
		const args = ['validate', '--config', writeFile('hostmonitor.yaml', text)];
		const { stdout, stderr } = await runBundle('scripts/hostmonitor', args, '');
		assert.match(`${stdout}${stderr}`, /typographic quote/);
	});

	test("V8's code cache is reused, and rebuilt if it belongs to other code, or is damaged", async () => {
		const CACHE_DIRECTORY = join(shared.controller.dir, 'compiled');
		mkdirSync(CACHE_DIRECTORY);
		const file = join(CACHE_DIRECTORY, 'pipeline.code.js.cache');
		const run = async () => {
			const args = ['--config', '/none.yaml'];
			const { exitCode } = await runBundle('checks/pipeline', args, '', { CACHE_DIRECTORY });
			assert.equal(exitCode, 3);
			return statSync(file).ino;
		};
		const firstInode = await run();
		assert.equal(await run(), firstInode);
		const damages = [
			(content: Buffer) => content.fill('0', 0, 64),
			(content: Buffer) => content.fill(0, 8192, 12_288),
			(content: Buffer) => content.subarray(0, -4096),
			() => '',
		];
		for (const damage of damages) {
			const { ino } = statSync(file);
			writeFileSync(file, damage(readFileSync(file)));
			assert.notEqual(await run(), ino);
		}
	});

	test("a command keeps that cache in its user's own directory, and never runs one that others can write", async () => {
		const HOME = join(shared.controller.dir, 'home');
		mkdirSync(HOME, 0o700);
		const file = join(HOME, '.cache/hostmonitor/hostmonitor.code.js.cache');
		const run = async () => {
			const env = { HOME, XDG_CACHE_HOME: '', CACHE_DIRECTORY: '' };
			assert.equal((await runBundle('scripts/hostmonitor', ['--help'], '', env)).exitCode, 0);
			return statSync(file).ino;
		};
		const firstInode = await run();
		assert.equal(await run(), firstInode);
		chmodSync(file, 0o666);
		assert.notEqual(await run(), firstInode);
	});

	for (const check of checks) {
		test(`${check} is critical, not a warning, if it cannot run`, async () => {
			const { exitCode, stdout, stderr } = await runBundle(check, ['--config', '/none.yaml'], '');
			assert.deepEqual([exitCode, stderr], [3, '']);
			assert.match(
				stdout,
				/^.{1,79}\n.* \[check-failed\]\n\/none\.yaml: configuration file not found/,
			);
		});
	}
});

/** Executables as an agent runs them: in `/`, with a bare environment, whatever they are given. */

import assert from 'node:assert/strict';
import { mkdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { before, describe, test } from 'node:test';
import { lineOf, runBundle } from '../fixtures/bundle.ts';
import { noMasakari, openSharedCloud, type SharedCloud } from './shared-cloud.ts';

const handlers = {
	'handlers/snapshot-network': ['--network', 'storage'],
	'handlers/aggregate-hosts': [],
};
type Handler = keyof typeof handlers;
const names = Object.keys(handlers) as Handler[];
const checks = ['checks/pipeline', 'checks/masakari', 'checks/fencing'];

// Side by side: they only read, or write what is there already.
describe('executables', { concurrency: 3 }, () => {
	let shared: SharedCloud;
	let config = '';
	before(async () => {
		shared = await openSharedCloud();
		config = shared.configure();
	});

	const fileWith = (name: string, content: string) => {
		const file = join(shared.controller.dir, name);
		writeFileSync(file, content);
		return file;
	};
	const handle = (handler: Handler, file: string, stdin = 'null') =>
		runBundle(handler, [...handlers[handler], '--config', file], stdin);

	test('handlers take what a real watch passes on, and `null`', async () => {
		const watch = (...args: string[]) => shared.hub.consul('watch', ...args);
		const passing = await watch('-type=checks', '-state=passing');
		assert.match(passing, /"serfHealth"/);
		lineOf(await handle('handlers/snapshot-network', config, passing), 0);
		const snapshots = await watch('-type=keyprefix', '-prefix=hostmonitor/networks/');
		assert.match(snapshots, /"hostmonitor\/networks\/storage"/);
		lineOf(await handle('handlers/aggregate-hosts', config, snapshots), 0);
		for (const handler of names) lineOf(await handle(handler, config), 0);
	});

	test('a handler takes the answer of a network of 10,000 nodes', async () => {
		const check = { Node: 'n'.repeat(60), CheckID: 'serfHealth', Status: 'critical' };
		const rows = Array.from({ length: 10_000 }, () => ({ ...check, Output: 'x'.repeat(400) }));
		lineOf(await handle('handlers/snapshot-network', config, JSON.stringify(rows)), 0);
	});

	for (const handler of names) {
		test(`${handler} ends with 65 where stdin is no answer of Consul's (I8)`, async () => {
			const ended = handle(handler, config, '[{"Node":');
			assert.match(lineOf(await ended, 65).message, /: stdin: not JSON \(9 bytes\)$/);
			assert.match(lineOf(await handle(handler, config, '{}'), 65).message, /expected a list$/);
		});

		test(`${handler} ends with 78 and names the place of what is wrong in its configuration`, async () => {
			const { message } = lineOf(await handle(handler, '/none.yaml'), 78);
			assert.match(message, /\/none\.yaml: there is no configuration/);
			const wrong = 'networks:\n  storage: { http_addr: ftp://n }\nconfirm: soon\n';
			const file = fileWith('wrong.yaml', wrong);
			const { message: places } = lineOf(await handle(handler, file), 78);
			for (const line of [2, 3]) assert.ok(places.includes(`${file}:${line}:`), places);
		});

		test(`${handler} ends with 69 and names the agent that does not answer`, async () => {
			const networks = { storage: { http_addr: 'http://127.0.0.1:9' } };
			const file = fileWith('away.yaml', JSON.stringify({ networks, masakari: noMasakari }));
			const { message } = lineOf(await handle(handler, file), 69);
			assert.match(message, /127\.0\.0\.1:9\/\S+: connection refused: no agent runs there/);
		});
	}

	test('snapshot-network ends with 64 without a network that it knows', async () => {
		const run = (...args: string[]) =>
			runBundle('handlers/snapshot-network', ['--config', config, ...args]);
		assert.match(lineOf(await run(), 64).message, /--network NAME is missing/);
		const unknown = lineOf(await run('--network', 'internet'), 64).message;
		assert.match(unknown, /the configuration has management, tenant, storage$/);
	});

	test('what V8 has compiled is kept, and compiled anew if it belongs to other code', async () => {
		const CACHE_DIRECTORY = join(shared.controller.dir, 'compiled');
		mkdirSync(CACHE_DIRECTORY);
		const file = join(CACHE_DIRECTORY, 'pipeline.code.js.cache');
		const run = async () => {
			const args = ['--config', '/none.yaml'];
			const { exitCode } = await runBundle('checks/pipeline', args, '', { CACHE_DIRECTORY });
			assert.equal(exitCode, 3);
			return statSync(file).ino;
		};
		const kept = await run();
		assert.equal(await run(), kept);
		writeFileSync(file, readFileSync(file).fill('0', 0, 64));
		assert.notEqual(await run(), kept);
	});

	for (const check of checks) {
		test(`${check} is critical, not a warning, if it cannot tell`, async () => {
			const { exitCode, stdout, stderr } = await runBundle(check, ['--config', '/none.yaml'], '');
			assert.deepEqual([exitCode, stderr], [3, '']);
			assert.match(stdout, /^.* \[check-failed\]\n\/none\.yaml: there is no configuration/);
		});
	}
});

/** Runs the built check against a scripted Consul agent. Its hosts are loopback addresses of this namespace. */

import assert from 'node:assert/strict';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { execa } from 'execa';
import { passingTexts } from '#checks/report/check-output.ts';
import { fromRoot } from '#cli/repository.ts';
import { emptySnapshot } from '#core/model/snapshot.ts';
import { hostNames, networks } from '#test/support/memory/world.ts';
import { childrenCpuSeconds } from '#test/support/processes.ts';
import { slow } from '#test/support/suites/slow.ts';

const dir = mkdtempSync(join(tmpdir(), 'hostmonitor-links-'));
const socket = join(dir, 'agent.sock');
const hosts = hostNames(1000, 'compute-');
const writes: string[] = [];

const entries = networks.map((network, n) => {
	const addresses = hosts.map((host, i) => [host, `127.${n + 1}.${i >> 7}.${1 + (i % 128)}`]);
	const snapshot = JSON.stringify({ ...emptySnapshot, up: Object.fromEntries(addresses) });
	const Value = Buffer.from(snapshot).toString('base64');
	return { Key: `hostmonitor/networks/${network}`, Value, ModifyIndex: 1, Flags: 0 };
});

/** The last output that the agent has of the check. While it is the same, one process goes on. */
let Output = '';

const readOfAllKv = '/v1/txn?consistent';

function answerTo(url: string): unknown {
	if (url === readOfAllKv) return { Results: entries.map((KV) => ({ KV })) };
	if (url.startsWith('/v1/kv/')) return url.includes('?keys') ? [] : entries;
	if (url === '/v1/agent/checks') return { 'hostmonitor-links': { Output } };
	return { Config: { NodeName: 'c1', Version: '1.14.11' } };
}

const agent = createServer(({ method, url = '' }, response) => {
	if (method !== 'GET' && url !== readOfAllKv) writes.push(url);
	// Nothing changes, so a blocking query gets no answer.
	if (url.includes('index=')) return;
	response.setHeader('content-type', 'application/json').end(JSON.stringify(answerTo(url)));
});

/** Runs the check with its own cache. */
function runCheck(settings: object, env: Record<string, string> = {}, hub = socket) {
	const cache_dir = mkdtempSync(join(dir, 'cache-'));
	const file = join(cache_dir, 'hostmonitor.yaml');
	// The check asks only the hub's agent.
	const agents = networks.map((name, n) => [name, { http_addr: `unix://${hub}${n || ''}` }]);
	const masakari = { endpoint: 'http://127.0.0.1:15868/v1', auth: 'none' };
	const config = { networks: Object.fromEntries(agents), masakari, cache_dir, ...settings };
	writeFileSync(file, JSON.stringify(config));
	const options = { env: { CACHE_DIRECTORY: dir, ...env }, reject: false };
	return execa(process.execPath, [fromRoot('dist/checks/links.js'), '--config', file], options);
}

before(() => once(agent.listen(socket), 'listening'));
after(() => {
	agent.close();
	rmSync(dir, { recursive: true, force: true });
});

describe('the check passes', { concurrency: true }, () => {
	test('and measures nothing if it is turned off', async () => {
		const { exitCode, stdout } = await runCheck({ measure_links: false });
		assert.deepEqual([exitCode, stdout], [0, passingTexts.linksOff]);
	});

	test('without fping', async () => {
		const { exitCode, stdout } = await runCheck({}, { PATH: dir });
		assert.equal(exitCode, 0);
		assert.match(stdout, /fping is not installed/);
	});

	test('with 1,000 hosts at rest, and writes nothing', async () => {
		const { exitCode, stdout } = await runCheck({});
		assert.deepEqual([exitCode, stdout, writes], [0, '3000 links measured', []]);
	});

	test('without its Consul agent', async () => {
		assert.equal((await runCheck({}, {}, join(dir, 'none.sock'))).exitCode, 0);
	});
});

test('one process goes on for minutes while its output is the same', slow, async (t) => {
	Output = '3000 links measured\n';
	const [cpuBefore, startedAt] = [childrenCpuSeconds(process.pid), Date.now()];
	const { exitCode } = await runCheck({});
	const cpuSeconds = childrenCpuSeconds(process.pid) - cpuBefore;
	const seconds = (Date.now() - startedAt) / 1000;
	// Consul starts the next process 15 s later.
	const percent = (100 * cpuSeconds) / (seconds + 15);
	t.diagnostic(
		`${cpuSeconds.toFixed(2)} s of CPU in ${seconds} s: ${percent.toFixed(2)} % of a core`,
	);
	assert.deepEqual([exitCode, seconds > 240, writes], [0, true, []]);
});

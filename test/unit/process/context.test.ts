/** Tests `openContext` against a mock Consul agent. */

import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { type TestContext, test } from 'node:test';
import { ConfigError, ConsulError } from '#core/base/errors.ts';
import { checkLimits } from '#core/model/time-limits.ts';
import { openContext } from '#core/process/open-context.ts';
import { inDirectory, minimalConfig } from '#test/fixtures/samples/config.ts';
import { serveJson } from '#test/support/servers/json-server.ts';
import { extendTimeouts } from '#test/support/timeouts.ts';

const limits = checkLimits.pipeline;

/**
 * Opens a real context whose hub agent has the node name `C1-mgmt`. Also returns the requests to
 * that agent.
 */
async function openTestContext(t: TestContext, { auth = 'none' } = {}) {
	extendTimeouts(t);
	const { endpoint, requests } = await serveJson(t, ({ pathname }) =>
		pathname === '/v1/agent/self'
			? { json: { Config: { NodeName: 'C1-mgmt', Version: '1.21.5' } } }
			: { json: [] },
	);
	const hub = `"${new URL(endpoint).origin}", node_names: "*-mgmt"`;
	const file = inDirectory('context.yaml');
	const text = minimalConfig
		.replace('"http://127.0.0.1:8500"', hub)
		.replace('cloud: monitor', `endpoint: "${endpoint}", auth: ${auth}`);
	writeFileSync(file, text);
	const aborter = new AbortController();
	const run = { argv: ['--config', file], env: {}, signal: aborter.signal, log: () => {} };
	return { context: await openContext(run, limits), requests, aborter };
}

test('a controller is named after its host, and its time limits count from the start', async (t) => {
	const { context } = await openTestContext(t);
	assert.equal(context.self, 'c1');
	const { requestStartDeadline, fenceEndDeadline, clock } = context;
	assert.ok(Math.abs(fenceEndDeadline - requestStartDeadline - 13) < 0.01);
	assert.ok(requestStartDeadline <= clock.uptime() + limits.requestStartSeconds);
});
test('an aborted run can still write its results to KV', async (t) => {
	const { context, requests, aborter } = await openTestContext(t);
	aborter.abort();
	await assert.rejects(context.kv.read('lock'), ConsulError);
	assert.equal(await context.uninterruptibleKv.read('lock'), null);
	assert.equal(requests.at(-1)?.url.pathname, '/v1/kv/hostmonitor/lock');
});
test('no request is sent if the configuration is invalid (I8)', async (t) => {
	await assert.rejects(openTestContext(t, { auth: 'basic' }), ConfigError);
});

import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { type TestContext, test } from 'node:test';
import { openContext } from '../../handlers/lib/context.ts';
import { ConfigError, ConsulError } from '../../handlers/lib/errors.ts';
import { inDirectory, minimal } from '../fixtures/samples/config.ts';
import { serveJson } from '../fixtures/servers/json-server.ts';

const limits = { lastPostSeconds: 9, fenceSeconds: 22, masakariMs: 4000 };

/** An executable's context, whose hub's agent calls itself `C1-mgmt`, and what that was asked. */
async function open(t: TestContext, { auth = 'none' } = {}) {
	const { endpoint, asked } = await serveJson(t, ({ pathname }) =>
		pathname === '/v1/agent/self'
			? { json: { Config: { NodeName: 'C1-mgmt', Version: '1.21.5' } } }
			: { json: [] },
	);
	const hub = `"${new URL(endpoint).origin}", node_names: "*-mgmt"`;
	const file = inDirectory('context.yaml');
	const text = minimal
		.replace('"http://127.0.0.1:8500"', hub)
		.replace('cloud: monitor', `endpoint: "${endpoint}", auth: ${auth}`);
	writeFileSync(file, text);
	const ending = new AbortController();
	const run = { argv: ['--config', file], env: {}, signal: ending.signal, log: () => {} };
	return { context: await openContext(run, limits), asked, ending };
}

test("a controller is called by its host's name, and its limits count from the start", async (t) => {
	const { context } = await open(t);
	assert.equal(context.self, 'c1');
	const { postUntil, fenceUntil, clock } = context;
	assert.ok(Math.abs(fenceUntil - postUntil - 13) < 0.01);
	assert.ok(postUntil <= clock.uptime() + limits.lastPostSeconds);
});
test('a run that is being ended can still write what it has learnt', async (t) => {
	const { context, asked, ending } = await open(t);
	ending.abort();
	await assert.rejects(context.kv.read('lock'), ConsulError);
	assert.equal(await context.finalKv.read('lock'), null);
	assert.equal(asked.at(-1)?.url.pathname, '/v1/kv/hostmonitor/lock');
});
test('nobody is asked if the configuration cannot be used (I8)', async (t) => {
	await assert.rejects(open(t, { auth: 'basic' }), ConfigError);
});

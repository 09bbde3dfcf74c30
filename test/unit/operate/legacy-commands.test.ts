/**
 * Compat 0.1.0: tests that the commands and settings of that release still work, or do the closest
 * safe thing, and that the output gives their current names.
 */

import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { loadConfig } from '#core/io/config/load-config.ts';
import { loadCloud } from '#core/io/openstack/credentials.ts';
import { assertIncludes } from '#test/support/assert-includes.ts';
import { runOperatorCommand } from '#test/support/memory/operator.ts';
import { createSandbox, runOneCycle, storedIn } from '#test/support/memory/sandbox.ts';
import { healthyHosts } from '#test/support/memory/world.ts';

const dir = mkdtempSync(join(tmpdir(), 'hostmonitor-earlier-'));
after(() => rmSync(dir, { recursive: true, force: true }));

function writeTempFile(name: string, content: object): string {
	writeFileSync(join(dir, name), JSON.stringify(content), { mode: 0o600 });
	return join(dir, name);
}

const writeConfigWith = (keys: object = {}) =>
	writeTempFile('hostmonitor.yaml', {
		networks: { tenant: { http_addr: 'unix:///t.sock' }, storage: { http_addr: 'unix:///s.sock' } },
		masakari: { endpoint: 'http://127.0.0.1:15868/v1', auth: 'none' },
		...keys,
	});

const rack = { ...healthyHosts, n1: 'down/down/down', n2: 'down/down/down', n3: 'left/left/down' };

for (const [hostArguments, recovered] of [
	['n1', ['n1']],
	['--all', ['n1', 'n2']],
	['n2 n3 w1', ['n2']],
] as const) {
	test(`approve ${hostArguments} releases hosts held by the storm gate, but none that left or is up (I4)`, async () => {
		const sandbox = createSandbox({ ...rack, w1: 'up/up/up' });
		await runOneCycle(sandbox);
		const output = await runOperatorCommand(
			sandbox,
			'approve',
			...hostArguments.split(' '),
			'--reason',
			'burnt',
		);
		assert.deepEqual(Object.keys(storedIn(sandbox).recover), recovered);
		assert.match(output, /now called: hostmonitor recover/);
	});
}

test('approve --all requires --yes for a rack that has only lost its storage switch (I6)', async () => {
	const sandbox = createSandbox({ ...healthyHosts, n1: 'up/up/down', n2: 'up/up/down' });
	await runOneCycle(sandbox);
	await assert.rejects(
		runOperatorCommand(sandbox, 'approve', '--all', '--reason', 'x'),
		/add --yes/,
	);
	await assert.rejects(
		runOperatorCommand(sandbox, 'approve', '--all', '--reason', 'not', 'n1'),
		/in quotes/,
	);
	assert.deepEqual(Object.keys(storedIn(sandbox).recover), []);
});

test('simulate explains a host, and without a host prints the verdict of the matrix', async () => {
	const sandbox = createSandbox(healthyHosts);
	const explained = await runOperatorCommand(sandbox, 'explain', 'n1', '--if', 'storage=down');
	const lines = (await runOperatorCommand(sandbox, 'simulate', 'storage=down', 'n1')).split('\n');
	assert.match(lines.pop() ?? '', /now called: hostmonitor explain/);
	assert.equal(lines.join('\n'), explained);
	assert.match(
		await runOperatorCommand(sandbox, 'simulate', 'storage=down', '--config', writeConfigWith()),
		/^vector {3}tenant up, storage down\nverdict {2}recovery\n/,
	);
});

test('the storm limits of 0.1.0 never raise a current limit, and validate names each of them (I6)', async () => {
	const defaults = await loadConfig(writeConfigWith());
	const storm = { max_hosts: 10, max_fraction: 0.25, calm: '60s' };
	const file = writeConfigWith({ storm, fencing: { unproven: 'unknown' } });
	assert.equal((await loadConfig(file)).digest, defaults.digest);
	const output = await runOperatorCommand(
		createSandbox(healthyHosts),
		'validate',
		'--config',
		file,
	);
	for (const key of [...Object.keys(storm), 'unproven'])
		assert.ok(output.includes(`.${key}: `), key);
	const strict = await loadConfig(writeConfigWith({ storm: { max_hosts: 1 } }));
	assertIncludes(strict.settings.storm, { atOnce: 1, perHour: 1 });
	await assert.rejects(
		loadConfig(writeConfigWith({ storm: { max: 1 } })),
		/one of: at_once, per_hour, recover_after$/,
	);
});

test('tenant is read as project, and a list of one region as that region', () => {
	const auth = { auth_url: 'http://keystone/v3', user_id: 'u', password: 'p', domain_id: 'd' };
	const cloudOf = (keys: object) =>
		loadCloud('c', {
			HOME: dir,
			OS_CLIENT_CONFIG_FILE: writeTempFile('clouds.yaml', { clouds: { c: { auth, ...keys } } }),
		});
	const legacy = cloudOf({ tenant_name: 'service', regions: ['two'] });
	assert.deepEqual(legacy.cloud, cloudOf({ project_name: 'service', region_name: 'two' }).cloud);
	assert.match(legacy.deprecationNotes.join(), /tenant_name is now called project_name$/);

	const env = { OS_AUTH_URL: auth.auth_url, OS_USER_ID: 'u', OS_PASSWORD: 'p' };
	const { cloud, deprecationNotes } = loadCloud(undefined, {
		...env,
		OS_TENANT_ID: 'a1',
	});
	assert.deepEqual(cloud, loadCloud(undefined, { ...env, OS_PROJECT_ID: 'a1' }).cloud);
	assert.deepEqual(deprecationNotes, ['OS_TENANT_ID is now called OS_PROJECT_ID']);
});

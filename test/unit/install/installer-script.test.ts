/**
 * Tests the text of the installer script, and the keys and tokens that are derived from the secret.
 */

import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { type Installation, installerText } from '#cli/install/installer-script.ts';
import { loadOrCreateSecrets, secretsFrom } from '#cli/install/secrets.ts';
import { ConfigError } from '#core/base/errors.ts';

const installation: Installation = {
	host: 'n1',
	files: [
		{ path: '/etc/consul.d/storage/agent.pem', content: 'pem\n', network: 'storage' },
		{
			path: '/etc/consul.d/storage/local.json',
			content: '{ "$HOME": "`id`" }',
			network: 'storage',
		},
		{ path: '/etc/hostmonitor/hostmonitor.yaml', content: 'mode: act\n' },
	],
	agents: [],
	controllerCount: 3,
};

test('the installer is a valid shell script that writes each file verbatim', () => {
	const script = installerText(installation);
	execFileSync('sh', ['-n'], { input: script });
	assert.match(script, /^\{ "\$HOME": "`id`" \}\nEND-OF-FILE$/m);
});

test('a certificate causes a reload, agent settings a restart, and hostmonitor.yaml neither', () => {
	const script = installerText(installation);
	assert.match(script, /^put 0644 \S+agent\.pem storage reload </m);
	assert.match(script, /^put 0600 \S+local\.json storage restart </m);
	assert.match(script, /^put 0640 \S+hostmonitor\.yaml </m);
});

test('only the script for a controller contains the management token', () => {
	assert.doesNotMatch(installerText(installation), /CONSUL_HTTP_TOKEN/);
	assert.match(installerText({ ...installation, managementToken: 'm' }), /CONSUL_HTTP_TOKEN=m\n/);
});

test('the same secret gives the same tokens and keys, and another secret gives different ones', () => {
	const [first, same, other] = ['a', 'a', 'b'].map(secretsFrom);
	assert.equal(first?.token('x'), same?.token('x'));
	assert.notEqual(first?.token('x'), first?.token('y'));
	assert.notEqual(first?.token('x'), other?.token('x'));
	assert.match(
		first?.token('x') ?? '',
		/^[\da-f]{8}-[\da-f]{4}-4[\da-f]{3}-8[\da-f]{3}-[\da-f]{12}$/,
	);
	assert.equal(Buffer.from(first?.gossipKey('storage') ?? '', 'base64').length, 32);
});

test('the secret is created once and readable only by its owner, and a damaged one is not replaced', async (t) => {
	const directory = mkdtempSync(join(tmpdir(), 'hostmonitor-keys-'));
	t.after(() => rmSync(directory, { recursive: true, force: true }));
	const token = (await loadOrCreateSecrets(directory)).token('x');
	assert.equal((await loadOrCreateSecrets(directory)).token('x'), token);
	const path = join(directory, 'secret');
	assert.equal(statSync(path).mode & 0o777, 0o600);
	writeFileSync(path, '');
	await assert.rejects(loadOrCreateSecrets(directory), ConfigError);
	assert.equal(readFileSync(path, 'utf8'), '');
});

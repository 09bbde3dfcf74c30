import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { ConfigError } from '../../../handlers/lib/errors.ts';
import { type Installation, installerText } from '../../../scripts/lib/install/installer-script.ts';
import { loadSecrets, secretsFrom } from '../../../scripts/lib/install/secrets.ts';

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
	controllers: 3,
};

test('an installer is a shell script that writes each file as it is', () => {
	const script = installerText(installation);
	execFileSync('sh', ['-n'], { input: script });
	assert.match(script, /^\{ "\$HOME": "`id`" \}\nEND-OF-FILE$/m);
});

test('a certificate has an agent reloaded, its settings have it restarted, and our own file neither', () => {
	const script = installerText(installation);
	assert.match(script, /^put 0644 \S+agent\.pem storage reload </m);
	assert.match(script, /^put 0600 \S+local\.json storage restart </m);
	assert.match(script, /^put 0640 \S+hostmonitor\.yaml </m);
});

test('only a controller is told the management token', () => {
	assert.doesNotMatch(installerText(installation), /CONSUL_HTTP_TOKEN/);
	assert.match(installerText({ ...installation, management: 'm' }), /CONSUL_HTTP_TOKEN=m\n/);
});

test('the same secret gives the same tokens and keys, and another one others', () => {
	const [one, same, other] = ['a', 'a', 'b'].map(secretsFrom);
	assert.equal(one?.token('x'), same?.token('x'));
	assert.notEqual(one?.token('x'), one?.token('y'));
	assert.notEqual(one?.token('x'), other?.token('x'));
	assert.match(
		one?.token('x') ?? '',
		/^[\da-f]{8}-[\da-f]{4}-4[\da-f]{3}-8[\da-f]{3}-[\da-f]{12}$/,
	);
	assert.equal(Buffer.from(one?.gossipKey('storage') ?? '', 'base64').length, 32);
});

test('the secret is made once, for its owner alone; a damaged one is not replaced', async (t) => {
	const directory = mkdtempSync(join(tmpdir(), 'hostmonitor-keys-'));
	t.after(() => rmSync(directory, { recursive: true, force: true }));
	const token = (await loadSecrets(directory)).token('x');
	assert.equal((await loadSecrets(directory)).token('x'), token);
	const path = join(directory, 'secret');
	assert.equal(statSync(path).mode & 0o777, 0o600);
	writeFileSync(path, '');
	await assert.rejects(loadSecrets(directory), ConfigError);
	assert.equal(readFileSync(path, 'utf8'), '');
});

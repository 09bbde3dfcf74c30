/** Tests which application credential `hostmonitor protect` keeps or creates, on the stand-in. */

import assert from 'node:assert/strict';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { dispatch } from '#cli/main.ts';
import { minimalConfig } from '#test/fixtures/samples/config.ts';
import { monitorUser, startStandIn } from '#test/support/stand-in/openstack.ts';

/** The name that 0.5.0 gives its credential, with this secret and the stand-in's catalog. */
const [keysSecret, nameIn050] = ['0'.repeat(64), 'hostmonitor-cc052092'];
const [readLog, act] = ['GET /v2.1/servers/*/os-instance-actions', 'POST /v2.1/servers/*/action'];
const auto = 'start_vms: auto\n';
const evacuating = 'evacuate_vms: auto\nvm_disks: shared\nfencing: { mode: verify }\n';

async function open(t: TestContext, { hasCredentialOf050 = false } = {}) {
	const { keystone, env, close } = await startStandIn({ hosts: ['n1'] });
	const dir = mkdtempSync(join(tmpdir(), 'hostmonitor-protect-'));
	t.after(close);
	t.after(() => rmSync(dir, { recursive: true }));
	writeFileSync(join(dir, 'secret'), keysSecret);
	const user = keystone.user(monitorUser.name);
	if (hasCredentialOf050)
		keystone.credentials.push({ id: 'old', name: nameIn050, secret: '', user });

	/** Returns the output, and the credential that clouds.yaml then has. */
	async function protect(settings: string, ...options: string[]) {
		const config = join(dir, 'hostmonitor.yaml');
		writeFileSync(config, `${minimalConfig}${settings}`);
		const argv = ['protect', '--config', config, '--keys', dir, ...options, 'n1'];
		const call = { argv, env, signal: new AbortController().signal, log: () => {} };
		const { text, error } = await dispatch(call, () => assert.fail('it needs no Consul'));
		if (error) throw error;
		const file = readFileSync(join(dir, 'clouds.yaml'), 'utf8');
		const credential =
			keystone.credentials.find(({ id }) => file.includes(`"${id}"`)) ?? assert.fail(file);
		const callsOnVm = credential.accessRules
			?.map(({ method, path }) => `${method} ${path}`)
			.filter((rule) => rule.includes('/servers/*'));
		return { ...credential, text, callsOnVm };
	}
	return { protect, credentialIds: () => keystone.credentials.map(({ id }) => id) };
}

test('a new credential reads the action log, and acts on VMs only with start_vms: auto', async (t) => {
	const { protect } = await open(t);
	const [manual, starting] = [await protect(''), await protect(auto)];
	assert.deepEqual([manual.callsOnVm, starting.callsOnVm], [[readLog], [readLog, act]]);
	assert.notEqual(starting.secret, manual.secret);
	assert.match((await protect(auto)).text, /^Nothing to do/);
});

test('the credential of 0.5.0 is kept, and the output says how to replace it', async (t) => {
	const { protect, credentialIds } = await open(t, { hasCredentialOf050: true });
	const { text } = await protect('');
	assert.deepEqual(credentialIds(), ['old']);
	assert.match(text, /add --renew/);
	assert.doesNotMatch(text, /\[changed\]/);
});

for (const [what, settings, options, expected] of [
	['--renew', '', ['--renew'], [readLog]],
	['start_vms: auto', auto, [], [readLog, act]],
	['evacuate_vms: auto', evacuating, [], [readLog, act]],
] as const) {
	test(`${what} replaces the credential of 0.5.0 for good, which stays valid`, async (t) => {
		const { protect, credentialIds } = await open(t, { hasCredentialOf050: true });
		await protect('');
		const { id, callsOnVm, text } = await protect(settings, ...options);
		assert.deepEqual([callsOnVm, credentialIds()], [expected, ['old', id]]);
		assert.match(text, /application credential delete old$/m);
		assert.equal((await protect(settings)).id, id);
	});
}

test('after start_vms: auto is removed, the output names the credential that may still act on VMs', async (t) => {
	const { protect } = await open(t);
	const { id } = await protect(auto);
	const { callsOnVm, text } = await protect('');
	assert.deepEqual(callsOnVm, [readLog]);
	assert.match(text, new RegExp(`application credential delete ${id}$`, 'm'));
});

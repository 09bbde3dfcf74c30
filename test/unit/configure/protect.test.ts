/** Tests which application credential `hostmonitor protect` keeps or creates, on the stand-in. */

import assert from 'node:assert/strict';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { isDeepStrictEqual } from 'node:util';
import { openNovaOf } from '#cli/cli/operator-credentials.ts';
import { dispatch } from '#cli/main.ts';
import { loadCloud } from '#core/io/openstack/credentials.ts';
import { minimalConfig } from '#test/fixtures/samples/config.ts';
import { catalogOf } from '#test/support/stand-in/keystone.ts';
import { monitorUser, startStandIn } from '#test/support/stand-in/openstack.ts';

/** The name that 0.5.0 gives its credential, with this secret and the stand-in's catalog. */
const [keysSecret, nameIn050] = ['0'.repeat(64), 'hostmonitor-cc052092'];
/** The same for 0.8.0, with `start_vms: auto` and the dedicated role. */
const dedicatedNameIn080 = 'hostmonitor-d3cf276a';
const [readLog, act] = ['GET /v2.1/servers/*/os-instance-actions', 'POST /v2.1/servers/*/action'];
const readEvents = `${readLog}/*`;
const auto = 'start_vms: auto\n';
const evacuating = 'evacuate_vms: auto\nvm_disks: shared\nfencing: { mode: verify }\n';

async function open(t: TestContext, { hasCredentialOf050 = false, hasDedicatedRole = false } = {}) {
	const { keystone, env, close, novaUrl, forcedResponses } = await startStandIn({ hosts: ['n1'] });
	const dir = mkdtempSync(join(tmpdir(), 'hostmonitor-protect-'));
	t.after(close);
	t.after(() => rmSync(dir, { recursive: true }));
	writeFileSync(join(dir, 'secret'), keysSecret);
	const user = keystone.user(monitorUser.name);
	const addCredential = (id: string, name: string) =>
		keystone.credentials.push({ id, name, secret: '', user });
	if (hasDedicatedRole) user.furtherRoles = ['hostmonitor'];
	if (hasCredentialOf050) addCredential('old', nameIn050);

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
		return { ...credential, text, callsOnVm, file };
	}
	function addCinder(status: number) {
		keystone.catalog = [
			...keystone.catalog,
			...catalogOf({ volumev3: `${new URL(novaUrl).origin}/volume/v3` }),
		];
		forcedResponses.set('/volume/v3/volumes/00000000-0000-4000-8000-000000000000', {
			status,
			json: {},
		});
	}
	return {
		protect,
		addCinder,
		openMonitorsNova: () => {
			const { cloud } = loadCloud('monitor', { OS_CLIENT_CONFIG_FILE: join(dir, 'clouds.yaml') });
			return openNovaOf(cloud, t.signal, 10_000).nova;
		},
		addCredential,
		credentialIds: () => keystone.credentials.map(({ id }) => id),
	};
}

test('a new credential reads the action log, and acts on VMs only with start_vms: auto', async (t) => {
	const { protect } = await open(t);
	const [manual, starting] = [await protect(''), await protect(auto)];
	assert.deepEqual(
		[manual.callsOnVm, starting.callsOnVm],
		[
			[readLog, readEvents],
			[readLog, readEvents, act],
		],
	);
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
	['--renew', '', ['--renew'], [readLog, readEvents]],
	['start_vms: auto', auto, [], [readLog, readEvents, act]],
	['evacuate_vms: auto', evacuating, [], [readLog, readEvents, act]],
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
	assert.deepEqual(callsOnVm, [readLog, readEvents]);
	assert.match(text, new RegExp(`application credential delete ${id}$`, 'm'));
});

test('a new credential has the dedicated role only if it does not act on VMs', async (t) => {
	const { protect } = await open(t, { hasDedicatedRole: true });
	const [manual, starting] = [await protect(''), await protect(auto)];
	assert.deepEqual(
		[manual.roles, starting.roles],
		[[{ name: 'hostmonitor' }], [{ name: 'admin' }]],
	);
	assert.match(starting.text, /has the role admin instead of hostmonitor/);
});

test("0.8.0's credential with the dedicated role gets a warning, and the role admin only with --renew", async (t) => {
	const { protect, addCinder, addCredential } = await open(t, { hasDedicatedRole: true });
	addCinder(404);
	addCredential('old', dedicatedNameIn080);
	const kept = await protect(auto);
	assert.equal(kept.id, 'old');
	assert.match(kept.text, /^WARNING: .* act on no VM .* add --renew/m);
	const renewed = await protect(auto, '--renew');
	assert.deepEqual(renewed.roles, [{ name: 'admin' }]);
	assert.ok(
		!kept.file.includes(renewed.secret),
		'the old clouds.yaml must not open the new credential',
	);
	assert.equal((await protect(auto)).id, renewed.id);
});

for (const [status, warns] of [
	[404, false],
	[401, true],
] as const) {
	test(`each credential is replaced for Cinder, whose ${status} is ${warns ? 'a' : 'no'} warning`, async (t) => {
		const { protect, addCinder } = await open(t);
		const [manual, withoutRule] = [await protect(''), await protect(auto)];
		addCinder(status);
		const { id, text } = await protect(auto);
		assert.notEqual(id, withoutRule.id);
		assert.equal(/^WARNING: Cinder refuses .* service_type to volumev3,/m.test(text), warns);
		const dryRun = await protect(auto, '--dry-run');
		assert.match(dryRun.text, /^Cinder's service_type must be: volumev3 \[cinder-types]$/m);
		assert.notEqual((await protect('')).id, manual.id);
	});
}

for (const settings of ['', auto]) {
	test(`the credential for "${settings.trim()}" may list Cinder's pools and services`, async (t) => {
		const { protect, addCinder } = await open(t, { hasCredentialOf050: true });
		addCinder(404);
		const { accessRules = [] } = await protect(settings);
		for (const path of ['/**/scheduler-stats/get_pools', '/**/os-services']) {
			const rule = { service: 'volumev3', method: 'GET', path };
			assert.ok(accessRules.some((one) => isDeepStrictEqual(one, rule)));
		}
	});
}

test("the credential's own token shows which service_type Cinder needs", async (t) => {
	const { protect, addCinder, openMonitorsNova } = await open(t);
	addCinder(401);
	await protect(auto);
	assert.equal(await openMonitorsNova().readCinderType?.(), 'volumev3');
});

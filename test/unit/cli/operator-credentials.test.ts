/** Tests that an operator's credentials work as for `openstack`, and only in the monitor's cloud. */

import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { resolve } from 'node:path';
import { type TestContext, test } from 'node:test';
import {
	loadOperatorCloud,
	loadOperatorCloudPreferringFiles,
	openNovaOf,
	openOperatorNova,
} from '#cli/cli/operator-credentials.ts';
import { dispatch } from '#cli/main.ts';
import { type Env, loadCloud } from '#core/io/openstack/credentials.ts';
import type { CloudConfig } from '#core/schema/files/clouds-file.ts';
import { directory, env, writeTempFile } from '#test/fixtures/samples/clouds.ts';
import { minimalConfig } from '#test/fixtures/samples/config.ts';
import { monitorUser, startStandIn } from '#test/support/stand-in/openstack.ts';

const { signal } = new AbortController();
const domain = { id: 'default' };
const project = { name: 'admin', domain };
const identity = { method: 'password', user: { name: 'ann', domain }, project } as const;

function shellWith(variables: Env, keysInFile: object = {}): Env {
	const auth = { auth_url: 'http://ks', username: 'ann', project_name: 'admin', ...keysInFile };
	writeTempFile('clouds.yaml', JSON.stringify({ clouds: { mine: { region_name: 'R1', auth } } }));
	writeTempFile('secure.yaml', 'clouds: {}');
	return { ...env, OS_CLOUD: 'mine', OS_PASSWORD: 'typed', ...variables };
}

const rows: readonly (readonly [string, Env, Partial<CloudConfig>])[] = [
	[
		'a password completes the file, and the domains are the default',
		{},
		{ secret: 'typed', identity },
	],
	["a region overrides the file's", { OS_REGION_NAME: 'R2' }, { region: 'R2' }],
	...['OS_PROJECT_NAME', 'OS_TENANT_NAME'].map(
		(variable) =>
			[
				`${variable} overrides the file's project`,
				{ [variable]: 'demo' },
				{ identity: { ...identity, project: { name: 'demo', domain } } },
			] as const,
	),
	[
		'a token replaces the password',
		{ OS_AUTH_TYPE: 'v3token', OS_TOKEN: 't' },
		{ secret: 't', identity: { method: 'token', project } },
	],
	['a path may be relative', { OS_CACERT: 'ca.pem' }, { tls: { caFile: resolve('ca.pem') } }],
	[
		'Windows line ends are ignored',
		{ OS_CLOUD: 'mine\r', OS_USERNAME: 'ann\r', OS_CACERT: '\r' },
		{ identity, tls: {} },
	],
];
for (const [what, variables, expected] of rows) {
	test(`beside OS_CLOUD, ${what}`, () => {
		const cloud = loadOperatorCloud(shellWith(variables));
		assert.deepEqual(cloud, { ...cloud, ...expected });
	});
}

test("beside OS_CLOUD, a user's domain overrides the file's", () => {
	const shell = shellWith({ OS_USER_DOMAIN_NAME: 'ldap' }, { user_domain_name: 'Default' });
	const user = { name: 'ann', domain: { name: 'ldap' } };
	assert.deepEqual(loadOperatorCloud(shell).identity, { ...identity, user });
});

test("variables change neither the monitor's cloud nor a complete one from which that is made", () => {
	const shell = shellWith({}, { password: 'stored', domain_id: 'd' });
	const clouds = [
		loadCloud('mine', shell).cloud,
		loadOperatorCloudPreferringFiles(shell),
		loadOperatorCloud(shell),
	];
	assert.deepEqual(
		clouds.map(({ secret }) => secret),
		['stored', 'stored', 'typed'],
	);
});

test('missing credentials and another method of login each name the step that helps', () => {
	assert.throws(() => loadOperatorCloud({}), /root shell/);
	assert.throws(
		() => loadOperatorCloud(shellWith({ OS_AUTH_TYPE: 'v3oidcpassword' })),
		/OS_AUTH_TYPE: .*in front of the hostmonitor command: OS_TOKEN=\$\(openstack token issue/,
	);
});

async function startCloud(t: TestContext) {
	const standIn = await startStandIn({ hosts: ['n1'] });
	t.after(standIn.close);
	Object.assign(standIn.nova.service('n1'), { id: randomUUID() });
	return standIn;
}

/** Returns the warnings of the operator's login. */
async function logIn(own: Env, ofMonitor: Env): Promise<string[]> {
	const warnings: string[] = [];
	const { cloud } = loadCloud(undefined, ofMonitor);
	const monitor = { cloud, nova: openNovaOf(cloud, signal).nova };
	await openOperatorNova({ env: own, signal }, monitor, (text) => warnings.push(text));
	return warnings;
}

test('a token logs in, and an expired one is told how to get another', async (t) => {
	const { env, keystone } = await startCloud(t);
	const logInWith = (OS_TOKEN: string) => logIn({ ...env, OS_AUTH_TYPE: 'token', OS_TOKEN }, env);
	assert.deepEqual(await logInWith(keystone.issueToken(monitorUser.name)), []);
	await assert.rejects(logInWith('t0'), /expired.*openstack token issue/);
});

test("another region with the same hosts is refused, and another interface of the monitor's is not", async (t) => {
	const [{ env, keystone, novaUrl }, other] = [await startCloud(t), await startCloud(t)];
	await assert.rejects(logIn(other.env, env), /another region or cloud/);
	const endpoints = [
		{ interface: 'internal', region: 'RegionTwo', url: other.novaUrl },
		{ interface: 'internal', region: 'RegionOne', url: novaUrl },
	];
	keystone.catalog.push({ type: 'compute', endpoints });
	assert.deepEqual(
		await logIn({ ...env, OS_INTERFACE: 'internal' }, { ...env, OS_REGION_NAME: 'RegionOne' }),
		[],
	);
});

test("without the monitor's Nova, another region's name is refused, and anything else only warns", async (t) => {
	const own = { ...(await startCloud(t)).env, OS_REGION_NAME: 'RegionOne' };
	const broken = { ...own, OS_PASSWORD: 'outdated' };
	assert.match(`${await logIn(own, broken)}`, /could not be compared/);
	await assert.rejects(logIn(own, { ...broken, OS_REGION_NAME: 'R2' }), /another region or cloud/);
});

test("protect does not replace the monitor's credential by one of another cloud", async (t) => {
	const config = writeTempFile('hostmonitor.yaml', minimalConfig);
	const argv = ['protect', '--config', config, '--keys', `${directory}/keys`, 'n1'];
	const protect = async () =>
		dispatch({ argv, env: (await startCloud(t)).env, signal, log: () => {} });
	await protect();
	await assert.rejects(protect(), /another region or cloud/);
});

test('protect also finds a cloud beside the configuration', () => {
	shellWith({}, { password: 'stored', domain_id: 'd' });
	const shell = { HOME: resolve(directory, 'empty'), OS_CLOUD: 'mine' };
	assert.throws(() => loadOperatorCloudPreferringFiles(shell));
	assert.equal(
		loadOperatorCloudPreferringFiles(shell, resolve(directory, 'hostmonitor.yaml')).secret,
		'stored',
	);
});

/**
 * Tests how the credentials for Keystone are loaded from clouds.yaml, secure.yaml and the OS_*
 * variables.
 */

import assert from 'node:assert/strict';
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { loadCloud } from '#core/io/openstack/credentials.ts';
import { selectEndpoint } from '#core/schema/answers/keystone-answers.ts';
import {
	directory,
	env,
	errorLinesOf,
	loadCloudFrom,
	secret,
	writeTempFile,
} from '#test/fixtures/samples/clouds.ts';

const auth = `auth_url: "http://ks:5000/v3", username: monitor, password: ${secret}, project_name: service, default_domain: default`;
const cloudsYaml = (keys: string, more = '') =>
	`clouds:\n  monitor:\n    auth: { ${keys} }\n${more}`;
const domain = { id: 'default' };
const minimalCloud = {
	authUrl: 'http://ks:5000/v3',
	identity: {
		method: 'password',
		user: { name: 'monitor', domain },
		project: { name: 'service', domain },
	},
	secret,
	interface: 'public',
	tls: {},
};

const validFiles: readonly (readonly [string, string, object, secure?: string])[] = [
	['a minimal cloud', cloudsYaml(auth), minimalCloud],
	[
		'a file with unrelated keys and clouds',
		`cache: { max_age: 1 }\n${cloudsYaml(`${auth}, passcode: 1`, '    networks: [1]\n  other: { auth: 5 }\n')}`,
		minimalCloud,
	],
	[
		'all supported keys',
		cloudsYaml(
			`auth_url: "https://ks/identity/", user_id: u1, password: ${secret}, project_id: p1`,
			'    region_name: R1\n    interface: internalURL\n    cacert: /etc/ca.pem\n    cert: /c.pem\n    key: ~/k.pem\n    auth_type: v3password\n',
		),
		{
			...minimalCloud,
			authUrl: 'https://ks/identity/v3',
			identity: { method: 'password', user: { id: 'u1' }, project: { id: 'p1' } },
			region: 'R1',
			interface: 'internal',
			tls: { caFile: '/etc/ca.pem', certFile: '/c.pem', keyFile: join(directory, 'k.pem') },
		},
	],
	[
		'an application credential by its id, and ignores the project',
		cloudsYaml(
			`auth_url: "http://ks:5000", application_credential_id: a1, application_credential_secret: ${secret}, project_name: x`,
		),
		{ ...minimalCloud, identity: { method: 'application_credential', id: 'a1' } },
	],
	[
		'an application credential by its name, of a user in a domain',
		cloudsYaml(
			`auth_url: "http://ks:5000", application_credential_name: a, application_credential_secret: ${secret}, username: m, user_domain_name: Default`,
		),
		{
			...minimalCloud,
			identity: {
				method: 'application_credential',
				name: 'a',
				user: { name: 'm', domain: { name: 'Default' } },
			},
		},
	],
	[
		'a domain for the user that overrides the common domain',
		cloudsYaml(
			`auth_url: "http://ks:5000", username: m, password: ${secret}, project_name: t, user_domain_name: A, domain_id: b`,
		),
		{
			...minimalCloud,
			identity: {
				method: 'password',
				user: { name: 'm', domain: { name: 'A' } },
				project: { name: 't', domain: { id: 'b' } },
			},
		},
	],
	[
		'keys with dashes, and prefers keys in auth to those beside it',
		cloudsYaml(auth, '    username: nobody\n    project_id: ""\n    region-name: R1\n    cert:\n'),
		{ ...minimalCloud, region: 'R1' },
	],
	[
		'keys that apply only to Masakari',
		cloudsYaml(
			auth,
			'    region_name: R1\n    interface: admin\n    instance_ha_region_name: R2\n    instance_ha_interface: internal\n    instance_ha_endpoint_override: "http://m/v1/"\n',
		),
		{ ...minimalCloud, region: 'R2', interface: 'internal', endpoint: 'http://m/v1' },
	],
	[
		'one file for certificate and key',
		cloudsYaml(auth, '    cert: /both.pem\n'),
		{ ...minimalCloud, tls: { certFile: '/both.pem', keyFile: '/both.pem' } },
	],
	[
		'secure.yaml with precedence',
		cloudsYaml(auth.replace(secret, 'old'), '    region_name: R1\n'),
		{ ...minimalCloud, region: 'R2' },
		`clouds:\n  monitor: { auth: { password: ${secret} }, region_name: R2 }\n`,
	],
];
for (const [what, text, expected, secure] of validFiles) {
	test(`clouds.yaml: reads ${what}`, () => {
		const found = loadCloudFrom(text, secure);
		const { description: name, ...keys } = found.cloud;
		assert.match(name, /^cloud monitor in \/.*clouds\.yaml/);
		assert.deepEqual([keys, found.warnings], [expected, []]);
	});
}

const sdkCompatibleLines: readonly (readonly [line: string, expected: object])[] = [
	['verify: No', { tls: { insecure: true } }],
	['verify: on', {}],
	['insecure: yes', { tls: { insecure: true } }],
	['verify: /ca.pem', { tls: { caFile: '/ca.pem' } }],
	['interface: [internalURL, public]', { interface: ['internal', 'public'] }],
	['regions: [R2, R1]', { region: 'R2' }],
	['region_name: R2,R1', { region: 'R2' }],
	['region_name: 01', { region: '01' }],
	['regions: [{ name: R2, values: { interface: admin } }]', { region: 'R2', interface: 'admin' }],
	[
		'regions: [{ name: r2, values: { auth: { auth_url: "http://{region_name}" } } }]',
		{ region: 'r2', authUrl: 'http://r2/v3' },
	],
	['ha_endpoint_type: admin', { interface: 'admin' }],
	['ha_endpoint_override: http://m/v1/%(project_id)s', { endpoint: 'http://m/v1' }],
	['instance_ha_endpoint: http://m/v1', { endpoint: 'http://m/v1' }],
	['compute_endpoint_override: http://n', { nova: { interface: 'public', endpoint: 'http://n' } }],
	['project_id: 4711', { identity: { ...minimalCloud.identity, project: { id: '4711' } } }],
	['<<: *east', { region: 'east' }],
	['interface: admin\n    interface: internal', { interface: 'internal' }],
];
for (const [line, expected] of sdkCompatibleLines) {
	test(`clouds.yaml: accepts ${JSON.stringify(line)}`, () => {
		const text = `east: &east { region_name: east }\n${cloudsYaml(auth, `    ${line}\n`)}`;
		const { description: _, ...keys } = loadCloudFrom(text, 'clouds:\n#  monitor: {}\n').cloud;
		assert.deepEqual(keys, { ...minimalCloud, ...expected });
	});
}

test('a profile in clouds-public.yaml supplies the settings that the cloud lacks', () => {
	writeTempFile(
		'clouds-public.yaml',
		'public-clouds: { site: { region_name: R1, interface: admin } }',
	);
	loadCloudFrom(cloudsYaml(auth, '    profile: site\n    region_name: R2\n'));
	const found = loadCloud('monitor', env, join(directory, 'hostmonitor.yaml')).cloud;
	assert.deepEqual([found.region, found.interface], ['R2', 'admin']);
});

test('of several interfaces, the first that the catalog has in the region is used', () => {
	const endpointAt = (region: string, name: string) => ({
		region,
		interface: name,
		url: `${region}/${name}`,
	});
	const endpoints = [
		endpointAt('R1', 'admin'),
		endpointAt('R2', 'public'),
		endpointAt('R2', 'internal'),
	];
	const selector = loadCloudFrom(
		cloudsYaml(auth, '    region_name: R2\n    interface: [admin, internal, public]\n'),
	).cloud;
	assert.deepEqual(selectEndpoint([{ type: 'ha', endpoints }], selector), {
		ok: true,
		url: 'R2/internal',
	});
});

/** Returns an error line about the cloud `monitor`. */
const monitorError = (text: string) => `clouds.yaml: cloud monitor: ${text}`;
const addressPhrase = 'http:// or https:// address such as';
const badUrlMessage = `expected Keystone's ${addressPhrase} https://keystone:5000/v3, without user or query`;
const invalidFiles: readonly (readonly [string, string, readonly string[], secure?: string])[] = [
	['a file without clouds', 'cloud: {}\n', ['clouds.yaml, secure.yaml: no cloud monitor']],
	[
		'a tab',
		'clouds:\n\tmonitor: {}\n',
		['clouds.yaml:2:1: is indented with a tab, expected spaces'],
	],
	[
		'no-break spaces',
		'clouds:\n\u00a0monitor: {}\n',
		[
			'clouds.yaml:2:1: has a no-break or other special space (U+00A0), expected a plain space',
			'clouds.yaml, secure.yaml: no cloud monitor',
		],
	],
	[
		'a file with only another cloud',
		'clouds: { other: {} }\n',
		['clouds.yaml, secure.yaml: no cloud monitor'],
	],
	[
		'broken YAML, and quotes nothing of it',
		cloudsYaml(auth.replace(secret, `"${secret}" ${secret}`)),
		['clouds.yaml:3:83: cannot be read as YAML: quote every value that is not a plain word'],
	],
	[
		'values of the wrong type',
		cloudsYaml(auth.replace(secret, '[a]'), '    verify: maybe\n    interface: inside\n'),
		[
			'password: must be text. Put it in quotes',
			'interface: expected public, internal or admin',
			'verify: expected true or false, or the absolute path of a CA file',
		].map(monitorError),
	],
	[
		'a cloud without any required key',
		'clouds:\n  monitor: []\n',
		[
			'username: is missing, expected the name of the user, or user_id',
			'project_name: is missing, expected the name of the project, or project_id',
			'password: is missing',
			`auth_url: ${badUrlMessage}`,
		].map(monitorError),
	],
	[
		'a user and a project without a domain',
		cloudsYaml(auth.replace(', default_domain: default', '')),
		['user', 'project']
			.map(
				(kind) =>
					`${kind}_domain_name: is missing, expected the domain of the ${kind}, or ${kind}_domain_id`,
			)
			.map(monitorError),
	],
	[
		'an address with a password, and does not quote it (I7)',
		cloudsYaml(auth.replace('ks:5000/v3', `u:${secret}@ks:5000/v3`)),
		[monitorError(`auth_url: ${badUrlMessage}`)],
	],
	[
		'unsupported settings',
		cloudsYaml(
			auth.replace('/v3', '/v2.0'),
			'    auth_type: v3token\n    instance_ha_endpoint_override: "http://m/%(user_id)s"\n    key: k.pem\n',
		),
		[
			'auth_type: expected one of: password, v3password, v3applicationcredential',
			`instance_ha_endpoint_override: expected an ${addressPhrase} http://masakari:15868/v1, without user or query`,
			`auth_url: ${badUrlMessage}`,
			'key: is a relative path, expected an absolute one',
		].map(monitorError),
	],
	[
		'an incomplete application credential',
		cloudsYaml('auth_url: "http://ks:5000"', '    auth_type: v3applicationcredential\n'),
		[
			'application_credential_id: is missing, expected the id, or application_credential_name and its user',
			'application_credential_secret: is missing',
		].map(monitorError),
	],
	[
		'an invalid key in secure.yaml, and names that file',
		cloudsYaml(auth),
		[`secure.yaml: cloud monitor: auth_url: ${badUrlMessage}`],
		'clouds:\n  monitor:\n    auth:\n      auth_url: nowhere\n',
	],
];
for (const [name, text, expected, secure] of invalidFiles) {
	test(`clouds.yaml: refuses ${name} (I8)`, () => {
		assert.deepEqual(
			errorLinesOf(() => loadCloudFrom(text, secure)),
			expected,
		);
	});
}

test("only the cloud's own settings can disable certificate verification, and that gives a warning", () => {
	const { warnings } = loadCloudFrom(cloudsYaml(auth, '    verify: false\n'));
	assert.deepEqual(warnings, [
		'cloud monitor: verify is false: the certificates of Keystone and Masakari are not verified',
	]);
	writeTempFile('clouds.yaml', cloudsYaml(auth, '    verify: true\n'));
	assert.deepEqual(loadCloud('monitor', { ...env, OS_INSECURE: 'true' }).cloud.tls, {});
});

test('a world-readable password gives a warning, and a world-writable file is refused', () => {
	const file = join(directory, 'clouds.yaml');
	assert.deepEqual(loadCloudFrom(cloudsYaml(auth), 'clouds: {}\n', 0o644).warnings, [
		`${file}: has mode 0644, expected 0640: all users can read the password in it`,
	]);
	assert.deepEqual(
		errorLinesOf(() => loadCloudFrom(cloudsYaml(auth), 'clouds: {}\n', 0o666)),
		['clouds.yaml: is writable by all users. Run: chmod o-w clouds.yaml'],
	);
});

test('clouds.yaml is taken from the variable, then beside the configuration, then from the home directory, and never from the working directory', (t) => {
	const home = join(directory, '.config/openstack');
	mkdirSync(home, { recursive: true });
	writeTempFile('.config/openstack/clouds.yaml', cloudsYaml(auth));
	writeTempFile('clouds.yaml', cloudsYaml(auth.replace('ks', 'here')));
	writeTempFile('secure.yaml', 'clouds: {}\n');
	const originalCwd = process.cwd();
	process.chdir(directory);
	t.after(() => process.chdir(originalCwd));
	const nameOf = (configuration?: string): string =>
		loadCloud('monitor', { HOME: directory }, configuration).cloud.description;
	assert.equal(nameOf(), `cloud monitor in ${join(home, 'clouds.yaml')}`);
	const configuration = join(directory, 'hostmonitor.yaml');
	assert.equal(nameOf(configuration), `cloud monitor in ${join(directory, 'clouds.yaml')}`);
	const adminFile = join(directory, 'admin.yaml');
	writeTempFile('admin.yaml', 'clouds: { admin: {} }');
	assert.equal(
		loadCloud('monitor', { OS_CLIENT_CONFIG_FILE: adminFile }, configuration).cloud.description,
		nameOf(configuration),
		"a file without the cloud does not hide hostmonitor's own",
	);
	const envWithFile = { HOME: directory, OS_CLIENT_CONFIG_FILE: 'clouds.yaml' };
	assert.equal(loadCloud('monitor', envWithFile).cloud.authUrl, 'http://here:5000/v3');
	assert.deepEqual(
		errorLinesOf(() => loadCloud('monitor', { OS_CLIENT_CONFIG_FILE: '/nosuch.yaml' })),
		['/nosuch.yaml: cannot be read: ENOENT: no such file or directory'],
	);
});

// --- The OS_* variables

const variables = {
	HOME: '/root',
	OS_AUTH_URL: 'http://ks:5000',
	OS_USERNAME: 'monitor',
	OS_PASSWORD: secret,
	OS_PROJECT_NAME: 'service',
	OS_DEFAULT_DOMAIN: 'default',
};
const cloudFromVariables = { ...minimalCloud, description: 'the OS_* variables' };
const variableCases: readonly (readonly [string, Record<string, string>, object])[] = [
	['a minimal cloud', {}, cloudFromVariables],
	[
		'region, interface and TLS settings',
		{
			OS_REGION_NAME: 'R1',
			OS_ENDPOINT_TYPE: 'internalURL',
			OS_CACERT: '/ca.pem',
			OS_INSECURE: 'False',
			OS_LOG: 'x',
			OS_PROFILE: '',
		},
		{ ...cloudFromVariables, region: 'R1', interface: 'internal', tls: { caFile: '/ca.pem' } },
	],
	[
		'an application credential',
		{ OS_APPLICATION_CREDENTIAL_ID: 'a1', OS_APPLICATION_CREDENTIAL_SECRET: secret },
		{ ...cloudFromVariables, identity: { method: 'application_credential', id: 'a1' } },
	],
	[
		'a cloud that OS_CLOUD_NAME names',
		{ OS_CLOUD_NAME: 'mine', OS_CLOUD: 'mine' },
		cloudFromVariables,
	],
];
for (const [name, more, expected] of variableCases) {
	test(`OS_* variables: can define ${name}`, () => {
		const found = loadCloud(undefined, { ...variables, ...more });
		assert.deepEqual([found.cloud, found.warnings], [expected, []]);
	});
}

test('the cloud envvars selects the variables, and otherwise OS_CLOUD selects a cloud in clouds.yaml', () => {
	writeTempFile('clouds.yaml', cloudsYaml(auth.replace('ks', 'file')));
	writeTempFile('secure.yaml', 'clouds: {}\n');
	const both = { ...variables, ...env, OS_CLOUD: 'monitor' };
	assert.equal(loadCloud('envvars', both).cloud.authUrl, 'http://ks:5000/v3');
	assert.equal(loadCloud(undefined, both).cloud.authUrl, 'http://file:5000/v3');
});

test('an invalid variable is reported by its name, without its value (I7, I8)', () => {
	const invalidEnv = {
		...variables,
		OS_AUTH_URL: secret,
		OS_INSECURE: secret,
		OS_CACERT: 'ca.pem',
	};
	assert.deepEqual(
		errorLinesOf(() => loadCloud(undefined, invalidEnv)),
		[
			`OS_AUTH_URL: ${badUrlMessage}`,
			'OS_CACERT: is a relative path, expected an absolute one',
			'OS_INSECURE: expected true or false',
		],
	);
	assert.deepEqual(
		errorLinesOf(() => loadCloud(undefined, { OS_REGION_NAME: 'R1' })),
		['no OpenStack credentials are configured. Set masakari.cloud, OS_CLOUD or OS_AUTH_URL'],
	);
});

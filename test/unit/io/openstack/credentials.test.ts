import assert from 'node:assert/strict';
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { loadCloud } from '../../../../handlers/lib/io/openstack/credentials.ts';
import { decideEndpoint } from '../../../../handlers/lib/schema/answers/keystone-answers.ts';
import { complaints, directory, env, load, put, secret } from '../../../fixtures/samples/clouds.ts';

const auth = `auth_url: "http://ks:5000/v3", username: monitor, password: ${secret}, project_name: service, default_domain: default`;
const cloud = (keys: string, more = '') => `clouds:\n  monitor:\n    auth: { ${keys} }\n${more}`;
const domain = { id: 'default' };
const plain = {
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

const read: readonly (readonly [string, string, object, secure?: string])[] = [
	['only what it must', cloud(auth), plain],
	[
		'keys and clouds of others',
		`cache: { max_age: 1 }\n${cloud(`${auth}, passcode: 1`, '    networks: [1]\n  other: { auth: 5 }\n')}`,
		plain,
	],
	[
		'everything of ours',
		cloud(
			`auth_url: "https://ks/identity/", user_id: u1, password: ${secret}, project_id: p1`,
			'    region_name: R1\n    interface: internalURL\n    cacert: /etc/ca.pem\n    cert: /c.pem\n    key: ~/k.pem\n    auth_type: v3password\n',
		),
		{
			...plain,
			authUrl: 'https://ks/identity/v3',
			identity: { method: 'password', user: { id: 'u1' }, project: { id: 'p1' } },
			region: 'R1',
			interface: 'internal',
			tls: { caFile: '/etc/ca.pem', certFile: '/c.pem', keyFile: join(directory, 'k.pem') },
		},
	],
	[
		'an application credential by its id, and no project beside it',
		cloud(
			`auth_url: "http://ks:5000", application_credential_id: a1, application_credential_secret: ${secret}, project_name: x`,
		),
		{ ...plain, identity: { method: 'application_credential', id: 'a1' } },
	],
	[
		'an application credential by its name, of a user in a domain',
		cloud(
			`auth_url: "http://ks:5000", application_credential_name: a, application_credential_secret: ${secret}, username: m, user_domain_name: Default`,
		),
		{
			...plain,
			identity: {
				method: 'application_credential',
				name: 'a',
				user: { name: 'm', domain: { name: 'Default' } },
			},
		},
	],
	[
		'a domain of its own for the user, and one for both',
		cloud(
			`auth_url: "http://ks:5000", username: m, password: ${secret}, project_name: t, user_domain_name: A, domain_id: b`,
		),
		{
			...plain,
			identity: {
				method: 'password',
				user: { name: 'm', domain: { name: 'A' } },
				project: { name: 't', domain: { id: 'b' } },
			},
		},
	],
	[
		'keys of auth beside it, which come second, and keys with dashes',
		cloud(auth, '    username: nobody\n    project_id: ""\n    region-name: R1\n    cert:\n'),
		{ ...plain, region: 'R1' },
	],
	[
		"keys of Masakari's alone",
		cloud(
			auth,
			'    region_name: R1\n    interface: admin\n    instance_ha_region_name: R2\n    instance_ha_interface: internal\n    instance_ha_endpoint_override: "http://m/v1/"\n',
		),
		{ ...plain, region: 'R2', interface: 'internal', endpoint: 'http://m/v1' },
	],
	[
		'one file for certificate and key',
		cloud(auth, '    cert: /both.pem\n'),
		{ ...plain, tls: { certFile: '/both.pem', keyFile: '/both.pem' } },
	],
	[
		'secure.yaml over it',
		cloud(auth.replace(secret, 'old'), '    region_name: R1\n'),
		{ ...plain, region: 'R2' },
		`clouds:\n  monitor: { auth: { password: ${secret} }, region_name: R2 }\n`,
	],
];
for (const [what, text, expected, secure] of read) {
	test(`clouds.yaml: reads ${what}`, () => {
		const found = load(text, secure);
		const { name, ...keys } = found.cloud;
		assert.match(name, /^cloud monitor in \/.*clouds\.yaml/);
		assert.deepEqual([keys, found.warnings], [expected, []]);
	});
}

const likeTheSdk: readonly (readonly [line: string, expected: object])[] = [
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
	['project_id: 4711', { identity: { ...plain.identity, project: { id: '4711' } } }],
	['<<: *east', { region: 'east' }],
	['interface: admin\n    interface: internal', { interface: 'internal' }],
];
for (const [line, expected] of likeTheSdk) {
	test(`clouds.yaml: takes ${JSON.stringify(line)}`, () => {
		const text = `east: &east { region_name: east }\n${cloud(auth, `    ${line}\n`)}`;
		const { name: _, ...keys } = load(text, 'clouds:\n#  monitor: {}\n').cloud;
		assert.deepEqual(keys, { ...plain, ...expected });
	});
}

test('a profile of clouds-public.yaml says what the cloud does not', () => {
	put('clouds-public.yaml', 'public-clouds: { site: { region_name: R1, interface: admin } }');
	load(cloud(auth, '    profile: site\n    region_name: R2\n'));
	const found = loadCloud('monitor', env, join(directory, 'hostmonitor.yaml')).cloud;
	assert.deepEqual([found.region, found.interface], ['R2', 'admin']);
});

test('of several interfaces the first counts that the catalog has in the region', () => {
	const at = (region: string, name: string) => ({
		region,
		interface: name,
		url: `${region}/${name}`,
	});
	const endpoints = [at('R1', 'admin'), at('R2', 'public'), at('R2', 'internal')];
	const wanted = load(
		cloud(auth, '    region_name: R2\n    interface: [admin, internal, public]\n'),
	).cloud;
	assert.deepEqual(decideEndpoint([{ type: 'ha', endpoints }], wanted), {
		ok: true,
		url: 'R2/internal',
	});
});

/** How a complaint about this cloud begins. */
const ofMonitor = (text: string) => `clouds.yaml: cloud monitor: ${text}`;
const address = 'http:// or https:// address such as';
const noUrl = `expected Keystone's ${address} https://keystone:5000/v3, without user or query`;
const refused: readonly (readonly [string, string, readonly string[], secure?: string])[] = [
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
	['another cloud', 'clouds: { other: {} }\n', ['clouds.yaml, secure.yaml: no cloud monitor']],
	[
		'broken YAML, and quotes nothing of it',
		cloud(auth.replace(secret, `"${secret}" ${secret}`)),
		['clouds.yaml:3:83: cannot be read as YAML: quote every value that is not a plain word'],
	],
	[
		'values of the wrong type',
		cloud(auth.replace(secret, '[a]'), '    verify: maybe\n    interface: inside\n'),
		[
			'password: is no text: put it in quotes',
			'interface: expected public, internal or admin',
			'verify: expected true or false, or the absolute path of a CA file',
		].map(ofMonitor),
	],
	[
		'nothing of what there must be',
		'clouds:\n  monitor: []\n',
		[
			'username: is missing, expected the name of the user, or user_id',
			'project_name: is missing, expected the name of the project, or project_id',
			'password: is missing',
			`auth_url: ${noUrl}`,
		].map(ofMonitor),
	],
	[
		'a user and a project without a domain',
		cloud(auth.replace(', default_domain: default', '')),
		['user', 'project']
			.map(
				(kind) =>
					`${kind}_domain_name: is missing, expected the domain of the ${kind}, or ${kind}_domain_id`,
			)
			.map(ofMonitor),
	],
	[
		'an address with a password, and does not repeat it (I7)',
		cloud(auth.replace('ks:5000/v3', `u:${secret}@ks:5000/v3`)),
		[ofMonitor(`auth_url: ${noUrl}`)],
	],
	[
		'what it does not support',
		cloud(
			auth.replace('/v3', '/v2.0'),
			'    auth_type: v3token\n    instance_ha_endpoint_override: "http://m/%(user_id)s"\n    key: k.pem\n',
		),
		[
			'auth_type: expected one of: password, v3password, v3applicationcredential',
			`instance_ha_endpoint_override: expected an ${address} http://masakari:15868/v1, without user or query`,
			`auth_url: ${noUrl}`,
			'key: is a relative path, expected an absolute one',
		].map(ofMonitor),
	],
	[
		'half an application credential',
		cloud('auth_url: "http://ks:5000"', '    auth_type: v3applicationcredential\n'),
		[
			'application_credential_id: is missing, expected the id, or application_credential_name and its user',
			'application_credential_secret: is missing',
		].map(ofMonitor),
	],
	[
		'what secure.yaml says wrongly, and names that file',
		cloud(auth),
		[`secure.yaml: cloud monitor: auth_url: ${noUrl}`],
		'clouds:\n  monitor:\n    auth:\n      auth_url: nowhere\n',
	],
];
for (const [name, text, expected, secure] of refused) {
	test(`clouds.yaml: refuses ${name} (I8)`, () => {
		assert.deepEqual(
			complaints(() => load(text, secure)),
			expected,
		);
	});
}

test('only the cloud itself can say that certificates are not checked, and that is a warning', () => {
	const { warnings } = load(cloud(auth, '    verify: false\n'));
	assert.deepEqual(warnings, [
		'cloud monitor: verify is false: the certificates of Keystone and Masakari are not checked',
	]);
	put('clouds.yaml', cloud(auth, '    verify: true\n'));
	assert.deepEqual(loadCloud('monitor', { ...env, OS_INSECURE: 'true' }).cloud.tls, {});
});

test('a password that anybody can read is a warning, and a file that anybody can write to is refused', () => {
	const file = join(directory, 'clouds.yaml');
	assert.deepEqual(load(cloud(auth), 'clouds: {}\n', 0o644).warnings, [
		`${file}: has mode 0644, expected 0640: it holds a password that anybody can read`,
	]);
	assert.deepEqual(
		complaints(() => load(cloud(auth), 'clouds: {}\n', 0o666)),
		['clouds.yaml: anybody can write to it: chmod o-w clouds.yaml'],
	);
});

test('the file that a variable names counts, then one beside the configuration, then that of the home directory, never one that lies here', (t) => {
	const home = join(directory, '.config/openstack');
	mkdirSync(home, { recursive: true });
	put('.config/openstack/clouds.yaml', cloud(auth));
	put('clouds.yaml', cloud(auth.replace('ks', 'here')));
	put('secure.yaml', 'clouds: {}\n');
	const before = process.cwd();
	process.chdir(directory);
	t.after(() => process.chdir(before));
	const nameOf = (configuration?: string): string =>
		loadCloud('monitor', { HOME: directory }, configuration).cloud.name;
	assert.equal(nameOf(), `cloud monitor in ${join(home, 'clouds.yaml')}`);
	const configuration = join(directory, 'hostmonitor.yaml');
	assert.equal(nameOf(configuration), `cloud monitor in ${join(directory, 'clouds.yaml')}`);
	const named = { HOME: directory, OS_CLIENT_CONFIG_FILE: 'clouds.yaml' };
	assert.equal(loadCloud('monitor', named).cloud.authUrl, 'http://here:5000/v3');
	assert.deepEqual(
		complaints(() => loadCloud('monitor', { OS_CLIENT_CONFIG_FILE: '/nosuch.yaml' })),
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
const ofVariables = { ...plain, name: 'the OS_* variables' };
const said: readonly (readonly [string, Record<string, string>, object])[] = [
	['only what they must', {}, ofVariables],
	[
		'everything',
		{
			OS_REGION_NAME: 'R1',
			OS_ENDPOINT_TYPE: 'internalURL',
			OS_CACERT: '/ca.pem',
			OS_INSECURE: 'False',
			OS_LOG: 'x',
			OS_PROFILE: '',
		},
		{ ...ofVariables, region: 'R1', interface: 'internal', tls: { caFile: '/ca.pem' } },
	],
	[
		'an application credential',
		{ OS_APPLICATION_CREDENTIAL_ID: 'a1', OS_APPLICATION_CREDENTIAL_SECRET: secret },
		{ ...ofVariables, identity: { method: 'application_credential', id: 'a1' } },
	],
	[
		'that they are a cloud of another name',
		{ OS_CLOUD_NAME: 'mine', OS_CLOUD: 'mine' },
		ofVariables,
	],
];
for (const [name, more, expected] of said) {
	test(`OS_* variables: say ${name}`, () => {
		const found = loadCloud(undefined, { ...variables, ...more });
		assert.deepEqual([found.cloud, found.warnings], [expected, []]);
	});
}

test('the cloud envvars means the variables, OS_CLOUD a cloud of clouds.yaml before them', () => {
	put('clouds.yaml', cloud(auth.replace('ks', 'file')));
	put('secure.yaml', 'clouds: {}\n');
	const both = { ...variables, ...env, OS_CLOUD: 'monitor' };
	assert.equal(loadCloud('envvars', both).cloud.authUrl, 'http://ks:5000/v3');
	assert.equal(loadCloud(undefined, both).cloud.authUrl, 'http://file:5000/v3');
});

test('what is wrong with a variable is said by its name, without its value (I7, I8)', () => {
	const wrong = { ...variables, OS_AUTH_URL: secret, OS_INSECURE: secret, OS_CACERT: 'ca.pem' };
	assert.deepEqual(
		complaints(() => loadCloud(undefined, wrong)),
		[
			`OS_AUTH_URL: ${noUrl}`,
			'OS_CACERT: is a relative path, expected an absolute one',
			'OS_INSECURE: expected true or false',
		],
	);
	assert.deepEqual(
		complaints(() => loadCloud(undefined, { OS_REGION_NAME: 'R1' })),
		['masakari: names no cloud, and neither OS_CLOUD nor OS_AUTH_URL is set: expected one of them'],
	);
});

/** Tests `hostmonitor import`, which converts the configuration of masakari-monitors. */

import assert from 'node:assert/strict';
import { resolve } from 'node:path';
import { test } from 'node:test';
import { parse } from 'yaml';
import { convertMonitorsConfig } from '#cli/configure/import.ts';
import { InputError } from '#core/base/errors.ts';
import { parseYaml } from '#core/io/config/yaml.ts';
import { parseConfigFile } from '#core/schema/files/config.ts';

const file = '/etc/masakarimonitors/masakarimonitors.conf';
const importText = (text: string) => {
	const { output: yaml, error } = convertMonitorsConfig(file, text, (path) =>
		path.endsWith('/matrix.yaml'),
	);
	return { yaml, error, keys: parseConfigFile(parseYaml('hostmonitor.yaml', yaml)) };
};

const consulSection = `[consul]
agent_manage = 127.0.0.1:8500
agent_tenant = 127.0.0.1:8510
agent_storage=http://127.0.0.1:8520
`;

test('a complete masakarimonitors.conf becomes a valid configuration in mode observe', () => {
	const { keys, yaml } = importText(`[DEFAULT]
debug = false
transport_url = rabbit://guest:hunter2@rabbit
[api]
region = RegionOne
cafile = /etc/ssl/cloud.pem
auth_url = http://keystone:5000
username = masakari
password = hunter2
project_name = service
[callback]
retry_max = 12
[host]
monitoring_driver = consul
monitoring_interval = 10
monitoring_samples = 3
restrict_to_remotes = True
disable_ipmi_check = false
api_retry_max = 12
${consulSection}matrix_config_file = matrix.yaml
`);
	assert.deepEqual(keys, {
		networks: {
			management: { http_addr: 'http://127.0.0.1:8500' },
			tenant: { http_addr: 'http://127.0.0.1:8510' },
			storage: { http_addr: 'http://127.0.0.1:8520' },
		},
		matrix_file: '/etc/masakarimonitors/matrix.yaml',
		grace_period: '30s',
		mode: 'observe',
		masakari: { cloud: 'monitor' },
	});
	assert.match(yaml, /^# disable_ipmi_check = false: .* see docs\/fencing\.md$/m);
	assert.match(yaml, /^# restrict_to_remotes had no effect/m);
	assert.match(yaml, /^# .*docs\/install-manual\.md#add-the-reachability-checks/m);
	assert.match(yaml, /^# api_retry_max = 12: has no equivalent/m);
	assert.match(yaml, /^# debug = false: has no equivalent/m);
	assert.match(yaml, /^# {5}cacert: \/etc\/ssl\/cloud\.pem$/m);
	assert.match(yaml, /^# Sections that were not converted.*: callback$/m);
	assert.match(yaml, /^# {7}username: "masakari"$/m);
	assert.doesNotMatch(yaml, /hunter2/, 'I7');
});

const valueCases = [
	['monitoring_interval = 60', { grace_period: '1m' }],
	['monitoring_interval = 6000', { grace_period: '10m', confirm: '150s' }],
	['restrict_to_remotes = false', { hosts: { servers: true } }],
	['restrict_to_remotes = "True"', { hosts: { servers: false } }],
	["monitoring_interval = '90'", { grace_period: '90s', confirm: '23s' }],
	['# monitoring_interval = 60', {}],
] as const;
for (const [line, expected] of valueCases) {
	test(`${line} becomes ${JSON.stringify(expected)}`, () => {
		const {
			networks: _,
			masakari,
			mode,
			...rest
		} = importText(`[host]\n${line}\n${consulSection}`).keys;
		assert.deepEqual(rest, expected);
	});
}

test('a syntax error is reported with its line number', () => {
	assert.throws(
		() => convertMonitorsConfig(resolve('x.conf'), '[host]\nwhat is this'),
		(error) => {
			assert.ok(error instanceof InputError);
			assert.match(error.message, /x\.conf:2: expected \[SECTION\]/);
			return true;
		},
	);
});

const outputCases: readonly (readonly [lines: string, expected: string])[] = [
	['agent_tenant = control-1', 'tenant: { http_addr: "http://control-1:8500" }'],
	['agent_tenant = fd00::1', '"http://[fd00::1]:8500"'],
	['agent_tenant = "[fd00::1]:8510"', '"http://[fd00::1]:8510"'],
	['agent_tenant = $agent_manage', 'tenant: { same_as: management }'],
	['Monitoring-Interval = 5', 'reads only monitoring_interval in [host]'],
	['[api]\nuser_name = anna', ' username: "anna"'],
	[
		'[api]\ntenant_name = old\nproject_name = new',
		'auth:\n#       project_name: "new"\n#       password',
	],
	['[api]\nauth_section = mine\n[mine]\ntenant_id = 7', ' project_id: "7"'],
	['[api]\napplication_credential_secret = hunter2', 'application_credential_secret: as in'],
	['[api]\ntimeout = 5\n  password = hunter2', 'the indented lines after it'],
];
for (const [lines, expected] of outputCases) {
	test(`${JSON.stringify(lines)} is imported as ${JSON.stringify(expected)}`, () => {
		const { yaml } = importText(consulSection + lines);
		assert.ok(yaml.includes(expected), yaml);
		assert.doesNotMatch(yaml, /hunter2/, 'I7');
	});
}

test('a comment after an address is refused', () => {
	assert.throws(
		() => importText(`${consulSection}agent_tenant = a:1 # here`),
		/:5: agent_tenant: .* comment/,
	);
});

test('a file for Pacemaker is imported, with an error that names what is missing', () => {
	const { keys, error } = importText('[host]\nrestrict_to_remotes = true\n');
	assert.deepEqual(keys.hosts, { servers: false });
	assert.match(String(error), /is for Pacemaker.*docs\/install-manual\.md/s);
});

test('an empty or encrypted file is called so', () => {
	assert.throws(() => importText('\n'), /: is empty$/);
	assert.throws(() => importText('$ANSIBLE_VAULT;1.1;AES256\n6162\n'), /: is encrypted/);
});

for (const [what, text, variables] of [
	['Pacemaker', '[host]\nrestrict_to_remotes = true\n[api]\npassword = hunter2\n', {}],
	[
		'Consul',
		`[host]\nmonitoring_interval = 30\n${consulSection}matrix_config_file = matrix.yaml\n`,
		{
			hostmonitor_matrix: '/etc/masakarimonitors/matrix.yaml',
			hostmonitor_config: { grace_period: '30s' },
		},
	],
] as const) {
	test(`--ansible prints the playbook's variables for the ${what} driver`, () => {
		const { output: yaml, error } = convertMonitorsConfig(file, text, () => true, {
			ansible: true,
		});
		assert.equal(error, undefined);
		assert.deepEqual(parse(yaml, { version: '1.1' }), {
			...variables,
			hostmonitor_mode: 'observe',
		});
		assert.doesNotMatch(yaml, /hunter2/);
	});
}

test('fencing and disks are left to the operator, with the two lines that give the old behaviour', () => {
	const { yaml, keys } = importText(consulSection);
	assert.deepEqual([keys.fencing, keys.vm_disks], [undefined, undefined]);
	const { fencing, vm_disks } = parse(yaml.replaceAll(/^# (fencing|vm_disks):/gm, '$1:'));
	assert.deepEqual([fencing, vm_disks], [{ mode: 'none' }, 'shared']);
});

test('a matrix whose path is that in a container is found beside the file', () => {
	const beside = '/etc/masakarimonitors/matrix.yaml';
	const text = `${consulSection}matrix_config_file = /in/container/matrix.yaml`;
	const { output, error } = convertMonitorsConfig(file, text, (path) => path === beside);
	assert.deepEqual([parse(output).matrix_file, error], [beside, undefined]);
});

for (const [ansible, key] of [
	[false, 'matrix_file'],
	[true, 'hostmonitor_matrix'],
] as const)
	test(`a matrix that is not found is an error, and stays in ${key}`, () => {
		const text = `${consulSection}matrix_config_file = /gone.yaml`;
		const { output, error } = convertMonitorsConfig(file, text, () => false, { ansible });
		assert.equal(parse(output)[key], '/gone.yaml');
		assert.match(error?.message ?? '', /\/gone\.yaml, which was not found/);
	});

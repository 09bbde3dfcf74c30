/** Tests how a valid hostmonitor.yaml becomes a `Config`: defaults, paths and the digest. */

import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { UsageError } from '#core/base/errors.ts';
import { gracePeriodMs } from '#core/decide/host/outage.ts';
import { configPath } from '#core/io/config/load-config.ts';
import { defaultMatrix } from '#core/model/matrix.ts';
import {
	configWithStorageSameAs,
	inDirectory,
	loadConfigFrom,
	minimalConfig,
} from '#test/fixtures/samples/config.ts';
import { assertIncludes } from '#test/support/assert-includes.ts';

const full = `networks:
  management: { http_addr: "http://127.0.0.1:8500/" }
  10:         { http_addr: "http://127.0.0.1:8510", token_file: /run/token }
  2:
    http_addr: "https://127.0.0.1:8520"
    node_names: "*-s"
    token_file: tokens/storage
    ca_file: ca.pem
    cert_file: ../cert.pem
    key_file: /etc/key.pem
hub: "2"
kv_prefix: ha/host_monitor
matrix_file: matrix.yaml
confirm: 2m
mode: observe
hosts: { include: ["compute-*"], exclude: [compute-9], servers: true }
storm: { at_once: 3, per_hour: 4 }
agent_probe: false
masakari: { endpoint: "https://masakari:15868/v1/", auth: none, ca_file: ca.pem }
cache_dir: cache
fencing: { mode: none }
`;

const fullMatrix = `sequence: [manage, "10", "2"]
matrix:
${['up', 'down']
	.flatMap((a) => ['up', 'down'].flatMap((b) => ['up', 'down'].map((c) => [a, b, c])))
	.map((row) => `- { health: [${row}], action: [${row[2] === 'down' ? 'recovery' : ''}] }`)
	.join('\n')}
`;

test('the minimal configuration gets every documented default', async () => {
	const config = await loadConfigFrom(minimalConfig);
	const address = (port: number) => ({ httpAddr: `http://127.0.0.1:${port}`, tls: {} });
	assertIncludes(config, {
		file: inDirectory('hostmonitor.yaml'),
		kvPrefix: 'hostmonitor',
		networks: { management: address(8500), tenant: address(8510), storage: address(8520) },
		masakari: { auth: 'keystone', cloud: 'monitor' },
		capacity: {
			ignore_instances_in_error_state: false,
			ha_enabled_instance_metadata_key: 'HA_Enabled',
			host_failure_recovery_threads: 3,
			add_reserved_host_to_aggregate: false,
			zones: 'unknown',
		},
		autoReturnToService: false,
		deprecationNotes: [],
		cacheDir: '/var/cache/hostmonitor',
		settings: {
			networks: ['management', 'tenant', 'storage'],
			hub: 'management',
			nodeNames: {},
			matrix: defaultMatrix(['management', 'tenant', 'storage']),
			confirmMs: 15_000,
			unreachableGraceMs: 45_000,
			heartbeatNetwork: 'management',
			mode: 'act',
			hosts: { include: ['*'], exclude: [], servers: false },
			storm: { atOnce: 1, perHour: 2 },
			agentProbe: true,
			fencing: { mode: 'verify' },
			holdsForDisks: true,
		},
		sameAs: {},
		matrix: defaultMatrix(['management', 'tenant', 'storage']),
		agents: null,
		digest: config.digest,
	});
	assert.match(config.digest, /^[0-9a-f]{16}$/);
});

test("every key is applied, networks keep the file's order, and paths are relative to the file", async () => {
	writeFileSync(inDirectory('matrix.yaml'), fullMatrix);
	const config = await loadConfigFrom(full);
	assert.deepEqual(config.settings.networks, ['management', '10', '2']);
	assert.deepEqual(config.settings.matrix.sequence, ['management', '10', '2']);
	assert.deepEqual(config.networks['management'], { httpAddr: 'http://127.0.0.1:8500', tls: {} });
	assert.equal(config.networks['10']?.tokenFile, '/run/token');
	assert.deepEqual(config.networks['2'], {
		httpAddr: 'https://127.0.0.1:8520',
		tokenFile: inDirectory('tokens/storage'),
		tls: {
			caFile: inDirectory('ca.pem'),
			certFile: join(tmpdir(), 'cert.pem'),
			keyFile: '/etc/key.pem',
		},
	});
	assert.deepEqual(config.masakari, {
		auth: 'none',
		endpoint: 'https://masakari:15868/v1',
		tls: { caFile: inDirectory('ca.pem') },
	});
	assert.equal(config.cacheDir, inDirectory('cache'));
	assertIncludes(config.settings, {
		unreachableGraceMs: undefined,
		hub: '2',
		nodeNames: { 2: '*-s' },
		confirmMs: 120_000,
		heartbeatNetwork: 'management',
		mode: 'observe',
		hosts: { include: ['compute-*'], exclude: ['compute-9'], servers: true },
		storm: { atOnce: 3, perHour: 4 },
		agentProbe: false,
		fencing: { mode: 'none' },
	});
	assert.equal(config.kvPrefix, 'ha/host_monitor');
});

test('the fencing mode off counts as verify, also beside settings that need a power-off', async () => {
	const off = await loadConfigFrom(
		`${minimalConfig}fencing: { mode: off }\nstorm: { recover_after: 5m }\n`,
	);
	const verify = await loadConfigFrom(`${minimalConfig}fencing: { mode: verify }\n`);
	assert.deepEqual([off.settings, off.digest], [verify.settings, verify.digest]);
});

test('enabled fencing gets its defaults or the given values, and its file is relative to the configuration', async () => {
	const off = await loadConfigFrom(`${minimalConfig}fencing: { mode: power-off }\n`);
	const readings = { readings: 3, timeoutMs: 10_000 };
	assertIncludes(off.settings.fencing, { mode: 'power-off', ...readings, forceDown: true });
	assert.equal(off.fencingFile, inDirectory('fencing.yaml'));
	const text =
		'fencing: { mode: verify, file: bmc/f.yaml, readings: 1, timeout: 5s, force_down: false }';
	const verify = await loadConfigFrom(`${minimalConfig}${text}\n`);
	const given = { mode: 'verify', readings: 1, timeoutMs: 5000, forceDown: undefined };
	assertIncludes(verify.settings.fencing, given);
	assert.equal(verify.fencingFile, inDirectory('bmc/f.yaml'));
	const moved = await loadConfigFrom(`${minimalConfig}${text.replace('bmc/f', 'x')}\n`);
	assert.equal(
		moved.digest,
		verify.digest,
		'the path of the fencing file is not part of the digest',
	);
});

const swapped = minimalConfig.replace(/( {2}tenant.*\n)( {2}storage.*\n)/, '$2$1');
const digests: readonly { name: string; text: string; same: boolean }[] = [
	{ name: 'RabbitMQ is waived', text: `${minimalConfig}rabbitmq: none\n`, same: true },
	{ name: 'the mode changes', text: `mode: observe\n${minimalConfig}`, same: true },
	{
		name: 'a default is written out',
		text: `${minimalConfig}fencing: { mode: verify }\n`,
		same: true,
	},
	{
		name: 'confirm has its default, which shortens the grace period',
		text: `${minimalConfig}confirm: 15000ms\n`,
		same: false,
	},
	{
		name: 'the keys are reordered',
		text: minimalConfig.replace(/(networks:[\s\S]*)(masakari.*\n)/, '$2$1'),
		same: true,
	},
	{ name: 'cache_dir changes', text: `${minimalConfig}cache_dir: c\n`, same: true },
	{ name: 'an address changes', text: minimalConfig.replace('8510', '8511'), same: true },
	{ name: 'confirm changes', text: `${minimalConfig}confirm: 16s\n`, same: false },
	{
		name: "a network's node_names changes",
		text: minimalConfig.replace('8520"', '8520", node_names: "*-s"'),
		same: false,
	},
	{ name: 'a limit changes', text: `${minimalConfig}storm: { at_once: 9 }\n`, same: false },
	{ name: 'fencing is waived', text: `${minimalConfig}fencing: { mode: none }\n`, same: false },
	{ name: 'the hub changes', text: `${minimalConfig}hub: storage\n`, same: false },
	{ name: 'the networks are reordered', text: swapped, same: false },
];

for (const { name, text, same: isSame } of digests) {
	test(`the digest ${isSame ? 'stays' : 'changes'} when ${name}`, async () => {
		const [baseline, changed] = [await loadConfigFrom(minimalConfig), await loadConfigFrom(text)];
		assert.equal(changed.digest === baseline.digest, isSame);
	});
}

test('of the values of vm_disks, only ask holds hosts, and has the digest of a file without it', async () => {
	const { digest } = await loadConfigFrom(minimalConfig);
	for (const value of ['shared', 'local', 'ask']) {
		const config = await loadConfigFrom(`${minimalConfig}vm_disks: ${value}\n`);
		assert.equal(config.settings.holdsForDisks === true, value === 'ask');
		assert.equal(config.digest === digest, value === 'ask');
	}
});

test('an empty masakari section selects the cloud from OS_CLOUD or the OS_* variables', async () => {
	const { masakari } = await loadConfigFrom(minimalConfig.replace('{ cloud: monitor }', '{}'));
	assert.deepEqual(masakari, { auth: 'keystone' });
});

test('a network with same_as has no agent, no snapshot and no column of its own', async () => {
	const { settings, networks, matrix, sameAs } = await loadConfigFrom(
		configWithStorageSameAs('management'),
	);
	assert.deepEqual(settings.networks, ['management', 'tenant']);
	assert.deepEqual(Object.keys(networks), ['management', 'tenant']);
	assert.deepEqual(sameAs, { storage: 'management' });
	assert.equal(matrix.sequence.length, 3, "the operator's matrix keeps all its columns");
});
test('if the hub has same_as, the other network becomes the hub', async () => {
	const { settings } = await loadConfigFrom(`${configWithStorageSameAs('tenant')}hub: storage\n`);
	assert.equal(settings.hub, 'tenant');
});

test('the configuration path comes from --config, else from the environment, else from /etc', () => {
	assert.equal(configPath('/c', { HOSTMONITOR_CONFIG: '/e' }), '/c');
	assert.equal(configPath(undefined, { HOSTMONITOR_CONFIG: '/e' }), '/e');
	for (const env of [{}, { HOSTMONITOR_CONFIG: '' }]) {
		assert.equal(configPath(undefined, env), '/etc/hostmonitor/hostmonitor.yaml');
	}
	assert.throws(() => configPath('', {}), UsageError);
});

for (const fencing of ['none', 'power-off']) {
	test(`with the fencing mode ${fencing} an unreachable host waits 45 s unless confirm is set, which the digest shows`, async () => {
		const config = `${minimalConfig}fencing: { mode: ${fencing} }\n`;
		const configs = [await loadConfigFrom(config), await loadConfigFrom(`${config}confirm: 15s\n`)];
		assert.deepEqual(
			configs.map(({ settings }) => gracePeriodMs({ storage: 'down' }, settings)),
			[45_000, 15_000],
		);
		const explicit = await loadConfigFrom(`${config}confirm: 15s\ngrace_period: 15s\n`);
		assert.notEqual(configs[1]?.digest, configs[0]?.digest);
		assert.equal(configs[1]?.digest, explicit.digest);
	});
}

const agent = (name: string) => `${name}: { http_addr: "unix:///run/${name}.sock" }`;
for (const [networks, expected] of [
	[[agent('storage'), agent('Mgmt')], 'Mgmt'],
	[[agent('storage'), 'management: { same_as: storage }'], 'storage'],
	[[agent('red'), agent('tenant'), agent('storage')], 'red'],
	[[agent('tenant'), agent('storage')], undefined],
] as const) {
	const names = networks.map((line) => line.split(':')[0]).join(', ');
	test(`of the networks ${names}, ${expected ?? 'none'} carries Nova's heartbeats`, async () => {
		const { settings } = await loadConfigFrom(
			`networks: { ${networks.join(', ')} }\nmasakari: { cloud: monitor }\n`,
		);
		assert.equal(settings.heartbeatNetwork, expected);
	});
}

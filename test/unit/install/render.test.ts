/**
 * Tests `hostmonitor render`: agent files for each role and Consul version, secrets, certificates
 * and ACL rules.
 */

import assert from 'node:assert/strict';
import {
	chmodSync,
	existsSync,
	mkdirSync,
	mkdtempSync,
	readdirSync,
	readFileSync,
	renameSync,
	rmSync,
	statSync,
	writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { execa } from 'execa';
import { controllerRules } from '#cli/install/acl.ts';
import {
	type AgentInput,
	renderServer,
	renderTls,
	renderWatchesAndChecks,
	type WatchesAndChecksInput,
} from '#cli/install/agent-config.ts';
import { render } from '#cli/install/render.ts';
import { loadOrCreateSecrets, tokenPurposes } from '#cli/install/secrets.ts';
import { writeOrDiffFiles } from '#cli/install/write-files.ts';
import { fromRoot } from '#cli/repository.ts';
import { UsageError } from '#core/base/errors.ts';
import { consulBinary } from '#test/support/consul/agent.ts';

const consulD = fromRoot('consul.d');
const networks = ['management', 'tenant', 'storage'];
const defaultInput: WatchesAndChecksInput = {
	hub: 'management',
	kvPrefix: 'hostmonitor',
	configFile: '/etc/hostmonitor/hostmonitor.yaml',
	network: 'management',
};
const { signal } = new AbortController();
const open = () => assert.fail('the command must not open any client');
const run = (...argv: string[]) =>
	render.run({
		argv,
		env: { CONSUL_BIN: '/none' },
		signal,
		log: () => {},
		printToStderr: () => {},
		open,
	});

function makeTempDirectory(t: { after(end: () => void): void }): string {
	const directory = mkdtempSync(join(tmpdir(), 'hostmonitor-render-'));
	t.after(() => rmSync(directory, { recursive: true, force: true }));
	return directory;
}

test('the files in consul.d equal the output of render for the default configuration', async (t) => {
	const directory = makeTempDirectory(t);
	const config = join(consulD, 'hostmonitor.yaml');
	for (const role of ['controller', 'compute']) {
		await run('--role', role, '--out', directory, '--config', config);
	}
	const unit = 'systemd/consul@.service';
	const units = [directory, consulD].map((from) => readFileSync(join(from, unit), 'utf8'));
	assert.equal(units[0], units[1]);
	for (const network of networks) {
		const files = readdirSync(join(directory, network)).sort();
		assert.deepEqual(files, ['client.json', 'hostmonitor.json', 'server.json', 'tls.json']);
		assert.deepEqual(readdirSync(join(consulD, network)).sort(), files);
		for (const name of files) {
			const rendered = readFileSync(join(directory, network, name), 'utf8');
			const expected = rendered.replaceAll(config, '/etc/hostmonitor/hostmonitor.yaml');
			assert.equal(readFileSync(join(consulD, network, name), 'utf8'), expected, name);
		}
	}
});

test('bootstrap_expect is 5 for five join addresses, and stays 3 for a single address', async (t) => {
	const directory = makeTempDirectory(t);
	const config = join(directory, 'hostmonitor.yaml');
	const text = readFileSync(join(consulD, 'hostmonitor.yaml'), 'utf8');
	const bootstrapExpectFor = async (addresses: readonly string[]) => {
		const networks = JSON.stringify({ management: { join: addresses } });
		writeFileSync(config, `${text}  networks: ${networks}\n`);
		await run('--role', 'controller', '--out', directory, '--config', config);
		const server = readFileSync(join(directory, 'management/server.json'), 'utf8');
		return JSON.parse(server).bootstrap_expect;
	};
	assert.equal(await bootstrapExpectFor(['10.0.0.1']), 3);
	assert.equal(await bootstrapExpectFor([1, 2, 3, 4, 5].map((n) => `10.0.0.${n}`)), 5);
});

test('controllers get fast gossip only if fencing powers hosts off and confirm is not set', async (t) => {
	const directory = makeTempDirectory(t);
	const config = join(directory, 'hostmonitor.yaml');
	const text = readFileSync(join(consulD, 'hostmonitor.yaml'), 'utf8');
	const gossipOf = async (lines: string, role = 'controller', file = 'server.json') => {
		writeFileSync(config, `${text}${lines}\n`);
		await run('--role', role, '--out', directory, '--config', config);
		return JSON.parse(readFileSync(join(directory, 'storage', file), 'utf8')).gossip_lan;
	};
	const fenced = 'fencing: { mode: power-off }';
	assert.equal((await gossipOf(fenced)).probe_interval, '500ms');
	assert.equal(await gossipOf(fenced, 'compute', 'client.json'), undefined);
	assert.equal(await gossipOf(`${fenced}\nconfirm: 15s`), undefined);
	assert.equal(await gossipOf('fencing: { mode: verify }'), undefined);
});

test('a second run changes nothing, and --check shows differences without secrets', async (t) => {
	const directory = makeTempDirectory(t);
	const config = join(directory, 'hostmonitor.yaml');
	writeFileSync(join(directory, 'key'), 'hunter2\n');
	const text = readFileSync(join(consulD, 'hostmonitor.yaml'), 'utf8');
	const site = '{ management: { join: [10.0.0.1], interface: br0, gossip_key_file: key } }';
	writeFileSync(config, `${text}  consul: 1.14.11\n  networks: ${site}\n`);
	const renderArguments = [
		'--role',
		'compute',
		'--out',
		join(directory, 'out'),
		'--config',
		config,
	];
	const missing = await run(...renderArguments, '--check');
	assert.equal(missing.exit, 1);
	assert.match(missing.text, /missing .*management\/local\.json/);
	assert.doesNotMatch(missing.text, /hunter2/);
	assert.equal((await run(...renderArguments)).exit, undefined);
	assert.equal((await run(...renderArguments, '--check')).exit, undefined);
	const local = join(directory, 'out/management/local.json');
	assert.deepEqual(JSON.parse(readFileSync(local, 'utf8')), {
		bind_addr: '{{ GetInterfaceIP "^br0$" }}',
		retry_join: ['10.0.0.1'],
		encrypt: 'hunter2',
		disable_keyring_file: true,
	});
	assert.equal(statSync(local).mode & 0o777, 0o640);
	chmodSync(local, 0o600);
	writeFileSync(local, '{}');
	await run(...renderArguments);
	assert.equal(statSync(local).mode & 0o777, 0o600);
});

test("Consul's newer name for the management token has the same secret, which --check hides", async (t) => {
	const directory = makeTempDirectory(t);
	const config = join(directory, 'hostmonitor.yaml');
	const text = readFileSync(join(consulD, 'hostmonitor.yaml'), 'utf8');
	const renderFor = (version: string, ...more: string[]) => {
		writeFileSync(config, text.replace('tls: true', `tls: false\n  consul: ${version}`));
		const hostArguments = ['--role', 'controller', '--certificates', directory, '--host', 'c1'];
		return run(...hostArguments, '--out', join(directory, 'out'), '--config', config, ...more);
	};
	const readTokens = () =>
		JSON.parse(readFileSync(join(directory, 'out/storage/local.json'), 'utf8')).acl.tokens;
	await renderFor('1.8.7');
	const { master, ...others } = readTokens();
	const { text: difference } = await renderFor('1.12.0', '--check');
	assert.match(difference, /initial_management/);
	assert.ok(!difference.includes(master));
	await renderFor('1.12.0');
	assert.deepEqual(readTokens(), { initial_management: master, ...others });
});

test('a host named by --host gets its tokens, and --check does not print them', async (t) => {
	const directory = makeTempDirectory(t);
	const config = join(directory, 'hostmonitor.yaml');
	const text = readFileSync(join(consulD, 'hostmonitor.yaml'), 'utf8');
	writeFileSync(config, text.replace('tls: true', 'tls: false'));
	const hostArguments = ['--role', 'compute', '--certificates', directory, '--host', 'n1'];
	const renderArguments = [...hostArguments, '--out', join(directory, 'out'), '--config', config];
	await run(...renderArguments, '--check');
	assert.deepEqual(
		readdirSync(directory),
		['hostmonitor.yaml'],
		'--check does not create the secret',
	);
	await run(...renderArguments);
	const { node_name, encrypt, acl } = JSON.parse(
		readFileSync(join(directory, 'out/storage/local.json'), 'utf8'),
	);
	const secrets = await loadOrCreateSecrets(directory);
	assert.deepEqual([node_name, encrypt], ['n1', secrets.gossipKey('storage')]);
	assert.equal(acl.tokens.agent, secrets.token(tokenPurposes.agent('n1')));
	const { exit, text: output } = await run(...renderArguments, '--host', 'n2', '--check');
	assert.equal(exit, 1);
	assert.ok(!output.includes(secrets.token(tokenPurposes.agent('n2'))), output);
	writeFileSync(config, text);
	await assert.rejects(run(...renderArguments, '--check'), /ca\.pem cannot be read/);
	for (const network of networks) {
		mkdirSync(join(directory, network));
		for (const name of ['ca', 'client', 'client-key']) {
			writeFileSync(join(directory, network, `${name}.pem`), 'private');
		}
	}
	const keys = await run(...renderArguments, '--check');
	assert.match(keys.text, /missing .*out\/tenant\/agent-key\.pem/);
	assert.doesNotMatch(keys.text, /private/);
	assert.ok(!existsSync(join(directory, 'out/tenant/agent-key.pem')), '--check writes no key');
});

test('a certificate that expires within a month is renewed by the same CA', async (t) => {
	const directory = makeTempDirectory(t);
	const env = { ...process.env, CONSUL_BIN: consulBinary() };
	const argv = ['--certificates', directory, '--config', join(consulD, 'hostmonitor.yaml')];
	const make = async () =>
		(await render.run({ argv, env, signal, log: () => {}, printToStderr: () => {}, open })).text;
	assert.equal((await make()).split('\n').length, 9);
	const cwd = join(directory, 'storage');
	const before = readFileSync(join(cwd, 'ca.pem'));
	const ca = ['-ca', 'ca.pem', '-key', 'ca-key.pem', '-dc', 'storage'];
	await execa(consulBinary(), ['tls', 'cert', 'create', '-client', '-days', '29', ...ca], { cwd });
	renameSync(join(cwd, 'storage-client-consul-0.pem'), join(cwd, 'client.pem'));
	renameSync(join(cwd, 'storage-client-consul-0-key.pem'), join(cwd, 'client-key.pem'));
	assert.equal(await make(), `created ${join(cwd, 'client.pem')}`);
	assert.equal(await make(), '');
	assert.deepEqual(readFileSync(join(cwd, 'ca.pem')), before);
});

const agent: AgentInput = {
	network: 'tenant',
	networkIndex: 1,
	httpAddr: 'http://127.0.0.1:8510',
	controllerCount: 3,
	version: null,
};
const parse = ({ content }: { content: string }) => JSON.parse(content);
test('newer versions of Consul get the settings that they need, and older ones do not get them', () => {
	assert.equal(parse(renderServer(agent)).ports.grpc_tls, undefined);
	assert.equal(parse(renderServer(agent)).client_addr, '127.0.0.2');
	const modern = parse(renderServer({ ...agent, version: [1, 14, 11] }));
	assert.equal(modern.ports.grpc_tls, -1);
	assert.equal(modern.client_addr, undefined);
	assert.equal(parse(renderTls({ version: [1, 8, 7] }, '/x')).verify_server_hostname, true);
	const { tls } = parse(renderTls({ version: [1, 14, 11] }, '/x'));
	assert.equal(tls.internal_rpc.verify_server_hostname, true);
});
for (const [version, expected] of [
	[[1, 8, 7], []],
	[[1, 15, 2], []],
	[[1, 15, 3], ['server_rejoin_age_max']],
	[[1, 22, 3], ['server_rejoin_age_max']],
	[
		[1, 22, 4],
		['server_rejoin_age_max', 'http_config'],
	],
	[
		[2, 0, 3],
		['server_rejoin_age_max', 'http_config'],
	],
	[
		[2, 1, 0],
		['server_rejoin_age_max', 'http_config', 'limits'],
	],
] as const) {
	test(`Consul ${version.join('.')} gets ${expected.join(', ') || 'no setting'} to override harmful defaults`, () => {
		const keys = Object.keys(parse(renderServer({ ...agent, version })));
		const workarounds = ['server_rejoin_age_max', 'http_config', 'limits'];
		assert.deepEqual(
			workarounds.filter((key) => keys.includes(key)),
			expected,
		);
	});
}
test('autopilot does not remove a dead server that is also a compute host', () => {
	const { autopilot } = parse(renderServer({ ...agent, isComputeHost: true }));
	assert.deepEqual(autopilot, { cleanup_dead_servers: false });
	assert.equal(parse(renderServer(agent)).autopilot, undefined);
});

test('no two agents of a host use the same port', () => {
	const ports = networks.flatMap((network, networkIndex) =>
		Object.values<number>(
			parse(
				renderServer({
					...agent,
					network,
					networkIndex,
					httpAddr: `http://127.0.0.1:85${networkIndex}0`,
				}),
			).ports,
		),
	);
	const usedPorts = ports.filter((port) => port !== -1);
	assert.equal(new Set(usedPorts).size, usedPorts.length);
});

test('only the hub watches the snapshots and has the checks, and fencing adds its own check', () => {
	const rendered = (input: Partial<WatchesAndChecksInput>) =>
		parse(renderWatchesAndChecks({ ...defaultInput, ...input }));
	assert.equal(rendered({ network: 'storage' }).services, undefined);
	assert.equal(rendered({ network: 'storage' }).watches.length, 1);
	const { watches, services } = rendered({
		hasFencing: true,
		kvPrefix: 'ha',
		serviceToken: 's',
	});
	assert.equal(watches[1].prefix, 'ha/networks/');
	assert.equal(services[0].token, 's');
	const ids = services[0].checks.map(({ id }: { id: string }) => id);
	assert.deepEqual(ids, ['hostmonitor-pipeline', 'hostmonitor-masakari', 'hostmonitor-fencing']);
});
test('a path that is not absolute, or a network that does not exist, is a usage error', async (t) => {
	for (const change of [{ prefix: 'lib' }, { node: 'node' }]) {
		assert.throws(() => renderWatchesAndChecks({ ...defaultInput, ...change }), UsageError);
	}
	const files = ['--out', makeTempDirectory(t), '--config', join(consulD, 'hostmonitor.yaml')];
	await assert.rejects(run('--network', 'nosuch', ...files), /unknown network "nosuch"/);
});
test('a controller may write its own view, and no other', () => {
	const rules = controllerRules('hostmonitor', 'C1');
	assert.match(rules, /key_prefix "hostmonitor\/controllers\/" \{ policy = "read" \}/);
	assert.match(rules, /key "hostmonitor\/controllers\/c1" \{ policy = "write" \}/);
});
test("the agents' default token, which any local process can use, allows no writes", async () => {
	const { text } = await run('--acl', '--config', join(consulD, 'hostmonitor.yaml'));
	const defaultPolicies = [
		...text.matchAll(/-name hostmonitor-read -rules - <<'RULES'\n(.*?)\nRULES/gs),
	];
	assert.equal(defaultPolicies.length, networks.length);
	for (const [, rules = ''] of defaultPolicies) assert.doesNotMatch(rules, /write/);
});

test('a file is private once it has a token, and readable by all before', async (t) => {
	const directory = makeTempDirectory(t);
	const modeAfter = async (service: object) => {
		const file = { name: 'reaches.json', content: JSON.stringify({ services: [service] }) };
		await writeOrDiffFiles(directory, [file], { checkOnly: false });
		return statSync(join(directory, file.name)).mode & 0o777;
	};
	assert.deepEqual([await modeAfter({}), await modeAfter({ token: 'secret' })], [0o644, 0o640]);
});

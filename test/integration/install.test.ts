/**
 * Tests a controller as an operator installs it: rendered agents on unix sockets, with certificates
 * and ACLs.
 */

import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { execa } from 'execa';
import { fromRoot } from '#cli/repository.ts';
import { readObservationTime } from '#core/io/clock.ts';
import { reasons } from '#core/messages/reasons.ts';
import { type BundleResult, expectOneLogLine, runBundle } from '#test/support/bundle.ts';
import { openHubKv } from '#test/support/clusters/hub-kv.ts';
import { type Agent, consulBinary, createAgent } from '#test/support/consul/agent.ts';
import { eventually } from '#test/support/eventually.ts';
import { findingLinePattern, literalPattern } from '#test/support/findings.ts';
import { atExit, claimCloudNumber, hostAddress, killMarked } from '#test/support/processes.ts';
import { slow } from '#test/support/suites/slow.ts';
import { waivers } from '#test/support/waivers.ts';

describe('an installation by hostmonitor render', () => {
	const networks = ['management', 'storage'];
	const node = 'controller-1.example.org';
	const dir = mkdtempSync(join(tmpdir(), 'hostmonitor-install-'));
	const mark = dir;
	const agents: Agent[] = [];
	/** Token secrets, by network and description. */
	const tokens: Record<string, Record<string, string>> = {};
	const results: BundleResult[] = [];
	let releaseNumber = () => {};

	const tokenOf = (network: string, name: string) => tokens[network]?.[name] ?? assert.fail(name);
	const agentOf = (network: string) =>
		agents.find((agent) => agent.network === network) ?? assert.fail(network);
	const writeFile = (name: string, content: string) => {
		const file = join(dir, name);
		writeFileSync(file, content, { mode: 0o600 });
		return file;
	};

	/** Writes a hostmonitor.yaml with these token files, and returns its path. */
	const configure = (
		name: string,
		tokenFiles: Readonly<Record<string, string>> = {},
		overrides = {},
	) => {
		const entries = networks.map((network) => {
			const http_addr = `unix://${join(dir, network)}.sock`;
			const token_file = tokenFiles[network];
			return [network, { http_addr, ...(token_file && { token_file }) }];
		});
		const service_token_file = tokenFiles['service'];
		return writeFile(
			name,
			JSON.stringify({
				networks: Object.fromEntries(entries),
				masakari: { endpoint: 'http://127.0.0.1:9/v1', auth: 'none' },
				...waivers,
				cache_dir: dir,
				agents: {
					controllers: 1,
					directory: join(dir, 'consul.d'),
					...(service_token_file && { service_token_file }),
				},
				...overrides,
			}),
		);
	};
	const run = async (bundle: string, config: string, ...args: readonly string[]) => {
		const env = { CONSUL_BIN: consulBinary() };
		const result = await runBundle(bundle, [...args, '--config', config], 'null', env);
		results.push(result);
		return result;
	};
	const render = async (config: string) => {
		const bundleArgs = ['--prefix', fromRoot('dist'), '--node', process.execPath];
		const outputArgs = ['--out', join(dir, 'consul.d'), '--certificates', join(dir, 'ca')];
		const args = ['render', '--role', 'controller', ...outputArgs, ...bundleArgs];
		const { exitCode, all } = await run('scripts/hostmonitor', config, ...args);
		assert.equal(exitCode, 0, all);
	};

	/** Runs the commands that `render --acl` prints for one network, and records the new tokens. */
	const makeTokens = async (network: string, commands: string) => {
		const agent = agentOf(network);
		const parseSecrets = (text: string) =>
			[...text.matchAll(/^SecretID: +(\S+)\nDescription: +(.+)$/gm)].map(
				([, id = '', description = '']) => [description, id],
			);
		const [[, root = ''] = []] = parseSecrets(
			await eventually(() => agent.runConsul('acl', 'bootstrap')),
		);
		const env = {
			PATH: `${dirname(consulBinary())}:/usr/bin:/bin`,
			NODE: node,
			CONSUL_HTTP_TOKEN: root,
		};
		const script = commands.replace(/^consul acl bootstrap$/m, '');
		const { stdout } = await execa('sh', ['-e'], { input: script, env, extendEnv: false });
		tokens[network] = { root, ...Object.fromEntries(parseSecrets(stdout)) };
	};
	/** Sends one request with this token, and returns the HTTP status. */
	const send = async (network: string, method: string, path: string, token: string, body = '') => {
		const headers = { 'x-consul-token': token };
		const answer = await fetch(agentOf(network).http + path, { method, headers, body });
		return answer.status;
	};

	before(async () => {
		const { number, release } = await claimCloudNumber();
		releaseNumber = release;
		atExit(() => killMarked(mark));
		const config = configure('first.yaml');
		await render(config);
		for (const [position, network] of networks.entries()) {
			const address = hostAddress(position, number, 1);
			const http = `addresses { http = "unix://${join(dir, network)}.sock ${address}" }`;
			const acl = 'acl { enabled = true default_policy = "deny" enable_token_persistence = true }';
			const fastRaft = 'performance { raft_multiplier = 1 }';
			const agent = createAgent({
				node,
				network,
				address,
				http: `${address}:${8500 + 10 * position}`,
				dir: join(dir, 'data', network),
				mark,
				args: ['-config-dir', join(dir, 'consul.d', network), '-hcl', `${http} ${acl} ${fastRaft}`],
			});
			agents.push(agent);
			await agent.start();
		}
		const printed = await run('scripts/hostmonitor', config, 'render', '--acl');
		const sections = printed.stdout.split(/^### /m).slice(1);
		assert.equal(sections.length, networks.length, printed.all);
		await Promise.all(networks.map((network, i) => makeTokens(network, `# ${sections[i]}`)));
	});
	after(async () => {
		await Promise.all(agents.map((agent) => agent.kill()));
		// Handlers outlive their agent, and would go on writing into the directory.
		killMarked(mark);
		releaseNumber();
		rmSync(dir, { recursive: true, force: true, maxRetries: 5 });
	});

	/** Writes the tokens to files as `render --acl` instructs, and returns their paths. */
	const writeTokenFiles = () => {
		const files = networks.map((network) => {
			return [network, writeFile(`${network}.token`, tokenOf(network, `hostmonitor of ${node}`))];
		});
		const service = writeFile('service.token', tokenOf('management', 'service hostmonitor'));
		return { ...Object.fromEntries(files), service };
	};

	test('watches and checks work with the tokens that render --acl creates', async () => {
		for (const network of networks) {
			const root = tokenOf(network, 'root');
			for (const [kind, name] of [
				['default', 'agents default'],
				['agent', `agent of ${node}`],
			] as const) {
				const body = JSON.stringify({ Token: tokenOf(network, name) });
				assert.equal(await send(network, 'PUT', `/v1/agent/token/${kind}`, root, body), 200);
			}
		}
		await render(configure('hostmonitor.yaml', writeTokenFiles()));
		for (const network of networks) {
			const root = tokenOf(network, 'root');
			assert.equal(await send(network, 'PUT', '/v1/agent/reload', root), 200);
		}
		const kv = openHubKv(agentOf('management').http, () => tokenOf('management', 'root'));
		const { ran: runs } = await eventually(async () => {
			const handlers = JSON.parse((await kv.get(`handlers/${node}`))?.text ?? '{}');
			return Object.keys(handlers.ran ?? {}).length === networks.length + 1 && handlers;
		});
		assert.deepEqual(Object.keys(runs).sort(), [
			'aggregate-hosts',
			'snapshot-network management',
			'snapshot-network storage',
		]);
		// The digest is stored last, after the controller has read and written both folders of reports.
		await eventually(async () => (await kv.get('status-writer/'))?.text.includes('"downtime"'));
		const path = '/v1/health/checks/hostmonitor';
		await eventually(async () => {
			const headers = { 'x-consul-token': tokenOf('management', 'root') };
			const answer = await fetch(agentOf('management').http + path, { headers });
			const checks = (await answer.json()) as { CheckID: string; Output: string }[];
			return checks.find(({ CheckID, Output }) => CheckID === 'hostmonitor-pipeline' && Output);
		});
	});

	/** A check keeps running only while its output is the one that the agent has. */
	const untilAgentHas = async (stdout: string) => {
		const headers = { 'x-consul-token': tokenOf('management', 'root') };
		await eventually(async () => {
			const answer = await fetch(`${agentOf('management').http}/v1/agent/checks`, { headers });
			const checks = (await answer.json()) as Record<string, { readonly Output: string }>;
			return checks['hostmonitor-pipeline']?.Output === `${stdout}\n` || undefined;
		});
	};

	test(
		'a check with unchanged output runs for its full time, and limits its cycles if a snapshot keeps changing',
		slow,
		async () => {
			const cacheDir = mkdtempSync(join(dir, 'again-'));
			const config = configure('again.yaml', writeTokenFiles(), { cache_dir: cacheDir });
			const { stdout } = await run('checks/pipeline', config);
			await untilAgentHas(stdout);
			const startedAt = performance.now();
			let hasExited = false;
			const result = run('checks/pipeline', config, '--for', '2s').finally(() => {
				hasExited = true;
			});
			const kv = openHubKv(agentOf('management').http, () => tokenOf('management', 'root'));
			const snapshot = (await kv.get('networks/management'))?.text ?? assert.fail();
			const observationTimes = new Set([readObservationTime(cacheDir)]);
			// Consul ignores a write of the same value, so a space is added every other time.
			for (let i = 0; !hasExited; i++) {
				await kv.put('networks/management', snapshot + ' '.repeat(i % 2));
				observationTimes.add(readObservationTime(cacheDir));
			}
			assert.equal((await result).stdout, stdout);
			assert.ok(performance.now() - startedAt > 2000, 'the check exited early');
			// Expected: the previous run's cycle, the first, the one after a change, and the last. The
			// limit is higher because a timer may fire slightly early.
			assert.ok(observationTimes.size <= 7, `${observationTimes.size} cycles`);
		},
	);

	test('a check with unchanged output runs a cycle as soon as another node becomes critical', async () => {
		// With a KV prefix of its own, the check is not woken by the handlers' writes.
		const cacheDir = mkdtempSync(join(dir, 'own-'));
		const files = networks.map((network) => {
			return [network, writeFile(`root.${network}`, tokenOf(network, 'root'))];
		});
		const tokenFiles = { ...writeTokenFiles(), ...Object.fromEntries(files) };
		const config = configure('own.yaml', tokenFiles, { cache_dir: cacheDir, kv_prefix: 'own' });
		// The writes of the first runs would count as changes, too.
		await run('checks/pipeline', config);
		await untilAgentHas((await run('checks/pipeline', config)).stdout);
		const before = readObservationTime(cacheDir);
		const result = run('checks/pipeline', config, '--for', '100s');
		await eventually(() => readObservationTime(cacheDir) !== before);
		// Only a cycle reads the configuration, and time alone starts no cycle while nothing happens.
		// So the error proves that one ran.
		rmSync(config);
		const Check = { CheckID: 'serfHealth', Name: 'gossip', Status: 'critical' };
		const node = JSON.stringify({ Node: 'n1', Address: '127.0.0.9', Check });
		const root = tokenOf('storage', 'root');
		assert.equal(await send('storage', 'PUT', '/v1/catalog/register', root, node), 200);
		assert.match((await result).stdout, /own\.yaml: configuration file not found/);
	});

	test('the agent’s default token cannot write, and a controller cannot write another’s view', async () => {
		const put = (key: string, token: string) =>
			send('management', 'PUT', `/v1/kv/hostmonitor/${key}`, token, '{}');
		const controllerToken = tokenOf('management', `hostmonitor of ${node}`);
		assert.equal(await put('paused', ''), 403);
		assert.equal(await put('controllers/controller-2', controllerToken), 403);
		assert.equal(await put('outages/controller-2/', controllerToken), 403);
		assert.equal(await put('links/controller-2/', controllerToken), 403);
		assert.equal(await put('maintenance/n1', controllerToken), 200);
	});

	/** Returns a configuration whose token for storage has only these ACL rules. */
	const configWithRules = async (name: string, rules: readonly string[]) => {
		const agent = agentOf('storage');
		const tokenArg = `-token=${tokenOf('storage', 'root')}`;
		await agent.runConsul(
			'acl',
			'policy',
			'create',
			tokenArg,
			'-name',
			name,
			'-rules',
			rules.join('\n'),
		);
		const created = await agent.runConsul('acl', 'token', 'create', tokenArg, '-policy-name', name);
		const secret = /SecretID: +(\S+)/.exec(created)?.[1] ?? assert.fail(created);
		return configure(`${name}.yaml`, {
			...writeTokenFiles(),
			storage: writeFile(`${name}.token`, secret),
		});
	};
	const readOnlyRules = (...resources: string[]) =>
		resources.map((resource) => `${resource}_prefix "" { policy = "read" }`);

	test('a network counts as unreadable if ACLs hide some of its nodes (I5)', async () => {
		const config = await configWithRules('no-nodes', [
			...readOnlyRules('service', 'agent'),
			'operator = "read"',
		]);
		const { exitCode, stdout } = await run('checks/pipeline', config);
		assert.equal(exitCode, 2, stdout);
		assert.match(stdout, findingLinePattern('network-unreadable', 2, 'storage'));
		assert.match(stdout, literalPattern(reasons.trimmedByAcl));
	});

	test('with the policy of 0.1.0 a network is read, its server is not taken for a host, and the missing permission is named', async () => {
		const config = await configWithRules('earlier', readOnlyRules('node', 'service', 'agent'));
		const { stdout } = await run('scripts/hostmonitor', config, 'validate', '--online');
		assert.match(stdout, /storage: agent controller-1\S*, hosts 0 up/);
		assert.match(stdout, /warning: .*storage.* \[raft-refused\]$/m);
	});

	test('validate --online fails with a read-only token', async () => {
		const management = writeFile('reads.token', tokenOf('management', 'agents default'));
		const config = configure('reads.yaml', { ...writeTokenFiles(), management });
		const { stderr } = await run('scripts/hostmonitor', config, 'validate', '--online');
		assert.match(stderr, /\[session-refused\]\n.*lock.*\[write-refused\]/);
	});

	test('a missing token file is named in the error', async () => {
		const config = configure('none.yaml', { ...writeTokenFiles(), storage: '/none.token' });
		const result = await run('handlers/aggregate-hosts', config);
		assert.match(expectOneLogLine(result, 78).message, /\/none\.token: the token cannot be read/);
	});

	test('no token is in KV, in a log or in an output (I7)', async () => {
		const kv = openHubKv(agentOf('management').http, () => tokenOf('management', 'root'));
		const values = (await kv.all()).map(({ key, text }) => key + text);
		const texts = [
			...values,
			...agents.map((agent) => agent.logs()),
			...results.map(({ all }) => all),
		];
		for (const [network, byName] of Object.entries(tokens)) {
			for (const [name, secret] of Object.entries(byName)) {
				assert.ok(!texts.some((text) => text.includes(secret)), `${name} of ${network}`);
			}
		}
	});
});

/** A controller as an operator installs it: rendered agents on unix sockets, with certificates and ACLs. */

import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join, resolve } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { execa } from 'execa';
import { readLastObservation } from '../../handlers/lib/io/clock.ts';
import { linePattern } from '../../handlers/lib/messages/findings.ts';
import { reasons } from '../../handlers/lib/messages/reasons.ts';
import { lineOf, type Ran, runBundle } from '../fixtures/bundle.ts';
import { openHubKv } from '../fixtures/clusters/hub-kv.ts';
import { literally } from '../fixtures/findings.ts';
import { type Agent, consulBinary, createAgent } from '../harness/consul/agent.ts';
import { eventually } from '../harness/eventually.ts';
import { atExit, claimNumber, hostAddress, killMarked } from '../harness/processes.ts';

describe('an installation by hostmonitor render', () => {
	const networks = ['management', 'storage'];
	const node = 'controller-1.example.org';
	const dir = mkdtempSync(join(tmpdir(), 'hostmonitor-install-'));
	const agents: Agent[] = [];
	/** By network and what it is for. */
	const tokens: Record<string, Record<string, string>> = {};
	const ran: Ran[] = [];
	let release = () => {};

	const tokenOf = (network: string, name: string) => tokens[network]?.[name] ?? assert.fail(name);
	const agentOf = (network: string) =>
		agents.find((agent) => agent.network === network) ?? assert.fail(network);
	const fileWith = (name: string, content: string) => {
		const file = join(dir, name);
		writeFileSync(file, content, { mode: 0o600 });
		return file;
	};

	/** hostmonitor.yaml, with the file of a token for each network that has one. */
	const configure = (
		name: string,
		tokenFiles: Readonly<Record<string, string>> = {},
		more = {},
	) => {
		const entries = networks.map((network) => {
			const http_addr = `unix://${join(dir, network)}.sock`;
			const token_file = tokenFiles[network];
			return [network, { http_addr, ...(token_file && { token_file }) }];
		});
		const service_token_file = tokenFiles['service'];
		return fileWith(
			name,
			JSON.stringify({
				networks: Object.fromEntries(entries),
				masakari: { endpoint: 'http://127.0.0.1:9/v1', auth: 'none' },
				cache_dir: dir,
				agents: {
					controllers: 1,
					directory: join(dir, 'consul.d'),
					...(service_token_file && { service_token_file }),
				},
				...more,
			}),
		);
	};
	const run = async (bundle: string, config: string, ...args: readonly string[]) => {
		const env = { CONSUL_BIN: consulBinary() };
		const ended = await runBundle(bundle, [...args, '--config', config], 'null', env);
		ran.push(ended);
		return ended;
	};
	const render = async (config: string) => {
		const bundles = [
			'--prefix',
			resolve(import.meta.dirname, '../../dist'),
			'--node',
			process.execPath,
		];
		const to = ['--out', join(dir, 'consul.d'), '--certificates', join(dir, 'ca')];
		const args = ['render', '--role', 'controller', ...to, ...bundles];
		const { exitCode, all } = await run('scripts/hostmonitor', config, ...args);
		assert.equal(exitCode, 0, all);
	};

	/** Runs what `render --acl` prints for one network, and keeps the tokens that this makes. */
	const makeTokens = async (network: string, commands: string) => {
		const agent = agentOf(network);
		const secrets = (text: string) =>
			[...text.matchAll(/^SecretID: +(\S+)\nDescription: +(.+)$/gm)].map(
				([, id = '', what = '']) => [what, id],
			);
		const [[, root = ''] = []] = secrets(await eventually(() => agent.consul('acl', 'bootstrap')));
		const env = {
			PATH: `${dirname(consulBinary())}:/usr/bin:/bin`,
			NODE: node,
			CONSUL_HTTP_TOKEN: root,
		};
		const script = commands.replace(/^consul acl bootstrap$/m, '');
		const { stdout } = await execa('sh', ['-e'], { input: script, env, extendEnv: false });
		tokens[network] = { root, ...Object.fromEntries(secrets(stdout)) };
	};
	/** One request as the owner of this token. */
	const send = async (network: string, method: string, path: string, token: string, body = '') => {
		const headers = { 'x-consul-token': token };
		const answer = await fetch(agentOf(network).http + path, { method, headers, body });
		return answer.status;
	};

	before(async () => {
		const { number, release: free } = await claimNumber();
		release = free;
		const mark = `${process.pid}-${number}`;
		atExit(() => killMarked(mark));
		const config = configure('first.yaml');
		await render(config);
		for (const [position, network] of networks.entries()) {
			const address = hostAddress(position, number, 1);
			const http = `addresses { http = "unix://${join(dir, network)}.sock ${address}" }`;
			const acl = 'acl { enabled = true default_policy = "deny" enable_token_persistence = true }';
			const soon = 'performance { raft_multiplier = 1 }';
			const agent = createAgent({
				node,
				network,
				address,
				http: `${address}:${8500 + 10 * position}`,
				dir: join(dir, 'data', network),
				mark,
				args: ['-config-dir', join(dir, 'consul.d', network), '-hcl', `${http} ${acl} ${soon}`],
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
		release();
		rmSync(dir, { recursive: true, force: true, maxRetries: 5 });
	});

	/** The configuration with every token where the printed text says. */
	const usual = () => {
		const files = networks.map((network) => {
			return [network, fileWith(`${network}.token`, tokenOf(network, `hostmonitor of ${node}`))];
		});
		const service = fileWith('service.token', tokenOf('management', 'service hostmonitor'));
		return { ...Object.fromEntries(files), service };
	};

	test('watches and check run with the tokens whose commands it prints', async () => {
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
		await render(configure('hostmonitor.yaml', usual()));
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
		const path = '/v1/health/checks/hostmonitor';
		await eventually(async () => {
			const headers = { 'x-consul-token': tokenOf('management', 'root') };
			const answer = await fetch(agentOf('management').http + path, { headers });
			const checks = (await answer.json()) as { CheckID: string; Output: string }[];
			return checks.find(({ CheckID, Output }) => CheckID === 'hostmonitor-pipeline' && Output);
		});
	});

	test('a check with no news stays for its time, and rests if a snapshot changes all the time', async () => {
		const own = mkdtempSync(join(dir, 'again-'));
		const config = configure('again.yaml', usual(), { cache_dir: own });
		const { stdout } = await run('checks/pipeline', config);
		const headers = { 'x-consul-token': tokenOf('management', 'root') };
		await eventually(async () => {
			const answer = await fetch(`${agentOf('management').http}/v1/agent/checks`, { headers });
			const checks = (await answer.json()) as Record<string, { readonly Output: string }>;
			return checks['hostmonitor-pipeline']?.Output === `${stdout}\n` || undefined;
		});
		const begun = performance.now();
		let isOver = false;
		const ended = run('checks/pipeline', config, '--for', '2s').finally(() => {
			isOver = true;
		});
		const kv = openHubKv(agentOf('management').http, () => tokenOf('management', 'root'));
		const snapshot = (await kv.get('networks/management'))?.text ?? assert.fail();
		const looks = new Set([readLastObservation(own)]);
		// The same value is no change to Consul.
		for (let i = 0; !isOver; i++) {
			await kv.put('networks/management', snapshot + ' '.repeat(i % 2));
			looks.add(readLastObservation(own));
		}
		assert.equal((await ended).stdout, stdout);
		assert.ok(performance.now() - begun > 2000, 'it ended before its time');
		// The one before, the first, the one that a change brought, and the last. A timer may end a moment early.
		assert.ok(looks.size <= 7, `${looks.size} looks`);
	});

	test('a check with no news looks again as soon as a network has another critical node', async () => {
		// Below a prefix of its own no handler's writes wake it.
		const own = mkdtempSync(join(dir, 'own-'));
		const files = networks.map((network) => {
			return [network, fileWith(`root.${network}`, tokenOf(network, 'root'))];
		});
		const tokenFiles = { ...usual(), ...Object.fromEntries(files) };
		const config = configure('own.yaml', tokenFiles, { cache_dir: own, kv_prefix: 'own' });
		// What the first runs write are changes, too.
		for (let i = 0; i < 2; i++) await run('checks/pipeline', config);
		const before = readLastObservation(own);
		const ended = run('checks/pipeline', config, '--for', '100s');
		await eventually(() => readLastObservation(own) !== before);
		// Only a look reads the configuration, and time alone brings no look while all is quiet.
		rmSync(config);
		const Check = { CheckID: 'serfHealth', Name: 'gossip', Status: 'critical' };
		const node = JSON.stringify({ Node: 'n1', Address: '127.0.0.9', Check });
		const root = tokenOf('storage', 'root');
		assert.equal(await send('storage', 'PUT', '/v1/catalog/register', root, node), 200);
		assert.match((await ended).stdout, /own\.yaml: there is no configuration/);
	});

	test('whoever borrows the agent’s own token writes nothing, and no controller another’s view', async () => {
		const put = (key: string, token: string) =>
			send('management', 'PUT', `/v1/kv/hostmonitor/${key}`, token, '{}');
		const own = tokenOf('management', `hostmonitor of ${node}`);
		assert.equal(await put('paused', ''), 403);
		assert.equal(await put('controllers/controller-2', own), 403);
		assert.equal(await put('maintenance/n1', own), 200);
	});

	/** A configuration whose token for storage has these rules alone. */
	const withRules = async (name: string, rules: readonly string[]) => {
		const agent = agentOf('storage');
		const as = `-token=${tokenOf('storage', 'root')}`;
		await agent.consul('acl', 'policy', 'create', as, '-name', name, '-rules', rules.join('\n'));
		const made = await agent.consul('acl', 'token', 'create', as, '-policy-name', name);
		const secret = /SecretID: +(\S+)/.exec(made)?.[1] ?? assert.fail(made);
		return configure(`${name}.yaml`, { ...usual(), storage: fileWith(`${name}.token`, secret) });
	};
	const reading = (...what: string[]) => what.map((one) => `${one}_prefix "" { policy = "read" }`);

	test('a network of which a token does not show everything cannot be read (I5)', async () => {
		const config = await withRules('no-nodes', [
			...reading('service', 'agent'),
			'operator = "read"',
		]);
		const { exitCode, stdout } = await run('checks/pipeline', config);
		assert.equal(exitCode, 2, stdout);
		assert.match(stdout, linePattern('network-unreadable', 2, 'storage'));
		assert.match(stdout, literally(reasons.trimmedByAcl));
	});

	test('with the policy of 0.1.0 a network is read, its server is no host, and the missing right is named', async () => {
		const config = await withRules('earlier', reading('node', 'service', 'agent'));
		const { stdout } = await run('scripts/hostmonitor', config, 'validate', '--online');
		assert.match(stdout, /storage: agent controller-1\S*, hosts 0 up/);
		assert.match(stdout, /warning: .*storage.* \[raft-refused\]$/m);
	});

	test('validate --online fails with a token that only reads', async () => {
		const management = fileWith('reads.token', tokenOf('management', 'agents default'));
		const config = configure('reads.yaml', { ...usual(), management });
		const { stderr } = await run('scripts/hostmonitor', config, 'validate', '--online');
		assert.match(stderr, /\[session-refused\]\n.*lock.*\[write-refused\]/);
	});

	test('a token file that is not there is named', async () => {
		const config = configure('none.yaml', { ...usual(), storage: '/none.token' });
		const ended = await run('handlers/aggregate-hosts', config);
		assert.match(lineOf(ended, 78).message, /\/none\.token: the token cannot be read/);
	});

	test('no token is in KV, in a log or in an output (I7)', async () => {
		const kv = openHubKv(agentOf('management').http, () => tokenOf('management', 'root'));
		const values = (await kv.all()).map(({ key, text }) => key + text);
		const texts = [...values, ...agents.map((agent) => agent.logs()), ...ran.map(({ all }) => all)];
		for (const [network, byName] of Object.entries(tokens)) {
			for (const [name, secret] of Object.entries(byName)) {
				assert.ok(!texts.some((text) => text.includes(secret)), `${name} of ${network}`);
			}
		}
	});
});

/**
 * Follows docs/install-manual.md in a cluster that was configured by hand, with TLS and ACLs. Another
 * program uses the agents' default token there. Each test continues from the previous one.
 */

import assert from 'node:assert/strict';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { after, before, test } from 'node:test';
import { execa } from 'execa';
import { fromRoot } from '#cli/repository.ts';
import { runBundle } from '#test/support/bundle.ts';
import { createAclTokens } from '#test/support/clusters/acl-tokens.ts';
import { type Agent, consulBinary, createAgent } from '#test/support/consul/agent.ts';
import { eventually } from '#test/support/eventually.ts';
import { claimCloudNumber, hostAddress, killMarked } from '#test/support/processes.ts';
import { monitorUser, type StandIn, startStandIn } from '#test/support/stand-in/openstack.ts';

const manual = readFileSync(fromRoot('docs/install-manual.md'), 'utf8');
const dir = mkdtempSync(join(tmpdir(), 'hostmonitor-own-agents-'));
const configFile = join(dir, 'hostmonitor.yaml');
const rootToken = '11111111-1111-4111-8111-111111111111';
const siteToken = {
	accessor: '22222222-2222-4222-8222-222222222222',
	secret: '33333333-3333-4333-8333-333333333333',
};
/** Consul's rules need this exact spelling, and hostmonitor's keys have it in lower case. */
const controllerName = 'Control-1.example.org';
const computeNames = ['compute-1', 'compute-2', 'compute-3'];
const agents = new Map<string, Agent>();
let openstack: StandIn;
let releaseCloudNumber = () => {};

const agentOf = (node: string) => agents.get(node) ?? assert.fail(node);
const until = <T>(what: string, attempt: () => T | Promise<T>) =>
	eventually(attempt, { what, everyMs: 2000 });
const hostmonitor = (...args: string[]) =>
	runBundle('scripts/hostmonitor', [...args, '--config', configFile]);

/** Runs a shell script on the controller, with the management token. */
function runAsAdministrator(script: string) {
	const env = {
		PATH: `${dirname(consulBinary())}:/usr/bin:/bin`,
		CONSUL_HTTP_ADDR: agents.get(controllerName)?.http ?? '',
		CONSUL_HTTP_TOKEN: rootToken,
	};
	return execa('sh', ['-e'], { input: script, env, extendEnv: false, cwd: dir });
}

function writePrivateFile(name: string, content: string): string {
	writeFileSync(join(dir, name), content, { mode: 0o600 });
	return join(dir, name);
}

/** The site's own file for an agent. That of a client has the lines that the manual asks for. */
function siteHcl(kind: 'server' | 'client', serverAddress: string): string {
	const own =
		kind === 'server'
			? 'server = true\nbootstrap_expect = 1\nenable_local_script_checks = true'
			: `retry_join = ["${serverAddress}"]\n${/```hcl\n(.*?)```/s.exec(manual)?.[1]}`;
	return `${own}
		disable_update_check = true
		ca_file = "${dir}/consul-agent-ca.pem"
		cert_file = "${dir}/dc1-${kind}-consul-0.pem"
		key_file = "${dir}/dc1-${kind}-consul-0-key.pem"
		verify_incoming_rpc = true
		verify_outgoing = true
		verify_server_hostname = true
		acl {
			enabled = true
			default_policy = "deny"
			enable_token_persistence = true
			tokens { master = "${rootToken}", agent = "${rootToken}" }
		}`;
}

function writeConfig(tokenFiles?: { readonly own: string; readonly service: string }): void {
	const http_addr = agentOf(controllerName).http;
	const sameCable = { same_as: 'management' };
	const config = {
		networks: {
			management: { http_addr, token_file: tokenFiles?.own },
			tenant: sameCable,
			storage: sameCable,
		},
		masakari: { cloud: 'monitor' },
		mode: 'act',
		confirm: '10s',
		fencing: { mode: 'none' },
		vm_disks: 'shared',
		measure_links: false,
		// On loopback, the kernel answers a probe for every host, also for one that has crashed.
		agent_probe: false,
		cache_dir: dir,
		...(tokenFiles && { agents: { service_token_file: tokenFiles.service } }),
	};
	writePrivateFile('hostmonitor.yaml', JSON.stringify(config));
}

/** The other program has no token of its own. Its right comes from a role of the default token. */
const readAsOtherProgram = (node: string) => agentOf(node).runConsul('kv', 'get', 'site/ntp');

const reportedHosts = () =>
	openstack.masakari.notifications
		.filter(({ payload }) => payload['event'] === 'STOPPED')
		.map(({ host }) => host.name);

before(async () => {
	const { number, release } = await claimCloudNumber();
	releaseCloudNumber = release;
	openstack = await startStandIn({
		hosts: computeNames,
		sendsHeartbeats: (host) => agents.get(host)?.pid !== undefined,
	});
	const auth = {
		auth_url: openstack.keystoneUrl,
		user_id: monitorUser.name,
		password: monitorUser.password,
		project_id: 'service',
	};
	writePrivateFile('clouds.yaml', JSON.stringify({ clouds: { monitor: { auth } } }));
	await runAsAdministrator(`consul tls ca create
		consul tls cert create -server
		consul tls cert create -client`);
	for (const [index, node] of [controllerName, ...computeNames].entries()) {
		const address = hostAddress(0, number, index + 1);
		const place = { address, http: `${address}:8500`, dir: join(dir, node), mark: dir };
		const agent = createAgent({ node, network: 'management', args: [], ...place });
		const hcl = siteHcl(index === 0 ? 'server' : 'client', hostAddress(0, number, 1));
		writeFileSync(join(agent.configDir, 'site.hcl'), hcl);
		agents.set(node, agent);
		await agent.start();
	}
	await until('the ACLs', () => runAsAdministrator('consul kv put site/ntp ntp.example.org'));
	await runAsAdministrator(`consul acl policy create -name site -rules 'key_prefix "site/" { policy = "read" }'
		consul acl role create -name site -policy-name site
		consul acl token create -accessor ${siteToken.accessor} -secret ${siteToken.secret} -role-name site`);
	for (const { http } of agents.values()) {
		const command = `consul acl set-agent-token -http-addr=${http} default ${siteToken.secret}`;
		await until('the default token', () => runAsAdministrator(command));
	}
	await until('the other program', () => readAsOtherProgram('compute-1'));
});
after(async () => {
	await Promise.all([...agents.values()].map((agent) => agent.kill()));
	// Handlers outlive their agent, and would go on writing into the directory.
	killMarked(dir);
	await openstack?.close();
	releaseCloudNumber();
	rmSync(dir, { recursive: true, force: true, maxRetries: 5 });
});

test("after the manual's steps the hosts are protected, and the other program keeps its rights", async () => {
	writeConfig();
	const { stdout: commands } = await hostmonitor('render', '--acl');
	const section = commands.slice(commands.indexOf('### '));
	const nodes = [{ name: controllerName, role: 'controller' } as const];
	const secrets = await createAclTokens(section, rootToken, nodes);
	const [addPolicy = assert.fail()] = /consul acl token update .*/.exec(commands) ?? [];
	assert.ok(manual.includes(addPolicy), 'the manual has the same command');
	await runAsAdministrator(addPolicy.replace('ACCESSOR', siteToken.accessor));
	writeConfig({
		own: writePrivateFile('own.token', secrets.get(`hostmonitor of ${controllerName}`) ?? ''),
		service: writePrivateFile('service.token', secrets.get('service hostmonitor') ?? ''),
	});
	const { exitCode, all } = await hostmonitor(
		...['render', '--network', 'management', '--out', agentOf(controllerName).configDir],
		...['--prefix', fromRoot('dist'), '--node', process.execPath],
	);
	assert.equal(exitCode, 0, all);
	await runAsAdministrator('consul reload');
	await until('protected hosts', async () => {
		const { protection } = JSON.parse((await hostmonitor('status', '--json')).stdout);
		return computeNames.every((host) => protection[host] === null);
	});
	for (const node of agents.keys()) assert.equal(await readAsOtherProgram(node), 'ntp.example.org');
	const checks = await agentOf(controllerName).runConsul('watch', '-type=checks');
	assert.match(checks, /compute-1/, 'a watch can read with the default token');
});

test('validate --online says what these agents must do at a shutdown', async () => {
	const { all } = await hostmonitor('validate', '--online');
	assert.match(all, /leave_on_terminate.*install-manual\.md#clean-shutdowns/s);
});

test('a clean shutdown is held, and a later crash of another host is reported', async () => {
	await agentOf('compute-1').stop();
	await agentOf('compute-2').kill();
	await until('a notification', () => reportedHosts().length > 0);
	assert.deepEqual(reportedHosts(), ['compute-2']);
});

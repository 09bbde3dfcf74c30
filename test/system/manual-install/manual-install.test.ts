/**
 * Follows the manual installation guide on real hosts that already run other things: the operator's
 * own Consul, and a VLAN on top of a bond. The storage agents use https. Afterwards all keys and
 * one controller are replaced. Each test continues from the previous one.
 */

import assert from 'node:assert/strict';
import { X509Certificate } from 'node:crypto';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { root } from '#cli/repository.ts';
import { consulBinary } from '#test/support/consul/agent.ts';
import { eventually } from '#test/support/eventually.ts';
import { findingLinePattern } from '#test/support/findings.ts';
import { providePackages } from '#test/support/package.ts';
import { waiverLines } from '#test/support/waivers.ts';
import { type Hosts, sshKey, startHosts } from '../hosts/hosts.ts';

const workDir = mkdtempSync(join(tmpdir(), 'hostmonitor-manual-'));
const controllers = ['h1', 'h3', 'h4'];
const compute = 'h2';
const allHosts = [...controllers, compute];
let hosts: Hosts;

const configuration = `
networks:
  management: { http_addr: "unix:///run/consul/management.sock", token_file: /etc/hostmonitor/consul.token }
  storage:
    http_addr: https://localhost:8511
    token_file: /etc/hostmonitor/consul.token
    ca_file: /etc/consul.d/storage/ca.pem
    cert_file: /etc/consul.d/storage/agent.pem
    key_file: /etc/consul.d/storage/agent-key.pem
masakari: { endpoint: "http://10.77.0.1:15868/v1", auth: none }
${waiverLines}agents:
  networks:
    management: { interface: bond0, port: 9300, join: [10.78.0.1, 10.78.0.3, 10.78.0.4] }
    storage: { interface: bond0.100, join: [10.79.0.1, 10.79.0.3, 10.79.0.4] }
`;

/** Runs a shell script on the first controller, where the operator works. */
const sh = (text: string) => hosts.sh('h1', `set -e; cd /root; ${text}`);
const managementEnv = `export CONSUL_HTTP_ADDR=unix:///run/consul/management.sock CONSUL_HTTP_TOKEN_FILE=keys/management.token`;
const consul = (args: string) => sh(`${managementEnv}; consul ${args}`);
const rotate = (what: string) => sh(`hostmonitor rotate ${what} --keys keys`);
const until = (what: string, condition: () => Promise<unknown>) =>
	eventually(condition, { what, timeoutMs: 180_000, everyMs: 1000 });
const untilProtected = () =>
	until(
		'a protected host',
		async () => JSON.parse(await sh('hostmonitor status --json')).protection[compute] === null,
	);
const untilVoters = (count: number) =>
	until(
		`${count} voters`,
		async () => (await consul('operator raft list-peers')).match(/ true /g)?.length === count,
	);

const roleOf = (host: string) => (host === compute ? 'compute' : 'controller');

/**
 * Generates a host's installer and runs it there. `edit` is a sed script that changes the
 * configuration for this run.
 */
async function install(host: string, { edit = '', keys = 'keys', role = roleOf(host) } = {}) {
	const input = await sh(`sed '${edit}' hostmonitor.yaml >${host}.yaml
		hostmonitor installer --role ${role} --keys ${keys} --config ${host}.yaml ${host}`);
	return hosts.sh(host, 'sh', { input });
}

async function installOn(names: readonly string[]) {
	for (const host of names) await install(host);
}

/** Asserts that the installer fails with this error, and changes no file and restarts no agent. */
async function assertRefused(
	host: string,
	expectedError: RegExp,
	installOptions: Parameters<typeof install>[1],
) {
	const readState = () =>
		hosts.sh(
			host,
			'cat /etc/consul.d/*/* /etc/hostmonitor/* | cksum; systemctl show -P MainPID consul@management consul@storage',
		);
	const stateBefore = await readState();
	await assert.rejects(install(host, installOptions), { stderr: expectedError });
	assert.equal(await readState(), stateBefore);
}

/** Returns the shell code blocks below this heading of a document. */
function commandsOf(file: string, heading: string): string[] {
	const [, rest = ''] = readFileSync(join(root, file), 'utf8').split(`# ${heading}\n`);
	const [section = ''] = rest.split('\n##');
	return [...section.matchAll(/```sh\n(.*?)```/gs)].map(([, block = '']) => block);
}

/** Creates the host's interfaces. The VLAN has the larger subnet, which Consul prefers. */
const addInterfaces = (host: string) =>
	hosts.sh(
		host,
		`for name in bond0 bond0.100; do ip link add link host0 name $name up type macvlan mode bridge; done
		ip addr add 10.78.0.${host.slice(1)}/24 dev bond0
		ip addr add 10.79.0.${host.slice(1)}/16 dev bond0.100`,
	);

before(async () => {
	await providePackages(workDir);
	hosts = await startHosts(allHosts.length, 'bookworm');
	hosts.startOnBridge('masakari-beside-hosts.ts');
	const prepare = async (host: string) => {
		await addInterfaces(host);
		await hosts.copy(host, consulBinary(), '/usr/bin/consul');
		await hosts.sh(host, 'chmod 755 /usr/bin/consul');
		if (host === compute) return;
		await hosts.copy(host, join(workDir, 'hostmonitor_1.0.0_amd64.deb'), '/srv/our.deb');
		await hosts.sh(host, 'dpkg -i /srv/our.deb');
	};
	await Promise.all(allHosts.map(prepare));
	await hosts.sh('h1', 'cat >/root/hostmonitor.yaml', { input: configuration });
	await hosts.copy('h1', sshKey, '/root/.ssh/id_ed25519');
	await sh('chmod 600 .ssh/id_ed25519; echo StrictHostKeyChecking accept-new >.ssh/config');
	await sh(`install -d -o consul /etc/consul.d /var/lib/consul
		echo 'service { name = "mysql" } performance { raft_multiplier = 1 }' >/etc/consul.d/own.hcl
		chown consul /etc/consul.d/own.hcl
		systemd-run -q --unit own --uid consul /usr/bin/consul agent -server -bootstrap -bind 10.78.0.1 \
			-config-dir /etc/consul.d -data-dir /var/lib/consul
		mkdir -p keys/storage; cd keys/storage; consul tls ca create -days 20
		mv consul-agent-ca.pem ca.pem; mv consul-agent-ca-key.pem ca-key.pem`);
});
after(async () => {
	await hosts?.close();
	rmSync(workDir, { recursive: true, force: true });
});

const untilOwnConsulLists = (services: string) =>
	until(services, async () => (await sh('consul catalog services | xargs')) === services);

test("the operator's own agent keeps its services, and gets ours once it has been restarted", async () => {
	await untilOwnConsulLists('consul mysql');
	await sh("sed 's|unix:[^\"]*|http://127.0.0.1:8500|' hostmonitor.yaml >kept.yaml");
	const render = 'hostmonitor render --config kept.yaml --network management --out /etc/consul.d';
	await assert.rejects(sh(render), { exitCode: 78 });
	await sh('consul reload; systemctl restart own');
	await untilOwnConsulLists('consul mysql');
	await sh(`${render}; consul reload`);
	await untilOwnConsulLists('consul hostmonitor mysql');
	await sh('rm /etc/consul.d/hostmonitor.json; consul reload');
});

test('a port that is taken, or an interface that is missing, stops the installer', async () => {
	await assertRefused('h1', /port 8300/, { edit: 's/port: 9300,//' });
	await assertRefused(compute, /no interface bond0\.10 /, { edit: 's/bond0.100/bond0.10/' });
});

test('a controller without the package gets no files', async () => {
	await assertRefused(compute, /install the package/, { role: 'controller' });
});

/** Runs step 4 of the guide, with the names of these hosts. */
function runStepFour() {
	const [block = assert.fail()] = commandsOf('docs/install-manual.md', '4. Install the agents');
	const input = block
		.replace('control-1 control-2 control-3', controllers.join(' '))
		.replace('compute-1 compute-2', compute);
	return hosts.sh('h1', 'cd /root; cat >typed; sh typed', { input });
}

test("the guide's commands stop at the first installer that fails", async () => {
	await sh('echo "mode: acts" >/etc/hostmonitor/hostmonitor.yaml');
	await assert.rejects(runStepFour(), { exitCode: 78, stdout: '== h1' });
});

test('agents on sockets and on https are installed, each on its own interface', async () => {
	await sh('cp hostmonitor.yaml /etc/hostmonitor');
	await runStepFour();
	assert.match(await consul('members'), /^h2 +10\.78\.0\.2:9301 +alive/m);
	await untilProtected();
	assert.equal(await install('h3'), '');
});

test('a controller does not get the files of a compute host', async () => {
	await assertRefused('h3', /h3 is a controller/, { role: 'compute' });
});

test("an installer with another cloud's keys does not touch a running agent", async () => {
	for (const host of ['h3', compute]) await assertRefused(host, /this CA/, { keys: 'mistyped' });
	await sh('consul keygen >gossip.key');
	await assertRefused('h3', /this gossip key/, {
		edit: 's/port: 9300,/& gossip_key_file: gossip.key,/',
	});
});

const runPipelineCheck = () =>
	sh('cd /usr/lib/hostmonitor; runuser -u consul bin/node checks/pipeline.js || true');
const readCertificate = async (name: string) =>
	new X509Certificate(await hosts.sh(compute, `cat /etc/consul.d/storage/${name}.pem`));

test('the check names a CA that expires soon, and no new certificate outlives the CA', async () => {
	assert.match(await runPipelineCheck(), findingLinePattern('ca-ends', undefined, 'storage'));
	const [ca, first] = [await readCertificate('ca'), await readCertificate('agent')];
	await rotate('certificates');
	await install(compute);
	const second = await readCertificate('agent');
	assert.notEqual(second.serialNumber, first.serialNumber);
	assert.ok(Date.parse(second.validTo) <= Date.parse(ca.validTo));
});

test('a CA is replaced in three steps, and a step is refused until the previous one has reached every host', async () => {
	const old = await readCertificate('ca');
	await rotate('ca');
	await installOn(controllers);
	await assert.rejects(rotate('ca'), { exitCode: 65, stderr: /reached h2,/ });
	await install(compute);
	await rotate('ca');
	await installOn(allHosts);
	await rotate('ca');
	await installOn(allHosts);
	assert.ok(!(await sh('cat /etc/consul.d/storage/ca.pem')).includes(old.toString().trim()));
	assert.doesNotMatch(await runPipelineCheck(), findingLinePattern('ca-ends'));
});

test('gossip keys and tokens are replaced, and an agent that was stopped meanwhile rejoins', async () => {
	const old = JSON.parse(await sh('cat /etc/consul.d/management/local.json'));
	await hosts.sh(compute, 'systemctl stop consul@management');
	await until('a failed agent', () => consul('members -status failed'));
	await rotate('keys');
	await installOn(allHosts);
	await rotate('keys');
	assert.ok(!(await consul('keyring -list')).includes(old.encrypt));
	for (const token of Object.values(old.acl.tokens)) {
		await sh(`echo ${token} >old.token`);
		await assert.rejects(consul('acl token read -self -token-file old.token'), { stderr: /403/ });
	}
	await untilProtected();
});

test('while a controller is off no other server is restarted, on a socket or on https', async () => {
	await hosts.powerOff('h4');
	// The installers check from the first second, when gossip still has h4 alive, until autopilot
	// has had time to notice.
	// If h4 was a network's leader, the local agent's call to it hangs, and then fails.
	const refusal = (network: string) =>
		new RegExp(`consul@${network} was not restarted.*(2 of 3|rpc error making call)`);
	await Promise.all([
		assertRefused('h1', refusal('management'), { edit: 's/10.78.0.4/10.78.0.9/' }),
		assertRefused('h3', refusal('storage'), { edit: 's/10.79.0.4/10.79.0.9/' }),
	]);
});

test('a controller that is replaced under the same name becomes a voter, whether the runbook is followed before or after', async () => {
	const [block = assert.fail()] = commandsOf('docs/runbook.md', 'Replace a controller');
	const removeController = () => sh(`${managementEnv}; ${block.replace('=NAME', '=h4')}`);
	await untilVoters(2);
	await removeController();
	await hosts.powerOn('h4');
	await hosts.sh('h4', "systemctl stop 'consul@*'; rm -r /var/lib/consul /etc/consul.d");
	await addInterfaces('h4');
	await install('h4');
	await untilVoters(3);
	await removeController();
	assert.match(await consul('members'), /^h4 .* alive/m);
	await untilVoters(3);
});

test("uninstalling leaves the operator's own Consul intact", async () => {
	const [stop, , remove] = commandsOf('docs/upgrade.md', 'Uninstall');
	await sh(`set +e; ${stop}${remove}systemctl restart own`);
	await untilOwnConsulLists('consul mysql');
	assert.equal(await sh('ls /etc/consul.d'), 'own.hcl');
});

/**
 * The guide by hand on real hosts that run other things: a Consul of the operator's own, and a VLAN beside its bond.
 * Storage's agents answer on https. Then all keys are replaced, and a controller. Each test goes on from the last.
 */

import assert from 'node:assert/strict';
import { X509Certificate } from 'node:crypto';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { after, before, test } from 'node:test';
import { execa } from 'execa';
import { linePattern } from '../../handlers/lib/messages/findings.ts';
import { consulBinary } from '../harness/consul/agent.ts';
import { eventually } from '../harness/eventually.ts';
import { type Hosts, sshKey, startHosts } from '../hosts/hosts.ts';
import { inTurn } from '../partition/partition.ts';

const root = resolve(import.meta.dirname, '../..');
const work = mkdtempSync(join(tmpdir(), 'hostmonitor-living-'));
const controllers = ['h1', 'h3', 'h4'];
const compute = 'h2';
const all = [...controllers, compute];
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
agents:
  networks:
    management: { interface: bond0, port: 9300, join: [10.78.0.1, 10.78.0.3, 10.78.0.4] }
    storage: { interface: bond0.100, join: [10.79.0.1, 10.79.0.3, 10.79.0.4] }
`;

/** Everything is typed on the first controller. */
const sh = (text: string) => hosts.sh('h1', `set -e; cd /root; ${text}`);
const asManager = `export CONSUL_HTTP_ADDR=unix:///run/consul/management.sock CONSUL_HTTP_TOKEN_FILE=keys/management.token`;
const consul = (words: string) => sh(`${asManager}; consul ${words}`);
const rotate = (what: string) => sh(`hostmonitor rotate ${what} --keys keys`);
const until = (what: string, probe: () => Promise<unknown>) =>
	eventually(probe, { what, timeoutMs: 180_000, everyMs: 1000 });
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

/** `edit` changes the configuration for this run, in the words of sed. */
async function install(host: string, { edit = '', keys = 'keys', role = roleOf(host) } = {}) {
	const input = await sh(`sed '${edit}' hostmonitor.yaml >${host}.yaml
		hostmonitor installer --role ${role} --keys ${keys} --config ${host}.yaml ${host}`);
	return hosts.sh(host, 'sh', { input });
}

async function installOn(names: readonly string[]) {
	for (const host of names) await install(host);
}

/** The installer ends for this reason, and has touched no file and no agent. */
async function assertRefused(host: string, why: RegExp, how: Parameters<typeof install>[1]) {
	const state = () =>
		hosts.sh(
			host,
			'cat /etc/consul.d/*/* /etc/hostmonitor/* | cksum; systemctl show -P MainPID consul@management consul@storage',
		);
	const was = await state();
	await assert.rejects(install(host, how), { stderr: why });
	assert.equal(await state(), was);
}

/** The commands below this heading of a manual, block by block. */
function commandsOf(file: string, heading: string): string[] {
	const [, rest = ''] = readFileSync(join(root, file), 'utf8').split(`# ${heading}\n`);
	const [section = ''] = rest.split('\n##');
	return [...section.matchAll(/```sh\n(.*?)```/gs)].map(([, block = '']) => block);
}

/** The VLAN has the larger subnet, which Consul prefers. */
const plugIn = (host: string) =>
	hosts.sh(
		host,
		`for name in bond0 bond0.100; do ip link add link host0 name $name up type macvlan mode bridge; done
		ip addr add 10.78.0.${host.slice(1)}/24 dev bond0
		ip addr add 10.79.0.${host.slice(1)}/16 dev bond0.100`,
	);

before(async () => {
	const make = ['scripts/package.ts', '--fast', '--out', work, '--version', '1.0.0'];
	await execa(process.execPath, ['--import', 'tsx', ...make], { cwd: root });
	hosts = await startHosts(all.length, 'bookworm');
	hosts.beside('masakari-beside-hosts.ts');
	const prepare = async (host: string) => {
		await plugIn(host);
		await hosts.copy(host, consulBinary(), '/usr/bin/consul');
		await hosts.sh(host, 'chmod 755 /usr/bin/consul');
		if (host === compute) return;
		await hosts.copy(host, join(work, 'hostmonitor_1.0.0_amd64.deb'), '/srv/our.deb');
		await hosts.sh(host, 'dpkg -i /srv/our.deb');
	};
	await Promise.all(all.map(prepare));
	await hosts.sh('h1', 'cat >/root/hostmonitor.yaml', { input: configuration });
	await hosts.copy('h1', sshKey, '/root/.ssh/id_ed25519');
	await sh('chmod 600 .ssh/id_ed25519; echo StrictHostKeyChecking accept-new >.ssh/config');
	await sh(`install -d -o consul /etc/consul.d /var/lib/consul
		echo 'service { name = "mysql" } performance { raft_multiplier = 1 }' >/etc/consul.d/own.hcl
		systemd-run -q --unit own --uid consul /usr/bin/consul agent -server -bootstrap -bind 10.78.0.1 \
			-config-dir /etc/consul.d -data-dir /var/lib/consul
		mkdir -p keys/storage; cd keys/storage; consul tls ca create -days 20
		mv consul-agent-ca.pem ca.pem; mv consul-agent-ca-key.pem ca-key.pem`);
});
after(async () => {
	await hosts?.close();
	rmSync(work, { recursive: true, force: true });
});

const untilOwnHas = (services: string) =>
	until(services, async () => (await sh('consul catalog services | xargs')) === services);

test('an agent that people keep loses no service by a reload, and has ours after its restart', async () => {
	await untilOwnHas('consul mysql');
	await sh("sed 's|unix:[^\"]*|http://127.0.0.1:8500|' hostmonitor.yaml >kept.yaml");
	const render = 'hostmonitor render --config kept.yaml --network management --out /etc/consul.d';
	await assert.rejects(sh(render), { exitCode: 78 });
	await sh('consul reload; systemctl restart own');
	await untilOwnHas('consul mysql');
	await sh(`${render}; consul reload`);
	await untilOwnHas('consul hostmonitor mysql');
	await sh('rm /etc/consul.d/hostmonitor.json; consul reload');
});

test('a port that is taken, or an interface that is missing, stops the installer', async () => {
	await assertRefused('h1', /port 8300/, { edit: 's/port: 9300,//' });
	await assertRefused(compute, /no interface bond0\.10 /, { edit: 's/bond0.100/bond0.10/' });
});

test('a controller without the package gets no files', async () => {
	await assertRefused(compute, /install the package/, { role: 'controller' });
});

/** Step 4 of the guide, with the names of these hosts. */
function typeStepFour() {
	const [block = assert.fail()] = commandsOf('consul.d/README.md', '4. Install the agents');
	const input = block
		.replace('control-1 control-2 control-3', controllers.join(' '))
		.replace('compute-1 compute-2', compute);
	return hosts.sh('h1', 'cd /root; cat >typed; sh typed', { input });
}

test("the guide's commands stop at the first installer that fails", async () => {
	await sh('echo "mode: acts" >/etc/hostmonitor/hostmonitor.yaml');
	await assert.rejects(typeStepFour(), { exitCode: 78, stdout: '== h1' });
});

test('agents on sockets and on https are installed, each on its own interface', async () => {
	await sh('cp hostmonitor.yaml /etc/hostmonitor');
	await typeStepFour();
	assert.match(await consul('members'), /^h2 +10\.78\.0\.2:9301 +alive/m);
	await untilProtected();
	assert.equal(await install('h3'), '');
});

test('a controller does not get the files of a compute host', async () => {
	await assertRefused('h3', /h3 is a controller/, { role: 'compute' });
});

test('the keys of another cloud reach no running agent', async () => {
	for (const host of ['h3', compute]) await assertRefused(host, /this CA/, { keys: 'mistyped' });
	await sh('consul keygen >gossip.key');
	await assertRefused('h3', /this gossip key/, {
		edit: 's/port: 9300,/& gossip_key_file: gossip.key,/',
	});
});

const check = () =>
	sh('cd /usr/lib/hostmonitor; runuser -u consul bin/node checks/pipeline.js || true');
const certificate = async (name: string) =>
	new X509Certificate(await hosts.sh(compute, `cat /etc/consul.d/storage/${name}.pem`));

test('a CA that ends is named by the check, and signs nothing beyond its end', async () => {
	assert.match(await check(), linePattern('ca-ends', undefined, 'storage'));
	const [ca, first] = [await certificate('ca'), await certificate('agent')];
	await rotate('certificates');
	await install(compute);
	const second = await certificate('agent');
	assert.notEqual(second.serialNumber, first.serialNumber);
	assert.ok(Date.parse(second.validTo) <= Date.parse(ca.validTo));
});

test(
	'a CA is replaced in three steps, and no step leaves a host behind',
	inTurn(0, 3),
	async () => {
		const old = await certificate('ca');
		await rotate('ca');
		await installOn(controllers);
		await assert.rejects(rotate('ca'), { exitCode: 65, stderr: /reached h2:/ });
		await install(compute);
		await rotate('ca');
		await installOn(all);
		await rotate('ca');
		await installOn(all);
		assert.ok(!(await sh('cat /etc/consul.d/storage/ca.pem')).includes(old.toString().trim()));
		assert.doesNotMatch(await check(), linePattern('ca-ends'));
	},
);

test(
	'gossip keys and tokens are replaced, and a host that was away finds the others',
	inTurn(1, 3),
	async () => {
		const old = JSON.parse(await sh('cat /etc/consul.d/management/local.json'));
		await hosts.sh(compute, 'systemctl stop consul@management');
		await until('a failed agent', () => consul('members -status failed'));
		await rotate('keys');
		await installOn(all);
		await rotate('keys');
		assert.ok(!(await consul('keyring -list')).includes(old.encrypt));
		for (const token of Object.values(old.acl.tokens)) {
			await sh(`echo ${token} >old.token`);
			await assert.rejects(consul('acl token read -self -token-file old.token'), { stderr: /403/ });
		}
		await untilProtected();
	},
);

test(
	'while a controller is off no other server is restarted, on a socket or on https',
	inTurn(2, 3),
	async () => {
		await hosts.powerOff('h4');
		// They look from the first second, when gossip calls it alive, until autopilot has had its time.
		await Promise.all([
			assertRefused('h1', /consul@management .*2 of 3/, { edit: 's/10.78.0.4/10.78.0.9/' }),
			assertRefused('h3', /consul@storage .*2 of 3/, { edit: 's/10.79.0.4/10.79.0.9/' }),
		]);
	},
);

test(
	'a controller that is replaced under its own name votes, whenever the runbook is followed',
	inTurn(2, 3),
	async () => {
		const [block = assert.fail()] = commandsOf('checks/README.md', 'A controller is replaced');
		const takeOut = () => sh(`${asManager}; ${block.replace('=NAME', '=h4')}`);
		await untilVoters(2);
		await takeOut();
		await hosts.powerOn('h4');
		await hosts.sh('h4', "systemctl stop 'consul@*'; rm -r /var/lib/consul /etc/consul.d");
		await plugIn('h4');
		await install('h4');
		await untilVoters(3);
		await takeOut();
		assert.match(await consul('members'), /^h4 .* alive/m);
		await untilVoters(3);
	},
);

test("taking it away leaves the operator's own Consul whole", async () => {
	const [stop, , remove] = commandsOf('consul.d/README.md', 'Taking it away again');
	await sh(`set +e; ${stop}${remove}systemctl restart own`);
	await untilOwnHas('consul mysql');
	assert.equal(await sh('ls /etc/consul.d'), 'own.hcl');
});

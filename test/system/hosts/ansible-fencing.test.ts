/**
 * Tests fencing and Prometheus of docs/install-ansible.md on real Debian hosts, with its own
 * examples: Debian's fence_ipmilan runs in the Consul agent's unit, against simulated BMCs.
 */

import assert from 'node:assert/strict';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { execa } from 'execa';
import { root } from '#cli/repository.ts';
import { consulBinary } from '#test/support/consul/agent.ts';
import { eventually } from '#test/support/eventually.ts';
import { bmcPassword } from '#test/support/fence/bmc.ts';
import { findingLinePattern } from '#test/support/findings.ts';
import { providePackages } from '#test/support/package.ts';
import { slow } from '#test/support/suites/slow.ts';
import { provideVaultPassword } from './ansible-releases.ts';
import { provideFencePackages } from './fence-packages.ts';
import { identityOf, setHardware } from './hardware.ts';
import { type Hosts, sshKey, startHosts } from './hosts.ts';
import { hasPaused } from './playbook-output.ts';
import { startRabbitmq } from './rabbitmq.ts';

let workDir: string;
let hosts: Hosts;
let stopServers = () => {};
let swapBmcs: () => Promise<unknown>;
/** The lines that `bmcs-and-masakari.ts` prints. */
const serverLog: string[] = [];

/** A removed package that has left its configuration files is listed as `deinstall`. */
const listPackages = 'dpkg --get-selections | grep -vw deinstall';
let initialPackages: string;
const listKdumpFiles = 'find /etc/systemd/system -path "*kdump*"';

const rabbitUrl = 'http://10.77.0.2:15672';
/** As an operator would, because the compute hosts have no nova.conf that names a broker. */
const createRabbitUser = `set -e
	echo secret | install -m 640 -g consul /dev/stdin /etc/hostmonitor/rabbitmq.password
	rabbitmqctl() { docker exec -i rabbitmq rabbitmqctl "$@" </etc/hostmonitor/rabbitmq.password; }
	rabbitmqctl add_user hostmonitor
	rabbitmqctl set_user_tags hostmonitor management
	rabbitmqctl set_permissions -p / hostmonitor '^compute' '^$' '^$'`;

const pathOf = (name: string) => join(workDir, name);

/** Writes a section's first examples, with the user and the cipher suite of the simulated BMCs. */
function writeExamples(heading: string, names: readonly string[]): void {
	const guide = readFileSync(join(root, 'docs/install-ansible.md'), 'utf8');
	const [, section = ''] = guide.split(`\n## ${heading}\n`);
	const examples = section.match(/(?<=```(yaml|ini)\n).*?(?=```)/gs) ?? [];
	for (const [i, name] of names.entries()) {
		const text = (examples[i] ?? assert.fail(`${heading} has no example for ${name}`))
			.replace('bmc_username: hostmonitor', 'bmc_username: admin')
			.replace('username: hostmonitor', 'username: admin, cipher: 3')
			.replace(
				'{ metrics_dir',
				`{ vm_disks: shared, rabbitmq: { url: '${rabbitUrl}' }, metrics_dir`,
			)
			.replace('quote it', bmcPassword);
		writeFileSync(pathOf(name), text);
	}
}

/** Writes the inventory without fencing. Its names of the compute hosts are not their own. */
function writeInventory(): void {
	const vars = {
		ansible_user: 'root',
		ansible_ssh_private_key_file: sshKey,
		ansible_ssh_common_args: '-o StrictHostKeyChecking=no -o UserKnownHostsFile=/dev/null',
		hostmonitor_consul: consulBinary(),
		hostmonitor_package: pathOf('hostmonitor_1.0.0_amd64.deb'),
		hostmonitor_management_interface: 'host0',
		hostmonitor_storage_interface: 'host0',
		hostmonitor_masakari: { endpoint: 'http://10.77.0.1:15868/v1', auth: 'none' },
		hostmonitor_matrix: pathOf('matrix.yaml'),
		hostmonitor_rabbitmq: 'none',
		hostmonitor_events: ['/bin/true'],
		hostmonitor_config: { vm_disks: 'shared' },
	};
	const at = (number: number) => ({ ansible_host: `10.77.0.${number + 1}` });
	const control = { hosts: { h1: at(1) } };
	const compute = { hosts: { 'compute-1': at(2), 'compute-2': at(3) } };
	writeFileSync(pathOf('inventory.yml'), JSON.stringify({ control, compute, all: { vars } }));
	const matrix = [{ health: ['down', 'down', 'down'], action: ['recovery'] }];
	const sequence = ['management', 'tenant', 'storage'];
	writeFileSync(vars.hostmonitor_matrix, JSON.stringify({ sequence, matrix }));
}

function ansible(...command: readonly string[]) {
	const [file = '', ...args] = hosts.commandOnBridge(...command);
	const env = {
		...provideVaultPassword(workDir),
		ANSIBLE_HOME: workDir,
		ANSIBLE_SSH_CONTROL_PATH_DIR: pathOf('cp'),
		LC_ALL: 'C.UTF-8',
		PATH: [join(root, '.cache/ansible/bin'), process.env['PATH']].join(delimiter),
		PYTHONWARNINGS: 'ignore',
	};
	return execa(file, args, { cwd: join(root, 'scripts/ansible'), env, all: true, reject: false });
}

/** Runs the playbook with its most verbose output, which must never have the password (I7). */
async function runPlaybook(expectedExitCode: 0 | 2, ...args: readonly string[]) {
	const common = ['-i', pathOf('inventory.yml'), '-e', `@${pathOf('vault.yml')}`, '--diff', '-vvv'];
	const { exitCode, all } = await ansible(
		'ansible-playbook',
		...common,
		...args,
		'hostmonitor.yml',
	);
	assert.equal(exitCode, expectedExitCode, all.slice(-8000));
	// Base64 has three spellings of a text, depending on its offset.
	const encoded = [0, 1, 2].map((offset) => btoa(bmcPassword.slice(offset)).slice(0, -4));
	for (const secret of [bmcPassword, ...encoded]) assert.ok(!all.includes(secret), secret);
	const changed = [...all.matchAll(/^(\S+) +: ok=\d+ +changed=[1-9]/gm)].map(([, host]) => host);
	return { changed, output: all.replaceAll(/\s+/g, ' ') };
}

const plainAnsible = () => ['-i', pathOf('plain.yml')];
const fencingMode = async () =>
	/^ +fencing +([\w-]+)/m.exec(await hosts.sh('h1', 'hostmonitor validate'))?.[1];

describe('fencing with the playbook', slow, () => {
	before(async () => {
		workDir = mkdtempSync(join(tmpdir(), 'hostmonitor-ansible-fencing-'));
		for (const setup of ['ansible', 'fencing'])
			await execa('sh', [join(root, 'test/support/setup', setup)]);
		await providePackages(workDir);
		hosts = await startHosts(3, 'bookworm');
		await hosts.sh('h1', 'ip addr add 10.9.0.100/24 dev host0');
		await provideFencePackages(hosts, ['h1'], workDir);
		initialPackages = await hosts.sh('h1', listPackages);
		const servers = [process.execPath, '--import', 'tsx', 'test/system/hosts/bmcs-and-masakari.ts'];
		const [file = '', ...args] = hosts.commandOnBridge(...servers);
		const running = execa(file, args, { cwd: root, reject: false, stderr: 'inherit' });
		stopServers = () => running.kill();
		running.stdout.on('data', (chunk) => serverLog.push(...String(chunk).trim().split('\n')));
		swapBmcs = () => {
			const lines = serverLog.length;
			running.stdin.write('swap\n');
			return eventually(() => serverLog.length > lines, { what: 'the swap' });
		};
		for (const n of [2, 3])
			await setHardware(hosts, `h${n}`, { ...identityOf(n), channels: { 1: `10.9.0.${n - 1}` } });
		const examples = ['vault.yml', 'login.yml', 'plain.yml', 'multinode', 'kolla.yml'];
		writeExamples('Fencing', examples);
		writeExamples('Prometheus under kolla-ansible', ['globals.yml']);
		writeInventory();
		assert.equal((await ansible('ansible-vault', 'encrypt', pathOf('vault.yml'))).exitCode, 0);
		await eventually(() => serverLog.includes('listens'), { what: 'the BMCs' });
	});
	after(async () => {
		stopServers();
		await hosts?.close();
		rmSync(workDir, { recursive: true, force: true });
	});

	const invalidVariables = [
		['hostmonitor_fencing=off', /hostmonitor_fencing: .*Write power-off .* or none/],
		['{"hostmonitor_config": {"fencing": {"mode": false}}}', /Write power-off .* or none/],
		['{"hostmonitor_config": {"fencing": {"mode": "off"}}}', /Write power-off .* or none/],
		['{"hostmonitor_config": {"fencing": null}}', /fencing must be a mapping/],
		['{"hostmonitor_bmc": {}}', /hostmonitor_bmc: .* not set for compute-1, compute-2/],
		['{"hostmonitor_bmc": {"options": {"ip": "10.9.0.1"}}}', /h3 has the same BMC as h2/],
		['hostmonitor_matrix=/etc/passwd', /hostmonitor-install\/matrix\.yaml:\d/],
		['hostmonitor_package=/etc/passwd', /not be checked\. .*h1 cannot unpack the package/],
	] as const;
	for (const [variable, expectedError] of invalidVariables) {
		test(`${variable} stops the playbook before it changes anything`, async () => {
			const { changed, output } = await runPlaybook(2, ...plainAnsible(), '-e', variable);
			assert.match(output, expectedError);
			assert.deepEqual(changed, []);
		});
	}

	test('a damaged keys file is named as the cause', async () => {
		writeFileSync(pathOf('damaged.keys'), 'no keys');
		const keys = `hostmonitor_keys=${pathOf('damaged.keys')}`;
		const { output } = await runPlaybook(2, ...plainAnsible(), '-e', keys);
		assert.match(output, /not be checked\. .*hostmonitor_keys: \S+damaged\.keys is damaged/);
	});

	test('two swapped BMCs are named before anything is installed', async (t) => {
		await swapBmcs();
		t.after(swapBmcs);
		const { changed, output } = await runPlaybook(2, ...plainAnsible());
		assert.match(
			output,
			/hostmonitor_bmc: .* h2 .* h3.*\[bmc-foreign\].* h3 .* h2.*\[bmc-foreign\]/,
		);
		assert.deepEqual(changed, []);
		assert.equal(await hosts.sh('h1', listPackages), initialPackages);
	});

	test('a first installation has fencing, and the files have their owners and modes', async () => {
		const { output } = await runPlaybook(0, ...plainAnsible());
		assert.match(output, /ok bmcs 2 of 2 proven/);
		assert.equal(await fencingMode(), 'power-off');
		assert.equal(
			await hosts.sh('h1', 'cd /etc/hostmonitor; stat -c "%U:%G %a" fencing.yaml matrix.yaml'),
			'consul:consul 600\nroot:consul 640',
		);
	});

	test("the password is only in the controller's fencing.yaml (I7)", async () => {
		const places = '/etc /root /run /tmp /var/cache /var/lib /var/log';
		// The password is passed on stdin, or the search would find its own command line.
		const search = `read -r word; grep -rlsF "$word" ${places}; journalctl | grep -F "$word" || true`;
		const input = `${bmcPassword}\n`;
		const found = await Promise.all(['h1', 'h2'].map((host) => hosts.sh(host, search, { input })));
		assert.deepEqual(found, ['/etc/hostmonitor/fencing.yaml', '']);
	});

	test("a second run changes and pauses nothing, even with kolla-ansible's example and a host left out", async () => {
		const kolla = ['-i', pathOf('multinode'), '-e', `@${pathOf('kolla.yml')}`];
		const { changed, output } = await runPlaybook(0, ...kolla, '--limit', 'all:!compute-2');
		assert.deepEqual([changed, hasPaused(output)], [[], false]);
	});

	test('hostmonitor_kdump gives the compute hosts the sender, and warns that they have no crash kernel', async () => {
		const { output } = await runPlaybook(0, ...plainAnsible(), '-e', 'hostmonitor_kdump=true');
		assert.match(output, /no crash kernel on compute-1, compute-2,/);
		assert.equal(await hosts.sh('h1', listKdumpFiles), '');
		assert.match(await hosts.sh('h2', listKdumpFiles), /wants\/hostmonitor-kdump-send\.service/);
	});

	test("the sender's rules stay when systemd-networkd configures a link, unlike another rule", async () => {
		const rules = await hosts.sh(
			'h2',
			`set -e
			sed -n 's/^ExecStart=//p' /etc/systemd/system/hostmonitor-kdump-drop.service | sed s/8301/9/ | sh -e
			ip rule add ipproto 6 sport 10 blackhole
			networkctl reconfigure host0
			while ip rule | grep -q 'sport 10 '; do sleep 0.1; done
			ip rule`,
		);
		assert.match(rules, /sport 9 .*blackhole/);
	});

	test('the playbook turns fencing and kdump off, and deletes the passwords and the sender', async () => {
		await runPlaybook(0, ...plainAnsible(), '-e', 'hostmonitor_fencing=none');
		assert.equal(await fencingMode(), 'none');
		assert.doesNotMatch(await hosts.sh('h1', 'ls /etc/hostmonitor'), /fencing/);
		assert.equal(await hosts.sh('h2', listKdumpFiles), '');
	});

	test('with a password that the BMCs refuse, fencing is not turned on', async () => {
		const { changed, output } = await runPlaybook(
			2,
			...plainAnsible(),
			'-e',
			'vault_bmc_password=wrong',
		);
		assert.match(output, /hostmonitor_bmc_defaults: .*h2 .*\[bmc-unreadable\]/);
		assert.deepEqual(changed, []);
	});

	test('with verify and no BMC, the run ends well, and calls no host protected', async () => {
		const { output } = await runPlaybook(0, '-e', 'hostmonitor_fencing=verify');
		assert.match(output, /0 of 2 hosts are protected/);
	});

	test("with the variables of kolla-ansible's page, the cloud is ready to act", async () => {
		const input = '[DEFAULT]\nwait_period_after_evacuation = 360\n';
		for (const file of ['masakari-engine/masakari.conf', 'nova-api/nova.conf'])
			await hosts.sh('h1', `cat | install -D -m 644 /dev/stdin /etc/kolla/${file}`, { input });
		await startRabbitmq(hosts, 'h1', '10.77.0.2', ['h2', 'h3']);
		await hosts.sh('h1', createRabbitUser);
		const ownVariables = {
			hostmonitor_deployment_dir: workDir,
			hostmonitor_mode: 'observe',
			hostmonitor_bmc_defaults: { options: { cipher: 3 } },
			network_interface: 'host0',
		};
		const { output } = await runPlaybook(
			0,
			'-i',
			pathOf('login.yml'),
			'-e',
			JSON.stringify(ownVariables),
		);
		assert.match(
			output.slice(output.lastIndexOf('- checklist')),
			/ok bmcs 2 of 2 .* ok wait 3m.* - 'ready to act\. Next: .* set mode: act/,
		);
		// node_exporter runs as another user.
		const readMetrics = 'runuser -u nobody -- cat /var/lib/hostmonitor-metrics/*.prom';
		await eventually(() => hosts.sh('h1', readMetrics), { everyMs: 1000, what: 'the metrics' });
	});

	test('a login is enough: the playbook finds the BMCs, and prints them', async () => {
		const cipher = JSON.stringify({ hostmonitor_bmc_defaults: { options: { cipher: 3 } } });
		const { output } = await runPlaybook(0, '-i', pathOf('login.yml'), '-e', cipher);
		assert.match(output, /compute-2: BMC 10.9.0.2 \(LAN channel 1\), UUID \S+, serial 7XK5QN3/);
		assert.match(output, /2 of 2 hosts are protected/);
	});

	/** Does not wait five minutes for the agent to run it. */
	const runFencingCheck = () =>
		hosts.sh(
			'h1',
			'cd /usr/lib/hostmonitor; runuser -u consul -- bin/node checks/fencing.js || true',
		);
	const notifications = () => serverLog.filter((line) => line.startsWith('STOPPED'));

	test('once the BMCs are swapped, the next check is critical, and a crash cuts no power', async () => {
		await swapBmcs();
		assert.match(await runFencingCheck(), findingLinePattern('bmc-foreign', 2, 'h2'));
		// Its BMC still reports on, as that of a host that hangs.
		await hosts.powerOff('h2');
		const heldLine = findingLinePattern('held-by-power', 2, 'BMC of h3');
		const isHeld = async () => heldLine.test(await hosts.sh('h1', 'hostmonitor status || true'));
		await eventually(isHeld, { timeoutMs: 180_000, everyMs: 1000, what: 'the hold' });
		assert.deepEqual(notifications(), []);
		await swapBmcs();
		assert.equal(serverLog.at(-1), 'swapped after 0 power-offs');
	});

	test('with the right BMCs, that host is powered off and then reported', async () => {
		await runFencingCheck();
		const wait = { timeoutMs: 180_000, what: 'the notification' };
		await eventually(() => notifications().length > 0, wait);
		assert.deepEqual(notifications(), ['STOPPED h2: h2 is off, h3 is on']);
	});

	test('the removal also takes away the fence agents and their dependencies', async () => {
		const removal = ['-e', 'hostmonitor_state=absent', '-e', 'hostmonitor_delete_kv=true'];
		await runPlaybook(0, ...plainAnsible(), ...removal, '--limit', 'all:!compute-1');
		assert.equal(await hosts.sh('h1', listPackages), initialPackages);
	});
});

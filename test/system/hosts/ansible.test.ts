/**
 * Tests the Ansible collection on real Debian hosts: from bare hosts to a protected cloud in one
 * playbook run, and back. The playbook has only Ansible, ssh and the built files. Some runs take the
 * oldest or the newest ansible-core, and all have variables that only a deployment tool can evaluate.
 */

import assert from 'node:assert/strict';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, dirname, join } from 'node:path';
import { after, before, type TestContext, test } from 'node:test';
import { rootCertificates } from 'node:tls';
import { execa } from 'execa';
import { root } from '#cli/repository.ts';
import { consulBinary } from '#test/support/consul/agent.ts';
import { eventually } from '#test/support/eventually.ts';
import { findingLinePattern } from '#test/support/findings.ts';
import { providePackages } from '#test/support/package.ts';
import { slow, slowIf } from '#test/support/suites/slow.ts';
import {
	type AnsibleRelease,
	ansibleBinDir,
	installOldestAnsible,
	provideVaultPassword,
	unevaluableVariables,
} from './ansible-releases.ts';
import { type Hosts, listSystemState, sshKey, startHosts } from './hosts.ts';
import { hasPaused } from './playbook-output.ts';

const workDir = mkdtempSync(join(tmpdir(), 'hostmonitor-ansible-'));
const controllers = ['h1', 'h2', 'h3'];
const computes = ['h4', 'h5', 'h6'];
const addedHost = 'h7';
const nextVersion = '99.0.0';
let hosts: Hosts;
let stopOpenStack = () => {};
let setMaintenance = (_verb: 'set' | 'clear', _host: string) => {};
/** The files, users and groups of each host before the installation. */
const initialStates = new Map<string, string>();
/**
 * The lines that the stand-in prints: one at its start, and one for each credential or
 * notification.
 */
const openStackLog: string[] = [];
/** The OpenStack administrator's password, which must not reach any host. */
const password = 'open-sesame';

/** These tests kill two hosts within minutes, which must not close the storm gate. */
const storm = { at_once: 3, per_hour: 10 };
/** The playbook derives this from openstack-ansible's defaults. */
const room = { max_instances_per_host: 50 };

/** The hosts have local disks, and no BMCs. */
const vm_disks = 'local';

const env = {
	ANSIBLE_FORKS: '20',
	...provideVaultPassword(workDir),
	ANSIBLE_HOME: workDir,
	// SSH control connections outlive a playbook, and an earlier run's hosts had the same addresses.
	ANSIBLE_SSH_CONTROL_PATH_DIR: join(workDir, 'cp'),
	// Ansible refuses to run without a UTF-8 locale.
	LC_ALL: 'C.UTF-8',
	PATH: [ansibleBinDir(), process.env['PATH']].join(delimiter),
	OSA_CONFIG_DIR: join(workDir, 'openstack_deploy'),
	PYTHONWARNINGS: 'ignore',
};

/** The operator's PATH: Ansible, and the programs that every Linux has. */
const operatorPath = (release?: AnsibleRelease) =>
	[ansibleBinDir(release), join(workDir, 'bin')].join(delimiter);
const basicPrograms = 'ssh sftp scp sh cat chmod head mkdir mv rm sleep'.split(' ');

function writeJson(path: string, value: object): void {
	mkdirSync(dirname(join(workDir, path)), { recursive: true });
	writeFileSync(join(workDir, path), JSON.stringify(value));
}

/** Writes the variable files of both deployment tools. In each, a later file corrects an earlier one. */
function writeDeploymentFiles(): void {
	writeJson('globals.yml', {
		network_interface: 'bond0',
		nova_backend_ceph: 'no',
		glance_url: unevaluableVariables.keystone_url,
	});
	writeJson('globals.d/network.yml', { network_interface: 'host0' });
	writeJson('globals.d/network.yml.old', { network_interface: 'bond1' });
	writeJson('globals.d/hostmonitor.yaml', {
		hostmonitor_storage_interface: 'storage',
		hostmonitor_config: { storm, room, vm_disks },
	});
	writeJson('openstack_deploy/user_a.yml', { management_bridge: 'br-mgmt' });
	writeJson('openstack_deploy/user_variables.yml', {
		management_bridge: 'host0',
		nova_nfs_client: [{ local_path: '/var/lib/nova/images' }],
		nova_nova_conf_overrides: { keystone: { url: unevaluableVariables.keystone_url } },
		hostmonitor_config: { storm, vm_disks },
	});
	writeJson('openstack_deploy/group_vars/all.yml', {});
}

const hostGroup = (names: readonly string[]) => {
	const address = (name: string) => `10.77.0.${Number(name.slice(1)) + 1}`;
	return {
		hosts: Object.fromEntries(names.map((name) => [name, { ansible_host: address(name) }])),
	};
};

interface Inventory {
	readonly vars: object;
	readonly children: object;
}

/** An inventory with kolla-ansible's names for groups and interfaces. */
const kollaInventory = (compute: readonly string[]): Inventory => {
	return {
		vars: {
			// This path exists only on the test hosts, not on this machine.
			ansible_python_interpreter: '/opt/python',
		},
		children: {
			control: hostGroup(controllers),
			compute: hostGroup(compute),
			'nova-api': { children: { control: {} } },
			deployment: { hosts: { localhost: { ansible_connection: 'local' } } },
		},
	};
};

/** An inventory with openstack-ansible's names. */
const openstackAnsibleInventory = (compute: readonly string[]): Inventory => {
	const bridge = (container_bridge: string, more = {}) => ({
		network: { container_bridge, ...more },
	});
	return {
		vars: {
			provider_networks: [
				bridge('host0', { ip_from_q: 'management' }),
				bridge('br-pod2', { ip_from_q: 'pod2_storage', reference_group: 'pod2_hosts' }),
				bridge('host0', { ip_from_q: 'tunnel_az1' }),
				bridge('br-vlan'),
				bridge('storage', { ip_from_q: 'pod1_storage', reference_group: 'pod1_hosts' }),
			],
		},
		children: {
			'shared-infra_hosts': hostGroup(controllers),
			compute_hosts: hostGroup(compute),
			pod1_hosts: hostGroup([...controllers, ...compute]),
			all_containers: { hosts: { 'h1-utility-container-5f1e': { ansible_host: '10.77.0.99' } } },
		},
	};
};

/** Writes the operator's inventory, which should need ten variables at most. */
function writeInventory({ vars, children }: Inventory = kollaInventory(computes)) {
	const roleVars = {
		ansible_user: 'root',
		ansible_ssh_private_key_file: sshKey,
		ansible_ssh_common_args: '-o StrictHostKeyChecking=no -o UserKnownHostsFile=/dev/null',
		hostmonitor_consul: consulBinary(),
		hostmonitor_clouds: join(workDir, 'clouds.yaml'),
		hostmonitor_admin: 'admin',
		hostmonitor_fencing: 'none',
		hostmonitor_rabbitmq: 'none',
		hostmonitor_events: ['/bin/true'],
	};
	const all = { vars: { ...unevaluableVariables, ...vars, ...roleVars }, children };
	writeFileSync(join(workDir, 'inventory.yml'), JSON.stringify({ all }));
}

const runPlaybook = (...args: readonly string[]) => runPlaybookWith('newest', ...args);

function runPlaybookWith(release: AnsibleRelease, ...args: readonly string[]) {
	const command = ['ansible-playbook', '-i', 'inventory.yml', 'hostmonitor.deploy.site', ...args];
	const [file = '', ...rest] = hosts.commandOnBridge(
		'env',
		`PATH=${operatorPath(release)}`,
		...command,
	);
	return execa(file, rest, { cwd: workDir, env, input: '', all: true, reject: false });
}

async function installCollection(version: string): Promise<void> {
	await providePackages(workDir, version);
	const args = ['collection', 'install', `hostmonitor-deploy-${version}.tar.gz`];
	await execa('ansible-galaxy', args, { cwd: workDir, env: { ...env, PATH: operatorPath() } });
}

/** Returns the hosts that the playbook's recap lists as changed. */
const changedHosts = (output: string) =>
	[...output.matchAll(/^(\w+) +: ok=\d+ +changed=[1-9]/gm)].map(([, host]) => host);

before(async () => {
	if (!slow.skip) await installOldestAnsible();
	mkdirSync(join(workDir, 'bin'));
	for (const name of basicPrograms) symlinkSync(`/usr/bin/${name}`, join(workDir, 'bin', name));
	await installCollection('1.0.0');
	writeDeploymentFiles();
	// As with kolla-ansible, only this machine has the CA file.
	const cacert = join(workDir, 'root.crt');
	writeFileSync(cacert, rootCertificates[0] ?? '');
	const cloudOf = (username: string) => {
		const user = { username, password, user_domain_name: 'Default' };
		const project = { project_name: 'admin', project_domain_name: 'Default' };
		return { auth: { auth_url: 'http://10.77.0.1:5000', ...user, ...project }, cacert };
	};
	const clouds = { admin: cloudOf('admin'), nobody: cloudOf('nobody') };
	writeFileSync(join(workDir, 'clouds.yaml'), JSON.stringify({ clouds }));
	hosts = await startHosts(7, 'bookworm');
	await Promise.all(
		[...controllers, ...computes, addedHost].map((host) =>
			hosts.sh(
				host,
				`ip link add link host0 name storage type macvlan mode bridge
				ip addr add 10.79.0.${Number(host.slice(1)) + 1}/24 dev storage
				ip link set storage up
				ln -s /usr/bin/python3 /opt/python`,
			),
		),
	);
	await hosts.sh('h4', 'mkdir -p /etc/kolla/nova-compute; cat >/etc/kolla/nova-compute/nova.conf', {
		input: '[DEFAULT]\nreport_interval = 30\n',
	});
	await hosts.sh('h5', 'systemd-run -q --socket-property=ListenStream=5001 true');
	for (const host of ['h1', 'h2', 'h6'])
		initialStates.set(host, await hosts.sh(host, listSystemState));
	const openstack = join(root, 'test/system/hosts/stand-in-process.ts');
	const names = [password, ...computes, addedHost];
	const start = [process.execPath, '--import', 'tsx', openstack, '10.77.0.1', ...names];
	const [file = '', ...args] = hosts.commandOnBridge(...start);
	const running = execa(file, args, { cwd: root, reject: false });
	stopOpenStack = () => running.kill();
	setMaintenance = (verb, host) => void running.stdin.write(`${verb} ${host}\n`);
	running.stdout.on('data', (chunk) => openStackLog.push(...String(chunk).trim().split('\n')));
	await eventually(() => openStackLog.includes('listens'), { what: 'OpenStack listens' });
});
after(async () => {
	stopOpenStack();
	await hosts?.close();
	rmSync(workDir, { recursive: true, force: true });
});

test('an inventory without our groups is an error', async () => {
	writeInventory({ vars: {}, children: {} });
	const { exitCode, all } = await runPlaybook();
	assert.equal(exitCode, 2, all);
	assert.match(all, /The inventory needs a group/);
});

const invalidVariables = [
	[
		'hostmonitor_moed=observe',
		/hostmonitor_moed: unknown variable. Did you mean hostmonitor_mode\?/,
	],
	['hostmonitor_state=removed', /hostmonitor_state must be one of: present, absent/],
	[
		'hostmonitor_state={{ "absent" if inventory_hostname == "h4" else "present" }}',
		/hostmonitor_state: it is absent only for h4, .*hosts\.md#remove-a-host/,
	],
	[
		'hostmonitor_storage_interface=br-stor',
		/hostmonitor_storage_interface: h4 has no interface 'br-stor'/,
	],
	['hostmonitor_keys=/none/keys', /hostmonitor_keys: \/none\/keys cannot be written .*keys\.new/],
	['hostmonitor_admin=nobody', /hostmonitor_admin: .*Policy doesn't allow/],
	[
		'hostmonitor_name={{ inventory_hostname | replace("h4", "h44") }}',
		/hostmonitor_name of a compute host: .* Nova has no compute host h44,/,
	],
	[
		'{"hostmonitor_config": {"vm_disks": "local", "confrm": "15s"}}',
		/hostmonitor_config, .* unknown key "confrm"/,
	],
	[
		'{"hostmonitor_config": {"vm_disks": "local", "agents": {"networks": {"storage": {"port": 5000}}}}}',
		/hostmonitor_config: another program listens on port 5001/,
	],
] as const;
for (const [index, [variable, expectedError]] of invalidVariables.entries()) {
	// The first row stops it within seconds.
	test(`${variable} stops the playbook before it changes anything`, slowIf(index > 0), async () => {
		writeInventory();
		const { exitCode, all } = await runPlaybook('-e', variable);
		assert.equal(exitCode, 2, all);
		assert.match(all.replaceAll('\\"', '"'), expectedError);
		assert.deepEqual(changedHosts(all), []);
	});
}

const oldMonitor = 'kolla-masakari_hostmonitor-container';
const oldMonitorPattern = new RegExp(`own host monitor runs on h2, .* disable --now ${oldMonitor}`);

async function startOldMonitor(t: TestContext): Promise<void> {
	await hosts.sh('h2', `systemd-run -q --unit ${oldMonitor} sleep infinity`);
	t.after(() => hosts.sh('h2', `systemctl stop ${oldMonitor}`));
}

test('a first installation without answers stops before it changes anything', slow, async (t) => {
	writeInventory();
	await startOldMonitor(t);
	const unanswered = { hostmonitor_fencing: '', hostmonitor_config: {} };
	const { exitCode, all } = await runPlaybook('-e', JSON.stringify(unanswered));
	assert.equal(exitCode, 2, all);
	assert.match(all, /^fatal: .*hostmonitor_fencing: no BMC .*vm_disks: .* locally on h4,/m);
	assert.match(all, oldMonitorPattern);
	assert.deepEqual(changedHosts(all), []);
});

test('a limit without the controllers is refused, with one that works', slow, async () => {
	const { exitCode, all } = await runPlaybook('--limit', 'h5');
	assert.equal(exitCode, 2, all);
	assert.match(all, /Use: --limit control,h5"/);
});

test('an input that only tasks with no_log read is named with the cause', slow, async () => {
	const keys = join(workDir, 'foreign-vault.keys');
	writeFileSync(keys, '$ANSIBLE_VAULT;1.1;AES256\n36310a36310a3631\n');
	const { exitCode, all } = await runPlaybook('-e', `hostmonitor_keys=${keys}`);
	assert.equal(exitCode, 2, all);
	assert.match(all, /hostmonitor_keys: \S+ cannot be evaluated: it is encrypted/);
});

test('a rotation without a host stops the playbook before it changes anything', slow, async () => {
	const { exitCode, all } = await runPlaybook('--limit', 'all:!h4', '-e', 'hostmonitor_rotate=ca');
	assert.equal(exitCode, 2, all);
	assert.match(all, /--limit excludes h4, .*key-rotation\.md#hosts-that-are-off/);
	assert.deepEqual(changedHosts(all), []);
});

/**
 * Asserts that the playbook fails before it changes anything, because these hosts were not
 * installed with its keys.
 */
async function assertRefused(foreignHosts: readonly string[], ...args: readonly string[]) {
	const { exitCode, all } = await runPlaybook(...args);
	assert.equal(exitCode, 2, all);
	const listedHosts = [...all.matchAll(/\b(h\d)\s+has\s+\/etc\//g)].map(([, host]) => host);
	assert.deepEqual([...new Set(listedHosts)], foreignHosts, all);
	assert.deepEqual(changedHosts(all), []);
}

test(
	'agents that were configured by hand stop the playbook before it changes anything',
	slow,
	async (t) => {
		t.after(() => hosts.sh('h5', 'rm -r /etc/consul.d'));
		await hosts.sh(
			'h5',
			'mkdir -p /etc/consul.d/storage; echo {} >/etc/consul.d/storage/client.json',
		);
		await assertRefused(['h5']);
	},
);

/** Runs the playbook, asserts success, and returns its output. */
async function runPlaybookOkWith(release: AnsibleRelease, ...args: readonly string[]) {
	const { exitCode, all } = await runPlaybookWith(release, ...args);
	assert.equal(exitCode, 0, all);
	return all;
}
const runPlaybookOk = (...args: readonly string[]) => runPlaybookOkWith('newest', ...args);

/**
 * Asserts that the playbook ended with these hosts protected, and waits until another controller
 * than the one that it asked says so too.
 */
const assertProtected = async (output: string, count: number) => {
	assert.ok(output.includes(`${count} of ${count} hosts are protected.`), output);
	// A warning about the added host is allowed. Nova has that host before it is added, and after its
	// removal it stays in its segment until an operator deletes it. So is one about Debian's old Consul.
	const expectedStatus = `^${count} of ${count} hosts are protected\\.\n(WARNING .* consul-vulnerable .*\n( {4}.*\n)+)?(WARNING +.*${addedHost}.* \\[(segment-host-\\w+|host-unmonitored)\\]\n( {4}.*\n)+)?\n`;
	await eventually(
		async () => {
			assert.match(await hosts.sh('h2', 'hostmonitor status'), new RegExp(expectedStatus));
			return true;
		},
		{ everyMs: 1000, what: 'the status on h2' },
	);
};

test(
	'the tag preflight changes nothing, writes no task to a disk, and warns of unencrypted keys',
	slow,
	async () => {
		const withoutVault = ['-e', '_hostmonitor_vault_file= hostmonitor_allow_unencrypted_keys=true'];
		const output = await runPlaybookOkWith(
			'oldest',
			'--tags',
			'preflight',
			'-vvv',
			...withoutVault,
		);
		// Without pipelining, Ansible uploads each module with its arguments under this name.
		assert.ok(!output.includes('AnsiballZ_'), 'pipelining is off');
		assert.ok(output.includes('ServerAliveInterval=5'), 'ssh has no keepalives');
		assert.match(output, /WARNING: The keys in \S+ are stored unencrypted/);
		assert.deepEqual(changedHosts(output), []);
	},
);

test('one command brings bare hosts to a protected cloud, and says what it found', async () => {
	writeInventory();
	const output = await runPlaybookOk();
	await assertProtected(output, 3);
	for (const line of [
		/"Variable files: \S+globals.yml, \S+hostmonitor.yaml, \S+network.yml"/,
		/"Network tenant: host0, the same as management"/,
		/"Network storage: storage, 10.79.0.2 on h1"/,
		/"VM disks: local/,
		/"WARNING: report_interval is 30 in \/etc\/kolla\/nova-compute\/nova.conf on h4\./,
		/"not ready to act. To fix: .*retries/,
	])
		assert.match(output, line);
	assert.doesNotMatch(output, /unencrypted/);
});

test("the tag verify warns if Masakari's own host monitor runs again", slow, async (t) => {
	await startOldMonitor(t);
	assert.match(await runPlaybookOk('--tags', 'verify'), oldMonitorPattern);
});

test('each controller reads the capacity soon after the installation', async () => {
	for (const host of controllers) {
		const hasRead = async () =>
			JSON.parse(await hosts.sh(host, 'hostmonitor status --json')).room.outlook !== null;
		await eventually(hasRead, { timeoutMs: 120_000, everyMs: 1000, what: `a reading on ${host}` });
	}
});

test("rehearse takes the guide's export of KV, and warns of one without the token", async () => {
	const guide = readFileSync(join(root, 'docs/checklist.md'), 'utf8');
	const [exportKv] = /^consul kv export .*/m.exec(guide) ?? assert.fail('the guide has no export');
	const rehearse = (command: string) =>
		hosts.sh('h1', `cd /srv; ${command} && hostmonitor rehearse --kv kv.json --failure crash 2>&1`);
	const warning = /The keys controllers\/\* are missing/;
	assert.doesNotMatch(await rehearse(exportKv), warning);
	assert.match(await rehearse(exportKv.replace(/-token-file \S+/, '')), warning);
});

test('with vm_disks: local, status says that a recovery erases disks', async () => {
	assert.match(await hosts.sh('h1', 'hostmonitor status'), /^vm_disks: local: /m);
});

test('each compute host has passing reach checks for storage in the catalog', async () => {
	const command =
		'consul watch -http-addr unix:///run/consul/management.sock -type checks -service hostmonitor-reaches';
	const allPass = async () =>
		(await hosts.sh('h1', command)).match(/"Status": "passing"/g)?.length === 2 * computes.length;
	await eventually(allPass, { everyMs: 1000, what: 'two checks of each host' });
});

test("the administrator's password is on no host, and the keys are in the vault", async () => {
	const places = '/etc /root /run /tmp /var/cache /var/lib /var/log';
	// The password is passed on stdin, or the search would find its own command line.
	const search = `read -r word; grep -rlsF "$word" ${places}; journalctl | grep -cF "$word" || true`;
	for (const host of controllers) {
		assert.equal(await hosts.sh(host, search, { input: `${password}\n` }), '0');
	}
	assert.match(readFileSync(join(workDir, 'hostmonitor.keys'), 'utf8'), /^\$ANSIBLE_VAULT;/);
});

test('a cloud that was installed with other keys is left alone', slow, async () => {
	const keys = join(workDir, 'other.keys');
	// Packs the keys as the guide does for a manual installation.
	const make = 'hostmonitor installer --role compute --keys /srv/keys h4 >/dev/null';
	writeFileSync(keys, await hosts.sh('h1', `${make}; tar -cz -C /srv/keys . | base64`));
	await assertRefused([...controllers, ...computes], '-e', `hostmonitor_keys=${keys}`);
});

test(
	"a second run changes nothing, sets no pause and ends that of an aborted run, even with openstack-ansible's files and a host in Masakari's maintenance",
	slow,
	async (t) => {
		setMaintenance('set', 'h6');
		t.after(() => setMaintenance('clear', 'h6'));
		writeInventory(openstackAnsibleInventory(computes));
		await hosts.sh('h1', 'hostmonitor pause --name ansible --for 30m --reason aborted');
		const output = await runPlaybookOkWith('newest', '--tags', 'install');
		assert.ok(!hasPaused(output), output);
		assert.deepEqual(JSON.parse(await hosts.sh('h1', 'hostmonitor status --json')).paused, {});
		assert.match(output, /WARNING: nova_nova_conf_overrides cannot be evaluated: .* kolla_url\./);
		assert.match(output, /WARNING: \S+group_vars was not read, .* -i \S+_deploy\/inventory\.ini/);
		assert.deepEqual(changedHosts(output), []);
		assert.match(output, /2 of 3 hosts are protected/);
	},
);

test('the same playbook adds a compute host, and changes no other compute host', slow, async () => {
	writeInventory(kollaInventory([...computes, addedHost]));
	const output = await runPlaybookOk();
	// The first controller changes too, because it creates the new host's tokens.
	assert.deepEqual(changedHosts(output), ['h1', addedHost]);
	assert.ok(hasPaused(output.slice(0, output.indexOf('start: consul@'))), output);
	await assertProtected(output, 4);
});

test(
	'--check shows the effect of a changed variable: only the agents that use it are restarted',
	slow,
	async () => {
		const change = {
			storm,
			room,
			vm_disks,
			confirm: '20s',
			agents: { networks: { storage: { port: 9320 } } },
		};
		const all = await runPlaybookOk(
			'--check',
			'-e',
			JSON.stringify({ hostmonitor_config: change }),
		);
		assert.deepEqual(changedHosts(all), [...controllers, ...computes, addedHost]);
		assert.match(all, /differs: \/etc\/hostmonitor\/hostmonitor\.yaml/);
		const serviceActions = new Set(all.match(/(start|restart|reload): [\w@]+/g));
		assert.deepEqual([...serviceActions].sort(), [
			'reload: consul@management',
			'restart: consul@storage',
		]);
	},
);

test('a host that was shut down and removed from the inventory is forgotten', slow, async () => {
	await hosts.sh(addedHost, 'systemctl --no-block poweroff');
	const leftLine = findingLinePattern('held-by-leaving', undefined, addedHost);
	const hasLeft = async () => leftLine.test(await hosts.sh('h1', 'hostmonitor status'));
	await eventually(hasLeft, { everyMs: 1000, what: 'the host to have left' });
	writeInventory();
	const output = await runPlaybookOk();
	assert.deepEqual(changedHosts(output), ['h1']);
	await assertProtected(output, 3);
});

/** Starts the playbook, and waits until it is past the point at which an upgrade pauses recoveries. */
async function startUnchangedRun() {
	const result = runPlaybook();
	let output = '';
	result.stdout.on('data', (chunk) => {
		output += Buffer.from(chunk).toString();
	});
	const wait = { timeoutMs: 600_000, what: 'the task for the keys' };
	await eventually(() => output.includes('Upload the keys'), wait);
	return { result };
}

const during = slow.skip ? '' : ' during an unchanged run, which pauses nothing,';
test(`a compute host whose power is cut${during} is reported once`, async (t) => {
	const run = slow.skip ? null : await startUnchangedRun();
	await hosts.powerOff('h4');
	const cutAt = performance.now();
	await eventually(() => openStackLog.includes('STOPPED h4'), { what: 'the notification' });
	t.diagnostic(`reported after ${Math.round((performance.now() - cutAt) / 1000)} s`);
	const output = (await run?.result)?.all ?? '';
	assert.ok(!hasPaused(output), output);
	// Waiting for the end of the recovery leaves the controllers time for a duplicate notification.
	const hasRecoveryFinished = async () =>
		/finished/.test(await hosts.sh('h1', 'hostmonitor status'));
	await eventually(hasRecoveryFinished, { everyMs: 1000, what: 'the end of its recovery' });
	assert.deepEqual(openStackLog, ['listens', 'credential created', 'STOPPED h4']);
});

test(
	'a host that dies during an upgrade is reported once the pause is over, and no other host is',
	slow,
	async () => {
		await installCollection(nextVersion);
		const playbookRun = runPlaybook('--limit', 'all:!h4');
		const isPaused = async () => /ansible/.test(await hosts.sh('h2', 'hostmonitor status --json'));
		await eventually(isPaused, { timeoutMs: 300_000, everyMs: 1000, what: 'the pause' });
		await hosts.powerOff('h5');
		const { exitCode, all } = await playbookRun;
		assert.notEqual(exitCode, 0, all);
		assert.match(all, /hostmonitor\s+resume\s+ansible/);
		assert.deepEqual(openStackLog, ['listens', 'credential created', 'STOPPED h4']);
		await hosts.sh('h1', 'hostmonitor resume ansible --yes');
		await eventually(() => openStackLog.includes('STOPPED h5'), { what: 'the notification' });
		assert.deepEqual(openStackLog, ['listens', 'credential created', 'STOPPED h4', 'STOPPED h5']);
	},
);

test('the same playbook rolls back to the earlier package', slow, async () => {
	const installed = () => hosts.sh('h3', 'dpkg-query -W hostmonitor | cut -f 2');
	assert.equal(await installed(), nextVersion);
	const earlier = `hostmonitor_package=${join(workDir, 'hostmonitor_1.0.0_amd64.deb')}`;
	// This run also sets up the sender for kdump, which the removal below must take away.
	await runPlaybookOk('--limit', 'all:!h4:!h5', '-e', earlier, '-e', 'hostmonitor_kdump=true');
	assert.equal(await installed(), '1.0.0');
});

const deadHosts = ['h4', 'h5'];
const removal = ['--limit', ['all', ...deadHosts].join(':!'), '-e', 'hostmonitor_state=absent'];

test('without a confirmation, the removal only lists what it would remove', slow, async () => {
	writeInventory();
	const { exitCode, all } = await runPlaybook(...removal);
	assert.equal(exitCode, 2, all);
	assert.match(all, /On (h5, )?h6: \/var\/lib\/consul\/management, .*\/usr\/bin\/consul/);
	assert.match(all, /On h6: .*\/hostmonitor-kdump-send\.service/);
	assert.match(all, /Nothing was removed/);
	assert.deepEqual(changedHosts(all), []);
});

/** Installs a package whose purge deletes an operator's file, as if the playbook had installed it. */
const installRecordedPackage = (name: string) => `set -e
	mkdir -p /srv/${name}/DEBIAN && cd /srv/${name}
	printf 'Package: ${name}\\nVersion: 1\\nArchitecture: all\\nMaintainer: x\\nDescription: x\\n' >DEBIAN/control
	printf '#!/bin/sh\\n[ "$1" != purge ] || rm /etc/${name}.conf\\n' >DEBIAN/postrm
	chmod 755 DEBIAN DEBIAN/postrm
	dpkg-deb -b . ../${name}.deb && dpkg -i ../${name}.deb
	touch /etc/${name}.conf
	echo 'package ${name}' >>/var/lib/hostmonitor-ansible`;

test(
	'after the removal the hosts are as before, the credential is gone, and no host was reported',
	slow,
	async () => {
		for (const name of ['ceph-common', 'ipmitool'])
			await hosts.sh('h3', installRecordedPackage(name));
		// Neither an open point nor an invalid fencing mode keeps an operator from removing hostmonitor.
		const unsafe = { hostmonitor_events: [], hostmonitor_config: { fencing: { mode: 'off' } } };
		await runPlaybookOk(
			...removal,
			'-e',
			JSON.stringify({ ...unsafe, hostmonitor_delete_kv: true }),
		);
		for (const [host, initialState] of initialStates) {
			assert.deepEqual(
				(await hosts.sh(host, listSystemState)).split('\n'),
				initialState.split('\n'),
			);
			assert.equal(await hosts.sh(host, "systemctl list-units --plain --no-legend 'consul*'"), '');
		}
		assert.deepEqual(openStackLog.slice(2), [
			...deadHosts.map((host) => `STOPPED ${host}`),
			'credential deleted',
		]);
	},
);

test("the removal keeps ceph-common, and purges no other project's package", slow, async () => {
	const states = await hosts.sh('h3', 'dpkg --get-selections ceph-common ipmitool');
	assert.match(states, /^ceph-common\s+install\nipmitool\s+deinstall$/);
	await hosts.sh('h3', 'ls /etc/ceph-common.conf /etc/ipmitool.conf');
});

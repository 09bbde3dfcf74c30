/**
 * Tests `scripts/ansible` on real Debian hosts: from bare hosts to a protected cloud in one
 * playbook run.
 */

import assert from 'node:assert/strict';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, join, resolve } from 'node:path';
import { after, before, test } from 'node:test';
import { execa } from 'execa';
import { findingLinePattern } from '../../handlers/lib/messages/findings.ts';
import { consulBinary } from '../harness/consul/agent.ts';
import { eventually } from '../harness/eventually.ts';
import { type Hosts, sshKey, startHosts } from './hosts.ts';

const root = resolve(import.meta.dirname, '../..');
const role = join(root, 'scripts/ansible');
const workDir = mkdtempSync(join(tmpdir(), 'hostmonitor-ansible-'));
const controllers = ['h1', 'h2', 'h3'];
const computes = ['h4', 'h5', 'h6'];
const addedHost = 'h7';
const nextVersion = '99.0.0';
let hosts: Hosts;
let stopOpenStack = () => {};
/**
 * The lines that the fake OpenStack prints: one at its start, and one for each credential or
 * notification.
 */
const openStackLog: string[] = [];
/** The OpenStack administrator's password, which must not reach any host. */
const password = 'open-sesame';

const env = {
	ANSIBLE_CONFIG: join(role, 'ansible.cfg'),
	ANSIBLE_HOME: workDir,
	// SSH control connections outlive a playbook, and an earlier run's hosts had the same addresses.
	ANSIBLE_SSH_CONTROL_PATH_DIR: join(workDir, 'cp'),
	// Ansible refuses to run without a UTF-8 locale.
	LC_ALL: 'C.UTF-8',
	ANSIBLE_VAULT_PASSWORD_FILE: join(workDir, 'vault-password'),
	PATH: [join(root, '.cache/ansible/bin'), process.env['PATH']].join(delimiter),
	PYTHONWARNINGS: 'ignore',
};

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
			network_interface: 'host0',
			hostmonitor_storage_interface: 'storage',
			// This path exists only on the test hosts, not on this machine.
			ansible_python_interpreter: '/opt/python',
		},
		children: {
			control: hostGroup(controllers),
			compute: hostGroup(compute),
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
			management_bridge: 'host0',
			provider_networks: [
				bridge('host0', { ip_from_q: 'management' }),
				bridge('host0', { ip_from_q: 'tunnel' }),
				bridge('br-vlan'),
				bridge('storage', { ip_from_q: 'storage' }),
			],
		},
		children: {
			'shared-infra_hosts': hostGroup(controllers),
			compute_hosts: hostGroup(compute),
			all_containers: { hosts: { 'h1-utility-container-5f1e': { ansible_host: '10.77.0.99' } } },
		},
	};
};

/** Writes the operator's inventory, which should need ten variables at most. */
function writeInventory(version: string, { vars, children }: Inventory = kollaInventory(computes)) {
	const roleVars = {
		ansible_user: 'root',
		ansible_ssh_private_key_file: sshKey,
		ansible_ssh_common_args: '-o StrictHostKeyChecking=no -o UserKnownHostsFile=/dev/null',
		hostmonitor_consul: consulBinary(),
		hostmonitor_package: join(workDir, `hostmonitor_${version}_amd64.deb`),
		// These tests kill two hosts within minutes, which must not close the storm gate.
		hostmonitor_config: { storm: { at_once: 3, per_hour: 10 } },
		hostmonitor_clouds: join(workDir, 'clouds.yaml'),
		hostmonitor_admin: 'admin',
	};
	const all = { vars: { ...vars, ...roleVars }, children };
	writeFileSync(join(workDir, 'inventory.yml'), JSON.stringify({ all }));
}

async function runPlaybook(...args: readonly string[]) {
	const inventory = join(workDir, 'inventory.yml');
	const command = ['ansible-playbook', '-i', inventory, 'hostmonitor.yml', ...args];
	const [file = '', ...rest] = hosts.commandOnBridge(...command);
	return await execa(file, rest, { cwd: role, env, all: true, reject: false });
}

/** Returns the hosts that the playbook's recap lists as changed. */
const changedHosts = (output: string) =>
	[...output.matchAll(/^(\w+) +: ok=\d+ +changed=[1-9]/gm)].map(([, host]) => host);

before(async () => {
	await execa(join(root, 'scripts/setup-ansible'));
	for (const version of ['1.0.0', nextVersion]) {
		const make = ['scripts/package.ts', '--fast', '--out', workDir, '--version', version];
		await execa(process.execPath, ['--import', 'tsx', ...make], { cwd: root });
	}
	writeFileSync(env.ANSIBLE_VAULT_PASSWORD_FILE, 'vault');
	const cloudOf = (username: string) => {
		const user = { username, password, user_domain_name: 'Default' };
		const project = { project_name: 'admin', project_domain_name: 'Default' };
		return { auth: { auth_url: 'http://10.77.0.1:5000', ...user, ...project } };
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
	await hosts.sh('h5', 'systemd-run -q --socket-property=ListenStream=5001 true');
	const openstack = join(root, 'test/hosts/openstack-alone.ts');
	const names = [password, ...computes, addedHost];
	const start = [process.execPath, '--import', 'tsx', openstack, '10.77.0.1', ...names];
	const [file = '', ...args] = hosts.commandOnBridge(...start);
	const running = execa(file, args, { cwd: root, reject: false });
	stopOpenStack = () => running.kill();
	running.stdout.on('data', (chunk) => openStackLog.push(...String(chunk).trim().split('\n')));
	await eventually(() => openStackLog.includes('listens'), { what: 'OpenStack listens' });
});
after(async () => {
	stopOpenStack();
	await hosts?.close();
	rmSync(workDir, { recursive: true, force: true });
});

test('the role is clean under ansible-lint', async () => {
	await execa('ansible-lint', ['--offline', role], { env, all: true });
});

test('an inventory without our groups is an error', async () => {
	writeInventory('1.0.0', { vars: {}, children: {} });
	const { exitCode, all } = await runPlaybook();
	assert.equal(exitCode, 2, all);
	assert.match(all, /The inventory needs a group/);
});

const invalidVariables = [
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
	['{"hostmonitor_config": {"confrm": "15s"}}', /hostmonitor_config, .* unknown key "confrm"/],
	[
		'{"hostmonitor_config": {"agents": {"networks": {"storage": {"port": 5000}}}}}',
		/hostmonitor_config: another program listens on port 5001/,
	],
] as const;
for (const [variable, expectedError] of invalidVariables) {
	test(`${variable} stops the playbook before it changes anything`, async () => {
		writeInventory('1.0.0');
		const { exitCode, all } = await runPlaybook('-e', variable);
		assert.equal(exitCode, 2, all);
		assert.match(all.replaceAll(/\s+/g, ' ').replaceAll("''", "'"), expectedError);
		assert.deepEqual(changedHosts(all), []);
	});
}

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

test('agents that were configured by hand stop the playbook before it changes anything', async (t) => {
	t.after(() => hosts.sh('h5', 'rm -r /etc/consul.d'));
	await hosts.sh(
		'h5',
		'mkdir -p /etc/consul.d/storage; echo {} >/etc/consul.d/storage/client.json',
	);
	await assertRefused(['h5']);
});

/** Runs the playbook, asserts success, and returns its output. */
async function runPlaybookOk(...args: readonly string[]): Promise<string> {
	const { exitCode, all } = await runPlaybook(...args);
	assert.equal(exitCode, 0, all);
	return all;
}

const assertProtected = async (count: number) => {
	const status = await hosts.sh('h2', 'hostmonitor status');
	// A warning about the added host is allowed. Nova has that host before it is added, and after its
	// removal it stays in its segment until an operator deletes it.
	const expectedStatus = `^${count} of ${count} hosts are protected\\.\n(warning: .*${addedHost}.* \\[(segment-host-\\w+|host-unmonitored)\\]\n)?\n`;
	assert.match(status, new RegExp(expectedStatus));
};

test('one command brings bare hosts to a protected cloud', async () => {
	writeInventory('1.0.0');
	await runPlaybookOk();
	await assertProtected(3);
});

test("with kolla-ansible's defaults, status says that a recovery erases disks", async () => {
	assert.match(await hosts.sh('h1', 'hostmonitor status'), /^vm_disks: local: /m);
});

test('each compute host has passing reach checks for storage in the catalog', async () => {
	const command =
		'consul watch -http-addr unix:///run/consul/management.sock -type checks -service hostmonitor-reaches';
	const allPass = async () =>
		(await hosts.sh('h1', command)).match(/"Status": "passing"/g)?.length === 2 * computes.length;
	await eventually(allPass, { timeoutMs: 120_000, everyMs: 1000, what: 'two checks of each host' });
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

test('a cloud that was installed with other keys is left alone', async () => {
	const keys = join(workDir, 'other.keys');
	// Packs the keys as the guide does for a manual installation.
	const make = 'hostmonitor installer --role compute --keys /srv/keys h4 >/dev/null';
	writeFileSync(keys, await hosts.sh('h1', `${make}; tar -cz -C /srv/keys . | base64`));
	await assertRefused([...controllers, ...computes], '-e', `hostmonitor_keys=${keys}`);
});

test('a second run changes nothing, even with an inventory of openstack-ansible', async () => {
	writeInventory('1.0.0', openstackAnsibleInventory(computes));
	assert.deepEqual(changedHosts(await runPlaybookOk()), []);
});

test('the same playbook adds a compute host, and changes no other compute host', async () => {
	writeInventory('1.0.0', kollaInventory([...computes, addedHost]));
	// The first controller changes too, because it creates the new host's tokens.
	assert.deepEqual(changedHosts(await runPlaybookOk()), ['h1', addedHost]);
	await assertProtected(4);
});

test('--check shows the effect of a changed variable: only the agents that use it are restarted', async () => {
	const change = { confirm: '20s', agents: { networks: { storage: { port: 9320 } } } };
	const all = await runPlaybookOk('--check', '-e', JSON.stringify({ hostmonitor_config: change }));
	assert.deepEqual(changedHosts(all), [...controllers, ...computes, addedHost]);
	assert.match(all, /differs: \/etc\/hostmonitor\/hostmonitor\.yaml/);
	const serviceActions = new Set(all.match(/(start|restart|reload): [\w@]+/g));
	assert.deepEqual([...serviceActions].sort(), [
		'reload: consul@management',
		'restart: consul@storage',
	]);
});

test('a host that was shut down and removed from the inventory is forgotten', async () => {
	await hosts.sh(addedHost, 'systemctl --no-block poweroff');
	const leftLine = findingLinePattern('held-by-leaving', undefined, addedHost);
	const hasLeft = async () => leftLine.test(await hosts.sh('h1', 'hostmonitor status'));
	await eventually(hasLeft, { timeoutMs: 60_000, everyMs: 1000, what: 'the host to have left' });
	writeInventory('1.0.0');
	assert.deepEqual(changedHosts(await runPlaybookOk()), ['h1']);
	await assertProtected(3);
});

test('a compute host whose power is cut is reported once', async () => {
	await hosts.powerOff('h4');
	await eventually(() => openStackLog.includes('STOPPED h4'), {
		timeoutMs: 90_000,
		what: 'the notification',
	});
	// Waiting for the end of the recovery leaves the controllers time for a duplicate notification.
	const hasRecoveryFinished = async () =>
		/finished/.test(await hosts.sh('h1', 'hostmonitor status'));
	await eventually(hasRecoveryFinished, {
		timeoutMs: 90_000,
		everyMs: 1000,
		what: 'the end of its recovery',
	});
	assert.deepEqual(openStackLog, ['listens', 'credential', 'STOPPED h4']);
});

test('a host that dies during an upgrade is reported once the pause is over, and no other host is', async () => {
	writeInventory(nextVersion);
	const playbookRun = runPlaybook('--limit', 'all:!h4');
	const isPaused = async () => /ansible/.test(await hosts.sh('h2', 'hostmonitor status --json'));
	await eventually(isPaused, { timeoutMs: 300_000, everyMs: 1000, what: 'the pause' });
	await hosts.powerOff('h5');
	const { exitCode, all } = await playbookRun;
	assert.notEqual(exitCode, 0, all);
	assert.match(all, /hostmonitor\s+resume\s+ansible/);
	assert.deepEqual(openStackLog, ['listens', 'credential', 'STOPPED h4']);
	await hosts.sh('h1', 'hostmonitor resume ansible --yes');
	await eventually(() => openStackLog.includes('STOPPED h5'), {
		timeoutMs: 90_000,
		what: 'the notification',
	});
	assert.deepEqual(openStackLog, ['listens', 'credential', 'STOPPED h4', 'STOPPED h5']);
});

test('the same playbook rolls back to the earlier package', async () => {
	const installed = () => hosts.sh('h3', 'dpkg-query -W hostmonitor | cut -f 2');
	assert.equal(await installed(), nextVersion);
	writeInventory('1.0.0');
	await runPlaybookOk('--limit', 'all:!h4:!h5');
	assert.equal(await installed(), '1.0.0');
});

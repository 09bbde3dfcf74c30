/** `scripts/ansible` on real Debian hosts: from nothing to protected in one play. */

import assert from 'node:assert/strict';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, join, resolve } from 'node:path';
import { after, before, test } from 'node:test';
import { execa } from 'execa';
import { linePattern } from '../../handlers/lib/messages/findings.ts';
import { consulBinary } from '../harness/consul/agent.ts';
import { eventually } from '../harness/eventually.ts';
import { type Hosts, sshKey, startHosts } from './hosts.ts';

const root = resolve(import.meta.dirname, '../..');
const role = join(root, 'scripts/ansible');
const work = mkdtempSync(join(tmpdir(), 'hostmonitor-ansible-'));
const controllers = ['h1', 'h2', 'h3'];
const computes = ['h4', 'h5', 'h6'];
const added = 'h7';
const next = '99.0.0';
let hosts: Hosts;
/** Ends OpenStack. */
let stop = () => {};
/** What OpenStack was told, a line each. */
const told: string[] = [];
/** The administrator's, which nobody else may have. */
const password = 'open-sesame';

const env = {
	ANSIBLE_CONFIG: join(role, 'ansible.cfg'),
	ANSIBLE_HOME: work,
	// Hosts of an earlier run had the same addresses, and connections outlive a play.
	ANSIBLE_SSH_CONTROL_PATH_DIR: join(work, 'cp'),
	// It refuses to run with any other.
	LC_ALL: 'C.UTF-8',
	ANSIBLE_VAULT_PASSWORD_FILE: join(work, 'vault-password'),
	PATH: [join(root, '.cache/ansible/bin'), process.env['PATH']].join(delimiter),
	PYTHONWARNINGS: 'ignore',
};

const named = (names: readonly string[]) => {
	const address = (name: string) => `10.77.0.${Number(name.slice(1)) + 1}`;
	return {
		hosts: Object.fromEntries(names.map((name) => [name, { ansible_host: address(name) }])),
	};
};

interface Inventory {
	readonly vars: object;
	readonly children: object;
}

/** As kolla-ansible calls groups and interfaces. */
const kolla = (compute: readonly string[]): Inventory => {
	return {
		vars: {
			network_interface: 'host0',
			hostmonitor_storage_interface: 'storage',
			// Only the hosts have it.
			ansible_python_interpreter: '/opt/python',
		},
		children: {
			control: named(controllers),
			compute: named(compute),
			deployment: { hosts: { localhost: { ansible_connection: 'local' } } },
		},
	};
};

/** As openstack-ansible does. */
const openstackAnsible = (compute: readonly string[]): Inventory => {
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
			'shared-infra_hosts': named(controllers),
			compute_hosts: named(compute),
			all_containers: { hosts: { 'h1-utility-container-5f1e': { ansible_host: '10.77.0.99' } } },
		},
	};
};

/** The operator's inventory, with ten variables at most. */
function writeInventory(version: string, { vars, children }: Inventory = kolla(computes)) {
	const ours = {
		ansible_user: 'root',
		ansible_ssh_private_key_file: sshKey,
		ansible_ssh_common_args: '-o StrictHostKeyChecking=no -o UserKnownHostsFile=/dev/null',
		hostmonitor_consul: consulBinary(),
		hostmonitor_package: join(work, `hostmonitor_${version}_amd64.deb`),
		// Two hosts die within minutes here.
		hostmonitor_config: { storm: { at_once: 3, per_hour: 10 } },
		hostmonitor_clouds: join(work, 'clouds.yaml'),
		hostmonitor_admin: 'admin',
	};
	const all = { vars: { ...vars, ...ours }, children };
	writeFileSync(join(work, 'inventory.yml'), JSON.stringify({ all }));
}

/** Runs the play. */
async function play(...args: readonly string[]) {
	const inventory = join(work, 'inventory.yml');
	const command = ['ansible-playbook', '-i', inventory, 'hostmonitor.yml', ...args];
	const [file = '', ...rest] = hosts.commandBeside(...command);
	return await execa(file, rest, { cwd: role, env, all: true, reject: false });
}

/** Hosts on which a play has changed something. */
const changedIn = (all: string) =>
	[...all.matchAll(/^(\w+) +: ok=\d+ +changed=[1-9]/gm)].map(([, host]) => host);

before(async () => {
	await execa(join(root, 'scripts/setup-ansible'));
	for (const version of ['1.0.0', next]) {
		const make = ['scripts/package.ts', '--fast', '--out', work, '--version', version];
		await execa(process.execPath, ['--import', 'tsx', ...make], { cwd: root });
	}
	writeFileSync(env.ANSIBLE_VAULT_PASSWORD_FILE, 'vault');
	const cloudOf = (username: string) => {
		const user = { username, password, user_domain_name: 'Default' };
		const project = { project_name: 'admin', project_domain_name: 'Default' };
		return { auth: { auth_url: 'http://10.77.0.1:5000', ...user, ...project } };
	};
	const clouds = { admin: cloudOf('admin'), nobody: cloudOf('nobody') };
	writeFileSync(join(work, 'clouds.yaml'), JSON.stringify({ clouds }));
	hosts = await startHosts(7, 'bookworm');
	await Promise.all(
		[...controllers, ...computes, added].map((host) =>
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
	const names = [password, ...computes, added];
	const start = [process.execPath, '--import', 'tsx', openstack, '10.77.0.1', ...names];
	const [file = '', ...args] = hosts.commandBeside(...start);
	const running = execa(file, args, { cwd: root, reject: false });
	stop = () => running.kill();
	running.stdout.on('data', (chunk) => told.push(...String(chunk).trim().split('\n')));
	await eventually(() => told.includes('listens'), { what: 'OpenStack listens' });
});
after(async () => {
	stop();
	await hosts?.close();
	rmSync(work, { recursive: true, force: true });
});

test('the role is clean under ansible-lint', async () => {
	await execa('ansible-lint', ['--offline', role], { env, all: true });
});

test('an inventory without our groups is an error', async () => {
	writeInventory('1.0.0', { vars: {}, children: {} });
	const { exitCode, all } = await play();
	assert.equal(exitCode, 2, all);
	assert.match(all, /The inventory needs a group/);
});

const wrong = [
	[
		'hostmonitor_storage_interface=br-stor',
		/hostmonitor_storage_interface: h4 has no interface 'br-stor'/,
	],
	['hostmonitor_keys=/none/keys', /hostmonitor_keys: \/none\/keys cannot be written .*keys\.new/],
	['hostmonitor_admin=nobody', /hostmonitor_admin: .*Policy doesn't allow/],
	[
		'hostmonitor_name={{ inventory_hostname | replace("h4", "h44") }}',
		/hostmonitor_name of a compute host: .* Nova has no compute host h44: it has/,
	],
	['{"hostmonitor_config": {"confrm": "15s"}}', /hostmonitor_config, .* unknown key "confrm"/],
	[
		'{"hostmonitor_config": {"agents": {"networks": {"storage": {"port": 5000}}}}}',
		/hostmonitor_config: another program has port 5001/,
	],
] as const;
for (const [variable, said] of wrong) {
	test(`${variable} stops the play before it changes anything`, async () => {
		writeInventory('1.0.0');
		const { exitCode, all } = await play('-e', variable);
		assert.equal(exitCode, 2, all);
		assert.match(all.replaceAll(/\s+/g, ' ').replaceAll("''", "'"), said);
		assert.deepEqual(changedIn(all), []);
	});
}

/** Runs a play that has to end before it changes anything, since these hosts were not installed with its keys. */
async function assertRefused(strangers: readonly string[], ...args: readonly string[]) {
	const { exitCode, all } = await play(...args);
	assert.equal(exitCode, 2, all);
	const named = [...all.matchAll(/\b(h\d)\s+has\s+\/etc\//g)].map(([, host]) => host);
	assert.deepEqual([...new Set(named)], strangers, all);
	assert.deepEqual(changedIn(all), []);
}

test('agents that somebody has configured by hand stop the play before it changes anything', async (t) => {
	t.after(() => hosts.sh('h5', 'rm -r /etc/consul.d'));
	await hosts.sh(
		'h5',
		'mkdir -p /etc/consul.d/storage; echo {} >/etc/consul.d/storage/client.json',
	);
	await assertRefused(['h5']);
});

/** Runs the play to a good end; gives what it says. */
async function playWell(...args: readonly string[]): Promise<string> {
	const { exitCode, all } = await play(...args);
	assert.equal(exitCode, 0, all);
	return all;
}

const assertProtected = async (count: number) => {
	const status = await hosts.sh('h2', 'hostmonitor status');
	// Nova has that host before it is added. Once it is taken out, it is in its segment until somebody deletes it there.
	const well = `^${count} of ${count} hosts are protected\\.\n(warning: .*${added}.* \\[(segment-host-\\w+|host-unmonitored)\\]\n)?\n`;
	assert.match(status, new RegExp(well));
};

test('one command brings bare hosts to a protected cloud', async () => {
	writeInventory('1.0.0');
	await playWell();
	await assertProtected(3);
});

test("with kolla-ansible's defaults, status says that a recovery erases disks", async () => {
	assert.match(await hosts.sh('h1', 'hostmonitor status'), /^vm_disks: local: /m);
});

test('each compute host says in the catalog that it reaches storage', async () => {
	const ask =
		'consul watch -http-addr unix:///run/consul/management.sock -type checks -service hostmonitor-reaches';
	const allPass = async () =>
		(await hosts.sh('h1', ask)).match(/"Status": "passing"/g)?.length === 2 * computes.length;
	await eventually(allPass, { timeoutMs: 120_000, everyMs: 1000, what: 'two checks of each host' });
});

test("the administrator's password is on no host, and the keys are in the vault", async () => {
	const places = '/etc /root /run /tmp /var/cache /var/lib /var/log';
	// As stdin, or the search would find itself.
	const search = `read -r word; grep -rlsF "$word" ${places}; journalctl | grep -cF "$word" || true`;
	for (const host of controllers) {
		assert.equal(await hosts.sh(host, search, { input: `${password}\n` }), '0');
	}
	assert.match(readFileSync(join(work, 'hostmonitor.keys'), 'utf8'), /^\$ANSIBLE_VAULT;/);
});

test('a cloud that was installed with other keys is left alone', async () => {
	const keys = join(work, 'other.keys');
	// As the guide packs the keys of an installation by hand.
	const make = 'hostmonitor installer --role compute --keys /srv/keys h4 >/dev/null';
	writeFileSync(keys, await hosts.sh('h1', `${make}; tar -cz -C /srv/keys . | base64`));
	await assertRefused([...controllers, ...computes], '-e', `hostmonitor_keys=${keys}`);
});

test('a second run changes nothing, also by an inventory as openstack-ansible makes it', async () => {
	writeInventory('1.0.0', openstackAnsible(computes));
	assert.deepEqual(changedIn(await playWell()), []);
});

test('a compute host is added by the same play, which touches no other', async () => {
	writeInventory('1.0.0', kolla([...computes, added]));
	// The first one makes the new host's tokens.
	assert.deepEqual(changedIn(await playWell()), ['h1', added]);
	await assertProtected(4);
});

test('--check says what a changed variable would do: only what reads it is restarted', async () => {
	const change = { confirm: '20s', agents: { networks: { storage: { port: 9320 } } } };
	const all = await playWell('--check', '-e', JSON.stringify({ hostmonitor_config: change }));
	assert.deepEqual(changedIn(all), [...controllers, ...computes, added]);
	assert.match(all, /differs: \/etc\/hostmonitor\/hostmonitor\.yaml/);
	const said = new Set(all.match(/(start|restart|reload): [\w@]+/g));
	assert.deepEqual([...said].sort(), ['reload: consul@management', 'restart: consul@storage']);
});

test('a host that was shut down and left the inventory is forgotten', async () => {
	await hosts.sh(added, 'systemctl --no-block poweroff');
	const isLeaving = linePattern('held-by-leaving', undefined, added);
	const hasLeft = async () => isLeaving.test(await hosts.sh('h1', 'hostmonitor status'));
	await eventually(hasLeft, { timeoutMs: 60_000, everyMs: 1000, what: 'it has left' });
	writeInventory('1.0.0');
	assert.deepEqual(changedIn(await playWell()), ['h1']);
	await assertProtected(3);
});

test('a compute host whose power is cut is reported once', async () => {
	await hosts.powerOff('h4');
	await eventually(() => told.includes('STOPPED h4'), { timeoutMs: 90_000, what: 'the report' });
	// Its controllers go on for as long as another report would take.
	const isFollowed = async () => /finished/.test(await hosts.sh('h1', 'hostmonitor status'));
	await eventually(isFollowed, {
		timeoutMs: 90_000,
		everyMs: 1000,
		what: 'the end of its recovery',
	});
	assert.deepEqual(told, ['listens', 'credential', 'STOPPED h4']);
});

test('a host that dies during an upgrade is reported once the pause is over, and nobody else', async () => {
	writeInventory(next);
	const playing = play('--limit', 'all:!h4');
	const isPaused = async () => /ansible/.test(await hosts.sh('h2', 'hostmonitor status --json'));
	await eventually(isPaused, { timeoutMs: 300_000, everyMs: 1000, what: 'the pause' });
	await hosts.powerOff('h5');
	const { exitCode, all } = await playing;
	assert.notEqual(exitCode, 0, all);
	assert.match(all, /To end it: hostmonitor resume ansible/);
	assert.deepEqual(told, ['listens', 'credential', 'STOPPED h4']);
	await hosts.sh('h1', 'hostmonitor resume ansible --yes');
	await eventually(() => told.includes('STOPPED h5'), { timeoutMs: 90_000, what: 'the report' });
	assert.deepEqual(told, ['listens', 'credential', 'STOPPED h4', 'STOPPED h5']);
});

test('the same play goes back to the earlier package', async () => {
	const installed = () => hosts.sh('h3', 'dpkg-query -W hostmonitor | cut -f 2');
	assert.equal(await installed(), next);
	writeInventory('1.0.0');
	await playWell('--limit', 'all:!h4:!h5');
	assert.equal(await installed(), '1.0.0');
});

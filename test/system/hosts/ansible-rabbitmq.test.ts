/**
 * Tests on this machine how the role sets up the login in RabbitMQ, with stand-ins for the brokers. test_rabbitmq.py
 * has the rows of the rules, and secrets/ installs that login on real hosts.
 */

import assert from 'node:assert/strict';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { execa, execaSync } from 'execa';
import { openRabbitmq } from '#core/io/rabbitmq/rabbitmq-client.ts';
import { slow, slowIf } from '#test/support/suites/slow.ts';
import { type AnsibleRelease, ansibleBinDir, installOldestAnsible } from './ansible-releases.ts';
import { checkCloud, readRendered } from './local-cloud.ts';
import { roleDir, runTasks, workDir, writeFakeProgram, writeTree } from './local-tasks.ts';
import { fakeRabbitmq } from './rabbitmq.ts';

const [password, novaPassword] = ['S3cretOfOurs', 'S3cretOfNova'];
const permissions = { configure: '^compute(-alt)?\\.', write: '^$', read: '^$' };

/** `docker` is kolla-ansible's broker, and the others are in LXC containers of these names. */
type Broker = 'docker' | 'lxc1' | 'lxc2';
const stateOf = (broker: Broker) => join(workDir, `${broker}.json`);
const usersOf = (broker: Broker) => JSON.parse(readFileSync(stateOf(broker), 'utf8')).users;
const resetBroker = (broker: Broker, users = {}) =>
	writeFileSync(
		stateOf(broker),
		JSON.stringify({
			queues: { '/': [], nova: [], nova_b: ['compute.h3'], other: ['compute.h9'] },
			users,
		}),
	);

const standIn = `python3 ${fakeRabbitmq} ${workDir}`;
writeFakeProgram('docker', `[ "$2" != -i ] || { shift 3; exec ${standIn}/docker.json "$@"; }`);
writeFakeProgram(
	'lxc-attach',
	`name=$2; shift 3
	[ "$1" = ip ] || exec ${standIn}/$name.json "$@"
	echo "2: eth1 inet 192.0.2.$(echo $name | tr -d a-z)/24"`,
);

resetBroker('docker');
const api = execa('python3', [fakeRabbitmq, stateOf('docker'), 'serve', '127.0.0.1', '0'], {
	reject: false,
});
after(() => api.kill());
const port = Number(String(await once(api.stdout, 'data')));
const url = `http://127.0.0.1:${port}`;

const keysDir = writeTree({ 'rabbitmq.password': password });
const passwordFile = join(keysDir, 'rabbitmq.password');
const archive = execaSync('tar', ['-cz', '-C', keysDir, '.'], {
	encoding: 'base64',
});
const hostmonitor_keys = join(writeTree({ keys: archive.stdout }), 'keys');

const novaFiles = (address: string, vhost: string) => ({
	'kolla/nova-compute/nova.conf': `[DEFAULT]\ntransport_url = rabbit://nova:${novaPassword}@${address}:5672/${vhost}\n`,
});
const kolla = {
	kolla_internal_vip_address: '127.0.0.1',
	rabbitmq_management_port: port,
	hostmonitor_rabbitmq: {},
	hostmonitor_keys,
};
const importTasks = (file: string) => ({
	import_role: { name: roleDir, tasks_from: file, rolespec_validate: false },
});

/** h1 is the controller. Each compute host has its own `transport_url`, as an address and a virtual host. */
async function createUser(
	cells: Readonly<Record<string, readonly [string, string]>>,
	vars: object,
	{ inventory = {}, options = [] as string[], release = 'newest' as AnsibleRelease } = {},
) {
	writeFakeProgram('ip', 'true');
	const computes = Object.entries(cells).map(([host, cell]) => [
		host,
		{ node_config_directory: join(writeTree(novaFiles(...cell)), 'kolla') },
	]);
	const cloud = {
		hostmonitor_controllers: ['h1'],
		hostmonitor_computes: Object.keys(cells),
		_hostmonitor_python: 'python3',
		_hostmonitor_etc: workDir,
		// Only a controller gets the password's file, whose group this machine may lack.
		_hostmonitor_role: 'compute',
	};
	const output = await runTasks(
		0,
		'openstack-settings',
		{ ...cloud, ...vars },
		{
			hosts: ['h1', ...Object.keys(cells)],
			inventory: { ...Object.fromEntries(computes), ...inventory },
			postTasks: [importTasks('rabbitmq-plan'), importTasks('rabbitmq-login')],
			options: ['-vvv', '--diff', ...options],
			release,
		},
	);
	assert.doesNotMatch(output, /S3cret/);
	return { hasChanged: /changed=[1-9]/.test(output) };
}

const twoCells = { h2: ['127.0.0.1', '/'], h3: ['127.0.0.1', 'nova_b'] } as const;

for (const release of ['newest', 'oldest'] as const) {
	test(
		`the ${release} ansible-core creates the user in each cell and nowhere else, once, and shows no password`,
		slowIf(release !== 'newest'),
		async () => {
			if (release !== 'newest') await installOldestAnsible();
			resetBroker('docker');
			assert.ok((await createUser(twoCells, kolla, { release })).hasChanged);
			const { tags, permissions: granted } = usersOf('docker').hostmonitor;
			assert.deepEqual(
				[tags, granted],
				[['management'], { '/': permissions, nova_b: permissions }],
			);
			const access = { urls: [url], username: 'hostmonitor', passwordFile, tls: {} };
			const client = openRabbitmq(access, AbortSignal.timeout(60_000));
			assert.deepEqual(await client.readQueueHosts(), { ok: true, names: new Set(['h3']) });
			assert.deepEqual(await client.deleteQueues(['h3']), new Map());
			assert.match(readFileSync(`${stateOf('docker')}.deleted`, 'utf8'), /^compute\.h3$/m);
			assert.ok(!(await createUser(twoCells, kolla, { release })).hasChanged);
		},
	);
}

test('--check announces the user, and does not create it', slow, async () => {
	resetBroker('docker');
	assert.ok((await createUser(twoCells, kolla, { options: ['--check'] })).hasChanged);
	assert.deepEqual(usersOf('docker'), {});
});

writeFakeProgram('no-ssh', 'exit 255');
// Without pipelining, Ansible passes the name of a temporary file, which would have the password.
writeFakeProgram('python-on-stdin', '[ $# = 0 ] && exec python3');
/** The containers' hosts are outside the play, and one of them is down. */
const containers = {
	lxc0: { physical_host: 'dead' },
	lxc1: { physical_host: 'infra' },
	lxc2: { physical_host: 'infra' },
	dead: { ansible_connection: 'ssh', ansible_ssh_executable: join(workDir, 'no-ssh') },
	infra: {},
};
const groupFile = join(
	writeTree({ 'groups.ini': '[rabbitmq_all]\nlxc0\nlxc1\nlxc2\n' }),
	'groups.ini',
);

test(
	"each cell's own container gets the user, and loses it only if it has our password",
	slow,
	async () => {
		for (const broker of ['lxc1', 'lxc2'] as const) resetBroker(broker);
		const how = { inventory: containers, options: ['-i', groupFile] };
		const vars = { hostmonitor_keys, hostmonitor_rabbitmq: { url: [url, url] } };
		await createUser({ h2: ['192.0.2.1', 'nova'], h3: ['192.0.2.2', 'nova_b'] }, vars, how);
		assert.deepEqual(usersOf('lxc1').hostmonitor.permissions, { nova: permissions });
		assert.deepEqual(usersOf('lxc2').hostmonitor.permissions, { nova_b: permissions });

		const foreign = { hostmonitor: { ...usersOf('lxc2').hostmonitor, hash: 'another' } };
		resetBroker('lxc2', foreign);
		const deletion = {
			_hostmonitor_rabbitmq_request: { action: 'delete' },
			_hostmonitor_rabbitmq_targets: '{{ _hostmonitor_rabbitmq_nodes }}',
		};
		const ansible_python_interpreter = join(workDir, 'python-on-stdin');
		await runTasks(0, 'rabbitmqctl', { ...vars, ...deletion, ansible_python_interpreter }, how);
		assert.deepEqual([usersOf('lxc1'), usersOf('lxc2')], [{}, foreign]);
	},
);

const readyToAct = {
	...kolla,
	_hostmonitor_volume_hosts: [],
	hostmonitor_events: ['/bin/true'],
	hostmonitor_fencing: 'none',
	hostmonitor_config: { vm_disks: 'local' },
};
const oneCell = novaFiles('127.0.0.1', 'nova');
const userWith = (rights: object) => ({
	hostmonitor: { hash: 'another', tags: ['management'], permissions: rights },
});

test(
	'a user from a manual installation is taken over, and the section names the API',
	slow,
	async () => {
		resetBroker('docker', userWith({ nova: permissions }));
		assert.match(await checkCloud(0, oneCell, readyToAct), /"RabbitMQ: http.* virtual hosts nova"/);
		assert.deepEqual(readRendered().rabbitmq, { url });
	},
);

for (const [title, files, vars, users, cause] of [
	['no transport_url', {}, {}, {}, /No nova\.conf with a transport_url .* on h2/],
	['a missing virtual host', novaFiles('127.0.0.1', 'x'), {}, {}, /On h1: .* no virtual host x/],
	['a broker outside the inventory', novaFiles('192.0.2.9', 'nova'), {}, {}, /group rabbitmq/],
	["another cloud's user", oneCell, {}, userWith({ other: permissions }), /another cloud's/],
	[
		"a service's user",
		oneCell,
		{},
		userWith({ nova: { ...permissions, read: '.*' } }),
		/other rights/,
	],
	[
		'an address that is not the API',
		oneCell,
		{ hostmonitor_rabbitmq: { url: `${url}/x` } },
		{},
		/On h1: \S+ it answers HTTP 404/,
	],
] as const) {
	test(`${title} stops the mode act before any change`, slow, async () => {
		resetBroker('docker', users);
		const output = await checkCloud(2, files, { ...readyToAct, ...vars });
		const [failure = ''] = /^fatal: .*hostmonitor_rabbitmq: the playbook.*/m.exec(output) ?? [];
		assert.match(failure, cause, output);
		assert.deepEqual(usersOf('docker'), users);
	});
}

test(
	'a run that leaves out all compute hosts keeps the cells of an earlier run',
	slow,
	async () => {
		resetBroker('docker');
		const note = '# found in transport_url: [{"addresses": ["127.0.0.1"], "vhost": "nova_b"}]\n';
		const vars = { ...readyToAct, hostmonitor_computes: ['s1'] };
		assert.match(await checkCloud(0, { 'hostmonitor.yaml': note }, vars), /virtual hosts nova_b"/);
	},
);

const ownSection = { hostmonitor_config: { vm_disks: 'local', rabbitmq: { url } } };
const waiver = { hostmonitor_rabbitmq: 'none' };
const ownWaiver = { hostmonitor_config: { vm_disks: 'local', rabbitmq: 'none' } };

for (const [title, vars, section] of [
	['none', waiver, 'none'],
	['none in hostmonitor_config', ownWaiver, 'none'],
	['the mode observe', { hostmonitor_mode: 'observe' }, undefined],
	["the operator's own section", ownSection, { url }],
] as const) {
	test(`with ${title}, a run needs no broker`, slow, async () => {
		await checkCloud(0, {}, { ...readyToAct, ...vars });
		assert.deepEqual(readRendered().rabbitmq, section);
	});
}

test('the rules that are plain functions pass their own tests', async () => {
	const tests = join(import.meta.dirname, 'test_rabbitmq.py');
	await execa(join(ansibleBinDir(), 'python3'), ['-B', tests]);
});

/**
 * Tests the Ansible variables for events on real hosts: the packaged event programs, run inside the
 * Consul agent's systemd unit.
 */

import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';
import { after, before, test } from 'node:test';
import { execa } from 'execa';
import { parse, stringify } from 'yaml';
import { root } from '#cli/repository.ts';
import { consulBinary } from '#test/support/consul/agent.ts';
import { providePackages } from '#test/support/package.ts';
import { provideVaultPassword } from '../hosts/ansible-releases.ts';
import { type Hosts, sshKey, startHosts } from '../hosts/hosts.ts';

const workDir = mkdtempSync(join(tmpdir(), 'hostmonitor-wake-'));
let hosts: Hosts;

/** The source of a server that appends everything it receives by HTTP or SMTP to `/srv/arrived`. */
const receiverSource = String.raw`
const keep = (text) => require('fs').appendFileSync('/srv/arrived', text);
require('http').createServer((request, response) => request.on('data', keep).on('end', () => response.end('[]'))).listen(8080);
require('net').createServer((socket) => {
	let isData = false;
	socket.write('220 ready\r\n');
	require('readline').createInterface({ input: socket }).on('line', (line) => {
		if (isData && line !== '.') return keep(line + '\n');
		isData = line === 'DATA';
		socket.write(isData ? '354 go on\r\n' : '250 ok\r\n');
	});
}).listen(25);`;

async function ansible(program: string, ...args: readonly string[]): Promise<void> {
	const [file = '', ...rest] = hosts.commandOnBridge(
		program,
		'-i',
		join(workDir, 'inventory.yml'),
		...args,
	);
	const PATH = [join(root, '.cache/ansible/bin'), process.env['PATH']].join(delimiter);
	const env = {
		PATH,
		LC_ALL: 'C.UTF-8',
		...provideVaultPassword(workDir),
		ANSIBLE_HOME: workDir,
		ANSIBLE_SSH_CONTROL_PATH_DIR: workDir,
	};
	await execa(file, rest, { cwd: join(root, 'scripts/ansible'), env });
}

/**
 * Copies this machine's curl and its libraries to h1, since the hosts cannot reach a package
 * archive.
 */
async function installCurl(): Promise<void> {
	const files = (await execa('ldd', ['/usr/bin/curl'])).stdout.match(/\/\S+/g) ?? [];
	await execa('tar', [
		'-chf',
		join(workDir, 'curl.tar'),
		'--transform=s|.*/||',
		'/usr/bin/curl',
		...files,
	]);
	await hosts.copy('h1', join(workDir, 'curl.tar'), '/srv/curl.tar');
	const input = '#!/bin/sh\nexec /opt/ld-* --library-path /opt /opt/curl "$@"\n';
	await hosts.sh(
		'h1',
		'tar -xf /srv/curl.tar -C /opt; cat >/usr/bin/curl; chmod 755 /usr/bin/curl',
		{ input },
	);
}

/** Unpacks Debian's Apprise and its modules on h1, for the same reason. */
async function installApprise(): Promise<void> {
	const archive = join(workDir, 'apprise.tar');
	const files = ['usr/bin/apprise', 'usr/lib/python3'];
	await execa('tar', ['-cf', archive, '-C', join(root, '.cache/receivers'), ...files]);
	await hosts.copy('h1', archive, '/srv/apprise.tar');
	await hosts.sh('h1', 'tar -xf /srv/apprise.tar -C /');
}

before(async () => {
	await execa(join(root, 'test/support/setup/ansible'));
	await providePackages(workDir);
	hosts = await startHosts(2, 'bookworm');
	hosts.startOnBridge('masakari-beside-hosts.ts');
	await installCurl();
	await installApprise();
	const vars = {
		ansible_user: 'root',
		ansible_ssh_private_key_file: sshKey,
		ansible_ssh_common_args: '-o StrictHostKeyChecking=no -o UserKnownHostsFile=/dev/null',
		hostmonitor_consul: consulBinary(),
		hostmonitor_package: join(workDir, 'hostmonitor_1.0.0_amd64.deb'),
		hostmonitor_management_interface: 'host0',
		hostmonitor_storage_interface: 'host0',
		hostmonitor_masakari: { endpoint: 'http://10.77.0.1:15868/v1', auth: 'none' },
		// No host is protected in this mode, and the playbook must still succeed.
		hostmonitor_mode: 'observe',
		hostmonitor_rabbitmq: 'none',
		hostmonitor_events: ['/usr/lib/hostmonitor/events/webhook', '/etc/hostmonitor/events.curl'],
		hostmonitor_events_curl: 'url = "http://127.0.0.1:8080"',
		hostmonitor_events_apprise: 'json://127.0.0.1:8080',
	};
	const control = { hosts: { h1: { ansible_host: '10.77.0.2' } } };
	const compute = { hosts: { h2: { ansible_host: '10.77.0.3' } } };
	writeFileSync(
		join(workDir, 'inventory.yml'),
		JSON.stringify({ control, compute, all: { vars } }),
	);
	await ansible('ansible-playbook', 'hostmonitor.yml');
	await hosts.sh(
		'h1',
		'cat >/srv/receiver.js; systemd-run -q /usr/lib/hostmonitor/bin/node /srv/receiver.js',
		{ input: receiverSource },
	);
	await hosts.sh('h1', 'curl -s --retry 8 --retry-connrefused http://127.0.0.1:8080');
});
after(async () => {
	await hosts?.close();
	rmSync(workDir, { recursive: true, force: true });
});

test('after the playbook has run, a test event reaches the webhook', async () => {
	await ansible('ansible-playbook', 'hostmonitor.yml', '--tags', 'test_alarm');
	const { kind, id } = JSON.parse(await hosts.sh('h1', 'cat /srv/arrived'));
	assert.equal(kind, 'test');
	assert.ok(
		(await hosts.sh('h1', 'journalctl -t hostmonitor')).includes(id),
		'the check has sent it',
	);
});

/** Has the agent send a test event with another program, and returns what has arrived. */
async function sendTestWith(program: string, ...args: readonly string[]): Promise<string> {
	const file = '/etc/hostmonitor/hostmonitor.yaml';
	const config = parse(await hosts.sh('h1', `cat ${file}`));
	const run = [`/usr/lib/hostmonitor/events/${program}`, ...args];
	const input = stringify({ ...config, events: { run } });
	const replace = `cp -p ${file} ${file}.new && cat >${file}.new && mv ${file}.new ${file}`;
	await hosts.sh('h1', `${replace} && rm /srv/arrived && hostmonitor events --test`, { input });
	return await hosts.sh('h1', 'cat /srv/arrived');
}

test('a test event passes Apprise, with the URLs that the playbook wrote', async () => {
	const arrived = await sendTestWith('apprise', '/etc/hostmonitor/events.apprise');
	assert.match(JSON.parse(arrived).message, /^This is a test event.*交换机维护/);
});

test('a test event is posted as an alert', async () => {
	const arrived = await sendTestWith('alertmanager', '/etc/hostmonitor/events.curl');
	assert.equal(JSON.parse(arrived)[0].labels.kind, 'test');
});

test('a test event reaches a mail server', async () => {
	const file = '/etc/hostmonitor/events.curl';
	await hosts.sh('h1', `cat >${file}`, { input: 'url = "smtp://127.0.0.1"\n' });
	const arrived = await sendTestWith('mail', file, 'h1@example.org', 'ann@example.org');
	assert.match(arrived, /^To: ann@example.org$/m);
});

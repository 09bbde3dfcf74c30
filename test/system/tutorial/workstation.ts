/** The deployment host in docs/tutorial.md: a shell, with folders in place of `/root` and `/etc/kolla`. */

import assert from 'node:assert/strict';
import { mkdirSync, writeFileSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { execa } from 'execa';
import { root } from '#cli/repository.ts';
import { ansibleBinDir } from '../hosts/ansible-releases.ts';
import { type Hosts, sshKey } from '../hosts/hosts.ts';
import {
	admin,
	bridgeAddress,
	computes,
	controllers,
	httpPort,
	internalAddress,
	keystonePort,
	sshAddressOf,
} from './cloud.ts';

const inventory = `[control]\ncontrol-[1:3]\n[compute]\ncompute-[1:3]\n[all:vars]\nansible_user=root
[rabbitmq:children]\ncontrol\n[nova-api:children]\ncontrol\n[cinder-volume:children]\ncontrol\n[masakari-engine:children]\ncontrol\n`;
const globals = {
	kolla_internal_vip_address: internalAddress,
	network_interface: 'br-mgmt',
	tunnel_interface: 'br-tenant',
	nova_backend_ceph: 'yes',
	cinder_backend_ceph: 'yes',
};

/** Writes what the tutorial expects to find: kolla-ansible's files, ssh access to the hosts, and the commands. */
export function prepareWorkstation(home: string): void {
	const user = { username: admin.name, password: admin.password, user_domain_name: 'Default' };
	const project = { project_name: 'admin', project_domain_name: 'Default' };
	const auth = { auth_url: `http://${bridgeAddress}:${keystonePort}/v3`, ...user, ...project };
	const clouds = { 'kolla-admin-internal': { auth } };
	for (const folder of ['kolla', 'ceph']) mkdirSync(join(home, folder));
	writeFileSync(join(home, 'kolla/clouds.yaml'), JSON.stringify({ clouds }));
	writeFileSync(join(home, 'kolla/globals.yml'), JSON.stringify(globals));
	writeFileSync(join(home, 'kolla/multinode'), inventory);

	const sshConfig = [
		...['User root', `IdentityFile ${sshKey}`, 'LogLevel ERROR'],
		...['StrictHostKeyChecking no', 'UserKnownHostsFile /dev/null'],
		...[...controllers, ...computes].map((m) => `Host ${m.name}\nHostName ${sshAddressOf(m)}`),
	];
	writeFileSync(join(home, 'ssh_config'), `${sshConfig.join('\n')}\n`);

	mkdirSync(join(home, 'bin'));
	const writeProgram = (name: string, command: string) =>
		writeFileSync(join(home, 'bin', name), `#!/bin/sh\nexec ${command}\n`, { mode: 0o755 });
	// ssh looks for its configuration in root's real home directory, whatever HOME says.
	for (const name of ['ssh', 'scp', 'sftp'])
		writeProgram(name, `/usr/bin/${name} -F ${join(home, 'ssh_config')} "$@"`);
	const url = `http://${bridgeAddress}:${httpPort}/openstack`;
	writeProgram('openstack', `curl -q -sS --fail-with-body --noproxy '*' --data-raw "$*" ${url}`);
	writeProgram('ceph', `${home}/ceph/ceph --conf ${home}/ceph/ceph.conf "$@"`);
	const source = `${home}/kolla/config/masakari/{{inventory_hostname}}/masakari.conf`;
	writeProgram(
		'kolla-ansible',
		`ansible masakari-engine -m copy -a 'src=${source} dest=/etc/kolla/masakari-engine/'`,
	);
	writeFileSync(join(home, 'exports'), '');
}

interface ShellOptions {
	/** The shell runs on the bridge of these hosts. Without them it reaches the package registries instead. */
	readonly hosts?: Hosts;
	/** What the operator types at a prompt. */
	readonly input?: string;
}

/**
 * Runs commands in the checkout, asserts that all succeed, and returns their output. What they export is
 * kept for the next call, as in one long shell session.
 */
export async function runInShell(
	home: string,
	commands: string,
	{ hosts, input = '' }: ShellOptions,
): Promise<string> {
	const exports = join(home, 'exports');
	// `bash -e` goes on after a chain of commands that has stopped halfway.
	const script = `. ${exports}\n${commands}\n[ $? = 0 ]\nexport -p | grep -E '^declare -x (ANSIBLE|OS)_' >${exports}`;
	const shell = ['bash', '-e', '-c', script];
	const [file = '', ...args] = hosts?.commandOnBridge(...shell) ?? shell;
	const env = {
		ANSIBLE_HOME: join(home, 'ansible'),
		ANSIBLE_SSH_CONTROL_PATH_DIR: join(home, 'cp'),
		// Ansible refuses to run without a UTF-8 locale.
		LC_ALL: 'C.UTF-8',
		PATH: [join(home, 'bin'), ansibleBinDir(), process.env['PATH']].join(delimiter),
		PYTHONWARNINGS: 'ignore',
	};
	const options = { cwd: root, env, input, all: true, reject: false, timeout: 1_200_000 } as const;
	const { exitCode, all } = await execa(file, args, options);
	assert.equal(exitCode, 0, `${commands}\n${all.slice(-8000)}`);
	return all;
}

/**
 * The cloud around the virtual machine. h1 and h2 are controllers, h3 is a compute host, and the
 * machine h4 is both. The stand-in and the BMCs run in this process, on the hosts' bridge.
 */

import assert from 'node:assert/strict';
import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { execa } from 'execa';
import { root } from '#cli/repository.ts';
import { consulBinary } from '#test/support/consul/agent.ts';
import { eventually } from '#test/support/eventually.ts';
import { type BmcIdentity, bmcPassword, startBmc } from '#test/support/fence/bmc.ts';
import { monitorUser, startStandIn } from '#test/support/stand-in/openstack.ts';
import { provideVaultPassword } from '../hosts/ansible-releases.ts';
import { identityOf, setHardware } from '../hosts/hardware.ts';
import { type Hosts, openHosts } from '../hosts/hosts.ts';
import {
	createVirtualMachine,
	machineIdentity,
	sshOptions,
	type VirtualMachine,
} from './virtual-machine.ts';

const workDir = process.env['MACHINE_DIR'] ?? assert.fail('run this with: npm test -- machine');
const pathOf = (name: string) => join(workDir, name);
export const bridgeAddress = '10.77.0.1';
const password = 'open-sesame';
/** No port is chosen at random, so that a kept cloud finds these services again. */
const ports = { keystone: 5000, masakari: 15868 };

/** Whether an earlier run with KEEP=1 has installed this cloud. */
export const isKept = existsSync(pathOf('hostmonitor.keys'));

/** Writes an inventory without the BMCs' addresses, which the playbook has to find. */
function writeInventory(): void {
	const user = { username: monitorUser.name, password, user_domain_name: 'Default' };
	const project = { project_name: 'admin', project_domain_name: 'Default' };
	const auth = { auth_url: `http://${bridgeAddress}:${ports.keystone}/v3`, ...user, ...project };
	writeFileSync(pathOf('clouds.yaml'), JSON.stringify({ clouds: { monitor: { auth } } }));
	const vars = {
		ansible_user: 'root',
		ansible_ssh_common_args: sshOptions.join(' '),
		ansible_ssh_timeout: 60,
		hostmonitor_package: pathOf('hostmonitor_1.0.0_amd64.deb'),
		hostmonitor_consul: consulBinary(),
		hostmonitor_management_interface: 'host0',
		// Tenant shares the management network: a third Consul server would overload the emulation.
		hostmonitor_storage_interface: 'storage',
		hostmonitor_clouds: pathOf('clouds.yaml'),
		hostmonitor_fencing: 'power-off',
		hostmonitor_bmc_username: 'admin',
		hostmonitor_bmc_password: bmcPassword,
		hostmonitor_bmc_defaults: { options: { cipher: 3 } },
		hostmonitor_kdump: true,
		hostmonitor_rabbitmq: 'none',
		hostmonitor_events: ['/bin/true'],
		// These tests fail one host several times within an hour.
		hostmonitor_config: { storm: { per_hour: 50 }, vm_disks: 'shared' },
	};
	const at = (number: number) => ({ ansible_host: `10.77.0.${number + 1}` });
	const h4 = at(4);
	const groups = {
		control: { hosts: { h1: at(1), h2: at(2), h4 } },
		compute: { hosts: { h3: at(3), h4 } },
	};
	writeFileSync(pathOf('inventory.yml'), JSON.stringify({ ...groups, all: { vars } }));
}

/**
 * An emulated host answers too late for Consul's timings. Each false failure would start handlers
 * on it, which slow it down further. These settings also keep it from becoming a leader.
 */
async function slowDownConsul(hosts: Hosts, machine: VirtualMachine): Promise<void> {
	const gossip = { gossip_lan: { probe_interval: '5s', probe_timeout: '3s', suspicion_mult: 4 } };
	const configure = (settings: object) => `umask 022
		echo '${JSON.stringify(settings)}' >/etc/slow-consul.json
		echo CONSUL_ARGS=-config-file=/etc/slow-consul.json | tee /etc/default/consul-management >/etc/default/consul-storage`;
	for (const host of ['h1', 'h2', 'h3']) await hosts.sh(host, configure(gossip));
	await machine.sh(configure({ ...gossip, performance: { raft_multiplier: 10 } }));
}

/** Runs the playbook, asserts success, and returns its output. It is also in the file `playbook.log`. */
async function runPlaybook(...args: readonly string[]): Promise<string> {
	// The path of a socket must be short.
	const socketDir = mkdtempSync(join(tmpdir(), 'ssh-'));
	const { exitCode, all } = await execa(
		join(root, '.cache/ansible/bin/ansible-playbook'),
		['-i', pathOf('inventory.yml'), 'hostmonitor.yml', ...args],
		{
			cwd: join(root, 'scripts/ansible'),
			env: {
				...provideVaultPassword(workDir),
				ANSIBLE_HOME: workDir,
				ANSIBLE_LOG_PATH: pathOf('playbook.log'),
				ANSIBLE_SSH_CONTROL_PATH_DIR: socketDir,
				LC_ALL: 'C.UTF-8',
			},
			input: '',
			all: true,
			reject: false,
		},
	);
	rmSync(socketDir, { recursive: true, force: true });
	assert.equal(exitCode, 0, all.slice(-8000));
	return all;
}

async function startBmcAt(address: string, identity: BmcIdentity) {
	await execa('ip', ['addr', 'replace', `${address}/24`, 'dev', 'br0']);
	return await startBmc(address, 'KILL', 623, identity);
}

/** Powers the machine on, and starts all that is around it. Nothing is installed. */
export async function startCloud() {
	const hosts = openHosts({});
	const bmcs = {
		h3: await startBmcAt('10.77.0.103', identityOf(3)),
		h4: await startBmcAt('10.77.0.104', machineIdentity),
	};
	await setHardware(hosts, 'h3', { ...identityOf(3), channels: { 1: '10.77.0.103' } });
	const machine = await createVirtualMachine(workDir, bmcs.h4);
	machine.powerOn();
	/** No host runs a nova-compute, so the tests say when that of the machine would send heartbeats. */
	const novaCompute = { isRunning: true };
	const sendsHeartbeats = (host: string) => host !== 'h4' || novaCompute.isRunning;
	writeInventory();
	// A kept cloud would fence the machine during its boot, if it could reach OpenStack.
	await machine.untilBooted();
	if (!isKept) await slowDownConsul(hosts, machine);
	const openstack = await startStandIn({
		hosts: Object.keys(bmcs),
		users: [{ ...monitorUser, password }],
		sendsHeartbeats,
		address: bridgeAddress,
		port: ports.keystone,
		masakari: { port: ports.masakari },
	});
	const close = async () => {
		machine.cutPower();
		await eventually(() => !machine.hasPower(), { what: 'the end of QEMU' });
		await Promise.all([openstack.close(), bmcs.h3.close(), bmcs.h4.close()]);
	};
	return { hosts, machine, bmc: bmcs.h4, openstack, novaCompute, runPlaybook, close };
}

export type Cloud = Awaited<ReturnType<typeof startCloud>>;

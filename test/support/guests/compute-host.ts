/** A compute host of the lab: nova-compute, libvirt and Consul's agents on a machine with a BMC. */

import { type ChildProcess, spawn } from 'node:child_process';
import { existsSync } from 'node:fs';
import { execa } from 'execa';
import type { Nets } from '#test/system/partition/nets.ts';
import { type Bmc, startBmc } from '../fence/bmc.ts';
import { authOptions, type Ini } from '../openstack/backends.ts';
import { createComputeService } from '../openstack/real-nova.ts';
import { createService, type Service, type Site } from '../openstack/service.ts';
import { withParentDeathSignal } from '../processes.ts';
import { createAgents, networks } from './agents.ts';
import type { Machine } from './machine.ts';
import { createSwitchServices } from './neutron.ts';

/** A compute host, and the ways in which it fails. */
export interface ComputeHost {
	readonly name: string;
	/** Where Ceph sees its clients. */
	readonly storageAddress: string;
	readonly machine: Machine;
	readonly bmc: Bmc;
	readonly agents: readonly Service[];
	readonly libvirtd: Service;
	/** libvirt starts no guest without it. */
	readonly virtlogd: Service;
	readonly novaCompute: Service;
	/** Starts Open vSwitch and Neutron's agent, now and at each boot. */
	addSwitch(): Promise<void>;
	/**
	 * Resets the host or switches it on, with all links up. Resolves when its programs are started,
	 * and rejects if it is powered off before that.
	 */
	boot(options?: { readonly resumesGuests?: boolean }): Promise<void>;
	/** As after a hang of its kernel: nothing runs or answers, and its BMC shows "on". */
	hang(): Promise<void>;
	/** The same, but its BMC shows "off". */
	losePower(): Promise<void>;
	close(): Promise<void>;
}

/** What a compute host is connected to. */
interface Surroundings {
	readonly site: Site;
	readonly nets: Nets;
	/** The host's number in `nets`. */
	readonly number: number;
	/** How Nova's user reaches Ceph. */
	readonly ceph: { readonly mon_host: string; readonly key: string };
}

/** Under which libvirt has Nova's key for Ceph. */
export const secretUuid = '00000000-0000-4000-8000-000000000001';

const novaOptions = (site: Site, address: string, resumesGuests: boolean): Ini => ({
	DEFAULT: {
		compute_driver: 'libvirt.LibvirtDriver',
		my_ip: address,
		resume_guests_state_on_host_boot: String(resumesGuests),
		// No guest of the lab reacts to its power button.
		shutdown_timeout: 0,
		// Nova's defaults.
		vif_plugging_is_fatal: 'true',
		vif_plugging_timeout: 300,
	},
	service_user: { ...authOptions(site, 'nova'), send_service_user_token: 'true' },
	libvirt: {
		virt_type: 'qemu',
		cpu_mode: 'none',
		images_type: 'rbd',
		images_rbd_pool: 'vms',
		images_rbd_ceph_conf: '/etc/ceph/ceph.conf',
		rbd_user: 'nova',
		rbd_secret_uuid: secretUuid,
		live_migration_inbound_addr: address,
		// What Ceph's guide for OpenStack recommends.
		disk_cachemodes: 'network=writeback',
	},
	...Object.fromEntries(
		['nova_sys_admin', 'privsep_osbrick', 'vif_plug_ovs_privileged'].map((section) => [
			section,
			{ helper_command: `privsep-helper --config-file ${site.path('conf', 'nova.conf')}` },
		]),
	),
	oslo_concurrency: { lock_path: '/run/lock' },
});

const filesOf = ({ ceph: { mon_host, key }, nets, number }: Surroundings) => ({
	'/etc/ceph/ceph.conf': `[global]\nmon_host = ${mon_host}\n`,
	'/etc/ceph/ceph.client.nova.keyring': `[client.nova]\nkey = ${key}\n`,
	// A live migration reaches the destination's libvirt by TCP, and is refused between two hosts of one uuid.
	'/etc/libvirt/libvirtd.conf': `auth_unix_rw = "none"\nauth_unix_ro = "none"\nauth_tcp = "none"
listen_tls = 0\nlisten_tcp = 1\nlisten_addr = "${nets.address(0, number)}"\nhost_uuid_source = "machine-id"\n`,
	// A machine has no cgroups or security modules of its own.
	'/etc/libvirt/qemu.conf': `user = "root"\ngroup = "root"\nsecurity_driver = "none"
namespaces = []\ncgroup_controllers = []\nremember_owner = 0\n`,
	[`/etc/libvirt/secrets/${secretUuid}.xml`]: `<secret><uuid>${secretUuid}</uuid>
<usage type="ceph"><name>nova</name></usage></secret>`,
	[`/etc/libvirt/secrets/${secretUuid}.base64`]: key,
});

/** Starts the BMC of a host that is still off. */
export async function createComputeHost(
	machine: Machine,
	surroundings: Surroundings,
): Promise<ComputeHost> {
	const { name } = machine;
	const { nets, number } = surroundings;
	const site = { ...surroundings.site, enter: machine.enter };
	const bmc = await startBmc(nets.httpAddress(254));
	const libvirtDaemon = (program: string, socket: string, ...args: string[]) =>
		createService(site, {
			name: `${program}-${name}`,
			command: [program, ...args],
			isReady: () => existsSync(`${machine.root()}/run/libvirt/${socket}`),
		});
	const virtlogd = libvirtDaemon('virtlogd', 'virtlogd-sock');
	const libvirtd = libvirtDaemon('libvirtd', 'libvirt-sock', '--listen');
	const configureNova = (resumesGuests: boolean) =>
		createComputeService(site, name, novaOptions(site, nets.address(0, number), resumesGuests));
	const novaCompute = configureNova(false);
	const agents = createAgents(site, machine, 'compute');
	let switchServices: readonly Service[] = [];
	const startSwitch = async () => {
		for (const { start } of switchServices) await start();
	};
	// The sockets of killed processes would otherwise deliver their last data once the links are back.
	await execa('env', [...nets.enter(number), 'sysctl', '-q', 'net.ipv4.tcp_orphan_retries=1']);

	/** Stands for the power: the BMC kills this process, and the machine then stops. */
	let powerSupply: ChildProcess | undefined;
	let stopped = Promise.resolve();
	const hang = () => {
		powerSupply?.removeAllListeners('exit').kill('SIGKILL');
		bmc.setHostPids([]);
		stopped = stopped.then(async () => {
			// The links go first, because a dead machine closes no TCP connection.
			await nets.cut(name);
			await machine.kill();
			const services = [virtlogd, libvirtd, novaCompute, ...agents, ...switchServices];
			await Promise.all(services.map(({ kill }) => kill()));
		});
		return stopped;
	};
	return {
		...{ name, machine, bmc, agents, libvirtd, virtlogd, novaCompute, hang },
		addSwitch: () => {
			switchServices = createSwitchServices(site, machine);
			return startSwitch();
		},
		storageAddress: nets.address(networks.indexOf('storage'), number),
		boot: async ({ resumesGuests = false } = {}) => {
			await hang();
			configureNova(resumesGuests);
			await machine.start();
			for (const [path, text] of Object.entries(filesOf(surroundings)))
				await machine.write(path, text);
			const [command = '', ...args] = withParentDeathSignal(['sleep', 'infinity']);
			powerSupply = spawn(command, args, { stdio: 'ignore' }).once('exit', hang);
			bmc.setHostPids([powerSupply.pid]);
			bmc.setPower('on');
			await nets.reconnect(name);
			await Promise.all([...agents, virtlogd].map(({ start }) => start()));
			await libvirtd.start();
			await Promise.all([startSwitch(), novaCompute.start()]);
		},
		losePower: async () => {
			await hang();
			bmc.setPower('off');
		},
		close: async () => {
			await hang();
			await bmc.close();
		},
	};
}

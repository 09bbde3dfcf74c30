/**
 * A cloud with real guests: Debian 13's OpenStack, libvirt, QEMU and Ceph, three controllers and
 * three compute hosts. Needs root, inside `test/support/bin/partition`. Nova keeps its default timeouts.
 * OpenStack's services and Ceph share one further machine, which never fails.
 */

import assert from 'node:assert/strict';
import { chmodSync, copyFileSync, cpSync, mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { execa, execaSync } from 'execa';
import { makeNets, type Nets } from '#test/system/partition/nets.ts';
import { type Ceph, startCeph } from '../ceph/ceph.ts';
import { consulBinary } from '../consul/agent.ts';
import { eventually } from '../eventually.ts';
import { type OpenStack, startOpenStack } from '../openstack/openstack.ts';
import { createCredential } from '../openstack/protect.ts';
import { addSegment, writeMasakariConfig } from '../openstack/real-masakari.ts';
import { untilComputesUp } from '../openstack/real-nova.ts';
import { addRabbitmqLogin } from '../openstack/real-rabbitmq.ts';
import { type Nova, openNova } from '../openstack/with-consul.ts';
import { atExit } from '../processes.ts';
import { consulPathOf, networks } from './agents.ts';
import type { Cinder } from './cinder.ts';
import { type ComputeHost, createComputeHost } from './compute-host.ts';
import { type Controllers, createControllers, type Installation } from './controllers.ts';
import { type Customer, startCustomer } from './customer.ts';
import { buildGuestImage, followGuest, type Guest, isStored } from './guest.ts';
import { prepareLinuxVms } from './linux-vms.ts';
import { checkout, createMachine, type LabDirs } from './machine.ts';

/**
 * What watches the hosts: hostmonitor with one of five kinds of fencing, or only Consul. `restarts` is
 * `power-off` with `restartSettings`. `evacuates` is `power-off` with `start_vms`, `evacuate_vms`, and the
 * credential that `protect` makes, of another project than the VMs'. `deletes-queues` is `power-off` with the
 * section `rabbitmq`.
 */
export type Monitoring =
	| 'no-fencing'
	| 'power-off'
	| 'power-off-or-block'
	| 'block-after'
	| 'recover-after'
	| 'restarts'
	| 'evacuates'
	| 'deletes-queues'
	| 'consul-only';

/** A host that hangs has time to boot before it is fenced, and a lost evacuation is noticed soon. */
export const restartSettings = {
	start_vms: 'auto',
	grace_period: '3m',
	masakari: { cloud: 'monitor', wait: '30s', retrying_engines: 1 },
};

const evacuationSettings = { start_vms: 'auto', evacuate_vms: 'auto', vm_disks: 'shared' };

/** A running cloud. */
export interface Lab {
	readonly nets: Nets;
	readonly openstack: OpenStack;
	readonly nova: Nova;
	readonly ceph: Ceph;
	readonly controllers: Controllers;
	readonly hosts: readonly ComputeHost[];
	/** Changes what differs from the last call. hostmonitor keeps its default timers. */
	configure(monitoring: Monitoring, masakariWaitSeconds: number): Promise<void>;
	/** Boots a VM on this host, and resolves once it has stored a record. */
	bootGuest(host: ComputeHost): Promise<Guest>;
	/** The same with a volume and a port, once it answers. The first call starts their services. */
	bootLinuxGuest(host: ComputeHost): Promise<Guest & { readonly customer: Customer }>;
	openCinder(): Promise<Cinder>;
	/** Deletes all VMs, and stops following them. */
	deleteGuests(): Promise<void>;
	/** Waits until `status` counts this host as protected. */
	untilProtected(host: ComputeHost): Promise<void>;
	/** Runs `hostmonitor return` until it succeeds. It refuses while gossip still has the host down. */
	returnToService(host: ComputeHost): Promise<void>;
	/** Ends all processes. Their logs are kept in `.cache/logs/guests/`. */
	close(): Promise<void>;
}

const controllerNames = ['controller-1', 'controller-2', 'controller-3'];
const computeNames = ['compute-1', 'compute-2', 'compute-3'];
const keptLogsDir = join(checkout, '.cache/logs/guests');

/** The disks are in memory, because the machine's own file system may be unfit for overlays. */
export async function makeDirs(): Promise<LabDirs & { remove(): void }> {
	const dir = mkdtempSync(join(tmpdir(), 'hostmonitor-guests-'));
	await execa('mount', ['-t', 'tmpfs', '-o', 'mode=755', 'tmpfs', dir]);
	const [sharedDir, disksDir] = [join(dir, 'shared'), join(dir, 'disks')];
	mkdirSync(join(sharedDir, 'ceph'), { recursive: true });
	chmodSync(sharedDir, 0o755);
	const remove = () => {
		execaSync('umount', ['--lazy', dir]);
		rmSync(dir, { recursive: true });
	};
	return { sharedDir, disksDir, remove };
}

function installationFor(
	monitoring: Monitoring,
	hosts: readonly ComputeHost[],
	ceph: Ceph,
): Installation {
	if (monitoring === 'consul-only') return {};
	// The stories fail one host after the other, which must not close the storm gate.
	const storm = { at_once: 100, per_hour: 100 };
	if (monitoring === 'no-fencing') return { settings: { storm } };
	const entries = hosts.map(({ name, bmc }) => [
		name,
		{ agent: 'fence_ipmilan', options: { ...bmc.options, ipmitool_path: '/usr/bin/ipmitool' } },
	]);
	const canBlock = monitoring.includes('block') || monitoring === 'recover-after';
	const fencing = { mode: 'power-off', ...(canBlock && { block: 'storage' }) };
	// With the controllers, two hosts are a third of those that are monitored.
	const racks = monitoring.endsWith('-after') && {
		storm: {
			at_once: 1,
			per_hour: 100,
			...(monitoring === 'recover-after' && { recover_after: '5m' }),
		},
		hosts: { servers: true },
		fencing: { ...fencing, ...(monitoring === 'block-after' && { block_after: '5m' }) },
	};
	return {
		settings: {
			storm,
			fencing,
			...racks,
			...(monitoring === 'restarts' && restartSettings),
			...(monitoring === 'evacuates' && evacuationSettings),
		},
		fencingFile: {
			hosts: Object.fromEntries(entries),
			...(canBlock && { block: { ...ceph.access, command: '/usr/bin/ceph' } }),
		},
	};
}

/** Starts the cloud with this monitoring, and no wait in Masakari. It ends with this process. */
export async function startLab(initialMonitoring: Monitoring): Promise<Lab> {
	const dirs = await makeDirs();
	let logDir: string | undefined;
	const cleanUp = () => {
		rmSync(keptLogsDir, { recursive: true, force: true });
		if (logDir) cpSync(logDir, keptLogsDir, { recursive: true });
		dirs.remove();
	};
	const cancelCleanUp = atExit(cleanUp);
	const names = [...controllerNames, ...computeNames];
	const nets = await makeNets(networks, names);
	const numberOf = (name: string) => names.indexOf(name) + 1;
	const machineOf = (name: string) => createMachine(name, dirs, nets.enter(numberOf(name)));

	const backend = createMachine('openstack', dirs);
	await backend.start();
	const { sharedDir } = dirs;
	const [ceph, openstack] = await Promise.all([
		startCeph(join(sharedDir, 'ceph'), nets.address(networks.indexOf('storage'), 254), [
			...backend.enter(),
			...['env', 'PATH=/usr/bin', 'CEPH_LIBDIR=/usr/lib/x86_64-linux-gnu'],
		]),
		startOpenStack({
			computes: [],
			masakariWaitSeconds: 0,
			hasDefaultNovaTimeouts: true,
			installation: {
				address: nets.bridgeAddress,
				root: backend.root(),
				enter: backend.enter,
				sharedDir,
			},
		}),
	]);
	const { site, rest } = openstack;
	logDir = site.path('log');
	ceph.startManager();
	copyFileSync(consulBinary(), consulPathOf(site));
	const nova = await openNova(openstack, await buildGuestImage(site.dir));

	const novaAccess = await ceph.accessOf('nova');
	const hosts: ComputeHost[] = [];
	for (const name of computeNames) {
		const surroundings = { site, nets, number: numberOf(name), ceph: novaAccess };
		hosts.push(await createComputeHost(machineOf(name), surroundings));
	}
	const controllers = await createControllers(controllerNames.map(machineOf), nets, openstack);
	await addSegment(site, rest, { name: 'compute', hosts: computeNames });
	await controllers.install(installationFor('consul-only', hosts, ceph));
	await Promise.all(hosts.map((host) => host.boot()));
	await untilComputesUp(site, rest, computeNames);

	let configured = { monitoring: 'consul-only', masakariWaitSeconds: 0 };
	const followers: (Guest | Customer)[] = [];
	let linuxVms: ReturnType<typeof prepareLinuxVms> | undefined;
	const openLinuxVms = () => {
		linuxVms ??= prepareLinuxVms(openstack, nova, hosts, nets.switchOf('tenant'));
		return linuxVms;
	};
	let rabbitmq: object | undefined;
	const install = async (monitoring: Monitoring) => {
		const installation = installationFor(monitoring, hosts, ceph);
		if (monitoring === 'deletes-queues') {
			rabbitmq ??= await addRabbitmqLogin(site);
			const settings = { ...installation.settings, rabbitmq };
			return await controllers.install({ ...installation, settings });
		}
		if (monitoring !== 'evacuates') return await controllers.install(installation);
		// `protect` adds the access rule for Cinder only if the catalog has Cinder.
		await openLinuxVms();
		const { settings = {} } = installation;
		const request = {
			settings,
			hosts: computeNames,
			cloud: 'monitor',
			keys: 'credential',
		} as const;
		const cloudsFile = await createCredential(openstack, request);
		await controllers.install({ ...installation, cloudsFile });
	};
	const stateDirs = Object.fromEntries(
		computeNames.map((name) => [name, site.path('state', name)]),
	);
	const lab: Lab = {
		...{ nets, openstack, nova, ceph, controllers, hosts },
		configure: async (monitoring, masakariWaitSeconds) => {
			if (masakariWaitSeconds !== configured.masakariWaitSeconds) {
				writeMasakariConfig(site, masakariWaitSeconds);
				await openstack.service('masakari-engine').restart();
			}
			if (monitoring !== configured.monitoring) await install(monitoring);
			configured = { monitoring, masakariWaitSeconds };
		},
		bootGuest: async ({ name }) => {
			const guest = followGuest(
				{ id: await nova.bootVm(`on-${name}`, name, nova.localDisk) },
				stateDirs,
				ceph,
			);
			followers.push(guest);
			await guest.untilWrite(`a first write on ${name}`, isStored);
			return guest;
		},
		bootLinuxGuest: async ({ name }) => {
			const vm = await (await openLinuxVms()).boot(name);
			const [guest, customer] = [followGuest(vm, stateDirs, ceph), startCustomer(vm.address)];
			followers.push(guest, customer);
			await customer.untilAnswer(`a first answer from ${name}`, () => true);
			return { ...guest, customer };
		},
		openCinder: async () => (await openLinuxVms()).cinder,
		deleteGuests: async () => {
			for (const { close } of followers.splice(0)) close();
			await nova.deleteAllVms();
		},
		untilProtected: async ({ name }) => {
			const isProtected = async () => {
				assert.equal((await controllers.readStatus()).protection[name], null);
				return true;
			};
			await eventually(isProtected, {
				everyMs: 2000,
				timeoutMs: 480_000,
				what: `${name} protected`,
			});
		},
		returnToService: async ({ name }) => {
			const isReturned = async () => {
				const { exitCode, all } = await controllers.hostmonitor(['return', name]);
				assert.equal(exitCode, 0, all);
				return true;
			};
			await eventually(isReturned, { everyMs: 2000, what: `${name} returned` });
			await nova.untilService(name, 'enabled', 'up');
		},
		close: async () => {
			for (const { close } of followers) close();
			await Promise.all([controllers, ...hosts].map(({ close }) => close()));
			// After a pause its nsenter may have stayed stopped, and the machine would wait for that.
			await openstack.service('masakari-engine').kill();
			await backend.kill();
			cleanUp();
			cancelCleanUp();
			await openstack.close();
		},
	};
	await lab.configure(initialMonitoring, 0);
	return lab;
}

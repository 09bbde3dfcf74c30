/** Runs the stories with real guests. They share one cloud, and each gets a new guest. */

import assert from 'node:assert/strict';
import { after, type TestContext } from 'node:test';
import { defaultTimeoutMs, eventually } from '#test/support/eventually.ts';
import type { ComputeHost } from '#test/support/guests/compute-host.ts';
import type { Customer } from '#test/support/guests/customer.ts';
import type { Guest } from '#test/support/guests/guest.ts';
import { type Lab as RealCloud, startLab } from '#test/support/guests/lab.ts';
import { slowDownNova } from '#test/support/guests/slow-nova.ts';
import { listAt, textAt } from '#test/support/openstack/real-keystone.ts';
import { whilePaused } from '#test/support/openstack/service.ts';
import { readStoredNotifications } from '#test/support/openstack/with-consul.ts';
import type { Lab, LabGuest, LabHost, LabSettings } from './lab.ts';

/** What the simulator does not offer. */
export interface RealLab extends Lab {
	readonly cloud: RealCloud;
	/** Boots a VM with a port and a volume on `host`, and resolves once it answers. */
	bootLinuxGuest(): Promise<LabGuest & { readonly customer: Customer }>;
	/** Runs `hostmonitor` with the credentials of an administrator. It may fail. */
	runAsAdmin(...args: string[]): ReturnType<RealCloud['controllers']['hostmonitor']>;
	/** As `restartVms`, but it may fail. */
	tryToRestartVms(): ReturnType<RealCloud['controllers']['hostmonitor']>;
}

let started: Promise<RealCloud> | undefined;
let storiesBegun = 0;
after(async () => {
	await (await started)?.close();
});

/** The second are those of Ceph's guide for OpenStack until 2017. */
const [currentCaps, oldCaps] = [
	['mon', 'profile rbd', 'osd', 'profile rbd pool=vms'],
	['mon', 'allow r', 'osd', 'allow class-read object_prefix rbd_children, allow rwx pool=vms'],
];

/** Requests a VM on the host, in the way that still passes all of the scheduler's filters. */
async function isChosenByNova({ openstack, nova }: RealCloud, host: string): Promise<boolean> {
	const { rest, sql, novaUrl } = openstack;
	const flavorRef = textAt(listAt(await rest('GET', `${novaUrl}/flavors`), 'flavors')[0], 'id');
	const server = { name: 'trial', host, imageRef: nova.imageId, flavorRef, networks: 'none' };
	const version = { 'openstack-api-version': 'compute 2.74' };
	const id = textAt(await rest('POST', `${novaUrl}/servers`, { server }, version), 'server', 'id');
	// A VM without a valid host goes to cell0.
	const findCell = `select c.name from instance_mappings m join cell_mappings c on c.id = m.cell_id
		where instance_uuid = '${id}'`;
	const [cell] = await eventually(async () => (await sql('nova_api', findCell))[0], {
		everyMs: 1000,
	});
	await rest('DELETE', `${novaUrl}/servers/${id}`);
	return cell !== 'cell0';
}

function openHost(cloud: RealCloud, host: ComputeHost): LabHost {
	const { nets, ceph } = cloud;
	const { name, boot, hang, losePower, bmc, machine, libvirtd, novaCompute } = host;
	const earlierPowerOffs = bmc.powerOffCount();
	return {
		...{ name, boot, hang, losePower },
		isOff: () => bmc.power() === 'off' && !machine.isOn(),
		countPowerOffs: () => bmc.powerOffCount() - earlierPowerOffs,
		setBmcSilent: (isSilent) => (isSilent ? bmc.pause() : bmc.resume()),
		cut: (network) => nets.cut(name, ...(network ? [network] : [])),
		reconnect: (network) => nets.reconnect(name, ...(network ? [network] : [])),
		killLibvirt: () => libvirtd.kill(),
		restartNovaCompute: async () => {
			await novaCompute.kill();
			await novaCompute.start();
		},
		hasDomains: async () => (await machine.run('virsh', 'list', '--all', '--name')).trim() !== '',
		isChosenByNova: () => isChosenByNova(cloud, name),
		hasCephSession: async () => {
			const readSessions = (mon: string) => ceph.run('ceph', 'tell', `mon.${mon}`, 'sessions');
			const sessions = await Promise.all(['a', 'b', 'c'].map(readSessions));
			return sessions.join().includes(`"${host.storageAddress}:`);
		},
	};
}

function openGuest(cloud: RealCloud, guest: Guest): LabGuest {
	const { nova, ceph, openstack } = cloud;
	const { id, disk, untilWrite, readDisk } = guest;
	const act = async (action: object) =>
		void (await openstack.rest('POST', `${openstack.novaUrl}/servers/${id}/action`, action));
	const rbd = async (...args: string[]) => void (await ceph.run('rbd', ...args));
	return {
		untilWrite,
		readDisk,
		readHost: async () => (await nova.readVm(id)).host,
		readStatus: async () => (await nova.readVm(id)).status,
		hardReboot: () => act({ reboot: { type: 'HARD' } }),
		stop: () => act({ 'os-stop': null }),
		start: () => act({ 'os-start': null }),
		removeExclusiveLock: () =>
			rbd('feature', 'disable', disk, 'fast-diff', 'object-map', 'exclusive-lock'),
		delete: async () => {
			await rbd('rename', disk, `${disk}-kept`);
			await nova.deleteAllVms();
		},
	};
}

/** The hosts take turns, because Masakari refuses a second notification for three minutes. */
export async function openLab(t: TestContext, settings: LabSettings): Promise<RealLab> {
	started ??= startLab(settings.monitoring);
	const cloud = await started;
	const { controllers, openstack, ceph, nova } = cloud;
	const host = cloud.hosts[storiesBegun++ % cloud.hosts.length] ?? assert.fail();
	const neighbour = cloud.hosts[storiesBegun % cloud.hosts.length] ?? assert.fail();
	const named = (one?: LabHost) => (one?.name === neighbour.name ? neighbour : host);
	const expire = "update notifications set status = 'failed' where status = 'running'";
	const expireNotifications = async () => void (await openstack.sql('masakari', expire));
	let isReturned = false;
	t.after(async () => {
		await cloud.deleteGuests();
		for (const { bmc } of cloud.hosts) bmc.resume();
		// After a story that has failed halfway, so that the next ones have all hosts.
		if (isReturned) return;
		await expireNotifications();
		await host.boot();
		await cloud.returnToService(host);
	});
	await cloud.configure(settings.monitoring, settings.masakariWaitSeconds ?? 0);
	await cloud.untilProtected(host);
	const setCaps = (caps: readonly string[]) =>
		ceph.run('ceph', 'auth', 'caps', 'client.nova', ...caps);
	const countAllNotifications = async () =>
		(await readStoredNotifications(openstack)).filter(({ event }) => event === 'STOPPED').length;
	const earlierNotifications = await countAllNotifications();
	const engine = openstack.service('masakari-engine');
	const isDisabled = `select 1 from services where host = '${host.name}' and disabled`;
	const untilDisabled = () =>
		eventually(async () => (await openstack.sql('nova', isDisabled))[0], { everyMs: 500 });
	const earlierEvents = controllers.readEvents().length;
	const runAsAdmin = async (...args: string[]) => {
		const env = { OS_CLIENT_CONFIG_FILE: '/etc/hostmonitor/clouds.yaml', OS_CLOUD: 'admin' };
		const result = await controllers.hostmonitor(args, undefined, env);
		t.diagnostic(result.all);
		return result;
	};
	const tryToRestartVms = () => runAsAdmin('restart-vms', host.name, '--yes');
	return {
		cloud,
		runAsAdmin,
		tryToRestartVms,
		host: openHost(cloud, host),
		neighbour: openHost(cloud, neighbour),
		bootGuest: async (one) => openGuest(cloud, await cloud.bootGuest(named(one))),
		bootLinuxGuest: async () => {
			const guest = await cloud.bootLinuxGuest(host);
			return { ...openGuest(cloud, guest), customer: guest.customer };
		},
		now: Date.now,
		until: (what, find, timeoutMs = defaultTimeoutMs) =>
			eventually(find, { what, everyMs: 1000, timeoutMs }),
		setMayBlocklist: async (mayBlocklist) => {
			if (!mayBlocklist) t.after(() => setCaps(currentCaps));
			await setCaps(mayBlocklist ? currentCaps : oldCaps);
		},
		isBlocked: async () => (await ceph.blocked()).length > 0,
		slowDownNova: async (delayMs) => t.after(await slowDownNova(openstack.site, delayMs)),
		untilService: async (status, state) => void (await nova.untilService(host.name, status, state)),
		whileMasakariWaits: async (during) => {
			await untilDisabled();
			await whilePaused(engine, during);
		},
		restartMasakariInItsWait: async () => {
			await untilDisabled();
			await engine.kill();
			await engine.start();
		},
		expireNotifications,
		restartVms: async () => {
			const { exitCode, all } = await tryToRestartVms();
			assert.equal(exitCode, 0, all);
		},
		countNotifications: async () => (await countAllNotifications()) - earlierNotifications,
		untilStored: controllers.until,
		readEvents: () => controllers.readEvents().slice(earlierEvents),
		readStatus: controllers.readStatus,
		runFencingCheck: () => controllers.runCheck('fencing'),
		renewForecast: () => controllers.runCheck('room'),
		// It would wait for minutes by itself.
		tryToReturn: async () =>
			(await controllers.hostmonitor(['return', host.name], 40_000)).exitCode === 0,
		returnToService: async (one) => {
			await cloud.returnToService(named(one));
			isReturned = true;
		},
	};
}

/** Runs the stories of the real guests on the simulator. Its time passes while a story waits. */

import assert from 'node:assert/strict';
import type { TestContext } from 'node:test';
import type { QueuedEvent } from '#checks/model/event.ts';
import { restartVms } from '#cli/operate/restart-vms/command.ts';
import { returnHost } from '#cli/operate/return/command.ts';
import { status } from '#cli/operate/status/command.ts';
import { addressOn } from '#cli/simulator/agent.ts';
import { Cloud } from '#cli/simulator/cloud.ts';
import { Programs } from '#cli/simulator/programs.ts';
import { requestOnVm } from '#cli/simulator/vm-requests.ts';
import { parseStored } from '#core/schema/kv/stored.ts';
import { loadConfigFor } from '#test/simulated/search/world/setup.ts';
import { type DiskRecord, judgeDisk } from '#test/support/guests/disk.ts';
import { isStored, type Write } from '#test/support/guests/guest.ts';
import { restartSettings } from '#test/support/guests/lab.ts';
import { finish, untilOn } from '#test/support/simulator/waiting.ts';
import type { Lab, LabGuest, LabHost, LabSettings } from './lab.ts';

const [name, neighbour, controller] = ['compute-1', 'compute-2', 'c1'];
/** The longest wait of the real lab. */
const timeoutSeconds = 480;

function openHost(cloud: Cloud, name: string, silentBmcs: Set<string>): LabHost {
	const { nova, ceph, networks, time, journal } = cloud;
	const machine = cloud.machine(name);
	let powerOffs = 0;
	// A fence agent sends nothing to a host that is off.
	journal.on(
		'action',
		(action, host) =>
			action === 'power-off' && host === name && machine.state !== 'off' && powerOffs++,
	);
	const reconnect = async (network?: string) => {
		const isCut = (one: string) => networks.on(one).has(name, 'link');
		networks.reconnect(name, (network ? [network] : networks.names).filter(isCut));
	};
	return {
		name,
		boot: async ({ resumesGuests = false } = {}) => {
			nova.resumesVms = resumesGuests;
			machine.enter('hung');
			await reconnect();
			machine.enter('running');
			const isOver = () => machine.state === 'off' || nova.serviceOf(name).isStarted;
			await untilOn(cloud, timeoutSeconds)('the boot', isOver);
			assert.equal(machine.state, 'running');
		},
		hang: async () => machine.enter('hung'),
		losePower: async () => machine.enter('off'),
		isOff: () => machine.state === 'off',
		countPowerOffs: () => powerOffs,
		setBmcSilent: (isSilent) => void silentBmcs[isSilent ? 'add' : 'delete'](name),
		cut: async (network) => networks.cut(name, time.seconds, Infinity, network && [network]),
		reconnect,
		// nova-compute disables its own service. The VMs go on running.
		killLibvirt: async () => {
			const disabledReason = 'AUTO: Connection to libvirt lost: 1';
			nova.editService(name, { isEnabled: false, disabledReason });
		},
		restartNovaCompute: async () => nova.startCompute(name),
		hasDomains: async () => nova.copiesOn(name).length > 0,
		isChosenByNova: async () => nova.isSchedulable(name),
		hasCephSession: async () => ceph.clientsOn().includes(addressOn(ceph.network, name)),
	};
}

const guestVms = new WeakSet<object>();

/** Each copy of the VM writes once a second, as `guest.s` describes. */
async function bootGuest(cloud: Cloud, name: string): Promise<LabGuest> {
	const { nova, ceph, time } = cloud;
	if (nova.vmsOn(name).every((vm) => guestVms.has(vm))) nova.addVm(name);
	const vm = nova.vmsOn(name).find((other) => !guestVms.has(other)) ?? assert.fail();
	guestVms.add(vm);
	const [writes, records]: [Write[], DiskRecord[]] = [[], []];
	const ids = new Map<object, number>();
	const write = () => {
		time.after(1, write);
		for (const [host, state] of vm.copies) {
			if (!ceph.isReachedBy(host)) continue;
			const copy = ids.get(state) ?? ids.size;
			ids.set(state, copy);
			const [at, number, isAcknowledged] = [time.wallTimeMs, writes.length + 1, !state.isBroken];
			const sawOtherWriter = records.at(-1)?.copy !== copy && records.some((r) => r.copy === copy);
			writes.push({ host, copy, number, at, isAcknowledged });
			if (isAcknowledged) records.push({ copy, number, at, sawOtherWriter });
		}
	};
	const untilWrite: LabGuest['untilWrite'] = (what, condition) =>
		untilOn(cloud, timeoutSeconds)(what, () => writes.find(condition));
	write();
	await untilWrite('a first write', isStored);
	return {
		untilWrite,
		readDisk: async () => judgeDisk(records, writes),
		readHost: async () => vm.host,
		readStatus: async () => vm.status,
		hardReboot: async () => nova.startVm(vm),
		stop: async () => nova.stopVm(vm),
		start: async () => assert.ok(requestOnVm(nova, vm, 'start', 'owner')),
		// The simulator's disks have no lock.
		removeExclusiveLock: async () => {},
		delete: async () => nova.deleteVm(vm),
	};
}

/** `GUEST_SEED` decides the delays of gossip, and the phases of the checks. */
export async function openLab(_: TestContext, settings: LabSettings): Promise<Lab> {
	const { monitoring, masakariWaitSeconds = 0 } = settings;
	const hasRacks = monitoring === 'block-after' || monitoring === 'recover-after';
	const config = await loadConfigFor(
		{
			fencing: monitoring === 'no-fencing' ? 'none' : 'power-off',
			features: [
				...(monitoring.includes('block') || hasRacks ? ['block' as const] : []),
				...(hasRacks || monitoring === 'deletes-queues' ? [monitoring] : []),
			],
		},
		monitoring === 'restarts' ? restartSettings : {},
	);
	const seed = Number(process.env['GUEST_SEED'] ?? 1);
	const hosts = Array.from({ length: hasRacks ? 6 : 3 }, (_, i) => `compute-${i + 1}`);
	const cloud = new Cloud(seed, hosts, config.settings);
	const silentBmcs = new Set<string>();
	cloud.power.bmcReading = (host) => (silentBmcs.has(host) ? 'nothing' : 'on');
	const { nova, ceph, engine, masakari, kv, time } = cloud;
	const [programs, until] = [new Programs(cloud, config), untilOn(cloud, timeoutSeconds)];
	const events: QueuedEvent[] = [];
	programs.startChecks((event) => events.push(event));
	engine.waitSeconds = masakariWaitSeconds;
	for (const one of cloud.controllers) one.hasWatches = true;
	await time.runUntil(60);
	const untilService: Lab['untilService'] = async (wanted, state) => {
		const isEnabled = () => nova.serviceOf(name).flags.isEnabled;
		await until(
			`${wanted} and ${state}`,
			() => isEnabled() === (wanted === 'enabled') && nova.isUp(name) === (state === 'up'),
		);
	};
	const tryToReturn = async (host = name) =>
		(await finish(cloud, programs.runCommand(controller, returnHost, [host]))).ok;
	return {
		...{ until, untilService, tryToReturn },
		host: openHost(cloud, name, silentBmcs),
		neighbour: openHost(cloud, neighbour, silentBmcs),
		bootGuest: (host) => bootGuest(cloud, host?.name ?? name),
		renewForecast: async () => {},
		now: () => time.wallTimeMs,
		setMayBlocklist: async (mayBlocklist) => {
			ceph.vmsMayBlocklist = mayBlocklist;
		},
		isBlocked: async () => ceph.isBlocked(name),
		slowDownNova: async (delayMs) => {
			nova.answerSeconds = delayMs / 1000;
		},
		whileMasakariWaits: async (during) => {
			await until('Masakari disables the host', () => !nova.serviceOf(name).flags.isEnabled);
			engine.isAway = true;
			await during();
			engine.isAway = false;
		},
		restartMasakariInItsWait: async () => {
			await until('Masakari disables the host', () => !nova.serviceOf(name).flags.isEnabled);
			engine.restart();
		},
		expireNotifications: async () => {
			for (const row of masakari.rows) if (row.status === 'running') row.status = 'failed';
		},
		restartVms: async () => {
			const { ok, text } = await finish(
				cloud,
				programs.runCommand(controller, restartVms, [name, '--yes']),
			);
			assert.ok(ok, text);
		},
		countNotifications: async () => masakari.stoppedNotifications.length,
		untilStored: (what, find) =>
			until(what, () => find(parseStored(kv.readAll().entries, kv.readAll().index))),
		readEvents: () => events,
		readStatus: async () =>
			JSON.parse((await finish(cloud, programs.runCommand(controller, status, ['--json']))).text),
		runFencingCheck: async () => {
			for (const one of cloud.controllers) await finish(cloud, programs.readFindings(one.name));
		},
		returnToService: async (host) => {
			const returned = host?.name ?? name;
			await until(`${returned} returned`, () => tryToReturn(returned));
			await until(`${returned} up`, () => nova.isSchedulable(returned));
		},
	};
}

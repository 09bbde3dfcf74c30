/** Runs a story about a full host on the simulator. Its time passes while the story waits. */

import assert from 'node:assert/strict';
import type { Call, Command } from '#cli/cli/command.ts';
import { acknowledge } from '#cli/operate/acknowledge.ts';
import { history } from '#cli/operate/history.ts';
import { recover } from '#cli/operate/recover.ts';
import { restartVms } from '#cli/operate/restart-vms/command.ts';
import { returnHost } from '#cli/operate/return/command.ts';
import { status } from '#cli/operate/status/command.ts';
import { vms } from '#cli/operate/vms/list-command.ts';
import { Cloud } from '#cli/simulator/cloud.ts';
import { migrateLive } from '#cli/simulator/live-migration.ts';
import { Programs } from '#cli/simulator/programs.ts';
import { migrateCold, revertResize } from '#cli/simulator/resize.ts';
import { requestOnVm } from '#cli/simulator/vm-requests.ts';
import { DeadlineError } from '#core/base/errors.ts';
import { generatedTimeAt } from '#core/model/openstack.ts';
import { vmListOf } from '#core/model/stored-vm-lists.ts';
import { buildNotification } from '#core/protocol/masakari.ts';
import { parseStored } from '#core/schema/kv/stored.ts';
import { loadConfigFor } from '#test/simulated/search/world/setup.ts';
import { runOpenstack } from '#test/support/simulator/openstack-command.ts';
import { finish, untilOn } from '#test/support/simulator/waiting.ts';
import {
	fortyVms,
	type Lab,
	type LabEvent,
	segmentWith,
	settingsOf,
	timeoutSeconds,
} from './lab.ts';

const commands: Readonly<Record<string, Command>> = {
	vms,
	'restart-vms': restartVms,
	acknowledge,
	history,
	status,
	recover,
	return: returnHost,
};

export interface SimulatedLab extends Lab {
	readonly cloud: Cloud;
}

export async function openLab(host: string, setup = fortyVms): Promise<SimulatedLab> {
	const { spares, masakariWaitSeconds, moveTimeoutSeconds, fencing } = setup;
	const config = await loadConfigFor({ fencing, features: [] }, settingsOf(setup));
	const { recoveryMethod = 'auto', reserved = [] } = segmentWith(host, setup) ?? {};
	// The simulator has one segment, so the reserved hosts of other stories are ordinary ones here.
	const others = spares.filter((spare) => spare !== host);
	const cloud = new Cloud(1, [host, ...others], config.settings);
	const { nova, masakari, engine, networks, kv, time } = cloud;
	const [programs, machine] = [new Programs(cloud, config), cloud.machine(host)];
	const events: (LabEvent & { readonly host: string | null })[] = [];
	programs.startChecks((event) => events.push(event));
	Object.assign(engine, { waitSeconds: masakariWaitSeconds, moveTimeoutSeconds });
	[cloud.skipsIdleCycles, nova.resumesVms, nova.fullHosts] = [true, false, new Set(spares)];
	for (const vm of nova.vms) nova.deleteVm(vm);
	[masakari.recoveryMethod, engine.evacuatesAll] = [recoveryMethod, !setup.evacuatesOnlyMarked];
	for (const name of reserved) engine.reserve(name);
	await time.runUntil(120);
	const find = (name: string) => nova.vms.find((vm) => vm.name === name) ?? assert.fail(name);

	const rowsOfHost = () => masakari.stoppedNotifications.filter((row) => row.host === host);

	const run = async ([name = '', ...argv]: readonly string[], interruptAt?: RegExp) => {
		const aborter = new AbortController();
		let isAnyDown = false;
		const onTerminal = async (call: Call) => {
			const printProgress = (line: string) => {
				call.printProgress?.(line);
				if (interruptAt?.test(line)) aborter.abort(new DeadlineError('interrupted by SIGINT'));
			};
			const result = await (commands[name] ?? assert.fail(name)).run({
				...call,
				signal: aborter.signal,
				printProgress,
			});
			isAnyDown = result.exit === 1;
			return result;
		};
		const { ok, text } = await finish(cloud, programs.runCommand('c1', { run: onTerminal }, argv));
		return { ok: ok && !isAnyDown, text };
	};
	return {
		host,
		cloud,
		segment: 'az1',
		run: (name, options = [], interruptAt) => run([name, host, ...options], interruptAt),
		hostmonitor: (...argv) => run(argv),
		until: untilOn(cloud, timeoutSeconds),
		createVms: async (name, project, count, { bootsFromImage = false } = {}) => {
			for (let i = 1; i <= count; i++)
				Object.assign(nova.addVm(host), {
					name: count > 1 ? `${name}-${i}` : name,
					project,
					hasDiskFile: bootsFromImage,
					isHaEnabled: !!setup.evacuatesOnlyMarked && name !== 'unmarked',
				});
		},
		request: async (name, request) =>
			assert.ok(
				request === 'revertResize'
					? revertResize(nova, find(name))
					: requestOnVm(nova, find(name), request, request === 'resetState' ? 'admin' : 'owner'),
			),
		migrate: async (name, how, to) =>
			assert.ok((how === 'live' ? migrateLive : migrateCold)(nova, find(name), to, 20)),
		holdStep: async (name, step) => {
			const [key, earlier] = [
				`${find(name).id} ${step}`,
				nova.migrations.flatMap(({ steps }) => steps),
			];
			nova.heldSteps.add(key);
			return {
				isReached: () =>
					nova.migrations
						.flatMap(({ steps }) => steps)
						.slice(earlier.length)
						.includes(step),
				release: () => void nova.heldSteps.delete(key),
			};
		},
		hasCompleteDisk: async (name) => !find(name).hasUnfinishedDisk,
		restoreDisk: async (name) => void Object.assign(find(name), { hasUnfinishedDisk: false }),
		openstack: async (line) => ({
			ok: runOpenstack(nova, line.replace('openstack ', '')),
			text: '',
		}),
		readAttachments: async (name) => {
			const { hasDiskFile, host, unusedAttachmentOn } = find(name);
			return hasDiskFile ? [] : [host, unusedAttachmentOn ?? []].flat().sort();
		},
		shutDownFromWithin: async (name) => nova.stopVm(find(name), 'guest'),
		readVms: async () =>
			nova.vms
				.filter(({ state }) => state !== 'deleted')
				.map(({ id, name, project = '', state, task, isLocked, copies }) => {
					const runsOn = state === 'paused' ? [] : [...copies.keys()].sort();
					return { id, name, projectId: project, state, task, isLocked, runsOn };
				}),
		readEvacuations: async () =>
			nova.evacuations.map(({ vm, status, to, createdAt, updatedAt }) => {
				const endedAt = status === 'accepted' || status === 'pre-migrating' ? Infinity : updatedAt;
				return { vm: vm.name, status, to, beganAt: createdAt, endedAt };
			}),
		crash: async (name = host) => cloud.machine(name).enter('off'),
		stopAgents: async () => networks.cut(host, time.seconds, Infinity, undefined, 'hang'),
		start: async () =>
			machine.state === 'off'
				? machine.enter('running')
				: networks.reconnect(host, undefined, 'hang'),
		hang: async (spare) => cloud.machine(spare).enter('hung'),
		setRoom: async (hosts) => {
			nova.fullHosts = new Set(spares.filter((spare) => !hosts.includes(spare)));
		},
		holdRebuilds: async (spare) => {
			for (const { id } of nova.vms) nova.heldRebuilds.add(`${id} ${spare}`);
			return () => nova.heldRebuilds.clear();
		},
		hasHangingRebuild: async (spare) =>
			nova.evacuations.some(({ to, status }) => to === spare && status === 'pre-migrating'),
		destroyGuest: async (name, spare) => void find(name).copies.delete(spare),
		readStatuses: async () => rowsOfHost().map(({ status }) => status),
		expireNotification: async () => engine.expireLost(rowsOfHost()),
		repeatRetry: async () => engine.repeat(rowsOfHost()[0] ?? assert.fail()),
		notifyByHand: async () => {
			await time.runUntil(time.seconds + 180);
			assert.ok(masakari.endMaintenance(host).ok);
			masakari.post(buildNotification(host, 'STOPPED', generatedTimeAt(time.wallTimeMs)), 'ann');
		},
		reserve: async () => engine.reserve(host),
		readFlags: async (name) => {
			const { isEnabled, isForcedDown } = nova.serviceOf(name).flags;
			const [isReserved, isOnMaintenance] = [
				masakari.isReserved(name),
				masakari.isOnMaintenance(name),
			];
			return { isReserved, isOnMaintenance, isEnabled, isForcedDown };
		},
		restartEngine: async () => engine.restart(),
		readList: async () => vmListOf(host, parseStored(kv.readAll().entries, kv.readAll().index)),
		readEvents: () => events.filter((event) => event.host === host),
		readAllEvents: () => events,
	};
}

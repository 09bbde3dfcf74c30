/**
 * Runs a story on the real Nova and Masakari. Its VMs need a trait that only their own host has, so
 * that each story decides where they find room, and all can run at once.
 */

import assert from 'node:assert/strict';
import { existsSync, mkdirSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { execa } from 'execa';
import { fromRoot } from '#cli/repository.ts';
import { generatedTimeAt } from '#core/model/openstack.ts';
import { vmListOf } from '#core/model/stored-vm-lists.ts';
import { buildNotification } from '#core/protocol/masakari.ts';
import { eventually } from '#test/support/eventually.ts';
import type { OpenStack } from '#test/support/openstack/openstack.ts';
import { bootFromVolume } from '#test/support/openstack/real-cinder.ts';
import { listAt, textAt } from '#test/support/openstack/real-keystone.ts';
import {
	fortyVms,
	type HostFlags,
	type Lab,
	type LabEvacuation,
	type LabVm,
	type Request,
	segmentWith,
	timeoutSeconds,
} from './lab.ts';
import { disableInNova, openRealCloud, type RealCloud, running, shutDown } from './real-cloud.ts';
import { migrationStepsOf } from './real-migrations.ts';

async function setTrait(
	{ rest, placementUrl }: OpenStack,
	host: string,
	trait: string,
	isSet: boolean,
) {
	const request = (method: string, path: string, body?: object) =>
		rest(method, `${placementUrl}${path}`, body, { 'openstack-api-version': 'placement 1.29' });
	await request('PUT', `/traits/${trait}`);
	const found = await request('GET', `/resource_providers?name=${host}`);
	const path = `/resource_providers/${textAt(listAt(found, 'resource_providers')[0], 'uuid')}/traits`;
	// Placement refuses the PUT if the provider has changed since the GET.
	await eventually(async () => {
		const before = await request('GET', path);
		const traits = [
			...listAt(before, 'traits').filter((one) => one !== trait),
			...(isSet ? [trait] : []),
		];
		return await request('PUT', path, Object.assign({}, before, { traits }));
	});
}

const hostsRunning = ({ site }: OpenStack, id: string, hosts: readonly string[]): string[] =>
	hosts.filter((host) => {
		const guest = site.path('state', host, 'guests', id);
		return existsSync(guest) && readFileSync(guest, 'utf8') === running;
	});

/** Reads the database, because each request would keep Nova's only worker from Masakari. */
async function readVms(
	openstack: OpenStack,
	source: string,
	spares: readonly string[],
): Promise<LabVm[]> {
	const rows = await openstack.sql(
		'nova',
		`select uuid, task_state, display_name, project_id, vm_state, locked from instances
		where display_description = '${source}' and deleted = 0 order by id`,
	);
	return rows.map(([id = '', task, name = '', projectId = '', state = '', locked]) => {
		const runsOn = hostsRunning(openstack, id, [source, ...spares]);
		return { id, name, projectId, state, task: task || null, isLocked: locked === 't', runsOn };
	});
}

async function readEvacuations({ sql }: OpenStack, source: string): Promise<LabEvacuation[]> {
	const rows = await sql(
		'nova',
		`select display_name, dest_compute, extract(epoch from m.created_at), extract(epoch from m.updated_at), status
		from migrations m join instances i on i.uuid = instance_uuid
		where migration_type = 'evacuation' and source_compute = '${source}' order by m.id`,
	);
	return rows.map(([vm = '', to, began, updated, status = '']) => {
		const endedAt = ['accepted', 'pre-migrating'].includes(status) ? Infinity : Number(updated);
		return { vm, status, to: to || null, beganAt: Number(began), endedAt };
	});
}

async function readFlags({ sql }: OpenStack, host: string): Promise<HostFlags> {
	const rows = await Promise.all([
		sql('masakari', `select reserved, on_maintenance from hosts where name = '${host}'`),
		sql('nova', `select disabled, forced_down from services where host = '${host}'`),
	]);
	const [reserved, onMaintenance, disabled, forcedDown] = rows.flat(2);
	return {
		isReserved: reserved === 't',
		isOnMaintenance: onMaintenance === 't',
		isEnabled: disabled === 'f',
		isForcedDown: forcedDown === 't',
	};
}

async function reserve(openstack: OpenStack, segment: string, host: string): Promise<void> {
	const { rest, masakariUrl } = openstack;
	const find = async (parent: string, key: string, name: string) => {
		const all = listAt(await rest('GET', `${parent}/${key}`), key);
		const found = all.find((one) => textAt(one, 'name') === name);
		return `${parent}/${key}/${textAt(found, 'uuid')}`;
	};
	const url = await find(await find(masakariUrl, 'segments', segment), 'hosts', host);
	await disableInNova(openstack, host);
	// Masakari refuses that while a notification of the segment is unfinished.
	await eventually(() => rest('PUT', url, { host: { reserved: true } }), {
		what: 'a quiet segment',
		timeoutMs: timeoutSeconds * 1000,
	});
}

const envOf = ({ openstack, controller }: RealCloud) => ({
	HOSTMONITOR_CONFIG: join(controller.dir, 'hostmonitor.yaml'),
	OS_CLIENT_CONFIG_FILE: openstack.cloudsFile,
});

async function runCheck(real: RealCloud, name: string): Promise<void> {
	const options = { env: envOf(real), stdin: 'ignore', all: true, reject: false } as const;
	const { exitCode, all } = await execa(
		process.execPath,
		[fromRoot(`dist/checks/${name}.js`)],
		options,
	);
	// The exit code is the level of its findings.
	assert.ok(exitCode === 0 || exitCode === 1, all);
}

async function runCommand(real: RealCloud, argv: readonly string[], interruptAt?: RegExp) {
	const env = { ...envOf(real), OS_CLOUD: 'admin' };
	const child = execa(process.execPath, [fromRoot('dist/scripts/hostmonitor.js'), ...argv], {
		...({ env, stdin: 'ignore', all: true, reject: false } as const),
		timeout: timeoutSeconds * 1000,
	});
	child.stdout.on('data', (lines) => {
		if (interruptAt?.test(String(lines)) && !child.nodeChildProcess.killed) child.kill('SIGINT');
	});
	const { exitCode, all } = await child;
	return { ok: exitCode === 0, text: all };
}

/** What the simulator does not offer. */
export interface RealLab extends Lab {
	readonly real: RealCloud;
	/** Boots this host, or a spare. */
	start(spare?: string): Promise<void>;
	/** Stops this host's nova-compute until the next boot. RabbitMQ goes on delivering to its connection. */
	freezeCompute(): void;
	/** Runs a check now, beside those that Consul runs. */
	runCheck(name: string): Promise<void>;
	/** The hosts on which a guest of this VM runs, also if Nova has deleted the VM. */
	hostsRunning(id: string): readonly string[];
}

export async function openLab(host: string, setup = fortyVms): Promise<RealLab> {
	const [real, { spares }] = [await openRealCloud(setup), setup];
	const { openstack, cloud, observer, imageId, tokens, eventsFile } = real;
	const { rest, novaUrl, site, service } = openstack;
	const trait = `CUSTOM_${host.toUpperCase()}`;
	await setTrait(openstack, host, trait, true);
	for (const [id, ram] of [
		[host, 64],
		[`${host}-large`, 128],
	]) {
		await rest('POST', `${novaUrl}/flavors`, { flavor: { id, name: id, ram, vcpus: 1, disk: 1 } });
		const extra_specs = { [`trait:${trait}`]: 'required' };
		await rest('POST', `${novaUrl}/flavors/${id}/os-extra_specs`, { extra_specs });
	}
	const asOwnerOf = (project: string) => ({
		'x-auth-token': tokens.get(project) ?? assert.fail(project),
		'openstack-api-version': 'compute 2.53',
	});
	const find = async (name: string) =>
		(await readVms(openstack, host, spares)).find((vm) => vm.name === name) ?? assert.fail(name);
	const ofHost = `source_host_uuid in (select uuid from hosts where name = '${host}')`;
	const setStatus = async (status: string) =>
		void (await openstack.sql(
			'masakari',
			`update notifications set status = '${status}' where ${ofHost}`,
		));
	const bodies: Partial<Record<Request, object>> = {
		start: { 'os-start': null },
		stop: { 'os-stop': null },
		reboot: { reboot: { type: 'HARD' } },
		resize: { resize: { flavorRef: `${host}-large` } },
		resetState: { 'os-resetState': { state: 'error' } },
	};
	const segment = segmentWith(host, setup)?.name ?? 'compute';
	const readAllEvents = () =>
		readFileSync(eventsFile, 'utf8')
			.split('\n')
			.flatMap((line) => (line === '' ? [] : JSON.parse(line)));
	return {
		host,
		segment,
		real,
		hostmonitor: (...argv) => runCommand(real, argv),
		until: (what, look) =>
			eventually(async () => (await look()) || null, {
				what,
				timeoutMs: timeoutSeconds * 1000,
				everyMs: 3000,
			}),
		createVms: async (name, project, min_count, { bootsFromImage, serverGroup: group } = {}) => {
			const server = {
				name,
				min_count,
				description: host,
				...(bootsFromImage ? { imageRef: imageId } : bootFromVolume(imageId)),
				flavorRef: host,
				networks: 'none',
				...(setup.evacuatesOnlyMarked &&
					name !== 'unmarked' && { metadata: { HA_Enabled: 'True' } }),
			};
			const hints = group && { 'os:scheduler_hints': { group } };
			await rest('POST', `${novaUrl}/servers`, { server, ...hints }, asOwnerOf(project));
		},
		request: async (name, request) => {
			const { id, projectId } = await find(name);
			const [url, headers] = [
				`${novaUrl}/servers/${id}`,
				request === 'resetState' ? {} : asOwnerOf(projectId),
			];
			if (request === 'delete') await rest('DELETE', url, undefined, headers);
			else await rest('POST', `${url}/action`, bodies[request] ?? { [request]: null }, headers);
		},
		...migrationStepsOf(real, async (name) => (await find(name)).id),
		shutDownFromWithin: async (name) =>
			void site.write(`state/${host}/power-off/${(await find(name)).id}`, ''),
		readVms: () => readVms(openstack, host, spares),
		readEvacuations: () => readEvacuations(openstack, host),
		crash: (name = host) => real.cutPower(name),
		stopAgents: () => cloud.host(host).kill(),
		start: async (name = host) => {
			const compute = service(`nova-compute-${name}`);
			if (real.frozen.delete(name)) await compute.kill();
			real.bmcs.set(name, 'on');
			await cloud.host(name).start();
			if (compute.pid === undefined) await compute.start();
		},
		freezeCompute: () => {
			real.frozen.add(host);
			process.kill(-(service(`nova-compute-${host}`).pid ?? assert.fail(host)), 'SIGSTOP');
		},
		runCheck: (name) => runCheck(real, name),
		hostsRunning: (id) => hostsRunning(openstack, id, [host, ...spares]),
		hang: async (spare) => {
			await Promise.all([cloud.host(spare).kill(), service(`nova-compute-${spare}`).kill()]);
		},
		setRoom: async (hosts) => {
			for (const spare of spares) await setTrait(openstack, spare, trait, hosts.includes(spare));
		},
		holdRebuilds: async (spare) => {
			mkdirSync(site.path('state', spare, 'held'), { recursive: true });
			const files = (await readVms(openstack, host, spares)).map(({ id }) =>
				site.write(`state/${spare}/held/${id}`, ''),
			);
			return () => {
				for (const file of files) rmSync(file);
			};
		},
		hasHangingRebuild: async (spare) =>
			(await readVms(openstack, host, spares)).some(({ id }) =>
				existsSync(site.path('state', spare, 'hanging', id)),
			),
		destroyGuest: async (name, spare) =>
			void site.write(`state/${spare}/guests/${(await find(name)).id}`, shutDown),
		readStatuses: async () =>
			(
				await openstack.sql(
					'masakari',
					`select status from notifications where ${ofHost} order by id`,
				)
			).map(([status = '']) => status),
		expireNotification: () => setStatus('failed'),
		repeatRetry: () => setStatus('error'),
		notifyByHand: async () => {
			// Masakari allows that only once the other stories' notifications have ended.
			await eventually(() => openstack.clearMaintenance(host).then(() => 'cleared'), {
				what: 'a quiet segment',
				timeoutMs: timeoutSeconds * 1000,
			});
			// Masakari refuses a notification that is dated within three minutes of the last.
			const body = () => buildNotification(host, 'STOPPED', generatedTimeAt(Date.now()));
			await eventually(() => rest('POST', `${openstack.masakariUrl}/notifications`, body()), {
				what: 'a second notification',
				timeoutMs: timeoutSeconds * 1000,
				everyMs: 10_000,
			});
		},
		reserve: () => reserve(openstack, segment, host),
		readFlags: (name) => readFlags(openstack, name),
		restartEngine: () => service('masakari-engine').restart(),
		readList: async () => vmListOf(host, await observer.until('KV', (stored) => stored)),
		readAllEvents,
		readEvents: () =>
			readAllEvents().filter((event) => (event.hosts ?? [event.host]).includes(host)),
		run: (command, options = [], interruptAt) =>
			runCommand(real, [command, host, ...options], interruptAt),
	};
}

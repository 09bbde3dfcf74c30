/**
 * A real OpenStack together with the Consul clusters of its hosts, for tests and demos of a
 * complete recovery. Also has helpers for Nova's VMs and Masakari's database.
 */

import { randomUUID } from 'node:crypto';
import { type Cloud, type CloudOptions, startCloud } from '../consul/cloud.ts';
import { eventually } from '../eventually.ts';
import type { SegmentSpec } from '../stand-in/masakari/state.ts';
import { type OpenStack, startOpenStack } from './openstack.ts';
import { bootFromVolume } from './real-cinder.ts';
import { listAt, textAt } from './real-keystone.ts';

/** OpenStack and Consul. A host is killed and started in both at once. */
export interface OpenStackCloud {
	readonly openstack: OpenStack;
	readonly nova: Nova;
	readonly cloud: Cloud;
	/** Installs hostmonitor on every controller, or replaces its settings, and reloads the agents. */
	installHostmonitor(settings?: Readonly<Record<string, unknown>>): Promise<void>;
	/** Kills the host's three agents and its nova-compute, to simulate a power cut. */
	kill(host: string): Promise<void>;
	/** Starts those of the host's processes that do not run. */
	start(host: string): Promise<void>;
	/** Returns the pids of the host's running processes. */
	pids(host: string): readonly number[];
	close(): Promise<void>;
}

/** The names of the compute hosts, which are the same in Consul, Nova and Masakari. */
export const computeHosts = ['n1', 'n2', 'n3'] as const;

/** Further hosts and segments, and changes to the default settings. */
interface OpenStackCloudOptions {
	readonly gossip?: CloudOptions['gossip'];
	/** The hosts with a nova-compute. Default: `computeHosts`. */
	readonly computes?: readonly string[];
	/** Hosts that never had a VM. They have agents, and are in a segment of Masakari. */
	readonly hostsWithoutVms?: readonly string[];
	/** Further segments of Masakari. Their hosts have no agents. */
	readonly segments?: readonly SegmentSpec[];
	/** Masakari's `wait_period_after_service_update`. */
	readonly masakariWaitSeconds?: number;
	/**
	 * Keeps Nova's default timeouts, so that it detects a dead host after a minute instead of 9 s.
	 */
	readonly hasDefaultNovaTimeouts?: boolean;
}

/** Starts OpenStack and Consul, without hostmonitor. */
export async function startOpenStackCloud({
	gossip = 'default',
	computes = computeHosts,
	hostsWithoutVms = [],
	segments = [],
	masakariWaitSeconds = 10,
	hasDefaultNovaTimeouts = false,
}: OpenStackCloudOptions): Promise<OpenStackCloud> {
	const allSegments = [
		...(hostsWithoutVms.length > 0 ? [{ name: 'idle', hosts: hostsWithoutVms }] : []),
		...segments,
	];
	const openstack = await startOpenStack({
		computes,
		segments: allSegments,
		masakariWaitSeconds,
		hasDefaultNovaTimeouts,
	});
	const closers: (() => Promise<void>)[] = [openstack.close];
	const close = async () => {
		for (const closer of closers.reverse()) await closer();
	};
	try {
		const nova = await openNova(openstack);
		// Consul starts after OpenStack, whose start uses all of the CPU. A starved agent would look
		// dead.
		const env = { OS_CLIENT_CONFIG_FILE: openstack.cloudsFile };
		const cloud = await startCloud({
			computes: [...computes, ...hostsWithoutVms],
			gossip,
			env,
			args: ['-ui'],
		});
		closers.push(cloud.close);
		return { openstack, nova, cloud, ...hostOperations(openstack, cloud), close };
	} catch (error) {
		await close();
		throw error;
	}
}

function hostOperations(
	{ service }: OpenStack,
	cloud: Cloud,
): Omit<OpenStackCloud, 'openstack' | 'nova' | 'cloud' | 'close'> {
	const computeOf = (host: string) => service(`nova-compute-${host}`);
	return {
		installHostmonitor: async (settings: Readonly<Record<string, unknown>> = {}) => {
			// `cache_dir` is relative to each controller's configuration, so each has its own token.
			const baseSettings = {
				masakari: { cloud: 'monitor', retrying_engines: 1 },
				cache_dir: 'cache',
			};
			const plugins = { settings: { ...baseSettings, ...settings } };
			await Promise.all(cloud.controllers.map((controller) => cloud.install(controller, plugins)));
		},
		kill: async (host: string) => {
			await Promise.all([cloud.host(host).kill(), computeOf(host).kill()]);
		},
		start: async (host: string) => {
			const stopped = [...cloud.host(host).agents, computeOf(host)].filter(
				({ pid }) => pid === undefined,
			);
			await Promise.all(stopped.map((program) => program.start()));
		},
		pids: (host: string) =>
			[...cloud.host(host).agents, computeOf(host)].flatMap(({ pid }) => pid ?? []),
	};
}

// VMs and compute services in Nova

/** A VM as Nova shows it. */
export interface Vm {
	readonly id: string;
	/** `ACTIVE`, `REBUILD`, `ERROR` and more. */
	readonly status: string;
	readonly host: string;
}

/** The Nova operations that tests and demos need. */
export interface Nova {
	/** The id of the only image. */
	readonly imageId: string;
	/** The fields of a request for a VM that boots from that image, and so has a local disk. */
	readonly localDisk: object;
	/**
	 * Boots a VM on a host, and returns its id once it is ACTIVE. `fields` go into Nova's request, and must
	 * say what it boots from. By default that is a new volume.
	 */
	bootVm(name: string, host: string, fields?: object): Promise<string>;
	readVm(id: string): Promise<Vm>;
	/** Waits until the VM meets the condition, and returns it. */
	untilVm(id: string, what: string, condition: (vm: Vm) => boolean): Promise<Vm>;
	/**
	 * Waits until Nova has recorded the VM's evacuation as done. Returns the new host, and wall times
	 * in ms.
	 */
	untilEvacuated(id: string): Promise<{ to: string; beganAt: number; endedAt: number }>;
	/** Deletes all VMs, and resolves when they are gone. */
	deleteAllVms(): Promise<void>;
	/** Resolves when the host's nova-compute has this status and state. */
	untilService(host: string, status: 'enabled' | 'disabled', state: 'up' | 'down'): Promise<void>;
	/**
	 * Enables a host's nova-compute, as an operator does after Masakari's recovery has disabled it.
	 */
	enableService(host: string): Promise<void>;
}

const waitOptions = { timeoutMs: 180_000, everyMs: 300 };

/** Stores a raw image in Glance, and returns its id. */
export async function uploadImage(
	{ rest, glanceUrl }: OpenStack,
	name: string,
	image: Uint8Array,
): Promise<string> {
	const images = `${glanceUrl}/v2/images`;
	const format = { disk_format: 'raw', container_format: 'bare', visibility: 'public' };
	const imageId = textAt(await rest('POST', images, { name, ...format }), 'id');
	const binaryHeaders = { 'content-type': 'application/octet-stream' };
	await rest('PUT', `${images}/${imageId}/file`, image, binaryHeaders);
	return imageId;
}

/** Creates a minimal flavor and a raw image, and returns the helpers that use them. */
export async function openNova(
	openstack: OpenStack,
	image: Uint8Array = new Uint8Array(65_536),
): Promise<Nova> {
	const { rest, sql, novaUrl: url } = openstack;
	const imageId = await uploadImage(openstack, 'tiny', image);
	const flavor = { id: randomUUID(), name: 'tiny', ram: 64, vcpus: 1, disk: 1 };
	await rest('POST', `${url}/flavors`, { flavor });

	const readVm = async (id: string): Promise<Vm> => {
		const answer = await rest('GET', `${url}/servers/${id}`);
		const status = textAt(answer, 'server', 'status');
		return { id, status, host: textAt(answer, 'server', 'OS-EXT-SRV-ATTR:host') };
	};
	const readServices = async (host: string) =>
		listAt(await rest('GET', `${url}/os-services?binary=nova-compute&host=${host}`), 'services');
	const nova: Nova = {
		imageId,
		localDisk: { imageRef: imageId },
		readVm,
		bootVm: async (name, host, fields = bootFromVolume(imageId)) => {
			const server = {
				name,
				host,
				flavorRef: flavor.id,
				networks: 'none',
				...fields,
			};
			// The first microversion that can request a host without bypassing the scheduler.
			const version = { 'openstack-api-version': 'compute 2.74' };
			const created = await rest('POST', `${url}/servers`, { server }, version);
			const id = textAt(created, 'server', 'id');
			await nova.untilVm(id, `${name} ACTIVE`, ({ status }) => status === 'ACTIVE');
			return id;
		},
		untilVm: (id, what, condition) =>
			eventually(
				async () => {
					const found = await readVm(id);
					if (condition(found)) return found;
					throw new Error(`${found.status} on ${found.host}`);
				},
				{ ...waitOptions, what },
			),
		untilEvacuated: async (id) => {
			const times = ['created_at', 'updated_at'].map((at) => `extract(epoch from ${at}) * 1000`);
			const found = `select dest_compute, ${times.join(', ')} from migrations
				where migration_type = 'evacuation' and status = 'done' and instance_uuid = '${id}'`;
			// Polls the database. Each API request would occupy Nova's only worker for 0.2 s, and delay
			// Masakari.
			const [to = '', began, ended] = await eventually(async () => (await sql('nova', found))[0], {
				...waitOptions,
				everyMs: 1000,
				what: `an evacuation of ${id}`,
			});
			return { to, beganAt: Number(began), endedAt: Number(ended) };
		},
		deleteAllVms: async () => {
			const listServers = async () => listAt(await rest('GET', `${url}/servers`), 'servers');
			for (const server of await listServers())
				await rest('DELETE', `${url}/servers/${textAt(server, 'id')}`);
			await eventually(async () => (await listServers()).length === 0, {
				...waitOptions,
				what: 'no VM',
			});
		},
		untilService: async (host, status, state) => {
			const hasState = async () => {
				const [service] = await readServices(host);
				return textAt(service, 'status') === status && textAt(service, 'state') === state;
			};
			await eventually(hasState, {
				...waitOptions,
				what: `nova-compute of ${host} ${status}, ${state}`,
			});
		},
		enableService: async (host) => {
			await rest('PUT', `${url}/os-services/enable`, { host, binary: 'nova-compute' });
		},
	};
	return nova;
}

// Masakari's database, as a source that is independent of its API and of hostmonitor

/** An accepted notification, with its current status. */
export interface StoredNotification {
	readonly uuid: string;
	readonly host: string;
	readonly event: string;
	readonly status: string;
}

const notificationsQuery = `select n.notification_uuid, h.name, n.payload::json ->> 'event', n.status
	from notifications n join hosts h on h.uuid = n.source_host_uuid order by n.id`;

/** Reads all notifications that were ever accepted, oldest first. */
export async function readStoredNotifications({
	sql,
}: OpenStack): Promise<readonly StoredNotification[]> {
	const rows = await sql('masakari', notificationsQuery);
	return rows.map(([uuid = '', host = '', event = '', status = '']) => ({
		uuid,
		host,
		event,
		status,
	}));
}

/** Returns a text such as `STOPPED n1: finished`. */
export function storedNotificationText({ host, event, status }: StoredNotification): string {
	return `${event} ${host}: ${status}`;
}

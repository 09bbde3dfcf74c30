/** An OpenStack and the Consul clusters of its hosts: all that stands between a dead host and its VMs. */

import { randomUUID } from 'node:crypto';
import { type Cloud, type CloudOptions, startCloud } from '../consul/cloud.ts';
import { eventually } from '../eventually.ts';
import type { SegmentSpec } from '../masakari/state.ts';
import { type OpenStack, startOpenStack } from './openstack.ts';
import { listAt, textAt } from './real-keystone.ts';

/** Both, and hosts that die and return in both at once. */
export interface OpenStackCloud {
	readonly openstack: OpenStack;
	readonly nova: Nova;
	readonly cloud: Cloud;
	/** Writes every controller's configuration anew and reloads its agents. */
	configure(settings?: Readonly<Record<string, unknown>>): Promise<void>;
	/** Its three agents and its nova-compute are killed: all that a power cut takes of a host here. */
	kill(host: string): Promise<void>;
	/** All of it that does not run is started. */
	start(host: string): Promise<void>;
	/** Processes of a host that runs. */
	pids(host: string): readonly number[];
	close(): Promise<void>;
}

/** Names of the compute hosts, also in Nova and in Masakari. */
export const computes = ['n1', 'n2', 'n3'] as const;

/** Besides `computes`, and besides the defaults of both. */
interface OpenStackCloudOptions {
	readonly gossip?: CloudOptions['gossip'];
	/** Hosts that never had a VM: they have agents, and Masakari knows them. */
	readonly idle?: readonly string[];
	/** More of Masakari's segments; their hosts have no agents. */
	readonly segments?: readonly SegmentSpec[];
	/** Masakari's `wait_period_after_service_update`, s. */
	readonly waitSeconds?: number;
	/** Nova keeps its own times: it notices a death after a minute, instead of after 9 s. */
	readonly novaDefaults?: boolean;
}

/** The plugin set is not installed yet: `configure` does that. */
export async function startOpenStackCloud({
	gossip = 'default',
	idle = [],
	segments = [],
	waitSeconds = 10,
	novaDefaults = false,
}: OpenStackCloudOptions): Promise<OpenStackCloud> {
	const all = [...(idle.length > 0 ? [{ name: 'idle', hosts: idle }] : []), ...segments];
	const openstack = await startOpenStack({
		computes,
		segments: all,
		waitSeconds,
		novaDefaults,
	});
	const closing: (() => Promise<void>)[] = [openstack.close];
	const close = async () => {
		for (const one of closing.reverse()) await one();
	};
	try {
		const nova = await openNova(openstack);
		// After OpenStack, which takes all there is of the machine: a starved agent looks like a dead one.
		const env = { OS_CLIENT_CONFIG_FILE: openstack.cloudsFile };
		const cloud = await startCloud({
			computes: [...computes, ...idle],
			gossip,
			env,
			args: ['-ui'],
		});
		closing.push(cloud.close);
		return { openstack, nova, cloud, ...actsOn(openstack, cloud), close };
	} catch (error) {
		await close();
		throw error;
	}
}

function actsOn({ service }: OpenStack, cloud: Cloud) {
	const computeOf = (host: string) => service(`nova-compute-${host}`);
	return {
		configure: async (settings: Readonly<Record<string, unknown>> = {}) => {
			// The token's directory is beside each controller's configuration: a token for each.
			const own = { masakari: { cloud: 'monitor' }, cache_dir: 'cache' };
			const all = { settings: { ...own, ...settings } };
			await Promise.all(cloud.controllers.map((one) => cloud.install(one, all)));
		},
		kill: async (host: string) => {
			await Promise.all([cloud.host(host).kill(), computeOf(host).kill()]);
		},
		start: async (host: string) => {
			const dead = [...cloud.host(host).agents, computeOf(host)].filter(
				({ pid }) => pid === undefined,
			);
			await Promise.all(dead.map((one) => one.start()));
		},
		pids: (host: string) =>
			[...cloud.host(host).agents, computeOf(host)].flatMap(({ pid }) => pid ?? []),
	};
}

// VMs of an OpenStack, and the services of the hosts that they run on, as Nova has them.

/** A VM as Nova shows it. */
export interface Vm {
	readonly id: string;
	/** `ACTIVE`, `REBUILD`, `ERROR` and more. */
	readonly status: string;
	readonly host: string;
}

/** What the story of a VM needs of Nova. */
interface Nova {
	/** The id of the only image. */
	readonly image: string;
	/** Boots a VM on a host; gives its id once it is ACTIVE. */
	boot(name: string, host: string): Promise<string>;
	vm(id: string): Promise<Vm>;
	/** The VM, as soon as this is true of it. */
	until(id: string, what: string, probe: (vm: Vm) => boolean): Promise<Vm>;
	/** Its evacuation by Nova's own record, once that is done: the VM runs at its new host. Times are wall ms. */
	untilEvacuated(id: string): Promise<{ to: string; beganAt: number; endedAt: number }>;
	/** Resolves when all VMs are gone. */
	deleteAll(): Promise<void>;
	/** Resolves when Nova has a host's nova-compute so: may it have VMs, and is it there. */
	untilService(host: string, status: 'enabled' | 'disabled', state: 'up' | 'down'): Promise<void>;
	/** Lets a host have VMs again, as an operator does: Masakari's recovery has disabled it. */
	enable(host: string): Promise<void>;
}

const patience = { timeoutMs: 180_000, everyMs: 300 };

/** Makes a flavor and an image, as small as they can be. */
async function openNova({ rest, sql, novaUrl: url, glanceUrl }: OpenStack): Promise<Nova> {
	const images = `${glanceUrl}/v2/images`;
	const format = { disk_format: 'raw', container_format: 'bare', visibility: 'public' };
	const image = textAt(await rest('POST', images, { name: 'tiny', ...format }), 'id');
	const data = { 'content-type': 'application/octet-stream' };
	await rest('PUT', `${images}/${image}/file`, new Uint8Array(65_536), data);
	const flavor = { id: randomUUID(), name: 'tiny', ram: 64, vcpus: 1, disk: 1 };
	await rest('POST', `${url}/flavors`, { flavor });

	const vm = async (id: string): Promise<Vm> => {
		const answer = await rest('GET', `${url}/servers/${id}`);
		const status = textAt(answer, 'server', 'status');
		return { id, status, host: textAt(answer, 'server', 'OS-EXT-SRV-ATTR:host') };
	};
	const servicesOf = async (host: string) =>
		listAt(await rest('GET', `${url}/os-services?binary=nova-compute&host=${host}`), 'services');
	const nova: Nova = {
		image,
		vm,
		boot: async (name, host) => {
			const what = { name, host, imageRef: image, flavorRef: flavor.id, networks: 'none' };
			// The first version that can say which host without having the scheduler passed by.
			const version = { 'openstack-api-version': 'compute 2.74' };
			const made = await rest('POST', `${url}/servers`, { server: what }, version);
			const id = textAt(made, 'server', 'id');
			await nova.until(id, `${name} ACTIVE`, ({ status }) => status === 'ACTIVE');
			return id;
		},
		until: (id, what, probe) =>
			eventually(
				async () => {
					const found = await vm(id);
					if (probe(found)) return found;
					throw new Error(`${found.status} on ${found.host}`);
				},
				{ ...patience, what },
			),
		untilEvacuated: async (id) => {
			const times = ['created_at', 'updated_at'].map((at) => `extract(epoch from ${at}) * 1000`);
			const found = `select dest_compute, ${times.join(', ')} from migrations
				where migration_type = 'evacuation' and status = 'done' and instance_uuid = '${id}'`;
			// Each question to the API would keep its one worker for 0.2 s, and Masakari would wait for that.
			const [to = '', began, ended] = await eventually(async () => (await sql('nova', found))[0], {
				...patience,
				everyMs: 1000,
				what: `an evacuation of ${id}`,
			});
			return { to, beganAt: Number(began), endedAt: Number(ended) };
		},
		deleteAll: async () => {
			const listed = async () => listAt(await rest('GET', `${url}/servers`), 'servers');
			for (const one of await listed()) await rest('DELETE', `${url}/servers/${textAt(one, 'id')}`);
			await eventually(async () => (await listed()).length === 0, { ...patience, what: 'no VM' });
		},
		untilService: async (host, status, state) => {
			const isSo = async () => {
				const [service] = await servicesOf(host);
				return textAt(service, 'status') === status && textAt(service, 'state') === state;
			};
			await eventually(isSo, { ...patience, what: `nova-compute of ${host} ${status}, ${state}` });
		},
		enable: async (host) => {
			await rest('PUT', `${url}/os-services/enable`, { host, binary: 'nova-compute' });
		},
	};
	return nova;
}

// What Masakari's own database has: an eye that asks neither its API nor hostmonitor.

/** A notification as it was accepted, and what became of it. */
export interface StoredNotification {
	readonly uuid: string;
	readonly host: string;
	readonly event: string;
	readonly status: string;
}

const query = `select n.notification_uuid, h.name, n.payload::json ->> 'event', n.status
	from notifications n join hosts h on h.uuid = n.source_host_uuid order by n.id`;

/** All that were ever accepted, the oldest first. */
export async function notificationsOf({ sql }: OpenStack): Promise<readonly StoredNotification[]> {
	const rows = await sql('masakari', query);
	return rows.map(([uuid = '', host = '', event = '', status = '']) => ({
		uuid,
		host,
		event,
		status,
	}));
}

/** `STOPPED n1: finished` */
export function textOfStored({ host, event, status }: StoredNotification): string {
	return `${event} ${host}: ${status}`;
}

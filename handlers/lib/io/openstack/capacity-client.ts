/**
 * Reads the input of the capacity forecast from Nova, Placement and Masakari. It sends only GET
 * requests, and reads one list at a time.
 */

import type {
	CapacitySettings,
	Cloud,
	Host,
	PlacedVm,
	Segment,
	ServerGroup,
} from '../../capacity/cloud.ts';
import type { UnknownReason } from '../../capacity/report.ts';
import {
	hostsOmittedByPlacement,
	needsOf,
	unlistedMemoryByHost,
} from '../../capacity/resources.ts';
import { messageOf } from '../../errors.ts';
import {
	type Inventory,
	isHypervisor,
	isProvider,
	isServiceState,
	parseAggregates,
	parseGroupPage,
	parseHypervisorPage,
	parseProviders,
	parseServerPage,
	parseServiceStates,
	placedVmOf,
} from '../../schema/answers/capacity-answers.ts';
import { parseHosts, parseSegments } from '../../schema/answers/masakari-answers.ts';
import type { Parse } from '../../schema/parse.ts';
import { requestWithRetries } from '../http/retry.ts';
import { describeResponse, type RequestOptions } from './api-request.ts';
import type { KeystoneSession } from './keystone-client.ts';
import { readAllPages } from './masakari-lists.ts';

/**
 * All VMs are listed again after this time, because Nova's `changes-since` misses changes of
 * metadata.
 */
const relistIntervalMs = 6 * 3_600_000;
/**
 * `changes-since` starts this long before the last read, because clocks differ and a cell may have
 * missed one request.
 */
const overlapMs = 15 * 60_000;
/**
 * Roles that may list all projects. The manual has operators add the second one to Nova's
 * `context_is_admin`.
 */
const adminRoles = ['admin', 'hostmonitor'];
const [pageSize, maxPages] = [1000, 500];

/** Aborts a read, because a forecast from incomplete data would be wrong. */
class CapacityUnknownError extends Error {
	readonly reason: UnknownReason;
	constructor(kind: UnknownReason['kind'], about: readonly string[] = []) {
		super(kind);
		this.reason = { kind, about };
	}
}

/** Converts an error of `readCloud` to the reason why the capacity is unknown. */
export const unknownReasonOf = (error: unknown): UnknownReason =>
	error instanceof CapacityUnknownError
		? error.reason
		: { kind: 'unreadable', about: [messageOf(error)] };

type Client = KeystoneSession & { readonly requestOptions: RequestOptions };
type Query = Readonly<Record<string, string>>;
const serviceNames = { compute: 'Nova', placement: 'Placement', 'instance-ha': 'Masakari' };

/** One kind of request. The first of its microversions that the service supports is used. */
type Call = readonly [service: keyof typeof serviceNames, path: string, ...versions: string[]];

const calls = {
	services: ['compute', '/os-services', '2.69'],
	servers: ['compute', '/servers/detail', '2.96', '2.47'],
	hypervisors: ['compute', '/os-hypervisors/detail', '2.53'],
	aggregates: ['compute', '/os-aggregates', '2.1'],
	groups: ['compute', '/os-server-groups', '2.64'],
	providers: ['placement', '/allocation_candidates', '1.29'],
} as const satisfies Record<string, Call>;

/**
 * Returns a 200 response, or a 406 if the service does not support the microversion. Throws on
 * anything else.
 */
async function send({ urls, token, tls, requestOptions }: Client, [service, path, version]: Call) {
	if (urls[service] === null) throw new CapacityUnknownError('unlisted', [serviceNames[service]]);
	const headers = {
		Accept: 'application/json',
		'OpenStack-API-Version': `${service} ${version}`,
		'X-Auth-Token': token,
	};
	// A page contains the user data of a thousand VMs, up to 64 KB each.
	const maxBytes = 128 * 1024 * 1024;
	const pendingResponse = requestWithRetries({
		url: `${urls[service]}${path}`,
		method: 'GET',
		headers,
		tls,
		maxBytes,
		...requestOptions,
	});
	const response = await pendingResponse.catch((error: unknown) => {
		throw new CapacityUnknownError('unreadable', [serviceNames[service], messageOf(error)]);
	});
	const { status } = response;
	if (status === 200 || status === 406) return response;
	const kind = status === 401 || status === 403 ? 'refused' : 'unreadable';
	throw new CapacityUnknownError(kind, [
		serviceNames[service],
		`GET ${path.split('?')[0]}`,
		describeResponse(response),
	]);
}

async function get<T>(client: Client, call: Call, query: Query, parse: Parse<T>): Promise<T> {
	const [service, path, version = '', ...olderVersions] = call;
	const response = await send(client, [service, `${path}?${new URLSearchParams(query)}`, version]);
	if (response.status === 200) return parse(response.json(), `GET ${path}`);
	if (olderVersions.length > 0) return get(client, [service, path, ...olderVersions], query, parse);
	throw new CapacityUnknownError('unreadable', [serviceNames[service], describeResponse(response)]);
}

/**
 * Reads all pages of a list. `readPage` gets the rows so far, and returns its rows and whether more
 * may follow.
 */
async function readPages<T>(
	readPage: (previousRows: readonly T[]) => Promise<[rows: readonly T[], hasMore: boolean]>,
): Promise<T[]> {
	const all: T[] = [];
	for (let page = 0; page < maxPages; page++) {
		const [rows, hasMore] = await readPage(all);
		all.push(...rows);
		if (!hasMore || rows.length === 0) return all;
	}
	throw new CapacityUnknownError('unreadable', ['Nova', `a list has more than ${maxPages} pages`]);
}

function nextPageQuery(rows: readonly { readonly id: string }[]): Query {
	const marker = rows.at(-1)?.id;
	return { limit: String(pageSize), ...(marker && { marker }) };
}

const hasNext = (links: readonly { readonly rel: string }[] = []) =>
	links.some(({ rel }) => rel === 'next');

/** Returns the `known` VMs, updated with those that Nova lists for this query. */
async function readUpdatedVms(
	client: Client,
	known: readonly PlacedVm[],
	query: Query,
	haMetadataKey: string,
) {
	const rows = await readPages<{ id: string; vm: PlacedVm | null }>(async (previousRows) => {
		const pageQuery = { all_tenants: '1', ...query, ...nextPageQuery(previousRows) };
		const { servers, servers_links } = await get(client, calls.servers, pageQuery, parseServerPage);
		return [
			servers.map((server) => ({ id: server.id, vm: placedVmOf(server, haMetadataKey) })),
			hasNext(servers_links),
		];
	});
	const byId = new Map(known.map((vm) => [vm.id, vm]));
	// Nova lists the newest first.
	for (const { id, vm } of rows.reverse()) {
		if (vm) byId.set(id, vm);
		else byId.delete(id);
	}
	return [...byId.values()];
}

async function readHypervisors(client: Client): Promise<Inventory['hypervisors']> {
	type Row = ReturnType<typeof parseHypervisorPage>['hypervisors'][number];
	const rows = await readPages<Row>(async (previousRows) => {
		const page = await get(
			client,
			calls.hypervisors,
			nextPageQuery(previousRows),
			parseHypervisorPage,
		);
		return [page.hypervisors, hasNext(page.hypervisors_links)];
	});
	// Bare metal nodes run no VMs.
	return rows
		.filter(isHypervisor)
		.filter(({ hypervisor_type }) => hypervisor_type !== 'ironic')
		.map(({ id, service: { host }, vcpus, memory_mb, local_gb }) => {
			return { id, host, size: { VCPU: vcpus, MEMORY_MB: memory_mb, DISK_GB: local_gb } };
		});
}

/**
 * Reads all server groups. Only an empty page ends this list, because Nova gives no link to the
 * next page.
 */
async function readGroups(client: Client): Promise<ServerGroup[]> {
	const groups = await readPages<ServerGroup>(async ({ length }) => {
		const query = { all_projects: 'True', offset: String(length) };
		const { server_groups } = await get(client, calls.groups, query, parseGroupPage);
		const rows = server_groups.map(({ policy, members, rules }) => {
			const maxPerHost = Number(rules?.['max_server_per_host']) || 1;
			return { policy: policy ?? '', members, maxPerHost };
		});
		return [rows, true];
	});
	// Nova does not refuse this request to non-administrators. It lists only the groups of their own
	// project.
	if (!client.roles.some((role) => adminRoles.includes(role)))
		throw new CapacityUnknownError('not-admin');
	return groups;
}

/**
 * Reads the services, aggregates, resource providers and server groups. Only the list of services
 * reveals an unreachable cell: all other lists just omit it.
 */
async function readHostStates(client: Client) {
	const listed = await get(client, calls.services, { binary: 'nova-compute' }, parseServiceStates);
	const services = listed.services.filter(isServiceState);
	const unreachableHosts = services
		.filter(({ status }) => status === 'UNKNOWN')
		.map(({ host }) => host);
	if (unreachableHosts.length > 0)
		throw new CapacityUnknownError('silent-cell', unreachableHosts.sort());
	const { aggregates } = await get(client, calls.aggregates, {}, parseAggregates);
	// Every host with one free MB is a candidate, and its summary contains its whole capacity and
	// usage.
	const candidates = await get(
		client,
		calls.providers,
		{ resources: 'MEMORY_MB:1' },
		parseProviders,
	);
	return {
		services,
		aggregates,
		providers: Object.fromEntries(
			Object.entries(candidates.provider_summaries).flatMap(([id, one]) =>
				isProvider(one) ? [[id, one] as const] : [],
			),
		),
		groups: await readGroups(client),
	};
}

function hostsOf(
	hypervisors: Inventory['hypervisors'],
	{ services, aggregates, providers }: Awaited<ReturnType<typeof readHostStates>>,
): Host[] {
	const serviceOf = new Map(services.map((service) => [service.host, service]));
	const zoneOf = new Map(
		aggregates.flatMap(({ hosts, availability_zone: zone }) =>
			zone && hosts ? hosts.map((host) => [host, zone]) : [],
		),
	);
	const maxVmsOf = new Map<string, number>();
	for (const { hosts, metadata } of aggregates) {
		const limit = Number(metadata?.['max_instances_per_host']);
		for (const host of Number.isInteger(limit) && hosts ? hosts : [])
			maxVmsOf.set(host, Math.min(limit, maxVmsOf.get(host) ?? limit));
	}
	return hypervisors.map(({ id, host, size }) => {
		const { resources = {}, traits = [] } = providers[id] ?? {};
		const amounts = (key: 'capacity' | 'used') =>
			Object.fromEntries(
				Object.entries(resources).map(([resource, usage]) => [resource, usage[key]]),
			);
		const { state, status } = serviceOf.get(host) ?? {};
		return {
			name: host,
			isUp: state === 'up',
			// After a service is enabled, the trait can remain for up to a minute.
			isEnabled: status === 'enabled' && !traits.includes('COMPUTE_STATUS_DISABLED'),
			zone: zoneOf.get(host) ?? null,
			traits,
			capacity: amounts('capacity'),
			used: amounts('used'),
			size,
			maxVms: maxVmsOf.get(host),
		};
	});
}

async function readMasakari(client: Client): Promise<Pick<Cloud, 'segments' | 'movesMarkedLast'>> {
	const getList = (path: string) => send(client, ['instance-ha', path, '1.0']);
	const segments: Segment[] = [];
	const { items } = await readAllPages(getList, '/segments', {}, parseSegments);
	for (const { uuid, recoveryMethod = 'auto' } of items.filter(({ enabled }) => enabled)) {
		const listed = await readAllPages(getList, `/segments/${uuid}/hosts`, {}, parseHosts);
		const hosts = listed.items
			.filter(({ on_maintenance }) => !on_maintenance)
			.map(({ name, reserved = false }) => ({ name, reserved }));
		segments.push({ method: recoveryMethod, hosts });
	}
	// Microversion 1.3 came with the Masakari release that began to evacuate marked VMs last instead
	// of first.
	const { status } = await send(client, ['instance-ha', '/segments?limit=1', '1.3']);
	return { segments, movesMarkedLast: status !== 406 };
}

/** The search for missing VMs ends after this many hosts without any, so that leaks cost little. */
const maxFruitlessListings = 3;

/**
 * Lists the VMs of those hosts again on which Placement has allocated more than the known VMs need.
 * A cell that was too slow for the list of all VMs usually answers these short ones.
 */
async function withMissingVms(client: Client, cloud: Cloud): Promise<Cloud> {
	const haMetadataKey = cloud.settings.ha_enabled_instance_metadata_key;
	const suspects = unlistedMemoryByHost(cloud).map(({ host }) => host.name);
	const memoryOf = (vms: readonly PlacedVm[]) => needsOf(vms)['MEMORY_MB'] ?? 0;
	let [{ vms }, fruitless] = [cloud, 0];
	for (const host of [...suspects, ...hostsOmittedByPlacement(cloud)]) {
		const listed = await readUpdatedVms(client, [], { host }, haMetadataKey);
		if (memoryOf(listed) > memoryOf(vms.filter((vm) => vm.host === host))) {
			const ids = new Set(listed.map(({ id }) => id));
			vms = [...vms.filter((vm) => vm.host !== host && !ids.has(vm.id)), ...listed];
		} else if (++fruitless === maxFruitlessListings) break;
	}
	return { ...cloud, vms };
}

/**
 * Without a cached inventory, a command lists all VMs only if the cloud has at most this many
 * hosts.
 */
const maxHostsWithoutCache = 50;

export interface ReadCloudOptions {
	readonly settings: CapacitySettings;
	/** The inventory that the previous read cached, if there is one. */
	readonly cached: Inventory | null;
	/** Whether there is time to list all VMs again, if the cached list is old. */
	readonly mayRelist: boolean;
	/** The VMs of this host are always listed again. */
	readonly hostToRelist?: string | undefined;
}

/**
 * Reads the current state of the cloud, and returns it with the inventory to cache for the next
 * read. Pass its errors to `unknownReasonOf`.
 */
export async function readCloud(
	session: KeystoneSession,
	requestOptions: RequestOptions,
	{ settings, cached, mayRelist, hostToRelist }: ReadCloudOptions,
): Promise<{ cloud: Cloud; inventory: Inventory }> {
	const client = { ...session, requestOptions };
	const haMetadataKey = settings.ha_enabled_instance_metadata_key;
	const source = `${session.urls.compute} ${haMetadataKey}`;
	const masakari = await readMasakari(client);
	const now = requestOptions.now();
	let inventory = cached;
	if (
		inventory?.source !== source ||
		now < inventory.updatedAt ||
		(mayRelist && now - inventory.listedAt > relistIntervalMs)
	) {
		// Read the cheap lists first, so that a failure happens before Nova spends minutes listing all
		// VMs.
		const summaries = (await readHostStates(client)).providers;
		const providers = Object.keys(summaries);
		// A GPU or a network card is a provider, too, but has no memory.
		const hosts = Object.values(summaries).filter(({ resources }) => 'MEMORY_MB' in resources);
		if (!mayRelist && hosts.length > maxHostsWithoutCache)
			throw new CapacityUnknownError('not-read');
		const hypervisors = await readHypervisors(client);
		const vms = await readUpdatedVms(client, [], {}, haMetadataKey);
		inventory = { version: 2, source, listedAt: now, updatedAt: now, vms, hypervisors, providers };
	}
	const since = new Date(inventory.updatedAt - overlapMs).toISOString();
	const updatedVms = await readUpdatedVms(
		client,
		inventory.vms,
		{ 'changes-since': since },
		haMetadataKey,
	).catch(async (error: unknown) => {
		// Nova 26 responds with 500 while a cell's database is down. If a cell is unreachable,
		// `readHostStates` throws a more useful error.
		await readHostStates(client);
		throw error;
	});
	const onOtherHosts = updatedVms.filter((vm) => vm.host !== hostToRelist);
	const vms = hostToRelist
		? await readUpdatedVms(client, onOtherHosts, { host: hostToRelist }, haMetadataKey)
		: updatedVms;
	const states = await readHostStates(client);
	const providers = [...new Set([...inventory.providers, ...Object.keys(states.providers)])];
	const hasNewHost = providers.length > inventory.providers.length;
	const hypervisors = hasNewHost ? await readHypervisors(client) : inventory.hypervisors;
	const cloud = await withMissingVms(client, {
		...masakari,
		hosts: hostsOf(hypervisors, states),
		vms,
		groups: states.groups,
		settings,
	});
	return {
		cloud,
		inventory: { ...inventory, updatedAt: now, vms: cloud.vms, hypervisors, providers },
	};
}

/**
 * Reads the lists of Nova, Placement and Masakari that the capacity forecast needs. It sends only
 * GET requests, and reads one list at a time.
 */

import { messageOf } from '#core/base/errors.ts';
import { requestWithRetries } from '#core/io/http/retry.ts';
import { describeResponse, type RequestOptions } from '#core/io/openstack/api-request.ts';
import type { HostLists } from '#core/io/openstack/host-list-file.ts';
import type { KeystoneSession } from '#core/io/openstack/keystone-client.ts';
import { readAllPages } from '#core/io/openstack/masakari-requests.ts';
import { dedicatedRole } from '#core/model/openstack.ts';
import { parseHosts, parseSegments } from '#core/schema/answers/masakari-answers.ts';
import type { Parse } from '#core/schema/parse.ts';
import type { UnknownReason } from '../model/capacity.ts';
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
} from './answers.ts';
import {
	type Cloud,
	type PlacedVm,
	type Segment,
	type ServerGroup,
	usesReservedHosts,
} from './forecast/cloud.ts';

/**
 * Roles that may list all projects. The manual has operators add the second one to Nova's
 * `context_is_admin`.
 */
const adminRoles = ['admin', dedicatedRole];
const [pageSize, maxPages] = [1000, 500];

/** Aborts a read, because a forecast from incomplete data would be wrong. */
export class CapacityUnknownError extends Error {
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

export type Client = KeystoneSession & {
	readonly requestOptions: RequestOptions;
	/** By service and microversion, such as `compute 2.96`, whether it is supported. Each answer adds to it. */
	readonly microversions: Record<string, boolean>;
};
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
async function send(
	{ urls, token, tls, requestOptions, microversions }: Client,
	[service, path, version]: Call,
) {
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
	if (status === 200 || status === 406) {
		microversions[`${service} ${version}`] = status === 200;
		return response;
	}
	const kind = status === 401 || status === 403 ? 'refused' : 'unreadable';
	throw new CapacityUnknownError(kind, [
		serviceNames[service],
		`GET ${path.split('?')[0]}`,
		describeResponse(response),
	]);
}

async function get<T>(client: Client, call: Call, query: Query, parse: Parse<T>): Promise<T> {
	const [service, path, version = '', ...olderVersions] = call;
	if (olderVersions.length > 0 && client.microversions[`${service} ${version}`] === false)
		return get(client, [service, path, ...olderVersions], query, parse);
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
export async function readUpdatedVms(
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

export async function readHypervisors(client: Client): Promise<Inventory['hypervisors']> {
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
export async function readHostStates(client: Client) {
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

/**
 * The hosts of a segment are not listed again if `recentLists` has them, unless its method uses reserved
 * hosts: where VMs go then depends on flags that an operator or a recovery may just have changed.
 */
export async function readMasakari(
	client: Client,
	recentLists: HostLists | null,
): Promise<Pick<Cloud, 'segments' | 'movesMarkedLast'>> {
	const getList = (path: string) => send(client, ['instance-ha', path, '1.0']);
	const segments: Segment[] = [];
	const { items } = await readAllPages(getList, '/segments', {}, parseSegments);
	for (const { uuid, recoveryMethod = 'auto' } of items.filter(({ enabled }) => enabled)) {
		const listed =
			(usesReservedHosts(recoveryMethod) ? undefined : recentLists?.get(uuid)) ??
			(await readAllPages(getList, `/segments/${uuid}/hosts`, {}, parseHosts)).items;
		const hosts = listed
			.filter(({ on_maintenance }) => !on_maintenance)
			.map(({ name, reserved = false }) => ({ name, reserved }));
		segments.push({ method: recoveryMethod, hosts });
	}
	// Microversion 1.3 came with the Masakari release that began to evacuate marked VMs last instead
	// of first.
	const movesMarkedLast =
		client.microversions['instance-ha 1.3'] ??
		(await send(client, ['instance-ha', '/segments?limit=1', '1.3'])).status !== 406;
	return { segments, movesMarkedLast };
}

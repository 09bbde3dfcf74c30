/** Reads from Nova, Placement and Masakari what the forecast needs. It only sends GET requests, one at a time. */

import type {
	CapacitySettings,
	Cloud,
	Group,
	Host,
	PlacedVm,
	Segment,
} from '../../capacity/cloud.ts';
import type { UnknownReason } from '../../capacity/report.ts';
import { messageOf } from '../../errors.ts';
import {
	type Inventory,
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
import { request } from '../http.ts';
import type { Session } from './keystone-client.ts';
import { type Asking, readAll, saidBy } from './masakari-lists.ts';

/** All VMs are listed again after this time, ms: Nova does not count new metadata as a change. */
const relistMs = 6 * 3_600_000;
/** Changes are asked for since this long before the last reading, ms. Clocks differ, and a cell may miss one request. */
const overlapMs = 15 * 60_000;
/** The guide has Nova's `context_is_admin` take the second role, too. */
const adminRoles = ['admin', 'hostmonitor'];
const [pageSize, mostPages] = [1000, 500];

/** Ends a reading: half of the answers would give a wrong forecast. */
class CannotTell extends Error {
	readonly doubt: UnknownReason;
	constructor(kind: UnknownReason['kind'], about: readonly string[] = []) {
		super(kind);
		this.doubt = { kind, about };
	}
}

/** Why nobody can tell after this error. */
export const unknownReasonOf = (error: unknown): UnknownReason =>
	error instanceof CannotTell ? error.doubt : { kind: 'unreadable', about: [messageOf(error)] };

type Client = Session & { readonly asking: Asking };
type Query = Readonly<Record<string, string>>;
const serviceNames = { compute: 'Nova', placement: 'Placement', 'instance-ha': 'Masakari' };

/** One kind of request. Of its microversions the first is taken that the service has. */
type Call = readonly [service: keyof typeof serviceNames, path: string, ...versions: string[]];

const calls = {
	services: ['compute', '/os-services', '2.69'],
	servers: ['compute', '/servers/detail', '2.96', '2.47'],
	hypervisors: ['compute', '/os-hypervisors/detail', '2.53'],
	aggregates: ['compute', '/os-aggregates', '2.1'],
	groups: ['compute', '/os-server-groups', '2.64'],
	providers: ['placement', '/allocation_candidates', '1.29'],
} as const satisfies Record<string, Call>;

/** Returns a 200, or the 406 of a microversion that the service does not have. */
async function send({ urls, token, tls, asking }: Client, [service, path, version]: Call) {
	if (urls[service] === null) throw new CannotTell('unlisted', [serviceNames[service]]);
	const headers = {
		Accept: 'application/json',
		'OpenStack-API-Version': `${service} ${version}`,
		'X-Auth-Token': token,
	};
	// A page has the user data of a thousand VMs, of up to 64 KB each.
	const maxBytes = 128 * 1024 * 1024;
	const sent = request({
		url: `${urls[service]}${path}`,
		method: 'GET',
		headers,
		tls,
		maxBytes,
		...asking,
	});
	const response = await sent.catch((error: unknown) => {
		throw new CannotTell('unreadable', [serviceNames[service], messageOf(error)]);
	});
	const { status } = response;
	if (status === 200 || status === 406) return response;
	const kind = status === 401 || status === 403 ? 'refused' : 'unreadable';
	throw new CannotTell(kind, [
		serviceNames[service],
		`GET ${path.split('?')[0]}`,
		saidBy(response),
	]);
}

async function get<T>(client: Client, call: Call, query: Query, parse: Parse<T>): Promise<T> {
	const [service, path, version = '', ...older] = call;
	const response = await send(client, [service, `${path}?${new URLSearchParams(query)}`, version]);
	if (response.status === 200) return parse(response.json(), `GET ${path}`);
	if (older.length > 0) return get(client, [service, path, ...older], query, parse);
	throw new CannotTell('unreadable', [serviceNames[service], saidBy(response)]);
}

/** Joins pages. `readPage` gets the rows so far, and says whether more may follow. */
async function readPages<T>(
	readPage: (before: readonly T[]) => Promise<[rows: readonly T[], hasMore: boolean]>,
): Promise<T[]> {
	const all: T[] = [];
	for (let page = 0; page < mostPages; page++) {
		const [rows, hasMore] = await readPage(all);
		all.push(...rows);
		if (!hasMore || rows.length === 0) return all;
	}
	throw new CannotTell('unreadable', ['Nova', `a list has over ${mostPages} pages`]);
}

function pageAfter(rows: readonly { readonly id: string }[]): Query {
	const marker = rows.at(-1)?.id;
	return { limit: String(pageSize), ...(marker && { marker }) };
}

const hasNext = (links: readonly { readonly rel: string }[] = []) =>
	links.some(({ rel }) => rel === 'next');

/** The `known` VMs, brought up to date by those that Nova lists for this query. */
async function updateVms(
	client: Client,
	known: readonly PlacedVm[],
	query: Query,
	markKey: string,
) {
	const rows = await readPages<{ id: string; vm: PlacedVm | null }>(async (before) => {
		const asked = { all_tenants: '1', ...query, ...pageAfter(before) };
		const { servers, servers_links } = await get(client, calls.servers, asked, parseServerPage);
		return [
			servers.map((one) => ({ id: one.id, vm: placedVmOf(one, markKey) })),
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
	const rows = await readPages<Row>(async (before) => {
		const page = await get(client, calls.hypervisors, pageAfter(before), parseHypervisorPage);
		return [page.hypervisors, hasNext(page.hypervisors_links)];
	});
	// Bare metal takes no VMs.
	return rows
		.filter(({ hypervisor_type }) => hypervisor_type !== 'ironic')
		.map(({ id, service: { host }, vcpus, memory_mb, local_gb }) => {
			return { id, host, size: { VCPU: vcpus, MEMORY_MB: memory_mb, DISK_GB: local_gb } };
		});
}

/** Only an empty page ends this list: Nova gives no link to the next. */
async function readGroups(client: Client): Promise<Group[]> {
	const groups = await readPages<Group>(async ({ length }) => {
		const query = { all_projects: 'True', offset: String(length) };
		const { server_groups } = await get(client, calls.groups, query, parseGroupPage);
		const rows = server_groups.map(({ policy, members, rules }) => {
			return { policy: policy ?? '', members, mostPerHost: Number(rules.max_server_per_host ?? 1) };
		});
		return [rows, true];
	});
	// Nova refuses nobody here. To all but administrators it lists only the groups of their own project.
	if (!client.roles.some((role) => adminRoles.includes(role))) throw new CannotTell('not-admin');
	return groups;
}

/** The state of all hosts. Only the list of services shows a silent cell: all other lists just leave it out. */
async function readStates(client: Client) {
	const { services } = await get(
		client,
		calls.services,
		{ binary: 'nova-compute' },
		parseServiceStates,
	);
	const silent = services.filter(({ status }) => status === 'UNKNOWN').map(({ host }) => host);
	if (silent.length > 0) throw new CannotTell('silent-cell', silent.sort());
	const { aggregates } = await get(client, calls.aggregates, {}, parseAggregates);
	// Each host with one free MB is a candidate, and its summary has all that it has and uses.
	const candidates = await get(
		client,
		calls.providers,
		{ resources: 'MEMORY_MB:1' },
		parseProviders,
	);
	return {
		services,
		aggregates,
		providers: candidates.provider_summaries,
		groups: await readGroups(client),
	};
}

function hostsOf(
	hypervisors: Inventory['hypervisors'],
	{ services, aggregates, providers }: Awaited<ReturnType<typeof readStates>>,
): Host[] {
	const serviceOf = new Map(services.map((service) => [service.host, service]));
	const zoneOf = new Map(
		aggregates.flatMap(({ hosts, availability_zone: zone }) =>
			zone ? hosts.map((host) => [host, zone]) : [],
		),
	);
	return hypervisors.map(({ id, host, size }) => {
		const { resources = {}, traits = [] } = providers[id] ?? {};
		const amounts = (key: 'capacity' | 'used') =>
			Object.fromEntries(Object.entries(resources).map(([resource, one]) => [resource, one[key]]));
		const { state, status } = serviceOf.get(host) ?? {};
		return {
			name: host,
			isUp: state === 'up',
			// The trait outlasts the service's status by up to a minute.
			isEnabled: status === 'enabled' && !traits.includes('COMPUTE_STATUS_DISABLED'),
			zone: zoneOf.get(host) ?? null,
			traits,
			capacity: amounts('capacity'),
			used: amounts('used'),
			size,
		};
	});
}

async function readMasakari(client: Client): Promise<Pick<Cloud, 'segments' | 'movesMarkedLast'>> {
	const getList = (path: string) => send(client, ['instance-ha', path, '1.0']);
	const segments: Segment[] = [];
	const { items } = await readAll(getList, '/segments', {}, parseSegments);
	for (const { uuid, method = 'auto' } of items.filter(({ enabled }) => enabled)) {
		const listed = await readAll(getList, `/segments/${uuid}/hosts`, {}, parseHosts);
		const hosts = listed.items
			.filter(({ on_maintenance }) => !on_maintenance)
			.map(({ name, reserved = false }) => ({ name, reserved }));
		segments.push({ method, hosts });
	}
	// Microversion 1.3 came with the release that reversed the order.
	const { status } = await send(client, ['instance-ha', '/segments?limit=1', '1.3']);
	return { segments, movesMarkedLast: status !== 406 };
}

/** Without an inventory, a command has Nova list all VMs only in a cloud of up to this many hosts. */
const mostHostsAtOnce = 50;

/** What a reading starts from. */
export interface Start {
	readonly settings: CapacitySettings;
	readonly kept: Inventory | null;
	/** Whether there is time to list all VMs again, where the kept list is old. */
	readonly mayRelist: boolean;
	/** The VMs of this host are listed anew in any case. */
	readonly host?: string | undefined;
}

/** The cloud now, and what to keep for the next reading. `doubtOf` says what its errors mean. */
export async function readCloud(
	session: Session,
	asking: Asking,
	{ settings, kept, mayRelist, host }: Start,
): Promise<{ cloud: Cloud; inventory: Inventory }> {
	const client = { ...session, asking };
	const markKey = settings.ha_enabled_instance_metadata_key;
	const source = `${session.urls.compute} ${markKey}`;
	const masakari = await readMasakari(client);
	const now = asking.now();
	let last = kept;
	if (
		last?.source !== source ||
		now < last.updatedAt ||
		(mayRelist && now - last.listedAt > relistMs)
	) {
		// Whatever fails, it shall fail before Nova works for minutes.
		const providers = Object.keys((await readStates(client)).providers);
		if (!mayRelist && providers.length > mostHostsAtOnce) throw new CannotTell('not-read');
		const hypervisors = await readHypervisors(client);
		const vms = await updateVms(client, [], {}, markKey);
		last = { version: 1, source, listedAt: now, updatedAt: now, vms, hypervisors, providers };
	}
	const since = new Date(last.updatedAt - overlapMs).toISOString();
	const changed = await updateVms(client, last.vms, { 'changes-since': since }, markKey).catch(
		async (error: unknown) => {
			// Nova 26 answers 500 while a cell's database is away. A silent cell is the better reason.
			await readStates(client);
			throw error;
		},
	);
	const elsewhere = changed.filter((vm) => vm.host !== host);
	const vms = host ? await updateVms(client, elsewhere, { host }, markKey) : changed;
	const states = await readStates(client);
	const providers = [...new Set([...last.providers, ...Object.keys(states.providers)])];
	const hasNewHost = providers.length > last.providers.length;
	const hypervisors = hasNewHost ? await readHypervisors(client) : last.hypervisors;
	const cloud = {
		...masakari,
		hosts: hostsOf(hypervisors, states),
		vms,
		groups: states.groups,
		settings,
	};
	return { cloud, inventory: { ...last, updatedAt: now, vms, hypervisors, providers } };
}

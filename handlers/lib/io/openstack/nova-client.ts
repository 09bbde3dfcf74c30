/** Nova's API as far as it concerns dead hosts. */

import type { ComputeService, Evacuation } from '../../decide/recovery/compute-service.ts';
import { messageOf } from '../../errors.ts';
import type { Vm } from '../../model/openstack.ts';
import { parseEvacuations, parseServices, parseVms } from '../../schema/answers/nova-answers.ts';
import type { Parse } from '../../schema/parse.ts';
import { type HttpResponse, request } from '../http.ts';
import { type Asking, type Authorize, orRelocate, saidBy } from './masakari-lists.ts';

/** What came of a call; `status` is that of a refusal, and 0 if nobody says where Nova is. */
type NovaAnswer<T> =
	| { readonly ok: true; readonly value: T }
	| { readonly ok: false; readonly error: string; readonly status?: number };

/** Nova's API; no call throws, and none takes longer than it is given. */
export interface Nova {
	/** The host's nova-compute; null if Nova does not know the host. */
	readService(host: string): Promise<NovaAnswer<ComputeService | null>>;
	/**
	 * Tells Nova that a host is dead. Only for one that is proven off: the VMs of any other would run twice. Harmless if
	 * Nova knows already.
	 */
	forceDown(service: ComputeService): Promise<NovaAnswer<null>>;
	/** Lets a host that is back have VMs. Refused with 400 while copies of VMs that were moved are not cleaned up. */
	returnToService(service: ComputeService): Promise<NovaAnswer<null>>;
	/** The VMs that Nova has on this host. */
	readVms(host: string): Promise<NovaAnswer<readonly Vm[]>>;
	/** The VMs that were moved away from it, or should have been; the newest try comes first. */
	readEvacuations(host: string): Promise<NovaAnswer<readonly Evacuation[]>>;
}

/** What only commands ask. */
interface NovaLists {
	/** Every nova-compute. */
	readServices(): Promise<NovaAnswer<readonly ComputeService[]>>;
}

/** The first that changes a service by its uuid (release 16, Pike), and the first that can force one down. */
const [byUuid, byHost] = ['2.53', '2.11'];

/**
 * Talks to Nova with Masakari's token. That Masakari has just taken it, so a 401 speaks of Nova's rights: nobody logs in
 * anew for it.
 */
export function openNova(authorize: Authorize, asking: Asking): Nova & NovaLists {
	let version = byUuid;

	async function send(
		{ headers, tls, nova: address }: Awaited<ReturnType<Authorize>>,
		method: 'GET' | 'PUT',
		path: string,
		body?: object,
	): Promise<HttpResponse> {
		return await request({
			url: `${address}${path}`,
			method,
			headers: {
				Accept: 'application/json',
				'OpenStack-API-Version': `compute ${version}`,
				...(body && { 'Content-Type': 'application/json' }),
				...headers,
			},
			...(body && { body: JSON.stringify(body) }),
			tls,
			...asking,
		});
	}

	async function call<T>(
		method: 'GET' | 'PUT',
		path: string,
		take: (json: unknown, key: string) => T,
		body?: object,
	): Promise<NovaAnswer<T>> {
		try {
			const access = await authorize();
			if (!access.nova)
				return { ok: false, error: 'the catalog does not say where Nova is', status: 0 };
			let response = await orRelocate(access, send(access, method, path, body));
			if (response.status === 406 && version === byUuid) {
				version = byHost;
				response = await send(access, method, path, body);
			}
			const { status } = response;
			if (status === 200) return { ok: true, value: take(response.json(), `${method} ${path}`) };
			return { ok: false, error: `Nova: ${saidBy(response)}`, status };
		} catch (error) {
			return { ok: false, error: `Nova: ${messageOf(error)}` };
		}
	}

	const read = <T>(path: string, query: Readonly<Record<string, string>>, parse: Parse<T>) =>
		call('GET', `${path}?${new URLSearchParams(query)}`, parse);
	const nothing = () => null;

	/** Before release 16 each change had a path of its own, and the host was named in the body. */
	const change = ({ host }: ComputeService, path: string, more: object = {}) =>
		call('PUT', `/os-services/${path}`, nothing, { host, binary: 'nova-compute', ...more });

	return {
		readServices: () => read('/os-services', { binary: 'nova-compute' }, parseServices),
		readService: async (host) => {
			const found = await read('/os-services', { binary: 'nova-compute', host }, parseServices);
			return found.ok ? { ok: true, value: found.value[0] ?? null } : found;
		},
		forceDown: (service) =>
			version === byUuid
				? call('PUT', `/os-services/${service.id}`, nothing, { forced_down: true })
				: change(service, 'force-down', { forced_down: true }),
		returnToService: async (service) => {
			const both = { forced_down: false, status: 'enabled' };
			if (version === byUuid) return call('PUT', `/os-services/${service.id}`, nothing, both);
			const forced = await change(service, 'force-down', { forced_down: false });
			return forced.ok ? change(service, 'enable') : forced;
		},
		readVms: (host) => read('/servers/detail', { host, all_tenants: '1' }, parseVms),
		readEvacuations: (host) =>
			read(
				'/os-migrations',
				{ migration_type: 'evacuation', source_compute: host },
				parseEvacuations,
			),
	};
}

/** A list about a host. An empty one counts only if Nova knows the host: of a silent cell it lists nothing at all. */
async function unlessCellIsSilent<T>(
	list: NovaAnswer<readonly T[]>,
	host: string,
	nova: Nova,
): Promise<NovaAnswer<readonly T[]>> {
	if (!list.ok || list.value.length > 0) return list;
	const service = await nova.readService(host);
	if (!service.ok) return service;
	return service.value ? list : { ok: false, error: `Nova lists no nova-compute of ${host}` };
}

/** The VMs on a host; a silent cell is an error. */
export const readVmsOn = async (host: string, nova: Nova) =>
	unlessCellIsSilent(await nova.readVms(host), host, nova);

/** The evacuations away from a host; a silent cell is an error. */
export const readEvacuationsFrom = async (host: string, nova: Nova) =>
	unlessCellIsSilent(await nova.readEvacuations(host), host, nova);

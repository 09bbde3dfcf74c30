/** Lists Cinder's backends, by its pools and its volume services. By Cinder's default policy, that needs the role admin. */

import { messageOf } from '../../base/errors.ts';
import { backendOf, type ListedPool, type Pool, type PoolsReading } from '../../model/cinder.ts';
import { valueAt } from '../../schema/validate.ts';
import { request } from '../http/http.ts';
import { type Authorize, describeResponse, jsonBody } from './api-request.ts';

/** By the key of the list in Cinder's answer, the request for it. */
const lists = {
	pools: { path: '/scheduler-stats/get_pools', query: 'detail=true' },
	services: { path: '/os-services', query: 'binary=cinder-volume' },
} as const;

/** The access rules that allow the calls, whatever the path of Cinder's endpoint is. */
export const cinderListRules = Object.values(lists).map(({ path }) => ({
	method: 'GET',
	path: `/**${path}`,
}));

/** From this version on, a service names its cluster, after which its pools are named. */
const versionHeader = { 'OpenStack-API-Version': 'volume 3.7' };

/** Cinder's API waits for its scheduler, which takes a minute to time out if that is down. */
const limits = { timeoutMs: 10_000, connectTimeoutMs: 2000 };

const refusalHints: Readonly<Record<number, string>> = {
	401: "the credential lacks the access rule, or Cinder's service_type is not in Keystone's catalog",
	403: "Cinder's policy does not let the credential's role list them",
};

/** Names and protocols are stored and printed, and any driver may report anything. */
const printable = (value: unknown): string =>
	typeof value === 'string' ? value.replace(/[^ -~]/g, '').slice(0, 200) : '';

/**
 * A pool whose protocol is missing does not count as Ceph. The location is `LVMVolumeDriver:HOST:VG:…` for LVM,
 * and `CLUSTER:CONF:FSID:USER:POOL` for RBD.
 */
function parsePool(pool: unknown): ListedPool {
	const protocol = printable([valueAt(pool, '/capabilities/storage_protocol')].flat()[0]);
	const location = valueAt(pool, '/capabilities/location_info');
	const fields = typeof location === 'string' ? location.split(':').map(printable) : [];
	const server = fields[0] === 'LVMVolumeDriver' && fields[1];
	const fsid = protocol.toLowerCase() === 'ceph' && fields.at(-3)?.toLowerCase();
	return {
		name: printable(valueAt(pool, '/name')) || 'unnamed',
		protocol: protocol || 'unknown protocol',
		...(server && { server }),
		...(fsid && fields.length >= 5 && { fsid }),
	};
}

/** Returns the backends of these services that have none of these pools. */
function unlistedBackends(services: readonly unknown[], pools: readonly Pool[]): Pool[] {
	const backends = services
		.filter((service) => valueAt(service, '/binary') === 'cinder-volume')
		.map((service) => printable(valueAt(service, '/cluster') || valueAt(service, '/host')));
	const unlisted = new Set(backends).difference(new Set(pools.map(({ name }) => backendOf(name))));
	return [...unlisted].map((name) => ({ name, protocol: null }));
}

/** A token that an earlier release has cached does not say where Cinder is. */
async function authorizeWithCatalog(authorize: Authorize) {
	const authorization = await authorize();
	if (authorization.volumes !== undefined) return authorization;
	await authorization.refreshCatalog?.();
	return await authorize();
}

/** A 401 does not discard the token, because Cinder refuses every new one for the same reason. */
export async function readPools(authorize: Authorize, signal: AbortSignal): Promise<PoolsReading> {
	try {
		const { volumes, headers, tls } = await authorizeWithCatalog(authorize);
		if (volumes === null) return { ok: true, pools: null };
		if (!volumes?.url)
			return { ok: false, error: "Keystone's catalog has no usable endpoint of Cinder" };
		const readList = async (key: keyof typeof lists): Promise<readonly unknown[]> => {
			const response = await request({
				url: `${volumes.url}${lists[key].path}?${lists[key].query}`,
				method: 'GET',
				headers: { Accept: 'application/json', ...versionHeader, ...headers },
				tls,
				signal,
				...limits,
			});
			const list = response.status === 200 && valueAt(jsonBody(response), `/${key}`);
			if (Array.isArray(list)) return list;
			const hint = refusalHints[response.status];
			throw new Error(hint ? `${response.status}, ${hint}` : describeResponse(response));
		};
		// The pools count without the services too, because they show which hosts serve volumes.
		const [listed, services] = await Promise.all([
			readList('pools'),
			readList('services').catch(messageOf),
		]);
		const pools = listed.map(parsePool);
		return typeof services === 'string'
			? { ok: true, pools, servicesError: `Cinder's volume services: ${services}` }
			: { ok: true, pools: [...pools, ...unlistedBackends(services, pools)] };
	} catch (error) {
		return { ok: false, error: `Cinder: ${messageOf(error)}` };
	}
}

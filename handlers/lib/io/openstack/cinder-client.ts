/** Lists the pools that Cinder's scheduler knows. By Cinder's default policy, that needs the role admin. */

import { messageOf } from '../../base/errors.ts';
import type { Pool, PoolsReading } from '../../model/cinder.ts';
import { valueAt } from '../../schema/validate.ts';
import { request } from '../http/http.ts';
import { type Authorize, describeResponse, jsonBody } from './api-request.ts';

const poolsPath = '/scheduler-stats/get_pools';
/** The access rule that allows the call, whatever the path of Cinder's endpoint is. */
export const cinderPoolsRule = { method: 'GET', path: `/**${poolsPath}` } as const;

/** Cinder's API waits for its scheduler, which takes a minute to time out if that is down. */
const limits = { timeoutMs: 10_000, connectTimeoutMs: 2000 };

const refusalHints: Readonly<Record<number, string>> = {
	401: "the credential lacks the access rule, or Cinder's service_type is not in Keystone's catalog",
	403: "Cinder's policy does not let the credential's role list pools",
};

/** Names and protocols are stored and printed, and any driver may report anything. */
const printable = (value: unknown): string =>
	typeof value === 'string' ? value.replace(/[^ -~]/g, '').slice(0, 200) : '';

/** A pool whose protocol is missing does not count as Ceph. LVM's location is `LVMVolumeDriver:HOST:VG:…`. */
function parsePool(pool: unknown): Pool {
	const [protocol] = [valueAt(pool, '/capabilities/storage_protocol')].flat();
	const location = printable(valueAt(pool, '/capabilities/location_info'));
	const server = /^LVMVolumeDriver:([^:]+):/.exec(location)?.[1];
	return {
		name: printable(valueAt(pool, '/name')) || 'unnamed',
		protocol: printable(protocol) || 'unknown protocol',
		...(server && { server }),
	};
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
		const response = await request({
			url: `${volumes.url}${poolsPath}?detail=true`,
			method: cinderPoolsRule.method,
			headers: { Accept: 'application/json', ...headers },
			tls,
			signal,
			...limits,
		});
		const pools = response.status === 200 && valueAt(jsonBody(response), '/pools');
		if (Array.isArray(pools)) return { ok: true, pools: pools.map(parsePool) };
		const hint = refusalHints[response.status];
		return {
			ok: false,
			error: `Cinder: ${hint ? `${response.status}, ${hint}` : describeResponse(response)}`,
		};
	} catch (error) {
		return { ok: false, error: `Cinder: ${messageOf(error)}` };
	}
}

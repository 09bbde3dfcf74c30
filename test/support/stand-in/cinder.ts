/** The calls of Cinder that the stand-in has: the pools of its scheduler, and its services. */

import type { ApiRequest, ApiResponse } from './http.ts';
import type { User } from './keystone.ts';

export const cinderPath = '/volume/v3';

/** The capabilities that matter, as the drivers for RBD and LVM report them. */
export const cephFsid = '5b1e0c52-6f0e-4a4b-9d3c-0d1f7a2c8e11';
export const cephPool = {
	name: 'c1@rbd-1#rbd-1',
	capabilities: {
		storage_protocol: 'ceph',
		location_info: `ceph:/etc/ceph/ceph.conf:${cephFsid}:cinder:volumes`,
	},
};
export const lvmPoolOn = (host: string) => ({
	name: `${host}@lvm-1#lvm-1`,
	capabilities: {
		storage_protocol: 'iSCSI',
		location_info: `LVMVolumeDriver:${host}:cinder-volumes:thin:0`,
	},
});

export interface Cinder {
	pools: readonly { readonly name: string; readonly capabilities: object }[];
	/** By default, each pool has a service. */
	services?: readonly { readonly host: string; readonly cluster?: string }[];
}

export function handleCinder(cinder: Cinder, user: User, request: ApiRequest): ApiResponse {
	const { pools } = cinder;
	const path = request.path.slice(cinderPath.length);
	if (path !== '/scheduler-stats/get_pools' && path !== '/os-services')
		return { status: 404, json: { itemNotFound: { code: 404, message: 'Not found.' } } };
	if (user.role !== 'admin') {
		const message = "Policy doesn't allow this to be performed.";
		return { status: 403, json: { forbidden: { code: 403, message } } };
	}
	if (path === '/os-services') {
		const showsClusters = request.headers['openstack-api-version'] === 'volume 3.7';
		const rows: NonNullable<Cinder['services']> =
			cinder.services ?? pools.map(({ name }) => ({ host: name.replace(/#.*/, '') }));
		const services = rows.map(({ host, cluster = null }) => ({
			binary: 'cinder-volume',
			host,
			...(showsClusters && { cluster }),
		}));
		return { json: { services } };
	}
	const hasDetails = request.query.get('detail') === 'true';
	return { json: { pools: hasDetails ? pools : pools.map(({ name }) => ({ name })) } };
}

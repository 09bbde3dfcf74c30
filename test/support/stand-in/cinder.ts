/** The one call of Cinder that the stand-in has: the pools of its scheduler. */

import type { ApiRequest, ApiResponse } from './http.ts';
import type { User } from './keystone.ts';

export const cinderPath = '/volume/v3';

/** The capabilities that matter, as the drivers for RBD and LVM report them. */
export const cephPool = { name: 'c1@rbd-1#rbd-1', capabilities: { storage_protocol: 'ceph' } };
export const lvmPoolOn = (host: string) => ({
	name: `${host}@lvm-1#lvm-1`,
	capabilities: {
		storage_protocol: 'iSCSI',
		location_info: `LVMVolumeDriver:${host}:cinder-volumes:thin:0`,
	},
});

export interface Cinder {
	pools: readonly { readonly name: string; readonly capabilities: object }[];
}

export function handleCinder({ pools }: Cinder, user: User, request: ApiRequest): ApiResponse {
	if (request.path !== `${cinderPath}/scheduler-stats/get_pools`)
		return { status: 404, json: { itemNotFound: { code: 404, message: 'Not found.' } } };
	if (user.role !== 'admin') {
		const message =
			"Policy doesn't allow scheduler_extension:scheduler_stats:get_pools to be performed.";
		return { status: 403, json: { forbidden: { code: 403, message } } };
	}
	const hasDetails = request.query.get('detail') === 'true';
	return { json: { pools: hasDetails ? pools : pools.map(({ name }) => ({ name })) } };
}

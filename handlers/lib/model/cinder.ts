/** Cinder's backends, as its scheduler and its list of services show them, and as KV remembers them. */

import * as shape from '../base/shape.ts';

export type Pool = ListedPool | UnlistedBackend;

export interface ListedPool {
	/** `HOST@BACKEND#POOL`. For a cluster of volume services, its name stands in place of the host's. */
	readonly name: string;
	/** Its `storage_protocol`, such as `ceph`, `iSCSI` or `NFS`. */
	readonly protocol: string;
	/** The machine on whose own disks it is, if that is known. */
	readonly server?: string;
	/** The Ceph cluster that it is in, if that is known. */
	readonly fsid?: string;
}

/** Stands for the pools of a volume service that the scheduler leaves out: it is down, disabled or frozen. */
interface UnlistedBackend {
	/** `HOST@BACKEND` */
	readonly name: string;
	readonly protocol: null;
}

/**
 * `pools` is null if Keystone's catalog has no Cinder, so that there are no volumes. With `servicesError`, Cinder
 * has not listed its volume services, so `pools` may lack backends.
 */
export type PoolsReading =
	| { readonly ok: true; readonly pools: readonly Pool[] | null; readonly servicesError?: string }
	| { readonly ok: false; readonly error: string };

export const isListed = (pool: Pool): pool is ListedPool => pool.protocol !== null;

export const backendOf = (pool: string): string => pool.split('#', 1)[0] ?? pool;

/**
 * KV `pools/cinder/`. Its absence does not show that the cloud has no Cinder. It is also absent until the first
 * reading, after a loss of KV, and if the settings need no pools or have no Keystone.
 */
export type CinderPools = shape.TypeOf<typeof cinderPoolsShape>;

export const cinderPoolsShape = shape.kvValue({
	/** By `HOST@BACKEND`, each backend that was no Ceph when Cinder last listed it. */
	others: shape.recordOf(
		shape.object({ protocol: shape.text, server: shape.optional(shape.text) }),
	),
	/**
	 * By `HOST@BACKEND#POOL`, the fsid of each pool that was Ceph when Cinder last listed it. It is empty if the
	 * pool named none. A record that only 0.12.0 has written lacks this field, `unknown` and `complete_at`.
	 */
	fsids: shape.optional(shape.recordOf(shape.text)),
	/** The backends that have a volume service, and of which we have never seen a pool. */
	unknown: shape.optional(shape.listOf(shape.text)),
	/** When Cinder last listed any pool. */
	listed_at: shape.optional(shape.epochMs),
	/** When Cinder last listed both its pools and its volume services, and why it has not since. */
	complete_at: shape.optional(shape.epochMs),
	error: shape.optional(shape.text),
});

/** Why the blocklist may leave a volume writable. */
export type PoolsDoubt =
	/** These are no Ceph, or are in another cluster than the blocklist. */
	| { readonly backends: readonly string[] }
	/** Cinder has never shown what these backends are. */
	| { readonly unknown: readonly string[] }
	/** Cinder has given no usable answer lately. */
	| { readonly error: string };

export const cinderPoolsKey = 'cinder';

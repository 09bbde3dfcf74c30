/** Cinder's backends, as its scheduler lists their pools, and as KV remembers them. */

import * as shape from '../base/shape.ts';

export interface Pool {
	/** `HOST@BACKEND#POOL`. For a cluster of volume services, its name stands in place of the host's. */
	readonly name: string;
	/** Its `storage_protocol`, such as `ceph`, `iSCSI` or `NFS`. */
	readonly protocol: string;
	/** The machine on whose own disks it is, if that is known. */
	readonly server?: string;
}

/** `pools` is null if Keystone's catalog has no Cinder, so that there are no volumes. */
export type PoolsReading =
	| { readonly ok: true; readonly pools: readonly Pool[] | null }
	| { readonly ok: false; readonly error: string };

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
	/** When Cinder last listed any pool, and why it has not since. An `error` alone means that it never has. */
	listed_at: shape.optional(shape.epochMs),
	error: shape.optional(shape.text),
});

/** Why the blocklist may leave a volume writable: these backends are no Ceph, or Cinder has listed none lately. */
export type PoolsDoubt = { readonly backends: readonly string[] } | { readonly error: string };

export const cinderPoolsKey = 'cinder';

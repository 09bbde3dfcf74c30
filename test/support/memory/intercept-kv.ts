/**
 * Adapts the synchronous in-memory KV to the product's `Kv` interface, with a hook around each
 * call.
 */

import type { SyncKv } from '#cli/simulator/virtual-kv.ts';
import type { Kv } from '#core/io/consul/kv.ts';

/** Routes every KV method except the blocking query through `intercept`. */
export function interceptKv(
	kv: SyncKv,
	intercept: <R>(name: keyof SyncKv, apply: () => R) => Promise<R>,
): Omit<Kv, 'waitForChange'> {
	const wrap =
		<A extends unknown[], R>(name: keyof SyncKv, method: (...args: A) => R) =>
		(...args: A) =>
			intercept(name, () => method(...args));
	return {
		readAll: wrap('readAll', kv.readAll),
		read: wrap('read', kv.read),
		readFolder: wrap('readFolder', kv.readFolder),
		readKeys: wrap('readKeys', kv.readKeys),
		readIndexOf: wrap('readIndexOf', kv.readIndexOf),
		putCas: wrap('putCas', kv.putCas),
		deleteCas: wrap('deleteCas', kv.deleteCas),
		acquire: wrap('acquire', kv.acquire),
		release: wrap('release', kv.release),
		createSession: wrap('createSession', kv.createSession),
		renewSession: wrap('renewSession', kv.renewSession),
		destroySession: wrap('destroySession', kv.destroySession),
		transact: wrap('transact', kv.transact),
	};
}

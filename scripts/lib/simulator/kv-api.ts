/** Simulates the hub's KV API, as one process of a controller reaches it. */

import { ConsulError } from '#core/base/errors.ts';
import type { Kv } from '#core/io/consul/kv.ts';
import type { ProcessRun } from './environment.ts';

export function openKv({ environment, machine, process, observer }: ProcessRun): Kv {
	const { kv, networks, blockingQueries } = environment;
	const request = <T>(apply: () => T, onLateWrite?: () => void): Promise<T> =>
		process.effect(() => {
			if (networks.reachesLeader(machine.name, machine.settings.hub)) return apply();
			observer.sawFault?.('requests to a hub without a leader');
			throw new ConsulError('no leader');
		}, onLateWrite);
	const write = <T>(apply: () => T) =>
		request(apply, () => observer.sawFault?.('KV writes applied after their timeout'));
	const announceWrite = (isWritten: boolean, key: string, session?: string) => {
		if (!isWritten) return false;
		environment.onWritten(key);
		observer.wrote?.(key, session);
		return true;
	};
	return {
		readAll: () =>
			request(() => {
				observer.readAll?.();
				return kv.readAll();
			}),
		read: (key) => {
			observer.read?.(key);
			return request(() => kv.read(key));
		},
		readFolder: (folder) => request(() => kv.readFolder(folder)),
		readKeys: (folder) => request(() => kv.readKeys(folder)),
		readIndexOf: (prefix) => request(() => kv.readIndexOf(prefix)),
		putCas: (key, value, index) => write(() => announceWrite(kv.putCas(key, value, index), key)),
		deleteCas: (key, index) => write(() => kv.deleteCas(key, index)),
		acquire: (key, value, id) => write(() => announceWrite(kv.acquire(key, value, id), key, id)),
		release: (key, id) =>
			write(() => {
				kv.release(key, id);
				environment.onWritten(key);
			}),
		createSession: (sessionOptions) => write(() => kv.createSession(sessionOptions)),
		renewSession: (id) => write(() => kv.renewSession(id)),
		destroySession: (id) => write(() => kv.destroySession(id)),
		transact: (operations) =>
			write(() => {
				const result = kv.transact(operations);
				observer.transacted?.(operations, result);
				return result;
			}),
		waitForChange: async (folder, index, waitMs) => {
			if (kv.highestIndexIn(folder) > index) return true;
			await new Promise<void>((resolve) => {
				blockingQueries.set(() => process.after(0, resolve), folder);
				process.after(waitMs / 1000, resolve);
			});
			observer.waited?.();
			return kv.highestIndexIn(folder) > index;
		},
	};
}

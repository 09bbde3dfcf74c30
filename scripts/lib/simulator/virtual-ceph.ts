/** Simulates Ceph's blocklist, and the sessions of the VMs' clients at its monitors. */

import type { Ceph } from '../../../handlers/lib/io/ceph/ceph.ts';
import { addressOn } from './agent.ts';
import type { Networks } from './networks.ts';
import type { Process } from './process.ts';
import type { Timeline } from './timeline.ts';

/** The assumed time of one request, and Ceph's default `mon_session_timeout`. */
const [requestSeconds, sessionSeconds] = [2, 300];

export class VirtualCeph {
	readonly blocked = new Set<string>();
	/** By host, the address at which Ceph sees it, if that is not its own. Null if it has no VM. */
	readonly clientAddresses = new Map<string, string | null>();
	readonly #time: Timeline;
	readonly #networks: Networks;
	readonly #hosts: readonly string[];

	constructor(time: Timeline, networks: Networks, hosts: readonly string[]) {
		this.#time = time;
		this.#networks = networks;
		this.#hosts = hosts;
	}

	clientsOn(network: string): string[] {
		const { seconds } = this.#time;
		return this.#hosts.flatMap((host) => {
			const downSince = this.#networks.linkDownSince(host, network) ?? seconds;
			const address = this.clientAddresses.get(host);
			if (address === null || seconds - downSince > sessionSeconds) return [];
			return [address ?? addressOn(network, host)];
		});
	}

	/** Returns the client of one process. */
	open(process: Process, network: string): Ceph {
		return async (action, address = '') => {
			await process.sleep(requestSeconds);
			if (action === 'block') this.blocked.add(address);
			if (action === 'unblock') this.blocked.delete(address);
			const addresses = action === 'clients' ? this.clientsOn(network) : [...this.blocked];
			return { ok: true, addresses };
		};
	}
}

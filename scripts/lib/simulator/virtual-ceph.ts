/** Simulates Ceph's blocklist, and the sessions of the VMs' clients at its monitors. */

import type { Ceph } from '#core/io/ceph/ceph.ts';
import { timers } from '#core/model/timers.ts';
import { addressOn } from './agent.ts';
import type { Journal } from './journal.ts';
import type { Networks } from './networks.ts';
import type { Process } from './process.ts';
import type { Timeline } from './timeline.ts';

const requestSeconds = 2;
/** A client looks for another monitor once its own has not answered for this long. */
const monitorTimeoutSeconds = 30;

interface Surroundings {
	readonly time: Timeline;
	readonly hosts: readonly string[];
	readonly networks: Networks;
	readonly journal: Journal;
}

export class VirtualCeph {
	/** The network on which the VMs reach their disks. */
	readonly network: string;
	fsid = '11111111-1111-4111-8111-111111111111';
	readonly blocked = new Set<string>();
	/** By host, the address at which Ceph sees it, if that is not its own. Null if it sees none. */
	readonly clientAddresses = new Map<string, string | null>();
	/** The compute hosts that also run its daemons. */
	readonly hostsWithDaemons = new Set<string>();
	/** Its monitors answer no request. The VMs go on writing. */
	isAway = false;
	/** `mon_session_timeout` */
	sessionSeconds = 300;
	/** False while placement groups are inactive. */
	canWrite = true;
	/** Whether the VMs' key may blocklist a dead writer, which they must to take over its disk. */
	vmsMayBlocklist = true;
	/** When a monitor last failed. The others formed a new quorum then, and its clients were not listed. */
	monitorFailedAt = -Infinity;
	/** By host, when its last VM lost its connection. */
	readonly #disconnectedAt = new Map<string, number>();
	readonly #paths: readonly string[];
	readonly #cloud: Surroundings;

	/** `paths` are for a storage array in Ceph's place: two fabrics, or none with Fibre Channel. */
	constructor(network: string, cloud: Surroundings, paths: readonly string[] = [network]) {
		this.network = network;
		this.#paths = paths;
		this.#cloud = cloud;
	}

	addressOf(host: string): string {
		return this.clientAddresses.get(host) ?? addressOn(this.network, host);
	}

	isBlocked(host: string): boolean {
		return this.blocked.has(this.addressOf(host));
	}

	isReachedBy(machine: string): boolean {
		const { networks } = this.#cloud;
		if (this.#paths.length === 0) return !networks.on(this.network).has(machine, 'stop');
		return this.#paths.some((network) => networks.on(network).isOnline(machine));
	}

	setConnected(host: string, isConnected: boolean): void {
		if (isConnected) this.#disconnectedAt.delete(host);
		else if (!this.#disconnectedAt.has(host))
			this.#disconnectedAt.set(host, this.#cloud.time.seconds);
	}

	endSession(host: string): void {
		this.#disconnectedAt.set(host, -Infinity);
	}

	/** Returns the addresses that have a session. */
	clientsOn(): string[] {
		const { time, hosts } = this.#cloud;
		const hasSession = (host: string) =>
			this.clientAddresses.get(host) !== null &&
			time.seconds - (this.#disconnectedAt.get(host) ?? Infinity) <= this.sessionSeconds;
		return hosts.filter(hasSession).map((host) => this.addressOf(host));
	}

	#setBlock(action: 'block' | 'unblock', address: string): void {
		const { time, hosts, journal } = this.#cloud;
		const host = hosts.find((name) => addressOn(this.network, name) === address);
		if (this.blocked.has(address) === (action === 'block')) return;
		if (host) journal.emit('action', action, host, time.seconds - requestSeconds);
		this.blocked[action === 'block' ? 'add' : 'delete'](address);
		if (host) journal.emit('change', host);
	}

	open(process: Process, controller: string): Ceph {
		return async (action, address = '') => {
			await process.sleep(requestSeconds);
			if (this.isAway || !this.isReachedBy(controller)) return { ok: false, error: 'no answer' };
			if (action === 'test-health' && !this.canWrite) return { ok: false, error: 'inactive' };
			if (action === 'block' || action === 'unblock') this.#setBlock(action, address);
			if (action === 'daemons')
				return {
					ok: true,
					addresses: [...this.hostsWithDaemons].map((host) => addressOn(this.network, host)),
				};
			if (action !== 'clients') return { ok: true, addresses: [...this.blocked] };
			const quorumAge = this.#cloud.time.seconds - this.monitorFailedAt;
			const [addresses, caps] = [
				quorumAge < monitorTimeoutSeconds ? [] : this.clientsOn(),
				this.vmsMayBlocklist ? 'profile rbd' : 'allow r',
			];
			const sessions = addresses.map((client) => ({ address: client, user: 'nova', caps }));
			const isIncomplete = quorumAge < timers.cephQuorumSettled;
			return { ok: true, addresses, sessions, fsid: this.fsid, isIncomplete };
		};
	}
}

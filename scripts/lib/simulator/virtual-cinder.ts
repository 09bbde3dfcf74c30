/** Simulates Cinder's lists of pools and of volume services. Volumes themselves are not simulated. */

import { backendOf, isListed, type Pool, type PoolsReading } from '#core/model/cinder.ts';
import type { Machine } from './machine.ts';
import type { Process } from './process.ts';

export class VirtualCinder {
	/** Null in a cloud without Cinder. */
	pools: readonly Pool[] | null = null;
	/** Why its API refuses or fails, if it does. */
	error: string | null = null;
	/** Why it does not list its volume services, if only that fails. */
	servicesError: string | null = null;
	readonly #machineOf: (name: string) => Machine;

	constructor(machineOf: (name: string) => Machine) {
		this.#machineOf = machineOf;
	}

	/** The scheduler leaves out a pool whose server does not run. Its service is still listed. */
	#read(): PoolsReading {
		const { error, servicesError } = this;
		if (error !== null) return { ok: false, error };
		const pools = this.pools?.map((pool): Pool => {
			const isDown =
				isListed(pool) && pool.server && this.#machineOf(pool.server).state !== 'running';
			return isDown ? { name: backendOf(pool.name), protocol: null } : pool;
		});
		return pools && servicesError !== null
			? { ok: true, pools: pools.filter(isListed), servicesError }
			: { ok: true, pools: pools ?? null };
	}

	readPools(process: Process): Promise<PoolsReading> {
		return process
			.effect(() => this.#read())
			.catch(() => ({ ok: false, error: 'Cinder: no answer' }));
	}
}

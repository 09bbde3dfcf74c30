/** Simulates the list of pools that Cinder's scheduler has. Volumes themselves are not simulated. */

import type { Pool, PoolsReading } from '#core/model/cinder.ts';
import type { Machine } from './machine.ts';
import type { Process } from './process.ts';

export class VirtualCinder {
	/** Null in a cloud without Cinder. */
	pools: readonly Pool[] | null = null;
	/** Why its API refuses or fails, if it does. */
	error: string | null = null;
	readonly #machineOf: (name: string) => Machine;

	constructor(machineOf: (name: string) => Machine) {
		this.#machineOf = machineOf;
	}

	/** The scheduler leaves out a pool whose server does not run. */
	readPools(process: Process): Promise<PoolsReading> {
		const isUp = ({ server }: Pool) => !server || this.#machineOf(server).state === 'running';
		const answer = (): PoolsReading =>
			this.error === null
				? { ok: true, pools: this.pools?.filter(isUp) ?? null }
				: { ok: false, error: this.error };
		return process.effect(answer).catch(() => ({ ok: false, error: 'Cinder: no answer' }));
	}
}

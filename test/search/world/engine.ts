/** masakari-engine: it disables a reported host, waits, has Nova move its VMs, and retries once. */

import { isUnfinished, type VirtualRow } from '../../../scripts/lib/simulator/virtual-masakari.ts';
import type { Compute } from './compute.ts';
import type { Stage } from './stage.ts';

/** Work that yields the seconds for which it waits. */
type Work<Result> = Generator<number, Result>;

export class Engine {
	readonly #stage: Stage;
	readonly #compute: Compute;

	constructor(stage: Stage, compute: Compute) {
		this.#stage = stage;
		this.#compute = compute;
		stage.cloud.masakari.engine = (row) => this.#accept(row);
	}

	lastReportOf(host: string): VirtualRow | undefined {
		return this.#stage.cloud.masakari.rows.findLast(
			(row) => row.host === host && row.event === 'STOPPED',
		);
	}

	/** Whether any notification of a failure, or one of this host, is unfinished. */
	isEvacuating(host?: string): boolean {
		const { rows } = this.#stage.cloud.masakari;
		return rows.some(
			(row) => row.host === (host ?? row.host) && row.event === 'STOPPED' && isUnfinished(row),
		);
	}

	#accept(row: VirtualRow): void {
		const stage = this.#stage;
		const { history, cloud } = stage;
		if (row.event === 'STOPPED') stage.onAction('report', row.host);
		const work = this.#process(row);
		const proceed = (): void => {
			const isUndelivered = row.status === 'new' && history('rabbitmq-away').isTrue;
			if (isUndelivered || history('engine-away').isTrue) {
				cloud.time.after(10, proceed);
				return;
			}
			const { done, value } = work.next();
			if (done) row.status = value;
			stage.refresh();
			if (!done) cloud.time.after(value, proceed);
			else if (row.event === 'STOPPED') stage.onHappening(`evacuation-${value}`, row.host);
		};
		cloud.time.after(1, proceed);
	}

	*#process(row: VirtualRow): Work<'finished' | 'failed'> {
		if (row.event !== 'STOPPED') return 'finished';
		row.status = 'running';
		this.#stage.cloud.masakari.setMaintenance(row.host, true);
		if (yield* this.#evacuate(row.host)) return 'finished';
		row.status = 'error';
		yield this.#stage.randomOf(`engine ${row.host}`).between(1, 120);
		row.status = 'running';
		return (yield* this.#evacuate(row.host)) ? 'finished' : 'failed';
	}

	*#evacuate(host: string): Work<boolean> {
		const [stage, compute] = [this.#stage, this.#compute];
		const { history } = stage;
		if (history('nova-away').isTrue) return false;
		// nova-api first calls a nova-compute that it takes for up, and waits for the timeout.
		const rpcSeconds = compute.isUp(host) && !history('heard', host).isTrue ? 60 : 0;
		compute.editService(host, {
			isEnabled: false,
			disabledReason: 'Masakari detected host failed.',
		});
		yield rpcSeconds + (stage.has('no-wait') ? 1 : 180);
		const canMoveVms = !compute.isUp(host) && !history('rabbitmq-away').isTrue;
		if (history('nova-away').isTrue || (compute.vmsOn(host).length > 0 && !canMoveVms))
			return false;
		const finish = compute.beginEvacuation(host);
		yield stage.randomOf(`engine ${host}`).between(5, 10);
		return finish();
	}
}

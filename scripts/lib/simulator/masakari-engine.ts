/** Simulates masakari-engine: it disables a reported host, waits, has Nova move its VMs, and retries once. */

import type { Journal } from './journal.ts';
import type { Random } from './random.ts';
import type { Timeline } from './timeline.ts';
import type { VirtualMasakari, VirtualRow } from './virtual-masakari.ts';
import type { VirtualNova } from './virtual-nova.ts';

/** Work that yields the seconds for which it waits. */
type Work<Result> = Generator<number, Result>;

interface Surroundings {
	readonly time: Timeline;
	readonly masakari: VirtualMasakari;
	readonly nova: VirtualNova;
	readonly journal: Journal;
	randomOf(part: string): Random;
}

/** Nova's `rpc_response_timeout`, and the interval at which the engine retries a notification. */
const [rpcTimeoutSeconds, retrySeconds] = [60, 120];
/** Masakari's `wait_period_after_evacuation`, and its `notifications_expired_interval`. */
const [moveTimeoutSeconds, expirySeconds] = [90, 86_400];

export class MasakariEngine {
	isAway = false;
	/** Its `wait_period_after_service_update`. */
	waitSeconds = 0;
	/** False where Nova's short and full host names differ: it then takes each VM for moved at once. */
	waitsForVms = true;
	/** By host: whether it sent heartbeats when the engine last tried to move its VMs. */
	readonly wasRunningAtEvacuation = new Map<string, boolean>();
	/** Since release 15, such a notification ends as `failed` even if its retry moves all VMs. */
	readonly #withFailedMoves = new Set<VirtualRow>();
	/** The notifications that were `running` when the engine was restarted. */
	readonly #dropped = new Set<VirtualRow>();
	readonly #cloud: Surroundings;

	constructor(cloud: Surroundings) {
		this.#cloud = cloud;
	}

	accept(row: VirtualRow): void {
		const { time, masakari, nova, journal } = this.#cloud;
		const isFailure = row.event === 'STOPPED';
		if (isFailure) journal.emit('action', 'report', row.host, time.seconds);
		const work = this.#process(row);
		const proceed = (): void => {
			if (this.#dropped.has(row)) return;
			if (this.isAway || (row.status === 'new' && nova.isBrokerAway)) {
				time.after(10, proceed);
				return;
			}
			const { done, value } = work.next();
			masakari.changeCount++;
			if (!done) {
				time.after(value, proceed);
				return;
			}
			row.status = this.#withFailedMoves.has(row) ? 'failed' : value;
			if (isFailure) journal.emit('happening', `evacuation-${value}`, row.host);
		};
		time.after(1, proceed);
	}

	/**
	 * Drops the work of `running` notifications, which stay so until they expire. Only `new` and
	 * `error` are taken up again. Nova completes the moves that it has begun.
	 */
	restart(): void {
		const { time, masakari, journal } = this.#cloud;
		for (const row of masakari.rows) {
			if (row.status !== 'running' || this.#dropped.has(row)) continue;
			this.#dropped.add(row);
			time.at(row.createdAt + expirySeconds, () => {
				row.status = 'failed';
				masakari.changeCount++;
				journal.emit('happening', 'evacuation-failed', row.host);
			});
		}
	}

	*#process(row: VirtualRow): Work<'finished' | 'failed'> {
		if (row.event !== 'STOPPED') return 'finished';
		row.status = 'running';
		this.#cloud.masakari.setMaintenance(row.host, true);
		if (yield* this.#evacuate(row)) return 'finished';
		row.status = 'error';
		yield this.#cloud.randomOf(`engine ${row.host}`).between(1, retrySeconds);
		row.status = 'running';
		return (yield* this.#evacuate(row)) ? 'finished' : 'failed';
	}

	*#evacuate(row: VirtualRow): Work<boolean> {
		const { host } = row;
		const { nova } = this.#cloud;
		const isNovaAway = () => nova.isAway || nova.hostsInDownCell.has(host);
		if (isNovaAway()) return false;
		// nova-api first calls a nova-compute that it takes for up, and waits for the timeout.
		const isUnanswered = nova.isUp(host) && !nova.sendsHeartbeats(host);
		nova.editService(host, { isEnabled: false, disabledReason: 'Masakari detected host failed.' });
		yield (isUnanswered ? rpcTimeoutSeconds : 0) + this.waitSeconds;
		if (isNovaAway()) return false;
		const haveAllMoved = yield* this.#moveVms(host);
		if (!haveAllMoved) this.#withFailedMoves.add(row);
		return haveAllMoved;
	}

	*#moveVms(host: string): Work<boolean> {
		const { nova } = this.#cloud;
		this.wasRunningAtEvacuation.set(host, nova.sendsHeartbeats(host));
		const canMoveVms = !nova.isUp(host) && !nova.isBrokerAway;
		if (nova.vmsOn(host).length > 0 && !canMoveVms) return false;
		nova.resetHangingVms(host);
		const evacuations = nova.evacuate(host);
		if (!this.waitsForVms) return true;
		const isHanging = evacuations.some(({ hangsAfter }) => hangsAfter);
		yield isHanging ? moveTimeoutSeconds : nova.moveSeconds;
		return !isHanging && evacuations.every(({ status }) => status !== 'error');
	}
}

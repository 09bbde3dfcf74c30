/**
 * The engine of the embedded Masakari. It moves each notification through the same statuses as the
 * real one, but evacuates no VM.
 */

import {
	type MasakariState,
	type NotificationRow,
	type NotificationStatus,
	setMaintenance,
	setNotificationStatus,
} from './state.ts';

/** How a host's recovery ends. As in Masakari, `failed` comes after an `error` and a retry. */
export type RecoveryOutcome = 'finished' | 'failed' | 'error';

/** The speed of the engine, and the outcomes of its recoveries. */
export interface EngineOptions {
	/** The time from `new` to `running`. Default: 200. */
	readonly pickupMs?: number;
	/** The time from `running` to the outcome. Default: 1000. */
	readonly recoveryMs?: number;
	/** By host name. Default: `finished`. */
	readonly outcomes?: Readonly<Record<string, RecoveryOutcome>>;
}

/** The running engine. */
export interface Engine {
	/**
	 * While down, the engine picks up nothing. On its return it picks up every notification that is
	 * still `new`.
	 */
	setDown(isDown: boolean): void;
	setOutcome(host: string, outcome: RecoveryOutcome): void;
	isDown(): boolean;
	close(): void;
}

/** Starts an engine that processes every notification from now on. */
export function startEngine(state: MasakariState, options: EngineOptions = {}): Engine {
	const { pickupMs = 200, recoveryMs = 1000 } = options;
	const outcomes = new Map(Object.entries(options.outcomes ?? {}));
	const timers = new Set<NodeJS.Timeout>();
	let isDown = false;

	function schedule(ms: number, action: () => void): void {
		const timer = setTimeout(() => {
			timers.delete(timer);
			action();
		}, ms);
		timers.add(timer);
	}

	function pickUp(row: NotificationRow): void {
		if (isDown || row.status !== 'new') return;
		if (row.host.segment.enabled) setNotificationStatus(state, row, 'running');
		const finalStatus = statusWithoutRecovery(row);
		if (finalStatus !== null) {
			setNotificationStatus(state, row, finalStatus);
		} else {
			setMaintenance(state, row.host, true);
			schedule(recoveryMs, () => finish(row));
		}
	}

	function finish(row: NotificationRow): void {
		if (row.status !== 'running') return;
		const outcome = outcomes.get(row.host.name) ?? 'finished';
		setNotificationStatus(state, row, outcome === 'failed' ? 'error' : outcome);
		if (outcome === 'failed') schedule(recoveryMs, () => retry(row));
	}

	function retry(row: NotificationRow): void {
		if (row.status !== 'error') return;
		setNotificationStatus(state, row, 'running');
		schedule(recoveryMs, () => setNotificationStatus(state, row, 'failed'));
	}

	const onNotification = (row: NotificationRow): void => {
		if (row.status === 'new') schedule(pickupMs, () => pickUp(row));
	};
	state.events.on('notification', onNotification);

	return {
		setDown: (next) => {
			isDown = next;
			if (isDown) return;
			for (const row of state.notifications) onNotification(row);
		},
		setOutcome: (host, outcome) => {
			outcomes.set(host, outcome);
		},
		isDown: () => isDown,
		close: () => {
			state.events.off('notification', onNotification);
			for (const timer of timers) clearTimeout(timer);
			timers.clear();
		},
	};
}

/**
 * Returns the final status of a notification that needs no recovery, or null. Like Masakari, it
 * checks the segment first, then `host_status`, and the event last.
 */
function statusWithoutRecovery({
	host,
	type,
	payload,
}: NotificationRow): NotificationStatus | null {
	if (!host.segment.enabled || type !== 'COMPUTE_HOST') return 'ignored';
	if (payload['host_status'] !== 'NORMAL') return 'ignored';
	return payload['event'] === 'STARTED' ? 'finished' : null;
}

/**
 * Simulates Masakari's host notifications, without HTTP: the stored rows, the two kinds of 409, the
 * maintenance flag that follows a STOPPED, and error answers.
 */

import type { UpdateResult } from '#core/io/openstack/masakari-client.ts';
import { finalStatuses } from '#core/model/incident.ts';
import type { MasakariFacts, NotificationRow, SegmentHost } from '#core/model/openstack.ts';
import type { Notification, PostResult } from '#core/protocol/masakari.ts';
import type { Timeline } from './timeline.ts';

export interface VirtualRow extends NotificationRow {
	status: NotificationRow['status'];
	readonly host: string;
	readonly createdAt: number;
	readonly sender: string;
}

/** An irregular answer to a POST, from Masakari or from a proxy in front of it. */
interface IrregularAnswer {
	/** The HTTP status, or null if no answer comes. */
	readonly status: number | null;
	/** Whether Masakari stores the notification all the same. */
	readonly isStored: boolean;
}

const dropped = (status: number): IrregularAnswer => ({ status, isStored: false });
const stored = (status: number | null): IrregularAnswer => ({ status, isStored: true });

/** The irregular answers to pick from. 400 is rare, because it delays all controllers for 5 min. */
const irregularAnswers: readonly IrregularAnswer[] = [
	dropped(400),
	...[401, 401, 403, 403, 404, 429, 503, 503].map(dropped),
	// These answers are ambiguous: the notification may or may not be stored.
	...[500, 502, 504, null, null, 202].map(stored),
	...[500, 502, 504].map(dropped),
	{ status: null, isStored: false },
];

/** Returns an HTTP answer that contains no notification, whatever its status. */
function errorAnswer(status: number, message: string): PostResult {
	return {
		kind: 'answered',
		status,
		statusText: '',
		notification: null,
		json: { fault: { code: status, message } },
	};
}

const generatedAt = (row: { readonly generated_time: string }) => Date.parse(row.generated_time);

export const isUnfinished = ({ status }: NotificationRow): boolean =>
	!finalStatuses.some((final) => final === status);

export const recoveryMethods = ['auto', 'reserved_host', 'rh_priority', 'auto_priority'] as const;
export type RecoveryMethod = (typeof recoveryMethods)[number];

export class VirtualMasakari {
	/** That of its only segment. */
	recoveryMethod: RecoveryMethod = 'auto';
	readonly rows: VirtualRow[] = [];
	isUnreachable = false;
	/** How long its API takes for an answer. */
	answerSeconds = 0;
	/** What `postWithIrregularAnswer` picks from. */
	irregularAnswers = irregularAnswers;
	/** Hands an accepted notification to the engine. */
	onAccepted = (_row: VirtualRow) => {};
	/** Increases with each change of its notifications or hosts. */
	changeCount = 0;
	/** Hosts that are in no failover segment. */
	absentHosts: ReadonlySet<string> = new Set();
	readonly #hosts: readonly string[];
	readonly #time: Timeline;
	readonly #onMaintenance = new Set<string>();
	readonly #reserved = new Set<string>();

	constructor(hosts: readonly string[], time: Timeline) {
		this.#hosts = hosts;
		this.#time = time;
	}

	get stoppedNotifications(): VirtualRow[] {
		return this.rows.filter(({ event }) => event === 'STOPPED');
	}

	makeUnreachable(from: number, to: number): void {
		this.#time.at(from, () => Object.assign(this, { isUnreachable: true }));
		this.#time.at(to, () => Object.assign(this, { isUnreachable: false }));
	}

	/** Returns copies, newest first, so that an answer does not change after it was given. */
	#rowsSince(since: number, isListed = (_: NotificationRow) => false): NotificationRow[] {
		const rows = this.rows.filter((row) => generatedAt(row) >= since || isListed(row));
		return rows.map((row) => ({ ...row })).reverse();
	}

	/** Returns Masakari's hosts, and its recent or unprocessed notifications. `now` is the caller's wall clock. */
	facts(now: () => number): MasakariFacts {
		const date = Math.floor(this.#time.wallTimeMs / 1000) * 1000;
		const names = this.#hosts.filter((name) => !this.absentHosts.has(name));
		const method = this.recoveryMethod !== 'auto' && { recoveryMethod: this.recoveryMethod };
		const hosts = names.map((name): [string, SegmentHost] => {
			const on_maintenance = this.#onMaintenance.has(name);
			const segment = { segment: 'az1', segment_enabled: true };
			const reserved = this.isReserved(name) && { reserved: true as const };
			return [
				name,
				{ uuid: `uuid-${name}`, name, on_maintenance, ...segment, ...method, ...reserved },
			];
		});
		const rows = this.#rowsSince(
			this.#time.wallTimeMs - 3_600_000,
			({ status }) => status === 'new',
		);
		return { ok: true, date, offsetMs: now() - date, hosts: new Map(hosts), rows };
	}

	lookUp(uuid: string, since: string): readonly NotificationRow[] {
		return this.#rowsSince(Date.parse(since)).filter((row) => row.source_host_uuid === uuid);
	}

	status(uuid: string): NotificationRow['status'] | null {
		return this.rows.find((row) => row.uuid === uuid)?.status ?? null;
	}

	/** Processes a POST regularly, and returns the answer. */
	post({ notification }: Notification, sender: string): PostResult {
		const { hostname, generated_time, payload } = notification;
		const { event, host_status } = payload;
		if (this.absentHosts.has(hostname))
			return errorAnswer(400, `Host with name ${hostname} could not be found.`);
		if (this.#onMaintenance.has(hostname)) {
			return errorAnswer(409, `Host ${hostname} is already under maintenance.`);
		}
		const isDuplicate = this.rows.some((row) => {
			const isSameEvent = row.host === hostname && row.event === event;
			return isSameEvent && generatedAt(row) >= Date.parse(generated_time) - 180_000;
		});
		if (isDuplicate) return errorAnswer(409, 'Notification received is duplicate.');
		const row: VirtualRow = {
			uuid: `row-${this.rows.length}`,
			source_host_uuid: `uuid-${hostname}`,
			generated_time,
			event,
			host_status,
			status: 'new',
			host: hostname,
			createdAt: this.#time.seconds,
			sender,
		};
		this.rows.push(row);
		this.changeCount++;
		this.onAccepted(row);
		const { uuid, status } = row;
		return {
			kind: 'answered',
			status: 202,
			statusText: '',
			json: { notification: { uuid, status } },
			notification: { uuid, status },
		};
	}

	/** Processes a POST with a random irregular answer. Returns null if no answer comes. */
	postWithIrregularAnswer(body: Notification, sender: string): PostResult | null {
		const { status, isStored } = this.#time.pick(this.irregularAnswers) ?? stored(null);
		if (isStored) this.post(body, sender);
		return status === null ? null : errorAnswer(status, 'refused');
	}

	isOnMaintenance(host: string): boolean {
		return this.#onMaintenance.has(host);
	}

	isReserved(host: string): boolean {
		return this.#reserved.has(host);
	}

	/** The hosts that a recovery would try, whether or not they run. */
	get reservedHosts(): string[] {
		return this.#hosts.filter((host) => this.isReserved(host) && !this.isOnMaintenance(host));
	}

	setReserved(host: string, { isOn }: { readonly isOn: boolean }): void {
		if (isOn === this.isReserved(host)) return;
		this.changeCount++;
		if (isOn) this.#reserved.add(host);
		else this.#reserved.delete(host);
	}

	/** Masakari refuses to change a host while any notification of its segment is unfinished. */
	endMaintenance(host: string, { reserves = false } = {}): UpdateResult {
		if (this.rows.some(isUnfinished)) return { ok: false, error: 'Conflict', status: 409 };
		this.setMaintenance(host, { isOn: false });
		if (reserves) this.setReserved(host, { isOn: true });
		return { ok: true };
	}

	/**
	 * Sets a host's `on_maintenance`. An operator has to clear it before the host returns to service.
	 */
	setMaintenance(host: string, { isOn }: { readonly isOn: boolean }): void {
		this.changeCount++;
		if (isOn) this.#onMaintenance.add(host);
		else this.#onMaintenance.delete(host);
	}
}

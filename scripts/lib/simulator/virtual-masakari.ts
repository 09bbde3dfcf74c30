/** Masakari as far as it concerns hosts, without HTTP: rows, both 409s, maintenance after STOPPED, and refusals. */

import type { Notification, PostEnd } from '../../../handlers/lib/decide/recovery/notification.ts';
import type {
	MasakariFacts,
	NotificationRow,
	SegmentHost,
} from '../../../handlers/lib/model/openstack.ts';
import type { Timeline } from './timeline.ts';
import { assumed } from './times.ts';

export interface VirtualRow extends NotificationRow {
	status: NotificationRow['status'];
	readonly host: string;
	readonly createdAt: number;
	/** The controller that sent it. */
	readonly by: string;
}

/** What Masakari, or a proxy before it, makes of a POST instead of answering it properly. */
interface Refusal {
	/** Null: it never answers. */
	readonly status: number | null;
	/** Whether the notification is taken nevertheless. */
	readonly isTaken: boolean;
}

const refused = (status: number): Refusal => ({ status, isTaken: false });
const taken = (status: number | null): Refusal => ({ status, isTaken: true });

/** 400 is rare: it makes everybody wait for five minutes. */
const refusals: readonly Refusal[] = [
	refused(400),
	...[401, 401, 403, 403, 404, 429, 503, 503].map(refused),
	// What proves nothing: the row may be there or not.
	...[500, 502, 504, null, null, 202].map(taken),
	...[500, 502, 504].map(refused),
	{ status: null, isTaken: false },
];

/** An answer as our client reads it; without a notification in it, whatever its status. */
function answered(status: number, message: string): PostEnd {
	return {
		kind: 'answered',
		status,
		statusText: '',
		notification: null,
		json: { fault: { code: status, message } },
	};
}

const datedAt = (row: { readonly generated_time: string }) => Date.parse(row.generated_time);

export class VirtualMasakari {
	readonly rows: VirtualRow[] = [];
	isAway = false;
	/** Share of recoveries that finish. */
	succeeds = 0.9;
	/** Counts what has changed in its lists. */
	changes = 0;
	readonly #hosts: readonly string[];
	readonly #time: Timeline;
	readonly #maintained = new Set<string>();

	constructor(hosts: readonly string[], time: Timeline) {
		this.#hosts = hosts;
		this.#time = time;
	}

	/** The notifications of dead hosts that it took. */
	get told(): VirtualRow[] {
		return this.rows.filter(({ event }) => event === 'STOPPED');
	}

	/** Nobody reaches it for a while. */
	silence(from: number, to: number): void {
		this.#time.at(from, () => Object.assign(this, { isAway: true }));
		this.#time.at(to, () => Object.assign(this, { isAway: false }));
	}

	/** Copies, newest first: an answer does not change after it was given. */
	#rowsSince(since: number): NotificationRow[] {
		return this.rows.flatMap((row) => (datedAt(row) >= since ? [{ ...row }] : [])).reverse();
	}

	/** What it says to a controller whose wall clock this is. */
	facts(now: () => number): MasakariFacts {
		const date = Math.floor(this.#time.now / 1000) * 1000;
		const hosts = this.#hosts.map((name): [string, SegmentHost] => {
			const on_maintenance = this.#maintained.has(name);
			const segment = { segment: 'az1', segment_enabled: true };
			return [name, { uuid: `uuid-${name}`, name, on_maintenance, ...segment }];
		});
		const rows = this.#rowsSince(this.#time.now - 3_600_000);
		return { ok: true, date, offsetMs: now() - date, hosts: new Map(hosts), rows };
	}

	lookUp(uuid: string, since: string): readonly NotificationRow[] {
		return this.#rowsSince(Date.parse(since)).filter((row) => row.source_host_uuid === uuid);
	}

	status(uuid: string): NotificationRow['status'] | null {
		return this.rows.find((row) => row.uuid === uuid)?.status ?? null;
	}

	/** What becomes of a POST. */
	post({ notification }: Notification, by: string): PostEnd {
		const { hostname, generated_time, payload } = notification;
		const { event, host_status } = payload;
		if (this.#maintained.has(hostname)) {
			return answered(409, `Host ${hostname} is already under maintenance.`);
		}
		const isDuplicate = this.rows.some((row) => {
			const isSame = row.host === hostname && row.event === event;
			return isSame && datedAt(row) >= Date.parse(generated_time) - 180_000;
		});
		if (isDuplicate) return answered(409, 'Notification received is duplicate.');
		const row: VirtualRow = {
			uuid: `row-${this.rows.length}`,
			source_host_uuid: `uuid-${hostname}`,
			generated_time,
			event,
			host_status,
			status: 'new',
			host: hostname,
			createdAt: this.#time.time,
			by,
		};
		this.rows.push(row);
		this.changes++;
		this.#recover(row);
		const { uuid, status } = row;
		return {
			kind: 'answered',
			status: 202,
			statusText: '',
			json: { notification: { uuid, status } },
			notification: { uuid, status },
		};
	}

	/** The same where something else answers than Masakari's word on it; null where nobody ever does. */
	refuse(body: Notification, by: string): PostEnd | null {
		const { status, isTaken } = this.#time.pick(refusals) ?? taken(null);
		if (isTaken) this.post(body, by);
		return status === null ? null : answered(status, 'refused');
	}

	#recover(row: VirtualRow): void {
		const time = this.#time;
		time.after(time.between(0, 2), () => {
			row.status = 'running';
			this.changes++;
			if (row.event === 'STOPPED') this.maintain(row.host, true);
			time.after(time.between(1, assumed.recovery.seconds), () => {
				row.status = time.chance(this.succeeds) ? 'finished' : 'failed';
				this.changes++;
			});
		});
	}

	/** What an operator does to a host by hand, too: it is taken back before the host returns to service. */
	maintain(host: string, isOn: boolean): void {
		this.changes++;
		if (isOn) this.#maintained.add(host);
		else this.#maintained.delete(host);
	}
}

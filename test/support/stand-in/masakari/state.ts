/** The data of the embedded Masakari, and its rules for conflicts, filters and paging. */

import { randomUUID } from 'node:crypto';
import { EventEmitter } from 'node:events';
import type { Call } from './faults.ts';

/** Which release and deployment of Masakari to imitate. */
export interface Flavour {
	/**
	 * Release 22 has more fields, and microversion 1.3, which lists the moves of VMs. Default: 14.
	 */
	readonly release?: 14 | 22;
	/** Omits the `Date` header, like Masakari behind uWSGI. */
	readonly withoutDate?: boolean;
	/**
	 * How long each POST waits before its host is looked up. The real release 22 waits up to 5000 ms.
	 * Default: 0.
	 */
	readonly postDelayMs?: number;
	/** The names of the VMs, by host. */
	readonly vms?: Readonly<Record<string, readonly string[]>>;
}

/** A segment that exists from the start. */
export interface SegmentSpec {
	readonly name: string;
	/** Default: true. */
	readonly enabled?: boolean;
	readonly hosts: readonly (string | { readonly name: string; readonly onMaintenance: boolean })[];
	/** Only the real Masakari has these: another method than `auto`, and which of the hosts are reserved. */
	readonly recoveryMethod?: 'reserved_host' | 'rh_priority' | 'auto_priority';
	readonly reserved?: readonly string[];
}

/** The statuses of a notification. `error` is not final. */
export type NotificationStatus = 'new' | 'running' | 'error' | 'failed' | 'ignored' | 'finished';

/** A failover segment. */
export interface Segment {
	readonly id: number;
	readonly uuid: string;
	readonly name: string;
	enabled: boolean;
}

/** A host of one segment. Its name is case-sensitive. */
export interface Host {
	readonly id: number;
	readonly uuid: string;
	readonly name: string;
	readonly segment: Segment;
	onMaintenance: boolean;
}

/** A stored notification. All times are ms since the epoch. */
export interface NotificationRow {
	readonly id: number;
	readonly uuid: string;
	readonly host: Host;
	readonly type: string;
	readonly payload: Readonly<Record<string, string>>;
	readonly generatedAt: number;
	status: NotificationStatus;
	readonly createdAt: number;
	updatedAt: number | null;
}

/** All data of one embedded Masakari. */
export interface MasakariState {
	readonly now: () => number;
	readonly segments: Segment[];
	readonly hosts: Host[];
	readonly notifications: NotificationRow[];
	/** Emits the events that `Events` lists. */
	readonly events: EventEmitter;
}

/** The events for a row that is created or changed, and for each step of a request. */
export interface Events {
	notification: [NotificationRow];
	host: [Host];
	/** A request has been read completely. */
	call: [Call];
	/** A fault has been applied to a request. */
	fault: [Call];
	/** A request has been answered. */
	answer: [Call];
	/** A connection ended before the whole response was written. */
	gone: [Call];
}

/** Creates the given segments, and no notifications. All times come from `now`. */
export function createState(specs: readonly SegmentSpec[], now: () => number): MasakariState {
	const state = { now, segments: [], hosts: [], notifications: [], events: new EventEmitter() };
	for (const { name, enabled = true, hosts } of specs) {
		const segment = addSegment(state, name, enabled);
		for (const host of hosts) {
			if (typeof host === 'string') addHost(state, segment, host);
			else addHost(state, segment, host.name, host.onMaintenance);
		}
	}
	return state;
}

/** Adds an empty segment. */
export function addSegment({ segments }: MasakariState, name: string, enabled = true): Segment {
	const segment = { id: segments.length + 1, uuid: randomUUID(), name, enabled };
	segments.push(segment);
	return segment;
}

export function addHost(
	{ hosts }: MasakariState,
	segment: Segment,
	name: string,
	onMaintenance = false,
): Host {
	const host = { id: hosts.length + 1, uuid: randomUUID(), name, segment, onMaintenance };
	hosts.push(host);
	return host;
}

/**
 * Returns the host or segment with exactly this name. Throws otherwise, since that is a bug in the
 * test.
 */
export function findByName<Row extends { readonly name: string }>(
	rows: readonly Row[],
	name: string,
): Row {
	const row = rows.find((candidate) => candidate.name === name);
	if (row === undefined) throw new Error(`Masakari has no ${name}`);
	return row;
}

/** A notification as a client sent it. */
export interface NotificationBody {
	readonly type: string;
	readonly hostname: string;
	readonly generated_time: string;
	readonly payload: Readonly<Record<string, string>>;
}

/** Returns ms since the epoch, or null if the text is not a time. A time without a zone is UTC. */
export function parseTime(text: string): number | null {
	const [, withoutZone, zone = 'Z'] =
		/^(\d{4}-\d\d-\d\dT[\d:.]{8,15})(Z|[+-]\d\d:\d\d)?$/.exec(text) ?? [];
	const at = Date.parse(`${withoutZone}${zone}`);
	return Number.isNaN(at) ? null : at;
}

/** Stores an accepted notification with the status `new`. */
export function addNotification(
	state: MasakariState,
	sent: NotificationBody,
	host: Host,
): NotificationRow {
	const row: NotificationRow = {
		id: state.notifications.length + 1,
		uuid: randomUUID(),
		host,
		type: sent.type,
		payload: sent.payload,
		generatedAt: parseTime(sent.generated_time) ?? 0,
		status: 'new',
		createdAt: state.now(),
		updatedAt: null,
	};
	state.notifications.push(row);
	state.events.emit('notification', row);
	return row;
}

/** Moves a notification to another status. */
export function setNotificationStatus(
	state: MasakariState,
	row: NotificationRow,
	status: NotificationStatus,
): void {
	row.status = status;
	row.updatedAt = state.now();
	state.events.emit('notification', row);
}

/** Puts a host on maintenance, or takes it off. */
export function setMaintenance(state: MasakariState, host: Host, isOn: boolean): void {
	host.onMaintenance = isOn;
	state.events.emit('host', host);
}

/**
 * A notification is a duplicate of an equal one that was generated at most this long before it, or
 * at any time after it.
 */
const duplicateWindowMs = 180_000;

/**
 * Returns the message of the 409 for a valid notification, or null if there is no conflict. For
 * every event, maintenance is checked before duplicates.
 */
export function conflictMessageOf(
	sent: NotificationBody,
	host: Host,
	rows: readonly NotificationRow[],
): string | null {
	const messageStart = `Notification received from host ${sent.hostname} of type`;
	if (host.onMaintenance) {
		return `${messageStart} '${sent.type}' is ignored as the host is already under maintenance.`;
	}
	const since = (parseTime(sent.generated_time) ?? 0) - duplicateWindowMs;
	const canonicalJson = (payload: NotificationBody['payload']) =>
		JSON.stringify(Object.entries(payload).sort());
	const isDuplicate = rows.some(
		(row) =>
			row.host === host &&
			row.type === sent.type &&
			row.generatedAt >= since &&
			canonicalJson(row.payload) === canonicalJson(sent.payload),
	);
	return isDuplicate ? `${messageStart} ${sent.type} is duplicate.` : null;
}

/**
 * Whether a notification of any host in the segment is not final. Until then none of its hosts may
 * be changed.
 */
export function isUnderRecovery(segment: Segment, rows: readonly NotificationRow[]): boolean {
	const unfinished = ['new', 'running', 'error'];
	return rows.some((row) => row.host.segment === segment && unfinished.includes(row.status));
}

/**
 * Returns the notifications that match the query, or the message of a 400. Unknown filters are
 * ignored.
 */
export function filterNotifications(
	rows: readonly NotificationRow[],
	query: URLSearchParams,
): readonly NotificationRow[] | string {
	const matches = (name: string, value: string) => !query.has(name) || query.get(name) === value;
	const sinceText = query.get('generated-since');
	const since = sinceText === null ? 0 : parseTime(sinceText);
	if (since === null) return 'Invalid generated-since value';
	return rows.filter(
		(row) =>
			matches('source_host_uuid', row.host.uuid) &&
			matches('type', row.type) &&
			matches('status', row.status) &&
			row.generatedAt >= since,
	);
}

/**
 * Returns the page that `limit` and `marker` select, newest first, or the message of a 400. The
 * marker is an `id`, not a uuid.
 */
export function selectPage<Row extends { readonly id: number }>(
	rows: readonly Row[],
	query: URLSearchParams,
): readonly Row[] | string {
	const limit = Number(query.get('limit') ?? 1000);
	const marker = Number(query.get('marker') ?? Number.POSITIVE_INFINITY);
	if (!Number.isInteger(limit) || limit < 0) return 'Invalid input received: limit';
	if (Number.isNaN(marker)) return 'Marker could not be found.';
	const newest = rows.filter((row) => row.id < marker).sort((a, b) => b.id - a.id);
	return newest.slice(0, Math.min(limit, 1000));
}

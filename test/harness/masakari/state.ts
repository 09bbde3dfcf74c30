/** The rows of one embedded Masakari, and its rules over them: what it refuses, and what it lists. */

import { randomUUID } from 'node:crypto';
import { EventEmitter } from 'node:events';
import type { Call } from './faults.ts';

/** Which Masakari it is like. */
export interface Flavour {
	/** 22 has more fields and microversion 1.3, with what became of each VM. Default: 14. */
	readonly release?: 14 | 22;
	/** Behind uWSGI its answers have no `Date`. */
	readonly withoutDate?: boolean;
	/** How long each POST waits before its host is looked up: 22 waits up to 5000 ms. Default: 0. */
	readonly postDelayMs?: number;
	/** VMs by host. */
	readonly vms?: Readonly<Record<string, readonly string[]>>;
}

/** A segment to begin with. */
export interface SegmentSpec {
	readonly name: string;
	/** Default: yes. */
	readonly enabled?: boolean;
	readonly hosts: readonly (string | { readonly name: string; readonly onMaintenance: boolean })[];
}

/** The states of a notification; `error` is not final. */
export type Status = 'new' | 'running' | 'error' | 'failed' | 'ignored' | 'finished';

/** A failover segment. */
export interface Segment {
	readonly id: number;
	readonly uuid: string;
	readonly name: string;
	enabled: boolean;
}

/** A host of one segment; its name is compared with case. */
export interface Host {
	readonly id: number;
	readonly uuid: string;
	readonly name: string;
	readonly segment: Segment;
	onMaintenance: boolean;
}

/** A notification; all times are ms since the epoch. */
export interface NotificationRow {
	readonly id: number;
	readonly uuid: string;
	readonly host: Host;
	readonly type: string;
	readonly payload: Readonly<Record<string, string>>;
	readonly generatedAt: number;
	status: Status;
	readonly createdAt: number;
	updatedAt: number | null;
}

/** Everything that one embedded Masakari knows. */
export interface State {
	readonly now: () => number;
	readonly segments: Segment[];
	readonly hosts: Host[];
	readonly notifications: NotificationRow[];
	/** Carries what `Events` says. */
	readonly events: EventEmitter;
}

/** What can be listened for: rows made or changed, and requests as they go through. */
export interface Events {
	notification: [NotificationRow];
	host: [Host];
	/** A request has been read to its end. */
	call: [Call];
	/** A request has met a misbehaviour. */
	fault: [Call];
	/** A request has been answered. */
	answer: [Call];
	/** A connection ended before the whole answer was written. */
	gone: [Call];
}

/** Begins with the given segments and no notification; all times come from `now`. */
export function openState(specs: readonly SegmentSpec[], now: () => number): State {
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

/** Makes an empty segment. */
export function addSegment({ segments }: State, name: string, enabled = true): Segment {
	const segment = { id: segments.length + 1, uuid: randomUUID(), name, enabled };
	segments.push(segment);
	return segment;
}

/** Puts a host into a segment. */
export function addHost(
	{ hosts }: State,
	segment: Segment,
	name: string,
	onMaintenance = false,
): Host {
	const host = { id: hosts.length + 1, uuid: randomUUID(), name, segment, onMaintenance };
	hosts.push(host);
	return host;
}

/** The host or segment of exactly this name; a test that names another is wrong. */
export function named<Row extends { readonly name: string }>(
	rows: readonly Row[],
	name: string,
): Row {
	const row = rows.find((candidate) => candidate.name === name);
	if (row === undefined) throw new Error(`Masakari has no ${name}`);
	return row;
}

/** A notification as a client sent it. */
export interface Sent {
	readonly type: string;
	readonly hostname: string;
	readonly generated_time: string;
	readonly payload: Readonly<Record<string, string>>;
}

/** Ms since the epoch; null where it is no time. Without a zone it is UTC. */
export function parseTime(text: string): number | null {
	const [, plain, zone = 'Z'] =
		/^(\d{4}-\d\d-\d\dT[\d:.]{8,15})(Z|[+-]\d\d:\d\d)?$/.exec(text) ?? [];
	const at = Date.parse(`${plain}${zone}`);
	return Number.isNaN(at) ? null : at;
}

/** Makes a `new` row of what was accepted. */
export function addNotification(state: State, sent: Sent, host: Host): NotificationRow {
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
export function setStatus(state: State, row: NotificationRow, status: Status): void {
	row.status = status;
	row.updatedAt = state.now();
	state.events.emit('notification', row);
}

/** Puts a host on maintenance, or takes it off. */
export function setMaintenance(state: State, host: Host, isOn: boolean): void {
	host.onMaintenance = isOn;
	state.events.emit('host', host);
}

/** A row is a duplicate of one that was generated this long before it, or any time after. */
const duplicateWindowMs = 180_000;

/** Why a well-formed notification is a 409: maintenance counts before the duplicate, for any event. */
export function conflictOf(
	sent: Sent,
	host: Host,
	rows: readonly NotificationRow[],
): string | null {
	const from = `Notification received from host ${sent.hostname} of type`;
	if (host.onMaintenance) {
		return `${from} '${sent.type}' is ignored as the host is already under maintenance.`;
	}
	const since = (parseTime(sent.generated_time) ?? 0) - duplicateWindowMs;
	const textOf = (payload: Sent['payload']) => JSON.stringify(Object.entries(payload).sort());
	const isDuplicate = rows.some(
		(row) =>
			row.host === host &&
			row.type === sent.type &&
			row.generatedAt >= since &&
			textOf(row.payload) === textOf(sent.payload),
	);
	return isDuplicate ? `${from} ${sent.type} is duplicate.` : null;
}

/** Nobody may change a segment's hosts while a notification of any of them is not at its end. */
export function isUnderRecovery(segment: Segment, rows: readonly NotificationRow[]): boolean {
	const open = ['new', 'running', 'error'];
	return rows.some((row) => row.host.segment === segment && open.includes(row.status));
}

/** Notifications that the query asks for, or why it is a 400; unknown filters count for nothing. */
export function filtered(
	rows: readonly NotificationRow[],
	query: URLSearchParams,
): readonly NotificationRow[] | string {
	const shape = (name: string, value: string) => !query.has(name) || query.get(name) === value;
	const sinceText = query.get('generated-since');
	const since = sinceText === null ? 0 : parseTime(sinceText);
	if (since === null) return 'Invalid generated-since value';
	return rows.filter(
		(row) =>
			shape('source_host_uuid', row.host.uuid) &&
			shape('type', row.type) &&
			shape('status', row.status) &&
			row.generatedAt >= since,
	);
}

/** The page of a list that `limit` and `marker` ask for, newest first; the marker is an `id`, no uuid. */
export function page<Row extends { readonly id: number }>(
	rows: readonly Row[],
	query: URLSearchParams,
): readonly Row[] | string {
	const limit = Number(query.get('limit') ?? 1000);
	const before = Number(query.get('marker') ?? Number.POSITIVE_INFINITY);
	if (!Number.isInteger(limit) || limit < 0) return 'Invalid input received: limit';
	if (Number.isNaN(before)) return 'Marker could not be found.';
	const newest = rows.filter((row) => row.id < before).sort((a, b) => b.id - a.id);
	return newest.slice(0, Math.min(limit, 1000));
}

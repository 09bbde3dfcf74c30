import type { NotificationStatus } from '../../decide/recovery/incident.ts';
import type { HostEvent, NotificationRow } from '../../decide/recovery/notification.ts';
import { inputError, type Parse, parserOf } from '../parse.ts';
import { listOf, openstackTime, parseTime, theirs, under } from '../parts.ts';

/** A page of a list; `marker` asks for the next one. */
export interface Page<T> {
	readonly items: readonly T[];
	/** The `id` of the last row, since Masakari looks markers up by it, never by uuid; null if empty. */
	readonly marker: number | null;
}

/** A failover segment. */
export interface Segment {
	readonly uuid: string;
	readonly name: string;
	readonly enabled: boolean;
}

/** A host as its segment's list shows it. */
interface ListedHost {
	readonly uuid: string;
	readonly name: string;
	readonly on_maintenance: boolean;
}

/** A notification as the answers to a POST and to a look at one row show it. */
export interface NotificationState {
	readonly uuid: string;
	readonly status: NotificationStatus;
	/** Masakari's uuid of the host that it is about. */
	readonly source?: string;
}

interface RawRow {
	readonly id: number;
	readonly notification_uuid: string;
	readonly source_host_uuid: string;
	readonly generated_time: string;
	readonly status: NotificationStatus;
	readonly payload: Readonly<Record<string, unknown>> | null;
}
type RawState = Pick<RawRow, 'notification_uuid' | 'status'> &
	Partial<Pick<RawRow, 'source_host_uuid'>>;
/** An older Masakari cannot disable segments. */
type RawSegment = Omit<Segment, 'enabled'> & { readonly id: number; readonly enabled?: boolean };
type RawHost = ListedHost & { readonly id: number };

const uuid = { type: 'string', pattern: '^[0-9A-Za-z-]{1,64}$', description: 'a uuid' };
const id = { type: 'integer', minimum: 0 };
const name = { type: 'string', minLength: 1 };
const status = {
	type: 'string',
	enum: ['new', 'running', 'error', 'finished', 'failed', 'ignored'],
};
const state = { notification_uuid: uuid, status };
const row = theirs<RawRow>({
	...state,
	id,
	source_host_uuid: uuid,
	generated_time: openstackTime,
	payload: { type: 'object', nullable: true },
});
const segment = theirs<RawSegment>({ id, uuid, name, enabled: { type: 'boolean' } }, ['enabled']);
const host = theirs<RawHost>({ id, uuid, name, on_maintenance: { type: 'boolean' } });

const parseState = parserOf<{ readonly notification: RawState }>(
	'masakari-notification',
	under(
		'notification',
		theirs<RawState>({ ...state, source_host_uuid: uuid }, ['source_host_uuid']),
	),
);
const parseRows = parserOf<{ readonly notifications: readonly RawRow[] }>(
	'masakari-notifications',
	under('notifications', listOf(row)),
);
const parseSegmentList = parserOf<{ readonly segments: readonly RawSegment[] }>(
	'masakari-segments',
	under('segments', listOf(segment)),
);
const parseHostList = parserOf<{ readonly hosts: readonly RawHost[] }>(
	'masakari-hosts',
	under('hosts', listOf(host)),
);

/** `{"notification": {…}}`, from a POST or from one row. */
export const parseNotification: Parse<NotificationState> = (value, key) => {
	const { notification_uuid, status, source_host_uuid } = parseState(value, key).notification;
	return { uuid: notification_uuid, status, ...(source_host_uuid && { source: source_host_uuid }) };
};

/** A page of `GET /v1/notifications`. */
export const parseNotifications: Parse<Page<NotificationRow>> = (value, key) =>
	pageOf(parseRows(value, key).notifications, (raw) => toRow(raw, key));

/** A page of `GET /v1/segments`. */
export const parseSegments: Parse<Page<Segment>> = (value, key) =>
	pageOf(parseSegmentList(value, key).segments, ({ uuid, name, enabled = true }) => {
		return { uuid, name, enabled };
	});

/** A page of `GET /v1/segments/{uuid}/hosts`. */
export const parseHosts: Parse<Page<ListedHost>> = (value, key) =>
	pageOf(parseHostList(value, key).hosts, ({ uuid, name, on_maintenance }) => {
		return { uuid, name, on_maintenance };
	});

function pageOf<R extends { readonly id: number }, T>(
	raw: readonly R[],
	to: (raw: R) => T,
): Page<T> {
	return { items: raw.map(to), marker: raw.at(-1)?.id ?? null };
}

function toRow(raw: RawRow, key: string): NotificationRow {
	const { event, host_status } = raw.payload ?? {};
	const at = parseTime(raw.generated_time);
	if (at === null) throw inputError(key, 'generated_time is no time that exists');
	return {
		uuid: raw.notification_uuid,
		source_host_uuid: raw.source_host_uuid,
		generated_time: `${new Date(at).toISOString().slice(0, 19)}Z`,
		event: isEvent(event) ? event : null,
		host_status: typeof host_status === 'string' ? host_status : null,
		status: raw.status,
	};
}

function isEvent(value: unknown): value is HostEvent {
	return value === 'STOPPED' || value === 'STARTED';
}

import { type NotificationStatus, statusShape } from '../../model/incident.ts';
import type { HostEvent, NotificationRow } from '../../model/openstack.ts';
import * as is from '../../shape.ts';
import { inputError, type Parse, parserOf } from '../parse.ts';
import { openstackTime, parseTime, uuid } from '../parts.ts';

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
	/** Its `recovery_method`; absent if that is `auto`. */
	readonly method?: string;
}

/** A host as its segment's list shows it. */
interface ListedHost {
	readonly uuid: string;
	readonly name: string;
	readonly on_maintenance: boolean;
	readonly reserved?: true;
}

/** A notification as the answers to a POST and to a look at one row show it. */
export interface NotificationState {
	readonly uuid: string;
	readonly status: NotificationStatus;
	/** Masakari's uuid of the host that it is about. */
	readonly source?: string;
}

const state = { notification_uuid: uuid, status: statusShape };
const payload: is.Shape<Readonly<Record<string, unknown>>> = { type: 'object' };
const row = is.object({
	...state,
	id: is.count,
	source_host_uuid: uuid,
	generated_time: openstackTime,
	payload: is.orNull(payload),
});
const listed = { id: is.count, uuid, name: is.filled };
/** An older Masakari cannot disable segments. */
const segment = is.object({
	...listed,
	enabled: is.optional(is.boolean),
	recovery_method: is.optional(is.string),
});
const host = is.object({
	...listed,
	on_maintenance: is.boolean,
	reserved: is.optional(is.orNull(is.boolean)),
});
const notification = is.object({ ...state, source_host_uuid: is.optional(uuid) });

const parseState = parserOf('masakari-notification', is.object({ notification }));
const parseRows = parserOf('masakari-notifications', is.object({ notifications: is.listOf(row) }));
const parseSegmentList = parserOf('masakari-segments', is.object({ segments: is.listOf(segment) }));
const parseHostList = parserOf('masakari-hosts', is.object({ hosts: is.listOf(host) }));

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
	pageOf(
		parseSegmentList(value, key).segments,
		({ uuid, name, enabled = true, recovery_method: method = 'auto' }) => {
			return { uuid, name, enabled, ...(method !== 'auto' && { method }) };
		},
	);

/** A page of `GET /v1/segments/{uuid}/hosts`. */
export const parseHosts: Parse<Page<ListedHost>> = (value, key) =>
	pageOf(parseHostList(value, key).hosts, ({ uuid, name, on_maintenance, reserved }) => {
		return { uuid, name, on_maintenance, ...(reserved && { reserved }) };
	});

function pageOf<R extends { readonly id: number }, T>(
	raw: readonly R[],
	to: (raw: R) => T,
): Page<T> {
	return { items: raw.map(to), marker: raw.at(-1)?.id ?? null };
}

function toRow(raw: is.TypeOf<typeof row>, key: string): NotificationRow {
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

/** Shapes and parsers for the responses of Masakari's API: segments, hosts and notifications. */

import * as shape from '../../base/shape.ts';
import { type NotificationStatus, statusShape } from '../../model/incident.ts';
import type { HostEvent, NotificationRow } from '../../model/openstack.ts';
import { anything, rowTestOf, textOrNull } from '../lenient.ts';
import { inputError, type Parse, parserOf } from '../parse.ts';
import { openstackTime, parseTime, uuid } from '../primitives.ts';
import { valueAt } from '../validate.ts';

/** A page of a list. Pass `marker` to request the next one. */
export interface Page<T> {
	readonly items: readonly T[];
	/**
	 * The `id` of the last row, because Masakari looks markers up by id and never by uuid; null for
	 * an empty page.
	 */
	readonly marker: number | null;
}

export interface Segment {
	readonly uuid: string;
	readonly name: string;
	readonly enabled: boolean;
	/** Its `recovery_method`; absent if that is `auto`. */
	readonly recoveryMethod?: string;
}

export interface ListedHost {
	/** The marker of the page that follows this row. */
	readonly id: number;
	readonly uuid: string;
	readonly name: string;
	readonly on_maintenance: boolean;
	readonly reserved?: true;
}

/** A notification in the response to a POST, or to a GET of a single notification. */
export interface NotificationState {
	readonly uuid: string;
	readonly status: NotificationStatus;
	/** Masakari's uuid of the host that the notification is about. */
	readonly source?: string;
}

const notificationFields = { notification_uuid: uuid, status: statusShape };
const row = shape.object({
	...notificationFields,
	id: shape.count,
	source_host_uuid: uuid,
	generated_time: openstackTime,
	payload: shape.optional(anything),
});
const withId = shape.object({ id: shape.count });
const listItemFields = { id: shape.count, uuid, name: shape.nonEmpty };
/** `enabled` is absent in older Masakari releases, which cannot disable segments. */
const segment = shape.object({
	...listItemFields,
	enabled: shape.optional(shape.orNull(shape.boolean)),
	recovery_method: shape.optional(anything),
});
const host = shape.object({
	...listItemFields,
	on_maintenance: shape.orNull(shape.boolean),
	reserved: shape.optional(anything),
});
const notification = shape.object({
	...notificationFields,
	source_host_uuid: shape.optional(uuid),
});

const parseNotificationBody = parserOf('masakari-notification', shape.object({ notification }));
const parseNotificationList = parserOf(
	'masakari-notifications',
	shape.object({ notifications: shape.listOf(row) }),
);
const parseIds = parserOf('masakari-ids', shape.object({ notifications: shape.listOf(withId) }));
const isRow = rowTestOf('masakari-row', row);
const parseSegmentList = parserOf(
	'masakari-segments',
	shape.object({ segments: shape.listOf(segment) }),
);
const parseHostList = parserOf('masakari-hosts', shape.object({ hosts: shape.listOf(host) }));

/** `{"notification": {…}}`, from a POST or from a GET of a single notification. */
export const parseNotification: Parse<NotificationState> = (value, key) => {
	const { notification_uuid, status, source_host_uuid } = parseNotificationBody(
		value,
		key,
	).notification;
	return {
		uuid: notification_uuid,
		status,
		...(source_host_uuid && { source: source_host_uuid }),
	};
};

/** A page of `GET /v1/notifications` about all hosts, without its malformed rows. */
export const parseReadableNotifications: Parse<Page<NotificationRow>> = (value, key) => {
	const raw = parseIds(value, key).notifications;
	const rows = raw.filter(isRow).filter(({ generated_time }) => parseTime(generated_time) !== null);
	return { items: rows.map((one) => toRow(one, key)), marker: raw.at(-1)?.id ?? null };
};

/** The same for a look-up of our own notification. A row that was left out could be that one (I2). */
export const parseNotifications: Parse<Page<NotificationRow>> = (value, key) =>
	pageOf(parseNotificationList(value, key).notifications, (raw) => toRow(raw, key));

/** A page of `GET /v1/segments`. */
export const parseSegments: Parse<Page<Segment>> = (value, key) =>
	pageOf(parseSegmentList(value, key).segments, ({ uuid, name, enabled, recovery_method }) => {
		const recoveryMethod = textOrNull(recovery_method) ?? 'auto';
		const method = recoveryMethod !== 'auto' && { recoveryMethod };
		return { uuid, name, enabled: enabled !== false, ...method };
	});

/** A page of `GET /v1/segments/{uuid}/hosts`. */
export const parseHosts: Parse<Page<ListedHost>> = (value, key) =>
	pageOf(parseHostList(value, key).hosts, ({ id, uuid, name, on_maintenance, reserved }) => {
		return {
			id,
			uuid,
			name,
			on_maintenance: !!on_maintenance,
			...(reserved === true && { reserved }),
		};
	});

function pageOf<R extends { readonly id: number }, T>(
	raw: readonly R[],
	convert: (raw: R) => T,
): Page<T> {
	return { items: raw.map(convert), marker: raw.at(-1)?.id ?? null };
}

function toRow(raw: shape.TypeOf<typeof row>, key: string): NotificationRow {
	const event = valueAt(raw.payload, '/event');
	const generatedAt = parseTime(raw.generated_time);
	if (generatedAt === null) throw inputError(key, 'generated_time is not a valid time');
	return {
		uuid: raw.notification_uuid,
		source_host_uuid: raw.source_host_uuid,
		generated_time: `${new Date(generatedAt).toISOString().slice(0, 19)}Z`,
		event: isEvent(event) ? event : null,
		host_status: textOrNull(valueAt(raw.payload, '/host_status')),
		status: raw.status,
	};
}

function isEvent(value: unknown): value is HostEvent {
	return value === 'STOPPED' || value === 'STARTED';
}

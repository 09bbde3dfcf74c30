/** Formats the rows of the embedded Masakari as the JSON objects of its API. */

import type { Flavour, Host, NotificationRow, NotificationStatus, Segment } from './state.ts';

/**
 * Formats a time as Masakari does: UTC without a zone, with six decimals. Its own timestamps are
 * whole seconds.
 */
const formatTimeWithoutZone = (ms: number): string =>
	new Date(ms).toISOString().replace('Z', '000');
const formatWholeSeconds = (ms: number): string =>
	formatTimeWithoutZone(Math.floor(ms / 1000) * 1000);

export const segmentFields = ({ id, uuid, name, enabled }: Segment) => ({
	id,
	uuid,
	name,
	service_type: 'COMPUTE',
	enabled,
	recovery_method: 'auto',
});

export const hostFields = ({ id, uuid, name, segment, onMaintenance }: Host) => ({
	id,
	uuid,
	name,
	failover_segment_id: segment.uuid,
	type: 'COMPUTE',
	reserved: false,
	control_attributes: 'SSH',
	on_maintenance: onMaintenance,
});

/** A notification identifies its host only by uuid. */
export const notificationFields = (row: NotificationRow, { release }: Flavour) => ({
	id: row.id,
	notification_uuid: row.uuid,
	generated_time: formatTimeWithoutZone(row.generatedAt),
	source_host_uuid: row.host.uuid,
	type: row.type,
	payload: row.payload,
	status: row.status,
	created_at: formatWholeSeconds(row.createdAt),
	updated_at: row.updatedAt === null ? null : formatWholeSeconds(row.updatedAt),
	deleted_at: null,
	deleted: false,
	...(release === 22 && { failover_segment_uuid: row.host.segment.uuid, message: null }),
});

const vmoveStatuses: Readonly<Partial<Record<NotificationStatus, string>>> = {
	running: 'ongoing',
	error: 'failed',
	failed: 'failed',
	finished: 'succeeded',
};

/** Returns the VM moves (`vmoves`) of a recovery, one for each VM of the host. */
export function vmoveFields(row: NotificationRow, vms: readonly string[]): readonly object[] {
	const status = vmoveStatuses[row.status];
	if (status === undefined || row.payload['event'] !== 'STOPPED') return [];
	return vms.map((name, index) => ({
		id: index + 1,
		uuid: `${row.uuid}-${index}`,
		notification_uuid: row.uuid,
		instance_uuid: `uuid-of-${name}`,
		instance_name: name,
		source_host: row.host.name,
		dest_host: status === 'succeeded' ? 'elsewhere' : null,
		start_time: formatWholeSeconds(row.createdAt),
		end_time: status === 'ongoing' ? null : formatWholeSeconds(row.updatedAt ?? row.createdAt),
		type: 'evacuation',
		status,
		message: null,
	}));
}

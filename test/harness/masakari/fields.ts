/** How Masakari's rows look in an answer. */

import type { Flavour, Host, NotificationRow, Segment, Status } from './state.ts';

/** A time as Masakari writes it: naive, UTC, six digits, its own stamps in whole seconds. */
const naiveTime = (ms: number): string => new Date(ms).toISOString().replace('Z', '000');
const stamp = (ms: number): string => naiveTime(Math.floor(ms / 1000) * 1000);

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

/** A notification names its host by uuid only. */
export const notificationFields = (row: NotificationRow, { release }: Flavour) => ({
	id: row.id,
	notification_uuid: row.uuid,
	generated_time: naiveTime(row.generatedAt),
	source_host_uuid: row.host.uuid,
	type: row.type,
	payload: row.payload,
	status: row.status,
	created_at: stamp(row.createdAt),
	updated_at: row.updatedAt === null ? null : stamp(row.updatedAt),
	deleted_at: null,
	deleted: false,
	...(release === 22 && { failover_segment_uuid: row.host.segment.uuid, message: null }),
});

const vmoveStatuses: Readonly<Partial<Record<Status, string>>> = {
	running: 'ongoing',
	error: 'failed',
	failed: 'failed',
	finished: 'succeeded',
};

/** What becomes of each VM of a host while it is recovered. */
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
		start_time: stamp(row.createdAt),
		end_time: status === 'ongoing' ? null : stamp(row.updatedAt ?? row.createdAt),
		type: 'evacuation',
		status,
		message: null,
	}));
}

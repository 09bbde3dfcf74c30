/** How Nova's API shows each row. Fields that hostmonitor has no use for are left out. */

import { timeText } from '../http.ts';
import {
	type Action,
	type Evacuation,
	hostOf,
	type Nova,
	noValidHost,
	type Server,
	type Service,
} from './state.ts';

/** The project of all VMs. */
export const projectId = '0123456789abcdef0123456789abcdef';

export const vmStates = {
	ACTIVE: 'active',
	SHUTOFF: 'stopped',
	ERROR: 'error',
	SOFT_DELETED: 'soft-delete',
	DELETED: 'deleted',
} as const;

export function serviceFields(nova: Nova, service: Service) {
	const heartbeatAt = nova.lastHeartbeatAt(service);
	return {
		id: service.id,
		host: service.host,
		binary: 'nova-compute',
		status: service.disabledReason === null ? 'enabled' : 'disabled',
		disabled_reason: service.disabledReason || null,
		state: nova.isUp(service) ? 'up' : 'down',
		forced_down: service.forcedDown,
		updated_at: heartbeatAt === null ? null : timeText(heartbeatAt),
	};
}

export const hypervisorFields = ({ hypervisorId, host, vcpus, memoryMb }: Service) => ({
	id: hypervisorId,
	hypervisor_type: 'QEMU',
	service: { host },
	vcpus,
	memory_mb: memoryMb,
	local_gb: 1000,
});

export const serverFields = (server: Server) => ({
	id: server.id,
	name: server.name,
	description: server.description,
	tenant_id: projectId,
	status:
		server.task === 'rebooting_hard' && server.status === 'ACTIVE' ? 'HARD_REBOOT' : server.status,
	updated: `${timeText(server.updatedAt).slice(0, 19)}Z`,
	created: '2026-01-01T00:00:00Z',
	image: server.imageId === null ? '' : { id: server.imageId },
	flavor: server.flavor,
	metadata: server.metadata,
	'OS-EXT-SRV-ATTR:host': hostOf(server),
	'OS-EXT-STS:vm_state': vmStates[server.status],
	'OS-EXT-STS:task_state': server.task,
	'OS-EXT-STS:power_state': server.status === 'SHUTOFF' || server.isResetWhileOff ? 4 : 1,
	locked: server.isLocked,
	...(server.status === 'ERROR' && { fault: { message: noValidHost } }),
});

export const migrationFields = ({ id, server, from, to, status, createdAt, type }: Evacuation) => ({
	id,
	instance_uuid: server.id,
	migration_type: type ?? 'evacuation',
	source_compute: from,
	dest_compute: to,
	created_at: timeText(createdAt),
	updated_at: timeText(createdAt),
	status,
});

export const actionFields = (server: Server, action: Action, minorVersion: number) => ({
	action: action.name,
	instance_uuid: server.id,
	request_id: action.requestId,
	user_id: action.user,
	project_id: action.user === null ? null : projectId,
	start_time: timeText(action.at),
	message: action.result === 'Error' ? 'Error' : null,
	...(minorVersion >= 58 && { updated_at: timeText(action.at) }),
});

const eventNames: Partial<Record<Action['name'], string>> = {
	'live-migration': 'conductor_live_migrate_instance',
	create: 'compute__do_build_and_run_instance',
	start: 'compute_start_instance',
	stop: 'compute_stop_instance',
	reboot: 'compute_reboot_instance',
	evacuate: 'compute_rebuild_instance',
};

export function eventsOf({ name, at, result }: Action) {
	if (result === null) return [];
	return [{ event: eventNames[name], start_time: timeText(at), finish_time: timeText(at), result }];
}

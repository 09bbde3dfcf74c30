/** What Nova answers, as far as it concerns dead hosts. */

import type { ComputeService, Evacuation } from '../../decide/recovery/compute-service.ts';
import type { Vm } from '../../model/openstack.ts';
import * as is from '../../shape.ts';
import { type Parse, parserOf } from '../parse.ts';
import { openstackTime, parseTime, uuid } from '../parts.ts';

/** Before release 16 (Pike) a number. */
const serviceId: is.Shape<string | number> = { anyOf: [uuid, is.integer] };
const service = is.object({
	id: serviceId,
	host: is.text,
	status: is.among('enabled', 'disabled'),
	state: is.among('up', 'down'),
	forced_down: is.boolean,
	disabled_reason: is.orNull(is.text),
	updated_at: is.orNull(openstackTime),
});
const fault = is.object({ message: is.string });
/** The empty text if a VM boots from a volume. */
export const imageShape: is.Shape<string | object> = { anyOf: [is.string, is.object({})] };
const vm = is.object({
	id: uuid,
	name: is.text,
	status: is.text,
	tenant_id: is.optional(is.text),
	fault: is.optional(fault),
	image: is.optional(imageShape),
});
const migration = is.object({
	id: is.integer,
	instance_uuid: uuid,
	status: is.text,
	dest_compute: is.orNull(is.text),
});

const parseServiceList = parserOf('nova-services', is.object({ services: is.listOf(service) }));
const parseVmList = parserOf('nova-servers', is.object({ servers: is.listOf(vm) }));
const parseMigrationList = parserOf(
	'nova-migrations',
	is.object({ migrations: is.listOf(migration) }),
);

/** `GET /os-services` */
export const parseServices: Parse<ComputeService[]> = (value, key) =>
	parseServiceList(value, key).services.map((raw) => ({
		id: String(raw.id),
		host: raw.host,
		isUp: raw.state === 'up',
		isForcedDown: raw.forced_down,
		isEnabled: raw.status === 'enabled',
		disabledReason: raw.disabled_reason,
		updatedAt: parseTime(raw.updated_at),
	}));

/** `GET /servers/detail` */
export const parseVms: Parse<Vm[]> = (value, key) =>
	parseVmList(value, key).servers.map(({ id, name, status, fault, image, tenant_id: project }) => ({
		id,
		name,
		status,
		fault: fault?.message.trim() ?? null,
		...(project && { project }),
		...(image === '' && { bootsFromVolume: true }),
	}));

/** `GET /os-migrations`, the newest first. */
export const parseEvacuations: Parse<Evacuation[]> = (value, key) =>
	[...parseMigrationList(value, key).migrations]
		.sort((a, b) => b.id - a.id)
		.map(({ instance_uuid, status, dest_compute }) => {
			return { vm: instance_uuid, status, to: dest_compute };
		});

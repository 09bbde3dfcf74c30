/**
 * Shapes and parsers for the Nova responses that the recovery of a host needs: services, VMs and
 * evacuations.
 */

import type { ComputeService, Evacuation, Vm } from '../../model/openstack.ts';
import * as shape from '../../shape.ts';
import { type Parse, parserOf } from '../parse.ts';
import { openstackTime, parseTime, uuid } from '../primitives.ts';

/** A uuid, or a number before Nova 16 (Pike). */
const serviceId: shape.Shape<string | number> = { anyOf: [uuid, shape.integer] };
const service = shape.object({
	id: serviceId,
	host: shape.text,
	status: shape.oneOf('enabled', 'disabled'),
	state: shape.oneOf('up', 'down'),
	forced_down: shape.boolean,
	disabled_reason: shape.orNull(shape.text),
	updated_at: shape.orNull(openstackTime),
});
const fault = shape.object({ message: shape.string });
/** A server's `image` is an empty string if it boots from a volume. */
export const imageShape: shape.Shape<string | object> = { anyOf: [shape.string, shape.object({})] };
const vm = shape.object({
	id: uuid,
	name: shape.text,
	status: shape.text,
	tenant_id: shape.optional(shape.text),
	fault: shape.optional(fault),
	image: shape.optional(imageShape),
});
const migration = shape.object({
	id: shape.integer,
	instance_uuid: uuid,
	status: shape.text,
	dest_compute: shape.orNull(shape.text),
});

const parseServiceList = parserOf(
	'nova-services',
	shape.object({ services: shape.listOf(service) }),
);
const parseVmList = parserOf('nova-servers', shape.object({ servers: shape.listOf(vm) }));
const parseMigrationList = parserOf(
	'nova-migrations',
	shape.object({ migrations: shape.listOf(migration) }),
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

/**
 * Shapes and parsers for the Nova responses that the recovery of a host needs: services, VMs and
 * evacuations.
 */

import { maxTextLength } from '../../limits.ts';
import {
	type ComputeService,
	type Evacuation,
	resizeStatuses,
	type Vm,
} from '../../model/openstack.ts';
import * as shape from '../../shape.ts';
import { type Parse, parserOf } from '../parse.ts';
import { openstackTime, parseTime, uuid } from '../primitives.ts';
import { valueAt } from '../validate.ts';
import { anything, rowTestOf, textOrNull } from './lenient.ts';

/** A uuid, or a number before Nova 16 (Pike). */
const serviceId: shape.Shape<string | number> = { anyOf: [uuid, shape.integer] };
const service = shape.object({
	id: serviceId,
	host: shape.text,
	status: shape.oneOf('enabled', 'disabled'),
	state: shape.oneOf('up', 'down'),
	forced_down: shape.orNull(shape.boolean),
	disabled_reason: shape.optional(anything),
	updated_at: shape.orNull(openstackTime),
});
/** No VM is ever skipped, because its host could then count as empty. */
const vm = shape.object({
	id: uuid,
	name: shape.optional(anything),
	status: shape.orNull(shape.text),
	tenant_id: shape.optional(anything),
	fault: shape.optional(anything),
	/** An empty string if it boots from a volume. */
	image: shape.optional(anything),
	'OS-EXT-STS:power_state': shape.optional(anything),
});
const shutdownPowerState = 4;
const migration = shape.object({
	id: shape.integer,
	instance_uuid: shape.orNull(uuid),
	status: shape.orNull(shape.text),
	dest_compute: shape.orNull(shape.text),
});

const isService = rowTestOf('nova-service', service);
const textOf = (value: unknown) => textOrNull(value)?.slice(0, maxTextLength) ?? null;

const parseServiceList = parserOf(
	'nova-services',
	shape.object({ services: shape.listOf(service) }),
);
const parseVmList = parserOf('nova-servers', shape.object({ servers: shape.listOf(vm) }));
const parseMigrationList = parserOf(
	'nova-migrations',
	shape.object({ migrations: shape.listOf(migration) }),
);

/**
 * `GET /os-services`. A malformed service is left out, as Nova leaves out those of a slow cell. If
 * there is no other, as in the answer about one host, that is an error.
 */
export const parseServices: Parse<ComputeService[]> = (value, key) => {
	const rows = [valueAt(value, '/services')].flat().filter(isService);
	return (rows.length > 0 ? rows : parseServiceList(value, key).services).map((raw) => ({
		id: String(raw.id),
		host: raw.host,
		isUp: raw.state === 'up',
		isForcedDown: raw.forced_down === true,
		isEnabled: raw.status === 'enabled',
		disabledReason: textOf(raw.disabled_reason),
		updatedAt: parseTime(raw.updated_at),
	}));
};

/** `GET /servers/detail` */
export const parseVms: Parse<Vm[]> = (value, key) =>
	parseVmList(value, key).servers.map(
		({ id, name, status, fault, image, tenant_id: project, 'OS-EXT-STS:power_state': power }) => ({
			id,
			name: textOf(name) ?? id,
			status: status ?? 'UNKNOWN',
			fault: textOf(valueAt(fault, '/message'))?.trim() ?? null,
			...(typeof project === 'string' && project !== '' && { project }),
			...(resizeStatuses.includes(status ?? '') &&
				power === shutdownPowerState && { isStoppedInResize: true }),
			...(image === '' && { bootsFromVolume: true }),
		}),
	);

/** `GET /os-migrations`, the newest first. */
export const parseEvacuations: Parse<Evacuation[]> = (value, key) =>
	[...parseMigrationList(value, key).migrations]
		.sort((a, b) => b.id - a.id)
		.flatMap(({ instance_uuid: vm, status, dest_compute: to }) =>
			vm === null ? [] : [{ vm, status: status ?? 'unknown', to }],
		);

/**
 * Shapes and parsers for the Nova responses that the recovery of a host needs: services, VMs, their
 * actions and their evacuations.
 */

import { maxTextLength } from '../../base/limits.ts';
import * as shape from '../../base/shape.ts';
import {
	type ComputeService,
	type Evacuation,
	resizeStatuses,
	type Stopper,
	type Vm,
} from '../../model/openstack.ts';
import { anything, isTrueInMetadata, rowTestOf, textOrNull } from '../lenient.ts';
import { type Parse, parserOf } from '../parse.ts';
import { openstackTime, parseTime, uuid } from '../primitives.ts';
import { valueAt } from '../validate.ts';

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
	updated: shape.optional(anything),
	metadata: shape.optional(anything),
	'OS-EXT-STS:power_state': shape.optional(anything),
	'OS-EXT-STS:task_state': shape.optional(anything),
	'OS-EXT-SRV-ATTR:host': shape.optional(anything),
});
const shutdownPowerState = 4;
const migration = shape.object({
	id: shape.integer,
	instance_uuid: shape.orNull(uuid),
	status: shape.orNull(shape.text),
	dest_compute: shape.orNull(shape.text),
	created_at: shape.optional(anything),
});
const action = shape.object({
	action: shape.orNull(shape.text),
	user_id: shape.orNull(shape.text),
	/** `Error` if it has failed. */
	message: shape.optional(anything),
});
/** The actions after which a VM runs. A failed evacuation is logged too, so that is none of them. */
const startingActions = ['create', 'start', 'reboot', 'resume', 'unpause', 'unshelve', 'unrescue'];

const isService = rowTestOf('nova-service', service);
const textOf = (value: unknown) => textOrNull(value)?.slice(0, maxTextLength) ?? null;
const timeOf = (value: unknown) => parseTime(textOrNull(value)) || undefined;

const parseServiceList = parserOf(
	'nova-services',
	shape.object({ services: shape.listOf(service) }),
);
const parseVmList = parserOf('nova-servers', shape.object({ servers: shape.listOf(vm) }));
const parseMigrationList = parserOf(
	'nova-migrations',
	shape.object({ migrations: shape.listOf(migration) }),
);
const parseActionList = parserOf(
	'nova-actions',
	shape.object({ instanceActions: shape.listOf(action) }),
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

function vmOf(raw: shape.TypeOf<typeof vm>): Vm {
	const { id, name, status, fault, image, tenant_id: project } = raw;
	const [host, task] = [textOf(raw['OS-EXT-SRV-ATTR:host']), textOf(raw['OS-EXT-STS:task_state'])];
	const isShutDown = raw['OS-EXT-STS:power_state'] === shutdownPowerState;
	const updatedAt = timeOf(raw.updated);
	const trueMetadataKeys = Object.entries(raw.metadata ?? {}).flatMap(([key, value]) =>
		isTrueInMetadata(value) ? key : [],
	);
	return {
		id,
		name: textOf(name) ?? id,
		status: status ?? 'UNKNOWN',
		fault: textOf(valueAt(fault, '/message'))?.trim() ?? null,
		...(typeof project === 'string' && project !== '' && { project }),
		...(resizeStatuses.includes(status ?? '') && isShutDown && { isStoppedInResize: true }),
		...(image === '' && { bootsFromVolume: true }),
		...(trueMetadataKeys.length > 0 && { trueMetadataKeys }),
		...(host && { host }),
		...(task && { task }),
		...(updatedAt && { updatedAt }),
	};
}

/** `GET /servers/detail` */
export const parseVms: Parse<Vm[]> = (value, key) => parseVmList(value, key).servers.map(vmOf);

/**
 * `GET /servers/ID/os-instance-actions`, which has the newest first. Null unless the last change of
 * the VM's power was a stop, other than that of an evacuation. nova-compute stops a VM without a user.
 */
export const parseStopper: Parse<Stopper | null> = (value, key) => {
	// A start that has failed leaves the VM stopped by whoever had stopped it.
	const log = parseActionList(value, key).instanceActions.filter(
		({ message }) => message !== 'Error',
	);
	const index = log.findIndex(
		({ action }) => action === 'stop' || startingActions.includes(action ?? ''),
	);
	if (log[index]?.action !== 'stop') return null;
	// Masakari stops a VM that it has moved under the same user, which is not the VM's owner.
	const [{ user_id: stoppedBy }, ...earlier] = [log[index], ...log.slice(index + 1)];
	const move = earlier.find(({ action }) => !['lock', 'unlock'].includes(action ?? ''));
	if (stoppedBy !== null && move?.action === 'evacuate' && move.user_id === stoppedBy) return null;
	// nova-compute also stops a VM again that it finds running after its owner's stop.
	for (const { action, user_id } of log.slice(index)) {
		if (action !== 'stop') break;
		if (user_id !== null) return 'user';
	}
	return 'nova';
};

/** `GET /os-migrations`, the newest first. */
export const parseEvacuations: Parse<Evacuation[]> = (value, key) =>
	[...parseMigrationList(value, key).migrations]
		.sort((a, b) => b.id - a.id)
		.flatMap(({ instance_uuid: vm, status, dest_compute: to, created_at }) => {
			const createdAt = timeOf(created_at);
			if (vm === null) return [];
			return [{ vm, status: status ?? 'unknown', to, ...(createdAt && { createdAt }) }];
		});

/**
 * Parsers for the responses of Nova and Placement that the capacity forecast needs, and for the
 * data that is cached between two reads.
 */

import * as shape from '#core/base/shape.ts';
import { anything, isTrueInMetadata, rowTestOf } from '#core/schema/lenient.ts';
import { parserOf } from '#core/schema/parse.ts';
import { uuid } from '#core/schema/primitives.ts';
import { capacityReportShape } from '../model/capacity.ts';
import { anyObject, extraSpecsOf, flavorShape, resourcesOf, uncountedOf } from './flavor.ts';
import { type PlacedVm, placedVmShape } from './forecast/cloud.ts';

/** A list whose rows are tested one by one. The last id leads to the next page. */
const rows = shape.listOf(shape.object({ id: uuid }));
const links = shape.optional(shape.listOf(shape.object({ rel: shape.string })));

const server = shape.object({
	id: uuid,
	name: shape.orNull(shape.string),
	status: shape.string,
	image: anything,
	metadata: anyObject,
	'OS-EXT-SRV-ATTR:host': shape.orNull(shape.string),
	'os-extended-volumes:volumes_attached': shape.optional(shape.listOf(anyObject)),
	pinned_availability_zone: shape.optional(shape.orNull(shape.string)),
	flavor: flavorShape,
});

/** `GET /servers/detail`, from microversion 2.47 on. */
export const parseServerPage = parserOf(
	'room-servers',
	shape.object({ servers: rows, servers_links: links }),
);
const isServer = rowTestOf('room-server', server);

/**
 * Converts a Nova server for the forecast. Returns null if it is deleted, on no host, or malformed.
 * The forecast then notices its allocation as that of an unlisted VM.
 * `haMetadataKey` is the metadata key that marks a VM for evacuation, `HA_Enabled` by default.
 */
export function placedVmOf(vm: unknown, haMetadataKey: string): PlacedVm | null {
	if (!isServer(vm)) return null;
	const { id, status, 'OS-EXT-SRV-ATTR:host': host, pinned_availability_zone: zone } = vm;
	if (!host || status === 'DELETED' || status === 'SOFT_DELETED') return null;
	const uncounted = uncountedOf(vm.flavor);
	return {
		id,
		name: vm.name || id,
		host,
		status,
		needs: resourcesOf(vm.flavor, vm.image === ''),
		traits: Object.fromEntries(
			extraSpecsOf(vm.flavor, 'trait').map(([trait, requirement]) => [
				trait,
				requirement === 'required',
			]),
		),
		...(zone !== undefined && { zone }),
		hasOwnDisk: vm.image !== '' || (vm.flavor.ephemeral ?? 0) > 0,
		hasVolumes: (vm['os-extended-volumes:volumes_attached'] ?? []).length > 0,
		isMarked: isTrueInMetadata(vm.metadata[haMetadataKey]),
		...(vm.flavor.extra_specs?.['hw:tpm_version'] !== undefined && { hasTpm: true }),
		...(uncounted.length > 0 && { uncounted }),
	};
}

const service = shape.object({
	host: shape.name,
	status: shape.string,
	state: shape.optional(shape.string),
});

/**
 * `GET /os-services`, from 2.69 on. A service in an unreachable cell has the status UNKNOWN, and no
 * state.
 */
export const parseServiceStates = parserOf(
	'room-services',
	shape.object({ services: shape.listOf(anything) }),
);
export const isServiceState = rowTestOf('room-service', service);

const hypervisor = shape.object({
	id: uuid,
	hypervisor_type: shape.string,
	service: shape.object({ host: shape.name }),
	vcpus: shape.number,
	memory_mb: shape.number,
	local_gb: shape.number,
});

/**
 * `GET /os-hypervisors/detail` at 2.53, where `id` is the provider's uuid in Placement. From 2.88
 * on the sizes are missing.
 */
export const parseHypervisorPage = parserOf(
	'room-hypervisors',
	shape.object({ hypervisors: rows, hypervisors_links: links }),
);
export const isHypervisor = rowTestOf('room-hypervisor', hypervisor);

const aggregate = shape.object({
	availability_zone: shape.orNull(shape.string),
	hosts: shape.orNull(shape.listOf(shape.string)),
	metadata: shape.optional(shape.orNull(anyObject)),
});

/** `GET /os-aggregates` */
export const parseAggregates = parserOf(
	'room-aggregates',
	shape.object({ aggregates: shape.listOf(aggregate) }),
);

const group = shape.object({
	policy: shape.orNull(shape.string),
	members: shape.listOf(shape.string),
	rules: shape.optional(shape.orNull(anyObject)),
});

/** `GET /os-server-groups`, from 2.64 on. */
export const parseGroupPage = parserOf(
	'room-groups',
	shape.object({ server_groups: shape.listOf(group) }),
);

const provider = shape.object({
	resources: shape.recordOf(shape.object({ capacity: shape.number, used: shape.number })),
	traits: shape.listOf(shape.string),
});

/** Placement's `GET /allocation_candidates`, from 1.29 on. */
export const parseProviders = parserOf(
	'room-providers',
	shape.object({ provider_summaries: shape.recordOf(anything) }),
);
export const isProvider = rowTestOf('room-provider', provider);

/**
 * The data that is slow to read, and therefore cached. It only saves time: without it, everything
 * is read again.
 */
export type Inventory = shape.TypeOf<typeof inventoryShape>;
const inventoryShape = shape.object({
	version: shape.exactly(2),
	/**
	 * Nova's endpoint and the metadata key that marks VMs. If either changes, the cache is invalid.
	 */
	source: shape.string,
	/**
	 * When all VMs were last listed, and when changes were last read from Nova, in ms since the
	 * epoch.
	 */
	listedAt: shape.epochMs,
	updatedAt: shape.epochMs,
	/** The oldest first. */
	vms: shape.listOf(placedVmShape),
	hypervisors: shape.listOf(
		shape.object({ id: shape.string, host: shape.string, size: shape.recordOf(shape.number) }),
	),
	/**
	 * Placement's providers at the time when the hypervisors were read. A new provider may be a new
	 * hypervisor.
	 */
	providers: shape.listOf(shape.string),
	/** What the check has found out in its last reading, so that a command need not ask. See `Client`. */
	microversions: shape.optional(shape.recordOf(shape.boolean)),
	/** By host, the memory in MB that Placement had allocated beyond its VMs, after the search for those. */
	unlistedMb: shape.optional(shape.recordOf(shape.number)),
});

export const parseInventory = parserOf('room-inventory', inventoryShape);
export const parseCapacityReport = parserOf('room-report', capacityReportShape);

/** When the check reads the cloud again. */
export const parseSchedule = parserOf(
	'room-schedule',
	shape.object({
		/** The digest of the settings of the last reading. */
		settings: shape.string,
		waitMs: shape.durationMs,
		/** How many readings in a row gave no forecast for any host. */
		failures: shape.count,
	}),
);

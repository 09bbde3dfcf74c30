/** What Nova, Placement and Masakari answer about room for VMs, and what is kept of it between two readings. */

import { type Amounts, type Guest, guestShape } from '../../capacity/cloud.ts';
import { roomReportShape } from '../../capacity/report.ts';
import * as is from '../../shape.ts';
import { parserOf } from '../parse.ts';
import { uuid } from '../parts.ts';
import { imageShape } from './nova-answers.ts';

/** Owners choose these keys and values: none of them may make a list unreadable. */
const freeKeys: is.Shape<Readonly<Record<string, unknown>>> = { type: 'object' };
const links = is.optional(is.listOf(is.object({ rel: is.string })));
const amount = is.optional(is.orNull(is.number));
const numberOrText: is.Shape<number | string> = { anyOf: [is.number, is.string] };

type Server = is.TypeOf<typeof server>;
const server = is.object({
	id: uuid,
	name: is.orNull(is.string),
	status: is.string,
	image: imageShape,
	metadata: freeKeys,
	'OS-EXT-SRV-ATTR:host': is.orNull(is.string),
	'os-extended-volumes:volumes_attached': is.optional(is.listOf(freeKeys)),
	pinned_availability_zone: is.optional(is.orNull(is.string)),
	/** A deleted VM may have an empty one. */
	flavor: is.object({
		vcpus: amount,
		ram: amount,
		disk: amount,
		ephemeral: amount,
		swap: is.optional(numberOrText),
		extra_specs: is.optional(freeKeys),
	}),
});

/** `GET /servers/detail`, from 2.47 on. */
export const parseServerPage = parserOf(
	'room-servers',
	is.object({ servers: is.listOf(server), servers_links: links }),
);

/** The extra specs `PREFIX:NAME` of a VM's flavor, by that name. */
const specsOf = ({ flavor }: Server, prefix: string) =>
	Object.entries(flavor.extra_specs ?? {}).flatMap(([key, value]) =>
		key.startsWith(`${prefix}:`) ? [[key.slice(prefix.length + 1), value] as const] : [],
	);

/** What Nova asks Placement for. A VM that boots from a volume needs no root disk, whatever its flavor says. */
function needsOf(vm: Server): Amounts {
	const { vcpus, ram, disk, ephemeral, swap = 0, extra_specs = {} } = vm.flavor;
	const said = specsOf(vm, 'resources').map(([resource, count]) => [resource, Number(count) || 0]);
	const isDedicated =
		extra_specs['hw:cpu_policy'] === 'dedicated' || Number(extra_specs['resources:PCPU']) > 0;
	const rootGb = vm.image === '' ? 0 : (disk ?? 0);
	return {
		MEMORY_MB: ram ?? 0,
		[isDedicated ? 'PCPU' : 'VCPU']: vcpus ?? 0,
		DISK_GB: rootGb + (ephemeral ?? 0) + Math.ceil(Number(swap) / 1024),
		...Object.fromEntries(said),
	};
}

/** A VM as the forecast needs it; null if it is deleted, or on no host. `markKey` is Masakari's `HA_Enabled`. */
export function guestOf(vm: Server, markKey: string): Guest | null {
	const { id, status, 'OS-EXT-SRV-ATTR:host': host, pinned_availability_zone: zone } = vm;
	if (!host || status === 'DELETED' || status === 'SOFT_DELETED') return null;
	return {
		id,
		name: vm.name || id,
		host,
		status,
		needs: needsOf(vm),
		traits: Object.fromEntries(
			specsOf(vm, 'trait').map(([trait, how]) => [trait, how === 'required']),
		),
		...(zone !== undefined && { zone }),
		hasOwnDisk: vm.image !== '' || (vm.flavor.ephemeral ?? 0) > 0,
		hasVolumes: (vm['os-extended-volumes:volumes_attached'] ?? []).length > 0,
		isMarked: /^\s*(1|t|true|on|y|yes)\s*$/i.test(String(vm.metadata[markKey])),
	};
}

const service = is.object({ host: is.name, status: is.string, state: is.optional(is.string) });

/** `GET /os-services`, from 2.69 on: a service of a silent cell has the status UNKNOWN, and no state. */
export const parseServiceStates = parserOf(
	'room-services',
	is.object({ services: is.listOf(service) }),
);

const hypervisor = is.object({
	id: uuid,
	hypervisor_type: is.string,
	service: is.object({ host: is.name }),
	vcpus: is.number,
	memory_mb: is.number,
	local_gb: is.number,
});

/** `GET /os-hypervisors/detail` at 2.53, where `id` is Placement's. From 2.88 on the sizes are gone. */
export const parseHypervisorPage = parserOf(
	'room-hypervisors',
	is.object({ hypervisors: is.listOf(hypervisor), hypervisors_links: links }),
);

const aggregate = is.object({
	availability_zone: is.orNull(is.string),
	hosts: is.listOf(is.string),
});

/** `GET /os-aggregates` */
export const parseAggregates = parserOf(
	'room-aggregates',
	is.object({ aggregates: is.listOf(aggregate) }),
);

const group = is.object({
	policy: is.orNull(is.string),
	members: is.listOf(is.string),
	rules: is.object({ max_server_per_host: is.optional(numberOrText) }),
});

/** `GET /os-server-groups`, from 2.64 on. */
export const parseGroupPage = parserOf(
	'room-groups',
	is.object({ server_groups: is.listOf(group) }),
);

const provider = is.object({
	resources: is.recordOf(is.object({ capacity: is.number, used: is.number })),
	traits: is.listOf(is.string),
});

/** Placement's `GET /allocation_candidates`, from 1.29 on. */
export const parseProviders = parserOf(
	'room-providers',
	is.object({ provider_summaries: is.recordOf(provider) }),
);

/** What takes long to read, and so is kept. It only saves time: without it, everything is read anew. */
export type Inventory = is.TypeOf<typeof inventoryShape>;
const inventoryShape = is.object({
	version: is.exactly(1),
	/** Which Nova said it, and by which key VMs were taken for marked. */
	source: is.string,
	/** When all VMs were last listed, and when Nova was last asked what has changed, wall ms. */
	listedAt: is.time,
	updatedAt: is.time,
	/** The oldest first. */
	vms: is.listOf(guestShape),
	hypervisors: is.listOf(
		is.object({ id: is.string, host: is.string, size: is.recordOf(is.number) }),
	),
	/** Placement's providers when the hypervisors were read. A new provider may be a new hypervisor. */
	providers: is.listOf(is.string),
});

export const parseInventory = parserOf('room-inventory', inventoryShape);
export const parseRoomReport = parserOf('room-report', roomReportShape);

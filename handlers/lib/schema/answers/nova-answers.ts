/** What Nova answers, as far as it concerns dead hosts. */

import type { ComputeService, Evacuation, Vm } from '../../decide/recovery/compute-service.ts';
import { type Parse, parserOf } from '../parse.ts';
import { listOf, openstackTime, parseTime, theirs, under } from '../parts.ts';

interface RawService {
	/** A uuid; before release 16 (Pike) a number. */
	readonly id: string | number;
	readonly host: string;
	readonly status: 'enabled' | 'disabled';
	readonly state: 'up' | 'down';
	readonly forced_down: boolean;
	readonly disabled_reason: string | null;
	readonly updated_at: string | null;
}

interface RawVm {
	readonly id: string;
	readonly name: string;
	readonly status: string;
	readonly fault?: { readonly message: string };
}

interface RawMigration {
	readonly id: number;
	readonly instance_uuid: string;
	readonly status: string;
	readonly dest_compute: string | null;
}

const word = { type: 'string', maxLength: 4096 };
const wordOrNull = { ...word, nullable: true };
const id = { type: 'string', pattern: '^[0-9A-Za-z-]{1,64}$', description: 'a uuid' };

const service = theirs<RawService>({
	id: { anyOf: [id, { type: 'integer' }] },
	host: word,
	status: { type: 'string', enum: ['enabled', 'disabled'] },
	state: { type: 'string', enum: ['up', 'down'] },
	forced_down: { type: 'boolean' },
	disabled_reason: wordOrNull,
	updated_at: { ...openstackTime, nullable: true },
});
const vm = theirs<RawVm>(
	{
		id,
		name: word,
		status: word,
		fault: theirs<{ readonly message: string }>({ message: { type: 'string' } }),
	},
	['fault'],
);
const migration = theirs<RawMigration>({
	id: { type: 'integer' },
	instance_uuid: id,
	status: word,
	dest_compute: wordOrNull,
});

const parseServiceList = parserOf<{ readonly services: readonly RawService[] }>(
	'nova-services',
	under('services', listOf(service)),
);
const parseVmList = parserOf<{ readonly servers: readonly RawVm[] }>(
	'nova-servers',
	under('servers', listOf(vm)),
);
const parseMigrationList = parserOf<{ readonly migrations: readonly RawMigration[] }>(
	'nova-migrations',
	under('migrations', listOf(migration)),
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
	parseVmList(value, key).servers.map(({ id, name, status, fault }) => {
		return { id, name, status, fault: fault?.message.trim() ?? null };
	});

/** `GET /os-migrations`, the newest first. */
export const parseEvacuations: Parse<Evacuation[]> = (value, key) =>
	[...parseMigrationList(value, key).migrations]
		.sort((a, b) => b.id - a.id)
		.map(({ instance_uuid, status, dest_compute }) => {
			return { vm: instance_uuid, status, to: dest_compute };
		});

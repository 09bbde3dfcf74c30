/**
 * The section `block` of the fencing file, what the executable `fence-ceph` reads and prints, and
 * the answers of Ceph's command that it needs.
 */

import * as shape from '../base/shape.ts';
import { anything } from './lenient.ts';
import { parserOf } from './parse.ts';
import { valueAt } from './validate.ts';

const string = (description: string) => ({ ...shape.nonEmpty, description });

/** How to reach Ceph, and which of its clients are VMs. */
export type CephAccess = shape.TypeOf<typeof accessShape>;

const accessShape = shape.object({
	mon_host: string("the monitors' addresses, as in ceph.conf"),
	username: string('the name of a Ceph user'),
	// It becomes one word of CEPH_ARGS.
	key: shape.matching('^[A-Za-z0-9+/]+=*$', 'a key, as ceph auth get-key prints it'),
	vm_users: shape.optional(shape.listOf(string('the name of a Ceph user'))),
	other_addresses: shape.optional(shape.listOf(shape.matching('^[0-9a-f.:]+$', 'an IP address'))),
	command: shape.optional(shape.matching('^/', 'an absolute path')),
});

/** The same for the operator's file, in which an unknown key is a mistake. */
export const cephAccessSchema = shape.strict(accessShape.properties);

export type CephRequest = shape.TypeOf<typeof requestShape>;

const requestShape = shape.object({
	action: shape.oneOf(
		'clients',
		'daemons',
		'blocks',
		'test-rights',
		'test-health',
		'block',
		'unblock',
	),
	/** The IP address to block, to unblock, or to test the rights with. */
	address: shape.optional(shape.string),
	access: accessShape,
});

export const parseCephRequest = parserOf('ceph-request', requestShape);

const sessionShape = shape.object({
	address: shape.string,
	user: shape.string,
	caps: shape.string,
});

/**
 * `clients` prints the addresses of VMs' clients, their `sessions`, and the cluster's `fsid`. `daemons` prints
 * those of Ceph's daemons, and their `hostnames`. The other actions print the addresses that are blocked.
 */
export const parseCephResult = parserOf(
	'ceph-result',
	shape.object({
		addresses: shape.listOf(shape.string),
		sessions: shape.optional(shape.listOf(sessionShape)),
		hostnames: shape.optional(shape.listOf(shape.string)),
		isIncomplete: shape.optional(shape.boolean),
		fsid: shape.optional(shape.string),
		error: shape.optional(shape.string),
	}),
);

/** `osd dump`. `blocklist` maps each blocked address to the time at which its block expires. */
export const parseOsdDump = parserOf(
	'ceph-osd-dump',
	shape.object({ blocklist: shape.recordOf(anything) }),
);

/** `status`. The states of the placement groups come from the manager, and are stale without one. */
export const parseCephStatus = parserOf(
	'ceph-status',
	shape.object({
		health: shape.object({
			checks: shape.recordOf(shape.object({ summary: shape.object({ message: shape.string }) })),
		}),
		mgrmap: shape.object({ available: shape.boolean }),
		pgmap: shape.object({
			pgs_by_state: shape.listOf(shape.object({ state_name: shape.string, count: shape.count })),
		}),
	}),
);

/** `quorum_status`. `quorum_age` is the number of seconds since the monitors' last election. */
export const parseQuorumStatus = parserOf(
	'ceph-quorum-status',
	shape.object({
		quorum_names: shape.listOf(shape.string),
		quorum_age: shape.optional(shape.integer),
		monmap: shape.object({ fsid: shape.name }),
	}),
);

const endpointShape = shape.object({ addr: shape.string });

const endpointsShape = shape.object({ addrvec: shape.listOf(endpointShape) });

/** `osd dump`. An OSD that is down keeps its last addresses. */
export const parseOsdAddresses = parserOf(
	'ceph-osd-addresses',
	shape.object({ osds: shape.listOf(shape.object({ public_addrs: endpointsShape })) }),
);

/** `mon dump` */
export const parseMonitorAddresses = parserOf(
	'ceph-monitor-addresses',
	shape.object({ mons: shape.listOf(shape.object({ public_addrs: endpointsShape })) }),
);

/** `node ls`: by the kind of daemon and the name of a machine, the daemons that it has. */
export const parseNodes = parserOf('ceph-nodes', shape.recordOf(shape.recordOf(anything)));

const parseSessions = parserOf(
	'ceph-sessions',
	shape.listOf(
		shape.object({
			entity_name: shape.string,
			addrs: endpointsShape,
			socket_addr: endpointShape,
			caps: shape.optional(shape.object({ text: shape.optional(shape.string) })),
		}),
	),
);

/** `tell mon.NAME sessions`. Only those of `users` are read. The blocklist is compared with `addrs`. */
export function parseSessionsOf(users: readonly unknown[], value: unknown, key: string) {
	const isWanted = (session: unknown) => users.includes(valueAt(session, '/entity_name'));
	return parseSessions(Array.isArray(value) ? value.filter(isWanted) : value, key);
}

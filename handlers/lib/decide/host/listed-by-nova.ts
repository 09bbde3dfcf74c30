/**
 * Records which hosts Nova has listed. It leaves the hosts of a cell that is down out of its list of
 * services, and still answers 200. Only this record tells such a host from one that Nova never had.
 *
 * The record has a short hash for each host, so it takes 75 kB for 10,000 hosts however long their
 * names are. It changes only when a host is added or retired. A collision can only cause a hold.
 */

import type { AnnotationValues } from '../../model/annotations.ts';
import { hostsIn } from '../../model/snapshot.ts';
import { timersMs } from '../../model/timers.ts';
import type { Stored, World } from '../../model/world.ts';
import { heartbeatsKey } from './heartbeats.ts';

/** The annotation's name in place of a host's. */
export const listedKey = 'nova';

/** FNV-1a with 32 bits, because loading node:crypto would delay every handler. */
function hashOf(host: string): string {
	let hash = 0x811c9dc5;
	for (let i = 0; i < host.length; i++) hash = Math.imul(hash ^ host.charCodeAt(i), 0x01000193);
	return (hash >>> 0).toString(36);
}

export const listedHashes = ({ annotations }: Stored): ReadonlySet<string> =>
	new Set(annotations.listed[listedKey]?.value.hashes.split(' '));

export const listedRecordOf = (hosts: readonly string[]): AnnotationValues['listed'] => ({
	version: 1,
	hashes: [...new Set(hosts.map(hashOf))].sort().join(' '),
});

/** Returns the record after a reading. A host that Nova leaves out stays while a snapshot has it. */
export function nextListedRecord(listed: ReadonlyMap<string, unknown>, stored: Stored) {
	const before = listedHashes(stored);
	const leftOut = Object.values(stored.snapshots)
		.flatMap(({ value }) => hostsIn(value))
		.filter((host) => !listed.has(host) && before.has(hashOf(host)));
	return listedRecordOf([...listed.keys(), ...leftOut]);
}

/**
 * Whether Nova has listed the host before. The record cannot be rebuilt while a cell is down, so for
 * a day after a loss of KV that is assumed of every host.
 */
export function mayHaveBeenListed(
	host: string,
	{ stored, now }: World,
	hashes = listedHashes(stored),
): boolean {
	const lostAt = stored.annotations.heartbeats[heartbeatsKey]?.value.kv_lost_at ?? -Infinity;
	return Math.abs(now - lostAt) < timersMs.listedHostsRebuild || hashes.has(hashOf(host));
}

/**
 * Records which hosts Nova has ever had in its list of compute services. If a cell is down, Nova
 * leaves that cell's hosts out of the list, and still answers 200. Their VMs cannot be evacuated
 * then, so they must be held. Only this record tells such a host from one that Nova never had.
 *
 * The record has a short hash for each host, so it takes 75 kB for 10,000 hosts however long their
 * names are. It changes only when a host is added or retired. If two hashes collide, a host may be
 * held needlessly, but is never recovered wrongly.
 */

import type { AnnotationValues } from '../../model/annotations.ts';
import { hostsIn } from '../../model/snapshot.ts';
import { timersMs } from '../../model/timers.ts';
import type { Stored, World } from '../../model/world.ts';
import { heartbeatsKey } from './heartbeats.ts';

/** Most annotations are stored under a host's name. This one covers all hosts, under this name. */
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

/**
 * Returns the record after a reading of Nova's services. `listed` has those services, by the host's
 * name in Consul. A host that Nova now leaves out stays in the record for as long as any network's
 * snapshot lists it.
 */
export function nextListedRecord(listed: ReadonlyMap<string, unknown>, stored: Stored) {
	const before = listedHashes(stored);
	const leftOut = Object.values(stored.snapshots)
		.flatMap(({ value }) => hostsIn(value))
		.filter((host) => !listed.has(host) && before.has(hashOf(host)));
	return listedRecordOf([...listed.keys(), ...leftOut]);
}

/**
 * Whether Nova may have listed the host before. If KV is lost while a cell is down, the new record
 * lacks that cell's hosts. So for a day after a loss of KV, this is true of every host.
 */
export function mayHaveBeenListed(
	host: string,
	{ stored, now }: World,
	hashes = listedHashes(stored),
): boolean {
	const lostAt = stored.annotations.heartbeats[heartbeatsKey]?.value.kv_lost_at ?? -Infinity;
	return Math.abs(now - lostAt) < timersMs.listedHostsRebuild || hashes.has(hashOf(host));
}

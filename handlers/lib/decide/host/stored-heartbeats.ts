/**
 * All records of nova-compute's heartbeats (`heartbeats.ts`) share one KV value. In a large outage
 * more than `maxHostsWithHeartbeats` hosts are tracked, and this file decides whose records are
 * stored.
 */

import type { Heartbeats } from '../../model/annotations.ts';
import { isEvacuationOver } from '../../model/incident.ts';
import { inTurns } from '../../model/selection.ts';
import type { World } from '../../model/world.ts';
import { isLongSilent } from './heartbeats.ts';

/**
 * The value is rewritten with each heartbeat, so it has to stay small. This many records fit into
 * it, however long the names of the hosts are. A host without a record depends on what Nova says in
 * each cycle, so `storm.recover_after` ends its hold only if Nova answers within a cycle's 3 s.
 */
export const maxHostsWithHeartbeats = 250;

type Tracked = Pick<World, 'stored' | 'heartbeats'>;
type Entry = readonly [host: string, heartbeats: Heartbeats];

/**
 * Returns the records that a decision may need. They are in three groups: hosts that have just
 * failed, that are being recovered, and that were evacuated. The result takes one record from each
 * group in turn, so that each group keeps some when `heartbeatsToStore` cuts off the end.
 *
 * A host needs no record if it has no incident, is not forced down, and has missed several
 * heartbeats in a row with none that still counts (`isLongSilent`). Nova reports such a host as
 * down, or will after its own timeout, and each reading of Nova then shows that anew.
 */
export function neededHeartbeats({ stored, heartbeats }: Tracked): Entry[] {
	const [failed, recovering, evacuated]: [Entry[], Entry[], Entry[]] = [[], [], []];
	for (const entry of heartbeats) {
		const [host, beats] = entry;
		const incident = stored.incidents[host]?.value;
		if (incident && !isEvacuationOver(incident)) recovering.push(entry);
		else if (incident || beats.is_forced_down) evacuated.push(entry);
		else if (!isLongSilent(beats)) failed.push(entry);
	}
	return inTurns([failed, recovering, evacuated]);
}

/**
 * Whether the host's record may have been dropped because of the limit. A heartbeat shows only as
 * the difference from a stored record, so the host's heartbeats may then go on unnoticed. Each
 * cycle begins a dropped record anew, so it has counted no heartbeat as received or as missed.
 */
export function mayLackHeartbeatRecord(host: string, { heartbeats }: Tracked): boolean {
	const { received, missed } = heartbeats.get(host) ?? {};
	return heartbeats.size > maxHostsWithHeartbeats && received === 0 && missed === 0;
}

/**
 * Returns the records to store, sorted by host. If a host's record is left out, its heartbeats are
 * counted neither as received nor as missed, so it is not recovered before Nova itself reports it
 * down.
 */
export function heartbeatsToStore(world: Tracked): Entry[] {
	const all = [...world.heartbeats];
	const kept = all.length > maxHostsWithHeartbeats ? neededHeartbeats(world) : all;
	return kept.slice(0, maxHostsWithHeartbeats).sort(([a], [b]) => (a < b ? -1 : 1));
}

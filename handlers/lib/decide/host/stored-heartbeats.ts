/** Decides whose heartbeats are stored, if more hosts are tracked than one KV value should have. */

import type { Heartbeats } from '../../model/annotations.ts';
import { isEvacuationOver } from '../../model/incident.ts';
import { inTurns } from '../../model/selection.ts';
import type { World } from '../../model/world.ts';
import { isLongSilent } from './heartbeats.ts';

/** The value is rewritten with each heartbeat. So many records fit whatever the names of the hosts. */
export const maxHostsWithHeartbeats = 250;

type Tracked = Pick<World, 'stored' | 'heartbeats'>;
type Entry = readonly [host: string, heartbeats: Heartbeats];

/**
 * Returns the records that a decision may need, the most urgent first. A host that Nova has given up by
 * itself needs none, because each reading shows that anew.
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

/** Whether the limit may have cost a host its record, so that its heartbeats go on unnoticed. */
export function mayLackHeartbeatRecord(host: string, { heartbeats }: Tracked): boolean {
	const { received, missed } = heartbeats.get(host) ?? {};
	return heartbeats.size > maxHostsWithHeartbeats && received === 0 && missed === 0;
}

/** Without a record, no heartbeat of a host is noticed, and it is not recovered before Nova has it down. */
export function heartbeatsToStore(world: Tracked): Entry[] {
	const all = [...world.heartbeats];
	const kept = all.length > maxHostsWithHeartbeats ? neededHeartbeats(world) : all;
	return kept.slice(0, maxHostsWithHeartbeats).sort(([a], [b]) => (a < b ? -1 : 1));
}

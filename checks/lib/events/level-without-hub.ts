/**
 * Decides whether the loss of the hub pages. Like any other loss of protection, it only warns in a pause.
 * The pause is in KV, so it is read from the copy that this controller's Consul server still has.
 */

import type { EpochMs } from '#core/base/time.ts';
import type { StaleEntries } from '#core/io/consul/kv.ts';
import { isEvacuationOver } from '#core/model/incident.ts';
import { isInForce } from '#core/model/world.ts';
import { parseEntry } from '#core/schema/kv/entry.ts';
import { parseIncident, parsePauses } from '#core/schema/kv/stored.ts';
import { type Level, levels } from '../model/finding.ts';

export type ReadStaleKeys = (start: string) => Promise<StaleEntries>;

/** No pause can be ended without the hub, so one without an end counts only until it would be recalled. */
const maxAgeMs = 4 * 3_600_000;

async function readIsCoveredByPause(read: ReadStaleKeys, now: EpochMs): Promise<boolean> {
	const { entries, ageMs } = await read('paused');
	const pauses = entries.flatMap((entry) => Object.values(parseEntry(entry, parsePauses).pauses));
	if (!(ageMs < maxAgeMs) || !pauses.some((pause) => isInForce(pause, now))) return false;
	// A pause does not cover a recovery that has begun (I16).
	const incidents = (await read('hosts/')).entries.map((entry) => parseEntry(entry, parseIncident));
	return incidents.every(isEvacuationOver);
}

/** If anything is in doubt, it pages. */
export async function readLevelWithoutHub(
	read: ReadStaleKeys | undefined,
	now: EpochMs,
): Promise<Level> {
	const isCovered = read && (await readIsCoveredByPause(read, now).catch(() => false));
	return isCovered ? levels.warning : levels.critical;
}

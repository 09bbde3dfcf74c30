/**
 * Detects a Consul watch that has stopped running its handler. Each cycle computes a fingerprint of
 * the data that each watch covers. If the fingerprint changes and the handler does not complete a
 * run in time, the watch is reported as dead.
 *
 * That works without any watch, because a periodic Consul health check runs cycles too.
 */

import type { HandlerRuns, Snapshot } from '../model/kv.ts';
import type { View, WatchState } from '../model/view.ts';
import type { Stored, World } from '../model/world.ts';
import { ownView } from './host/state.ts';

/** The name of the `keyprefix` watch on the hub (the Consul cluster with our KV). */
export const aggregateWatch = 'aggregate-hosts';
/** Returns the name of the `checks` watch on one network. */
export const snapshotWatch = (network: string) => `snapshot-network ${network}`;

/** How long each handler may take to complete. This allows for one run that hangs, and the next. */
const snapshotTimeoutSeconds = 45;
const aggregateTimeoutSeconds = 200;

/** Returns the fingerprint of a network: the 32-bit FNV-1a hash of the hosts that are down. */
export function networkFingerprint({ down }: Snapshot): number {
	let hash = 0x811c9dc5;
	for (const char of Object.keys(down).join('\n')) {
		hash = Math.imul(hash ^ (char.codePointAt(0) ?? 0), 0x01000193) >>> 0;
	}
	return hash;
}

/** Returns the fingerprint of all snapshots: the highest modify index among them. */
export function latestSnapshotIndex({ snapshots }: Pick<Stored, 'snapshots'>): number {
	return Math.max(0, ...Object.values(snapshots).map(({ index }) => index));
}

/**
 * A change that the handler has missed is forgotten after this long. Otherwise one failed run would
 * have the watch reported as dead until its data changes again. A watch that is really dead is
 * reported anew after the next change.
 */
const maxReportSeconds = 3600;
/** The periodic check detects a change at most this late: its interval plus its longest run. */
const detectionLagSeconds = 35;

/**
 * Whether no change is waiting for the watch's handler. A change is handled if the handler has run
 * since a cycle detected it. The handler is often faster than the periodic check, so a run shortly
 * before also counts if the data that it handled (`saw`) had the same fingerprint.
 */
function isHandled(watch: WatchState, lastRun: HandlerRuns['ran'][string] | undefined) {
	const { fingerprint, pendingSince } = watch;
	if (pendingSince === null) return true;
	if (lastRun === undefined) return false;
	const lagSeconds = lastRun.saw === fingerprint ? detectionLagSeconds : 0;
	return lastRun.at >= pendingSince - lagSeconds;
}

function ownHandlerRuns({ stored, self, bootId }: World): HandlerRuns['ran'] {
	const runs = stored.runs[self]?.value;
	return runs?.boot_id === bootId ? runs.ran : {};
}

/**
 * Returns each watch's fingerprint, and since when a change of it has been waiting for the handler.
 * An unreadable network keeps its last fingerprint.
 */
export function decideWatches(world: World): View['watches'] {
	const { settings, reads, snapshots, stored, uptime } = world;
	const storedWatches = ownView(world)?.watches ?? {};
	// A time in the future was stored before a restart: a restarted container keeps its host's boot
	// id, but its uptime starts again at 0.
	const isFromEarlierBoot = Object.values(storedWatches).some(
		({ pendingSince }) => pendingSince !== null && pendingSince > uptime,
	);
	const previous = isFromEarlierBoot ? {} : storedWatches;
	const lastRuns = ownHandlerRuns(world);
	const fingerprints = settings.networks.map((network): [string, number | null] => {
		const snapshot = reads[network]?.ok ? snapshots[network] : undefined;
		return [snapshotWatch(network), snapshot ? networkFingerprint(snapshot) : null];
	});
	fingerprints.push([aggregateWatch, latestSnapshotIndex(stored)]);
	const watches: Record<string, WatchState> = {};
	for (const [watch, fingerprint] of fingerprints) {
		const before = previous[watch];
		if (before === undefined) {
			if (fingerprint !== null) watches[watch] = { fingerprint, pendingSince: null };
			continue;
		}
		const isPending =
			!isHandled(before, lastRuns[watch]) && uptime - (before.pendingSince ?? 0) < maxReportSeconds;
		const updated = {
			fingerprint: fingerprint ?? before.fingerprint,
			pendingSince: isPending ? before.pendingSince : null,
		};
		const newlyChanged = { ...updated, pendingSince: uptime };
		const isNewChange =
			!isPending &&
			updated.fingerprint !== before.fingerprint &&
			!isHandled(newlyChanged, lastRuns[watch]);
		watches[watch] = isNewChange ? newlyChanged : updated;
	}
	return watches;
}

/** Returns the watches whose handler has not completed a run in time after a change. */
export function deadWatches(watches: View['watches'], world: World): string[] {
	const lastRuns = ownHandlerRuns(world);
	return Object.entries(watches).flatMap(([watch, state]) => {
		const timeoutSeconds =
			watch === aggregateWatch ? aggregateTimeoutSeconds : snapshotTimeoutSeconds;
		const isOverdue = world.uptime - (state.pendingSince ?? world.uptime) > timeoutSeconds;
		return isOverdue && !isHandled(state, lastRuns[watch]) ? [watch] : [];
	});
}

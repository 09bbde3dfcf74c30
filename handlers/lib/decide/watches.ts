import type { HandlerRuns, Snapshot, View } from '../model/kv.ts';
import type { Stored, World } from '../model/world.ts';
import { isGapKey } from './gates/observation-gaps.ts';

// What a watch looks at is told in one number: the same number, the same state.

/** The watch `keyprefix` of the hub. */
export const aggregateWatch = 'aggregate-hosts';
/** The watch `checks` of one network. */
export const snapshotWatch = (network: string) => `snapshot-network ${network}`;

/** How long a handler may take to end: one that hangs, and the next one behind it. */
const snapshotSeconds = 45;
const aggregateSeconds = 200;

/** Of a network: who is down. FNV-1a tells lists of names apart in few bytes. */
export function sawOfNetwork({ down }: Snapshot): number {
	let hash = 0x811c9dc5;
	for (const char of Object.keys(down).join('\n')) {
		hash = Math.imul(hash ^ (char.codePointAt(0) ?? 0), 0x01000193) >>> 0;
	}
	return hash;
}

/** Of all snapshots: which is the newest. */
export function sawOfSnapshots({ snapshots }: Pick<Stored, 'snapshots'>): number {
	return Math.max(0, ...Object.values(snapshots).map(({ index }) => index));
}

/** How long a change that no run has answered is spoken of; the next one begins anew. */
const spokenSeconds = 3600;
/** A check notices a change up to its interval and its longest run later. */
const noticedSeconds = 35;

type Trigger = View['watches'][string];

/** Whether the handler has run since a check noticed the change, or shortly before and saw the same. */
function isAnswered({ saw, changed }: Trigger, last: HandlerRuns['ran'][string] | undefined) {
	if (changed === null) return true;
	if (last === undefined) return false;
	return last.at >= changed || (last.saw === saw && last.at >= changed - noticedSeconds);
}

function runsOf({ stored, self, bootId }: World): HandlerRuns['ran'] {
	const own = stored.runs[self]?.value;
	return own?.boot_id === bootId ? own.ran : {};
}

/**
 * What each watch looks at, and since when a change of it waits for its handler to run. A network that cannot be
 * read shows nothing.
 */
export function decideWatches(world: World): View['watches'] {
	const { settings, reads, snapshots, stored, self, bootId, uptime } = world;
	const own = stored.views[self]?.value;
	const before = own?.boot_id === bootId ? own.watches : {};
	// A container that was restarted has its host's boot id, and an uptime that begins anew.
	const isOld = Object.values(before).some(({ changed }) => changed !== null && changed > uptime);
	const previous = isOld ? {} : before;
	const ran = runsOf(world);
	const seen = settings.networks.map((network): [string, number | null] => {
		const snapshot = reads[network]?.ok ? snapshots[network] : undefined;
		return [snapshotWatch(network), snapshot ? sawOfNetwork(snapshot) : null];
	});
	seen.push([aggregateWatch, sawOfSnapshots(stored)]);
	const next: Record<string, Trigger> = {};
	for (const [watch, saw] of seen) {
		const before = previous[watch];
		if (before === undefined) {
			if (saw !== null) next[watch] = { saw, changed: null };
			continue;
		}
		const waits = !isAnswered(before, ran[watch]) && uptime - (before.changed ?? 0) < spokenSeconds;
		const now = { saw: saw ?? before.saw, changed: waits ? before.changed : null };
		const fresh = { ...now, changed: uptime };
		const isFresh = !waits && now.saw !== before.saw && !isAnswered(fresh, ran[watch]);
		next[watch] = isFresh ? fresh : now;
	}
	return next;
}

/** Watches whose handler has not run to its end since what they look at changed, long ago. */
export function deadWatches(watches: View['watches'], world: World): string[] {
	const ran = runsOf(world);
	return Object.entries(watches).flatMap(([watch, trigger]) => {
		if (isGapKey(watch)) return [];
		const patience = watch === aggregateWatch ? aggregateSeconds : snapshotSeconds;
		const late = world.uptime - (trigger.changed ?? world.uptime) > patience;
		return late && !isAnswered(trigger, ran[watch]) ? [watch] : [];
	});
}

import type { Readable, Reading, Reads, Vector } from '../../model/health.ts';
import type { Snapshot } from '../../model/kv.ts';
import type { Settings } from '../../model/settings.ts';
import { timersMs } from '../../model/timers.ts';
import type { ProbeResult, Stored } from '../../model/world.ts';

type State = 'up' | 'down' | 'left' | 'vanished' | 'unknown';
export const states: readonly State[] = ['up', 'down', 'left', 'vanished', 'unknown'];

export const emptySnapshot: Snapshot = {
	version: 1,
	up: {},
	down: {},
	left: {},
	vanished: {},
	unknown: {},
	moving: {},
	maintenance: [],
	servers: [],
};

/** What came of knocking at old doors, by network and host, and when (wall ms). */
interface OldDoors {
	readonly probes: Readonly<Record<string, ReadonlyMap<string, ProbeResult>>>;
	readonly now: number;
}

/** Where the host's agent was last up; undefined or empty if nobody knows. */
export function addressIn(snapshot: Snapshot | undefined, host: string): string | undefined {
	const state = states.find((one) => snapshot?.[one][host] !== undefined);
	return state && snapshot?.[state][host];
}

/** Hosts that gossip has at another address than before, and their old doors. */
export function movedHosts(
	snapshot: Snapshot | undefined,
	reading: Reading | undefined,
): ReadonlyMap<string, string> {
	const moved = new Map<string, string>();
	for (const [host, { door }] of reading?.ok ? reading.nodes : []) {
		const before = addressIn(snapshot, host);
		if (before && door !== undefined && door !== before) moved.set(host, before);
	}
	return moved;
}

/**
 * The doors after this read. With a forged address one host could have its neighbour's knocks go astray. So a door
 * follows its host only once the old address has been silent for five minutes, whoever knocks there.
 */
function decideDoors(
	previous: Snapshot,
	reading: Readable,
	probes: ReadonlyMap<string, ProbeResult> | undefined,
	now: number,
) {
	const doors: Record<string, string> = Object.assign({}, ...states.map((s) => previous[s]));
	const moving: Record<string, number> = {};
	const moved = movedHosts(previous, reading);
	for (const [host, { door }] of reading.nodes) {
		if (door === undefined) continue;
		if (!moved.has(host)) {
			doors[host] = door;
			continue;
		}
		const since = previous.moving[host] ?? now;
		const probe = probes?.get(host);
		if (probe === 'silent' && now - since >= timersMs.addressChange) doors[host] = door;
		else if (probe === 'silent' || (probe === undefined && host in previous.moving)) {
			moving[host] = since;
		}
	}
	return { doors, moving };
}

/**
 * The next snapshot of a network that could be read. Controllers whose gossip differs must not overwrite each
 * other for ever. So a host that is unclear keeps its last clear state, and a leave is listed only of a host that
 * was listed before, until the host is seen again or an operator forgets it.
 */
export function decideSnapshot(
	previous: Snapshot,
	reading: Readable,
	probes?: ReadonlyMap<string, ProbeResult>,
	now = 0,
): Snapshot {
	const before = new Map<string, State>();
	for (const state of states) {
		for (const host of Object.keys(previous[state])) before.set(host, state);
	}
	const after = new Map<string, State>();
	for (const [host, { health }] of reading.nodes) {
		if (health === 'unknown') after.set(host, before.get(host) ?? 'unknown');
		else if (health !== 'left' || before.has(host)) after.set(host, health);
	}
	for (const [host, state] of before) {
		const isGone = !reading.nodes.has(host) && !reading.unmonitored.has(host);
		if (isGone) after.set(host, state === 'left' ? 'left' : 'vanished');
	}
	const { doors, moving } = decideDoors(previous, reading, probes, now);
	const hosts: Record<State, Record<string, string>> = {
		up: {},
		down: {},
		left: {},
		vanished: {},
		unknown: {},
	};
	for (const [host, state] of [...after].sort(([a], [b]) => (a < b ? -1 : 1))) {
		hosts[state][host] = doors[host] ?? '';
	}
	const remembered = previous.maintenance.filter((host) => !reading.registered.has(host));
	return {
		...previous,
		...hosts,
		moving,
		maintenance: [...new Set([...remembered, ...reading.maintenance])].sort(),
		servers: [...reading.servers].sort(),
	};
}

/** Snapshots by network as they stand after these reads: the stored one where a network is unreadable. */
export function currentSnapshots(
	{ networks }: Pick<Settings, 'networks'>,
	reads: Reads,
	stored: Pick<Stored, 'snapshots'>,
	old?: OldDoors,
): Readonly<Record<string, Snapshot>> {
	return Object.fromEntries(
		networks.map((network) => {
			const before = stored.snapshots[network]?.value ?? emptySnapshot;
			const reading = reads[network];
			if (!reading?.ok) return [network, before];
			return [network, decideSnapshot(before, reading, old?.probes[network], old?.now)];
		}),
	);
}

/** Every host that a snapshot lists, and what each network says of it. */
export function vectorsOf(
	{ networks }: Pick<Settings, 'networks'>,
	snapshots: Readonly<Record<string, Snapshot>>,
): ReadonlyMap<string, Vector> {
	const vectors = new Map<string, Vector>();
	const nothing: Vector = Object.fromEntries(networks.map((network) => [network, 'unknown']));
	for (const network of networks) {
		const snapshot = snapshots[network] ?? emptySnapshot;
		for (const state of states) {
			const health = state === 'vanished' ? 'unknown' : state;
			for (const host of Object.keys(snapshot[state])) {
				vectors.set(host, { ...(vectors.get(host) ?? nothing), [network]: health });
			}
		}
	}
	return vectors;
}

/** A snapshot that takes the address which gossip has of a host for its own, since an operator says so. */
export function withoutOldAddress(snapshot: Snapshot, host: string, door: string): Snapshot {
	const state = states.find((one) => snapshot[one][host] !== undefined);
	const { [host]: _, ...moving } = snapshot.moving;
	return state ? { ...snapshot, moving, [state]: { ...snapshot[state], [host]: door } } : snapshot;
}

/** A snapshot without a host that an operator forgets. */
export function forgetHost(snapshot: Snapshot, host: string): Snapshot {
	const without = <T>(hosts: Readonly<Record<string, T>>) =>
		Object.fromEntries(Object.entries(hosts).filter(([name]) => name !== host));
	return {
		...snapshot,
		up: without(snapshot.up),
		down: without(snapshot.down),
		unknown: without(snapshot.unknown),
		vanished: without(snapshot.vanished),
		left: without(snapshot.left),
		moving: without(snapshot.moving),
		maintenance: snapshot.maintenance.filter((name) => name !== host),
	};
}

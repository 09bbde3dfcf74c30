/**
 * Computes the snapshot of a network: the last known health and address of every host. It is stored
 * in KV, and keeps what Consul forgets, such as hosts that left or vanished.
 */

import type { EpochMs } from '../../base/time.ts';
import type { NetworkReadings, Reading, SuccessfulReading, Vector } from '../../model/health.ts';
import type { Snapshot } from '../../model/kv.ts';
import type { Settings } from '../../model/settings.ts';
import {
	addressIn,
	emptySnapshot,
	hasVanishedWhileDown,
	type SnapshotList,
	snapshotLists,
} from '../../model/snapshot.ts';
import { timersMs } from '../../model/timers.ts';
import { isUnanswered, type ProbeResult, type Stored, type World } from '../../model/world.ts';

/** The results of probing the old addresses of moved hosts, by network and host. */
interface OldAddressProbes {
	readonly probes: Readonly<Record<string, ReadonlyMap<string, ProbeResult>>>;
	readonly now: EpochMs;
}

/** Whether some network has forgotten the host, as restarted servers do with dead members. */
export const hasVanished = (host: string, { snapshots }: Pick<World, 'snapshots'>): boolean =>
	Object.values(snapshots).some(({ vanished }) => host in vanished);

/** Returns the hosts that gossip lists at a new address, each with its old address. */
export function movedHosts(
	snapshot: Snapshot | undefined,
	reading: Reading | undefined,
): ReadonlyMap<string, string> {
	const moved = new Map<string, string>();
	for (const [host, { address }] of reading?.ok ? reading.nodes : []) {
		const oldAddress = addressIn(snapshot, host);
		if (oldAddress && address !== undefined && address !== oldAddress) moved.set(host, oldAddress);
	}
	return moved;
}

/**
 * Returns the hosts' addresses after this read, and in `moving` since when each old address has not
 * answered. A host that joins gossip under another host's name could otherwise redirect the probes
 * of that host. So a new address is adopted only once the old one has answered no controller for
 * `timers.addressChange`.
 */
function decideAddresses(
	previous: Snapshot,
	reading: SuccessfulReading,
	probes: ReadonlyMap<string, ProbeResult> | undefined,
	now: EpochMs,
) {
	const addresses: Record<string, string> = Object.assign(
		{},
		...snapshotLists.map((list) => previous[list]),
	);
	const moving: Record<string, EpochMs> = {};
	const moved = movedHosts(previous, reading);
	for (const [host, { address }] of reading.nodes) {
		if (address === undefined) continue;
		if (!moved.has(host)) {
			addresses[host] = address;
			continue;
		}
		const since = previous.moving[host] ?? now;
		const probe = probes?.get(host);
		// This is the probe of the old address. If it is answered, the host drops out of `moving`, and
		// the wait starts again. If this run has not probed the address, a wait that has begun goes on.
		if (isUnanswered(probe) && now - since >= timersMs.addressChange) addresses[host] = address;
		else if (isUnanswered(probe) || (probe === undefined && host in previous.moving)) {
			moving[host] = since;
		}
	}
	return { addresses, moving };
}

/**
 * Returns the updated snapshot of a readable network.
 *
 * All controllers write the same snapshot, and their gossip can differ. Two rules keep them from
 * overwriting each other for ever: a host whose health is `unknown` keeps its last state, and only
 * a host that the snapshot already lists can become `left`. A host stays `left` until it is seen
 * again, or an operator runs `forget`. The first snapshot, as after a loss of KV, takes the hosts
 * that have left too: they may have been shut down with their VMs.
 */
export function decideSnapshot(
	previous: Snapshot,
	reading: SuccessfulReading,
	probes?: ReadonlyMap<string, ProbeResult>,
	now: EpochMs = 0,
): Snapshot {
	const before = new Map<string, SnapshotList>();
	for (const state of snapshotLists) {
		for (const host of Object.keys(previous[state])) before.set(host, state);
	}
	const isFirst = before.size === 0 && previous.servers.length === 0;
	const after = new Map<string, SnapshotList>();
	for (const [host, { health }] of reading.nodes) {
		if (health === 'unknown') after.set(host, before.get(host) ?? 'unknown');
		else if (health !== 'left' || before.has(host) || isFirst) after.set(host, health);
	}
	for (const [host, state] of before) {
		const hasDisappeared = !reading.nodes.has(host) && !reading.unmonitored.has(host);
		if (hasDisappeared) after.set(host, state === 'left' ? 'left' : 'vanished');
	}
	const { addresses, moving } = decideAddresses(previous, reading, probes, now);
	const hosts: Record<SnapshotList, Record<string, string>> = {
		up: {},
		down: {},
		left: {},
		vanished: {},
		unknown: {},
	};
	for (const [host, state] of [...after].sort(([a], [b]) => (a < b ? -1 : 1))) {
		hosts[state][host] = addresses[host] ?? '';
	}
	// Only a host that is in the catalog can show that its `consul maint` has ended.
	const stillInMaintenance = previous.maintenance.filter((host) => !reading.registered.has(host));
	const { vanished_down: _, ...kept } = previous;
	const vanishedDown = Object.keys(hosts.vanished).filter(
		(host) => before.get(host) === 'down' || hasVanishedWhileDown(previous, host),
	);
	return {
		...kept,
		...hosts,
		...(vanishedDown.length > 0 && { vanished_down: vanishedDown }),
		moving,
		maintenance: [...new Set([...stillInMaintenance, ...reading.maintenance])].sort(),
		servers: [...reading.servers].sort(),
	};
}

/** Gossip goes on listing a host that has left after `forget`, and a first snapshot would take it again. */
function withoutForgottenHosts(
	reading: SuccessfulReading,
	previous: Snapshot,
	{ annotations }: Pick<Stored, 'annotations'>,
): SuccessfulReading {
	const gone = Object.keys(annotations.forgotten).filter(
		(host) => reading.nodes.get(host)?.health === 'left' && addressIn(previous, host) === undefined,
	);
	if (gone.length === 0) return reading;
	return {
		...reading,
		nodes: new Map([...reading.nodes].filter(([host]) => !gone.includes(host))),
	};
}

/** Returns each network's snapshot after these reads. An unreadable network keeps its stored one. */
export function currentSnapshots(
	{ networks }: Pick<Settings, 'networks'>,
	reads: NetworkReadings,
	stored: Pick<Stored, 'snapshots' | 'annotations'>,
	oldAddressProbes?: OldAddressProbes,
): Readonly<Record<string, Snapshot>> {
	return Object.fromEntries(
		networks.map((network) => {
			const previous = stored.snapshots[network]?.value ?? emptySnapshot;
			const reading = reads[network];
			if (!reading?.ok) return [network, previous];
			const known = withoutForgottenHosts(reading, previous, stored);
			return [
				network,
				decideSnapshot(previous, known, oldAddressProbes?.probes[network], oldAddressProbes?.now),
			];
		}),
	);
}

/** Returns the health vector of every host that a snapshot lists. */
export function vectorsOf(
	{ networks }: Pick<Settings, 'networks'>,
	snapshots: Readonly<Record<string, Snapshot>>,
): ReadonlyMap<string, Vector> {
	const vectors = new Map<string, Vector>();
	const allUnknown: Vector = Object.fromEntries(networks.map((network) => [network, 'unknown']));
	for (const network of networks) {
		const snapshot = snapshots[network] ?? emptySnapshot;
		for (const state of snapshotLists) {
			const health = state === 'vanished' ? 'unknown' : state;
			for (const host of Object.keys(snapshot[state])) {
				vectors.set(host, { ...(vectors.get(host) ?? allUnknown), [network]: health });
			}
		}
	}
	return vectors;
}

/** Returns the snapshot with the host's new address adopted at once, for `forget --address`. */
export function withNewAddress(snapshot: Snapshot, host: string, address: string): Snapshot {
	const state = snapshotLists.find((list) => snapshot[list][host] !== undefined);
	const { [host]: _, ...moving } = snapshot.moving;
	return state
		? { ...snapshot, moving, [state]: { ...snapshot[state], [host]: address } }
		: snapshot;
}

/** Returns the snapshot without the host, for `forget`. */
export function withoutHost(snapshot: Snapshot, host: string): Snapshot {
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

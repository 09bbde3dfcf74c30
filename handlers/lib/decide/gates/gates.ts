import { holdText } from '../../messages/holds.ts';
import { isUnreachable } from '../../model/health.ts';
import type { Cause, GateName, Hold } from '../../model/hold.ts';
import { gateNames } from '../../model/hold.ts';
import { isPoweredOff, recordsOf } from '../../model/incident.ts';
import { foreignBmc, type HostState } from '../../model/kv.ts';
import { decideVerdict } from '../../model/matrix.ts';
import { isNotifiable, keyOf } from '../../model/names.ts';
import type { NotificationRow } from '../../model/openstack.ts';
import { timersMs } from '../../model/timers.ts';
import {
	type HostFacts,
	isClockInSync,
	isInForce,
	keyIn,
	type PlanContext,
	type Stored,
	type World,
} from '../../model/world.ts';
import { evaluateHost } from '../host/evaluate.ts';
import { hasRecoverOverride } from '../host/recover-override.ts';
import { againstRecovery, commonDigest, otherViews } from '../host/vote.ts';
import { doubtfulNames } from '../network/host-match.ts';
import { isInRepair } from '../recovery/annotations.ts';
import { isOwn } from '../recovery/notification.ts';
import { isProvenOff } from '../recovery/power-loss.ts';
import { disksAtStake } from './disks.ts';
import { stormHold } from './storm.ts';

interface Gate {
	/** Why it holds a host that is due; null while it is open. */
	readonly holds: (facts: HostFacts, seen: PlanContext) => Cause | null;
	/** An operator's `recover` opens it. */
	readonly recover?: true;
	/** A power-off opens it: the host is dead, whatever the networks say. */
	readonly powerOff?: true;
	/** Somebody asked for it: the check warns, and does not become critical. */
	readonly wanted?: true;
	/** While it holds a host, Masakari is asked all the same: its answer, or a moment, may open it. */
	readonly asks?: true;
	/** Release 0.2.0 does not know it: a view in KV has it under the name of this gate. */
	readonly storedAs?: GateName;
}

/**
 * When each gate holds a host, and what opens it. A new gate needs a name and a cause above, and a row here with
 * `storedAs`. Its finding is then `held-by-GATE`. The compiler and the tests name what else is missing: its words, a
 * heading in the runbook, and a line in gates.test.ts.
 */
export const gates: Readonly<Record<GateName, Gate>> = {
	unreadable: {
		holds: ({ host }, { stored, settings }) => {
			const own = ['hosts', 'maintenance', 'recover'].map((folder) => `${folder}/${keyOf(host)}`);
			const snapshots = settings.networks.map((network) => `networks/${network.toLowerCase()}`);
			const needed = ['paused', ...snapshots, ...own.map((key) => keyIn(stored, key))];
			const bad = stored.unreadable.find(({ key }) => needed.includes(key.toLowerCase()));
			const kind = bad?.isLater ? 'key-too-new' : 'key-unreadable';
			return bad ? { kind, key: bad.key, error: bad.error } : null;
		},
	},
	paused: {
		holds: (_, { stored, now }) => {
			const pauses = Object.entries(stored.paused?.value.pauses ?? {});
			const [name, pause] = pauses.find(([, one]) => isInForce(one, now)) ?? [];
			return pause && name !== undefined ? { kind: 'paused', pause: name, said: pause } : null;
		},
		wanted: true,
	},
	maintenance: {
		holds: ({ maintenance }) => maintenance,
		wanted: true,
	},
	overdue: {
		holds: ({ host }, seen) => {
			const said = seen.stored.maintenance[host]?.value;
			if (said === undefined || isInForce(said, seen.now)) return null;
			return isInRepair(host, seen.states.get(host), seen) ? { kind: 'overdue', said } : null;
		},
		recover: true,
		// Every release counts that as a vote against the recovery.
		storedAs: 'leaving',
	},
	leaving: {
		holds: ({ left }) => (left.length > 0 ? { kind: 'left', networks: left } : null),
		recover: true,
		powerOff: true,
	},
	power: {
		holds: ({ host, incident }, { settings, stored, self }) => {
			if (settings.fencing.mode === 'none') return null;
			const doubt = incident?.fencing?.doubt;
			if (doubt !== undefined) return { kind: 'stored', text: doubt };
			return stored.bmcs[self]?.value.faults[host] === foreignBmc ? { kind: 'bmc-foreign' } : null;
		},
		recover: true,
	},
	together: {
		holds: (facts, seen) => stormHold(facts, seen),
		recover: true,
		powerOff: true,
	},
	outvoted: {
		holds: ({ host }, seen) => {
			const against = isProvenOff(host, seen) ? null : againstRecovery(host, seen);
			return against && { kind: 'outvoted', controllers: against };
		},
		recover: true,
		powerOff: true,
		asks: true,
	},
	alive: {
		holds: ({ host }, seen) => {
			const found = otherViews(seen).find(([, { hosts }]) => hosts[host]?.answered);
			return found ? { kind: 'answers', controller: found[0] } : null;
		},
	},
	clock: {
		holds: (_, { masakari }) => {
			if (!masakari?.ok || isClockInSync(masakari)) return null;
			return { kind: 'clock-wrong', seconds: Math.round((masakari.offsetMs ?? 0) / 1000) };
		},
		asks: true,
	},
	disks: {
		holds: ({ host }, seen) => disksAtStake(host, seen),
		recover: true,
		asks: true,
		storedAs: 'masakari',
	},
	masakari: {
		holds: (facts, seen) => masakariHolds(facts, seen),
		asks: true,
	},
	mode: {
		holds: (_, { settings }) => (settings.mode === 'observe' ? { kind: 'observing' } : null),
		wanted: true,
		asks: true,
	},
};

/** The gates that hold a host, in their order. */
export function heldBy(facts: HostFacts, seen: PlanContext): Hold[] {
	const isRecovered = hasRecoverOverride(seen, facts.host);
	// An operator's word does not outvote those who see what this controller cannot, or have the right matrix.
	const isSeenDead =
		decideVerdict(seen.settings.matrix, facts.vector) === 'recovery' &&
		commonDigest(seen) === seen.digest;
	const isOff = isPoweredOff(facts.incident);
	const held: Hold[] = [];
	for (const name of gateNames) {
		const { holds, recover, powerOff } = gates[name];
		const isSaid = recover && isRecovered && (isSeenDead || name !== 'outvoted');
		if (isSaid || (powerOff && isOff)) continue;
		const cause = holds(facts, seen);
		if (cause !== null) held.push({ gate: name, ...cause });
	}
	return held;
}

/** Holds as a view in KV has them: by gate, a sentence. */
export const storedHolds = (holds: readonly Hold[]): HostState['held'] =>
	Object.fromEntries(holds.map((hold) => [gates[hold.gate].storedAs ?? hold.gate, holdText(hold)]));

/** What is still known of holds that were stored. */
export const holdsIn = (held: HostState['held']): Hold[] =>
	gateNames.flatMap((gate) => {
		const text = held[gate];
		return text === undefined ? [] : [{ gate, kind: 'stored', text }];
	});

/** STOPPED rows about this host, newest first. */
function stoppedRows({ masakari }: Pick<World, 'masakari'>, host: string) {
	if (!masakari?.ok) return [];
	const uuid = masakari.hosts.get(host)?.uuid;
	return masakari.rows.filter((row) => row.source_host_uuid === uuid && row.event === 'STOPPED');
}

/** The row in Masakari that an open incident's POST left there, whatever its sender saw. */
export function ownRow(
	world: Pick<World, 'stored' | 'masakari'>,
	host: string,
): NotificationRow | undefined {
	const incident = world.stored.incidents[host]?.value;
	return incident && stoppedRows(world, host).find((row) => isOwn(row, incident));
}

/** Whether some record of ours, open or closed, stands behind this row. */
function isRecorded(stored: Stored, host: string, row: NotificationRow): boolean {
	const open = stored.incidents[host]?.value;
	const closed = recordsOf(host, stored.history).map(([, record]) => record);
	return [...(open ? [open] : []), ...closed].some(
		(record) => record.uuid === row.uuid || isOwn(row, record),
	);
}

/** Why Masakari would refuse or ignore a notification of this host. */
function masakariHolds({ host, name }: HostFacts, seen: PlanContext): Cause | null {
	const { masakari, stored, now } = seen;
	if (masakari === null) return null;
	if (!masakari.ok) return { kind: 'masakari-unreadable', error: masakari.error };
	if (!isNotifiable(name)) return { kind: 'name-refused' };
	const known = masakari.hosts.get(host);
	if (known === undefined) {
		const names = doubtfulNames(host, masakari.hosts, seen.snapshots);
		return names.length > 0 ? { kind: 'name-ambiguous', names } : { kind: 'no-segment', name };
	}
	const { segment } = known;
	if (!known.segment_enabled) return { kind: 'segment-disabled', segment };
	if (ownRow(seen, host)) return { kind: 'told-already' };
	const rows = stoppedRows(seen, host);
	const foreign = hasRecoverOverride(seen, host)
		? undefined
		: rows.find((row) => !isRecorded(stored, host, row));
	if (foreign) {
		const isWell = !isUnreachable(evaluateHost(host, seen).vector);
		const { uuid, generated_time } = foreign;
		return { kind: 'told-by-others', name, uuid, generated_time, well: isWell };
	}
	if (known.on_maintenance) {
		// `return` takes only a host that the matrix leaves alone.
		const isAlive = evaluateHost(host, seen).verdict === 'none';
		return { kind: 'out-of-service', name, segment, alive: isAlive };
	}
	const times = rows.map((row) => Date.parse(row.generated_time) + timersMs.duplicateWindow + 1000);
	const until = Math.max(0, ...times);
	// The next one is dated by whichever clock is behind.
	return until > Math.min(now, masakari.date) ? { kind: 'too-soon', until } : null;
}

/** What checks/masakari reports. */

import {
	doubtfulNames,
	hostsOfConsul,
	includedOf,
	searchIn,
} from '../decide/network/host-match.ts';
import { currentSnapshots, vectorsOf } from '../decide/network/snapshot.ts';
import { endsSoon } from '../decide/recovery/notification.ts';
import type { Finding } from '../model/finding.ts';
import type { Vector } from '../model/health.ts';
import type { Incident } from '../model/incident.ts';
import type { Snapshot } from '../model/kv.ts';
import { decideVerdict } from '../model/matrix.ts';
import { isNotifiable, keyOf } from '../model/names.ts';
import type {
	KnownPermission,
	MasakariFacts,
	NotificationRow,
	SegmentHost,
} from '../model/openstack.ts';
import { isClockOffsetAllowed, isInForce, type Stored, type World } from '../model/world.ts';
import { finding } from './findings.ts';

/** What of the world Masakari is compared with. */
type Seen = Pick<World, 'settings' | 'reads' | 'stored' | 'now'>;

/**
 * What an operator should know of Masakari before the night it is needed, with the command that mends it. Critical is
 * what keeps this controller from notifying anybody. What would keep single hosts from being recovered is a warning:
 * nobody is down by it yet.
 */
export function decideMasakariFindings(
	seen: Seen,
	facts: MasakariFacts,
	right: KnownPermission | null,
): Finding[] {
	if (!facts.ok) return [finding('masakari-unreadable', 2, { error: facts.error })];
	const comparison = compare(seen, facts);
	return [
		...findRight(right, seen.now),
		...findClock(facts),
		...findOutOfService(comparison),
		...findDisabled(comparison),
		...findRefusedNames(comparison),
		...findWithoutSegment(comparison),
		...findUnseen(comparison),
	];
}

/** What keeps a controller from telling Masakari of anybody. */
export const notifierFaults = (findings: readonly Finding[]): Finding[] =>
	findings.filter(({ level }) => level === 2);

/** Asked about in one run at most: if more hosts are down, nobody needs this check to know it. */
const mostAsked = 30;

/** Open incidents that Masakari is said to have taken, by host. */
export function reportedIncidents({ incidents }: Pick<Stored, 'incidents'>): [string, Incident][] {
	const open = Object.entries(incidents).map(([host, { value }]): [string, Incident] => [
		host,
		value,
	]);
	return open.filter(([, { state }]) => state === 'notified').slice(0, mostAsked);
}

/** What Masakari says of one notification. */
export type Said =
	| { readonly ok: true; readonly source?: string }
	| { readonly ok: false; readonly gone?: true };

/**
 * Incidents that KV calls reported and Masakari does not know, or knows of another host. Whoever can write to KV could
 * hide a death like that, and so does an old backup of Masakari's database.
 */
export function findForged(
	said: ReadonlyMap<string, Said>,
	facts: MasakariFacts,
	{ incidents }: Pick<Stored, 'incidents'>,
	kvPrefix: string,
): Finding[] {
	return [...said].flatMap(([host, answer]): Finding[] => {
		const { name = host, uuid = null } = incidents[host]?.value ?? {};
		// A host that is added to its segment anew has a new uuid, and the old one is nobody's.
		const others = facts.ok ? [...facts.hosts].filter(([other]) => other !== host) : [];
		const isOther = answer.ok && others.some(([, other]) => other.uuid === answer.source);
		if (answer.ok ? !isOther : !answer.gone) return [];
		const key = `${kvPrefix}/hosts/${keyOf(host)}`;
		return [{ ...finding('notification-unknown', 2, { name, uuid, key, foreign: isOther }), host }];
	});
}

function findRight(right: KnownPermission | null, now: number): Finding[] {
	const found: Finding[] = [];
	if (right?.refusal) found.push(finding('masakari-refuses', 2, right.refusal));
	if (right?.ends_at && endsSoon(right, now)) {
		found.push(finding('credentials-end', 1, { ends_at: right.ends_at }));
	}
	return found;
}

function findClock({ offsetMs }: Extract<MasakariFacts, { ok: true }>): Finding[] {
	if (offsetMs === null) return [finding('clock-unknown', 1, {})];
	if (isClockOffsetAllowed(offsetMs)) return [];
	return [finding('clock-wrong', 2, { seconds: Math.round(offsetMs / 1000) })];
}

/** Masakari's hosts beside Consul's, by lower-cased name. */
interface Comparison extends Seen {
	readonly hosts: ReadonlyMap<string, SegmentHost>;
	readonly rows: readonly NotificationRow[];
	readonly snapshots: Readonly<Record<string, Snapshot>>;
	readonly vectors: ReadonlyMap<string, Vector>;
	/** As a notification would spell them; only of hosts that a network shows now. */
	readonly names: ReadonlyMap<string, string>;
	/** Hosts that some network has up or down: their failure would be notified. */
	readonly monitored: readonly string[];
}

function compare(seen: Seen, facts: Extract<MasakariFacts, { ok: true }>): Comparison {
	const { settings, reads, stored } = seen;
	const snapshots = currentSnapshots(settings, reads, stored);
	const vectors = vectorsOf(settings, snapshots);
	const names = new Map<string, string>();
	for (const network of [...settings.networks, settings.hub]) {
		const reading = reads[network];
		for (const [host, { name }] of reading?.ok ? reading.nodes : []) names.set(host, name);
	}
	const monitored = [...vectors].flatMap(([host, vector]) =>
		Object.values(vector).some((health) => health === 'up' || health === 'down') ? [host] : [],
	);
	return {
		...seen,
		hosts: new Map([...facts.hosts].sort(([a], [b]) => (a < b ? -1 : 1))),
		rows: facts.rows,
		snapshots,
		vectors,
		names,
		monitored: monitored.sort(),
	};
}

/** Masakari's statuses of a recovery that is not over. */
const running = ['new', 'running', 'error'];

/** Hosts that are well, and that neither a recovery nor an operator is busy with. */
function inService({ settings, stored, hosts, rows, snapshots, vectors, now }: Comparison) {
	return [...hosts].flatMap(([host, known]) => {
		const vector = vectors.get(host) ?? {};
		const isUp = Object.values(vector).includes('up');
		const recovers = rows.some(
			(row) =>
				row.source_host_uuid === known.uuid &&
				row.event === 'STOPPED' &&
				running.includes(row.status),
		);
		const word = stored.maintenance[host]?.value;
		const isPlanned =
			(word !== undefined && isInForce(word, now)) ||
			Object.values(snapshots).some(({ maintenance }) => maintenance.includes(host));
		const isWell = isUp && decideVerdict(settings.matrix, vector) === 'none';
		return isWell && !stored.incidents[host] && !recovers && !isPlanned ? [{ ...known, host }] : [];
	});
}

/** Masakari's hosts that may have VMs as far as we see. */
export const hostsInService = (seen: Seen, facts: Extract<MasakariFacts, { ok: true }>) =>
	inService(compare(seen, facts));

/**
 * Hosts in service that Masakari has on maintenance: it sets that when it recovers a host, never clears it, and refuses
 * the next notification. While a recovery runs it would refuse the change, too.
 */
function findOutOfService(comparison: Comparison): Finding[] {
	const forgotten = inService(comparison).filter(({ on_maintenance }) => on_maintenance);
	return forgotten.map(({ name, host }) => ({ ...finding('out-of-service', 1, { name }), host }));
}

/** Masakari ignores what it is told of hosts in a disabled segment. */
function findDisabled({ hosts, monitored }: Comparison): Finding[] {
	const bySegment = new Map<string, string[]>();
	for (const [host, { name, segment, segment_enabled }] of hosts) {
		if (segment_enabled || !monitored.includes(host)) continue;
		bySegment.set(segment, [...(bySegment.get(segment) ?? []), name]);
	}
	return [...bySegment].map(([segment, names]) =>
		finding('segment-disabled', 1, { segment, names }),
	);
}

/** Hosts whose names Masakari would refuse. */
function findRefusedNames({ names, monitored }: Comparison): Finding[] {
	const refused = monitored.map((host) => names.get(host) ?? host).filter((n) => !isNotifiable(n));
	return refused.map((name) => finding('name-refused', 1, { name }));
}

/** Hosts that we monitor and Masakari does not know. */
function findWithoutSegment({ hosts, names, monitored, snapshots }: Comparison): Finding[] {
	return monitored.flatMap((host): Finding[] => {
		const name = names.get(host) ?? host;
		if (hosts.has(host) || !isNotifiable(name)) return [];
		const doubtful = doubtfulNames(host, hosts, snapshots);
		if (doubtful.length === 0) return [finding('no-segment', 1, { name })];
		return [finding('name-ambiguous', 1, { name, names: doubtful })];
	});
}

/** Hosts of a segment that Consul does not see. Excluded hosts are meant to be unseen. */
function findUnseen({ settings, reads, stored, hosts, vectors }: Comparison): Finding[] {
	const ofConsul = hostsOfConsul({ reads, stored });
	const search = searchIn(ofConsul);
	const included = includedOf(new Set([...ofConsul, ...hosts.keys()]), settings.hosts);
	// Of a network that was never read nothing is known.
	const known = settings.networks.filter((n) => reads[n]?.ok || stored.snapshots[n]);
	return [...hosts].flatMap(([host, { name, segment }]): Finding[] => {
		// Where a name is in doubt, Consul's host says so: nobody is told to delete Masakari's.
		const isInDoubt = search(host).some((one) => vectors.has(one) && !hosts.has(one));
		if (!included.has(host) || isInDoubt) return [];
		if (Object.values(reads).some((read) => read.ok && read.unmonitored.has(host))) {
			return [finding('segment-host-server', 1, { name, segment })];
		}
		const unseen = known.filter((n) => (vectors.get(host)?.[n] ?? 'unknown') === 'unknown');
		const found: Finding[] = [];
		if (unseen.length > 0 && unseen.length === known.length) {
			found.push(finding('segment-host-unknown', 1, { name, segment }));
		} else if (unseen.length > 0) {
			found.push(finding('segment-host-unseen', 1, { name, segment, networks: unseen }));
		}
		return found.map((one) => ({ ...one, host }));
	});
}

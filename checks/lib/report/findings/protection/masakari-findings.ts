/** The findings of checks/masakari: whether Masakari would accept a notification for every host. */

import { isEvacuated } from '#core/decide/host/out-of-service.ts';
import {
	ambiguousNames,
	hostsOfConsul,
	unpairedNames,
} from '#core/decide/network/masakari-names.ts';
import { currentSnapshots, vectorsOf } from '#core/decide/network/snapshot.ts';
import { isUpNowhere, type Vector } from '#core/model/health.ts';
import { hostMatcher, includedHosts } from '#core/model/host-match.ts';
import type { Incident } from '#core/model/incident.ts';
import type { Snapshot } from '#core/model/kv.ts';
import { decideVerdict } from '#core/model/matrix.ts';
import { escapeForKey, isValidNotificationName } from '#core/model/names.ts';
import type {
	KnownPermission,
	MasakariFacts,
	NotificationRow,
	SegmentHost,
} from '#core/model/openstack.ts';
import { fromRandomStart } from '#core/model/selection.ts';
import {
	isClockOffsetAllowed,
	isInForce,
	pausesInForce,
	type Stored,
	type World,
} from '#core/model/world.ts';
import { type Finding, levels } from '../../../model/finding.ts';
import { credentialsExpireSoon } from '../../../model/permission.ts';
import { finding } from '../findings.ts';
import { segmentsOf } from '../situation.ts';
import { isForgottenHost } from './coverage.ts';
import { decideMissingReserves, missingReserveFindings } from './reserved-hosts.ts';

/** The parts of the world that Masakari's data is compared with. */
type ObservedCloud = Pick<World, 'settings' | 'reads' | 'stored' | 'now'>;

/**
 * Reports problems with Masakari before a recovery needs it, each with the command that fixes it. A
 * problem that keeps this controller from sending any notification is critical. One that affects
 * single hosts is a warning, because it has caused no outage yet.
 */
export function decideMasakariFindings(
	cloud: ObservedCloud,
	masakari: MasakariFacts,
	permission: KnownPermission | null,
): Finding[] {
	if (!masakari.ok) {
		const { ok: _, ...facts } = masakari;
		return [finding('masakari-unreadable', levels.critical, facts)];
	}
	const comparison = compare(cloud, masakari);
	return [
		...permissionFindings(permission, cloud.now),
		...clockFindings(masakari),
		...outOfServiceFindings(comparison),
		...disabledSegmentFindings(comparison),
		...missingReserveFindings(decideMissingReserves(masakari.hosts, cloud)),
		...refusedNameFindings(comparison),
		...noSegmentFindings(comparison),
		...unseenHostFindings(comparison),
	];
}

/** Returns the findings that keep a controller from sending any notification. */
export const notifierFaults = (findings: readonly Finding[]): Finding[] =>
	findings.filter(({ level }) => level === levels.critical);

/** During a pause nothing is sent to Masakari, so the check only warns that its API is away. */
export const withPauseApplied = (findings: readonly Finding[], cloud: ObservedCloud): Finding[] =>
	findings.map((found) =>
		found.code === 'masakari-unreadable' && pausesInForce(cloud).length > 0
			? { ...found, level: levels.warning }
			: found,
	);

/** At most this many notifications are looked up in one run. Later runs take the others. */
const maxLookUps = 30;

/**
 * Returns up to `maxLookUps` open incidents whose notification, according to KV, Masakari has
 * accepted, each with its host.
 */
export function incidentsToLookUp(
	{ incidents }: Pick<Stored, 'incidents'>,
	random = () => 0,
): [string, Incident][] {
	const open = Object.entries(incidents).map(([host, { value }]): [string, Incident] => [
		host,
		value,
	]);
	const notified = open.filter(([, { state }]) => state === 'notified');
	return fromRandomStart(maxLookUps, notified, random).slice(0, maxLookUps);
}

/**
 * The result of looking up one notification. `source` is its host's uuid; `gone`: it does not
 * exist.
 */
export type NotificationLookUp =
	{ readonly ok: true; readonly source?: string } | { readonly ok: false; readonly gone?: true };

/**
 * Reports incidents that are `notified` in KV, but whose notification is missing in Masakari or
 * belongs to another host. Anyone with write access to KV could hide a failure that way, and
 * restoring an old backup of Masakari's database has the same effect.
 */
export function unknownNotificationFindings(
	lookUps: ReadonlyMap<string, NotificationLookUp>,
	masakari: MasakariFacts,
	{ incidents }: Pick<Stored, 'incidents'>,
	kvPrefix: string,
	hasSharedDisks = false,
): Finding[] {
	return [...lookUps].flatMap(([host, answer]): Finding[] => {
		const { name = host, uuid = null } = incidents[host]?.value ?? {};
		// A host that is added to its segment again gets a new uuid, so an unknown uuid is harmless.
		const others = masakari.ok ? [...masakari.hosts].filter(([other]) => other !== host) : [];
		const isOfOtherHost = answer.ok && others.some(([, other]) => other.uuid === answer.source);
		if (answer.ok ? !isOfOtherHost : !answer.gone) return [];
		const key = `${kvPrefix}/hosts/${escapeForKey(host)}`;
		const facts = { name, uuid, key, foreign: isOfOtherHost };
		return [
			{ ...finding('notification-unknown', levels.critical, facts, { hasSharedDisks }), host },
		];
	});
}

function permissionFindings(permission: KnownPermission | null, now: number): Finding[] {
	const findings: Finding[] = [];
	if (permission?.refusal)
		findings.push(finding('masakari-refuses', levels.critical, permission.refusal));
	if (permission?.ends_at && credentialsExpireSoon(permission, now)) {
		findings.push(finding('credentials-end', levels.warning, { ends_at: permission.ends_at }));
	}
	return findings;
}

function clockFindings({ offsetMs }: Extract<MasakariFacts, { ok: true }>): Finding[] {
	if (offsetMs === null) return [finding('clock-unknown', levels.warning, {})];
	if (isClockOffsetAllowed(offsetMs)) return [];
	return [finding('clock-wrong', levels.critical, { seconds: Math.round(offsetMs / 1000) })];
}

/** Masakari's hosts and Consul's hosts. All maps of hosts are keyed by lower-cased name. */
interface Comparison extends ObservedCloud {
	readonly hosts: ReadonlyMap<string, SegmentHost>;
	readonly rows: readonly NotificationRow[];
	readonly snapshots: Readonly<Record<string, Snapshot>>;
	readonly vectors: ReadonlyMap<string, Vector>;
	/** The names as a notification would spell them, for the hosts that a network lists now. */
	readonly names: ReadonlyMap<string, string>;
	/** The hosts that are up or down on some network. Masakari would be notified of their failure. */
	readonly monitored: readonly string[];
}

function compare(cloud: ObservedCloud, masakari: Extract<MasakariFacts, { ok: true }>): Comparison {
	const { settings, reads, stored } = cloud;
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
		...cloud,
		hosts: new Map([...masakari.hosts].sort(([a], [b]) => (a < b ? -1 : 1))),
		rows: masakari.rows,
		snapshots,
		vectors,
		names,
		monitored: monitored.sort(),
	};
}

/** Masakari's statuses of a recovery that is not finished. */
const unfinishedStatuses = ['new', 'running', 'error'];

/** Returns the healthy hosts that are neither being recovered nor in planned maintenance. */
function inService({ settings, stored, hosts, rows, snapshots, vectors, now }: Comparison) {
	const beingRecovered = new Set(
		rows
			.filter(({ event, status }) => event === 'STOPPED' && unfinishedStatuses.includes(status))
			.map((row) => row.source_host_uuid),
	);
	const inConsulMaint = new Set(Object.values(snapshots).flatMap(({ maintenance }) => maintenance));
	return [...hosts].flatMap(([host, segmentHost]) => {
		const vector = vectors.get(host) ?? {};
		const isUp = Object.values(vector).includes('up');
		const isBeingRecovered = beingRecovered.has(segmentHost.uuid);
		const override = stored.maintenance[host]?.value;
		const isPlanned =
			(override !== undefined && isInForce(override, now)) || inConsulMaint.has(host);
		const isHealthy = isUp && decideVerdict(settings.matrix, vector) === 'none';
		return isHealthy && !stored.incidents[host] && !isBeingRecovered && !isPlanned
			? [{ ...segmentHost, host }]
			: [];
	});
}

/** Returns Masakari's hosts that, as far as hostmonitor can see, are fit to run VMs. */
export const hostsInService = (
	cloud: ObservedCloud,
	masakari: Extract<MasakariFacts, { ok: true }>,
) => inService(compare(cloud, masakari));

/**
 * Reports hosts in service that are still on maintenance in Masakari. Masakari sets that flag in a
 * recovery, never clears it, and refuses the host's next notification. It also refuses to change
 * the flag while a recovery runs.
 */
function outOfServiceFindings(comparison: Comparison): Finding[] {
	const stillOnMaintenance = inService(comparison).filter(({ on_maintenance }) => on_maintenance);
	return stillOnMaintenance.map(({ name, host }) => ({
		...finding('out-of-service', levels.warning, { name }),
		host,
	}));
}

/** Reports disabled segments. Masakari ignores notifications for their hosts. */
function disabledSegmentFindings({ hosts, monitored }: Comparison): Finding[] {
	const bySegment = new Map<string, string[]>();
	const isMonitored = new Set(monitored);
	for (const [host, { name, segment, segment_enabled }] of hosts) {
		if (segment_enabled || !isMonitored.has(host)) continue;
		bySegment.getOrInsert(segment, []).push(name);
	}
	return [...bySegment].map(([segment, names]) =>
		finding('segment-disabled', levels.warning, { segment, names }),
	);
}

/** Reports hosts whose names Masakari would refuse. */
function refusedNameFindings({ names, monitored }: Comparison): Finding[] {
	const refused = monitored
		.map((host) => names.get(host) ?? host)
		.filter((n) => !isValidNotificationName(n));
	return refused.map((name) => finding('name-refused', levels.warning, { name }));
}

/**
 * Reports monitored hosts that are in no failover segment, or that match several Masakari hosts.
 */
function noSegmentFindings({ hosts, names, monitored, snapshots, vectors }: Comparison): Finding[] {
	const [unpaired, segments] = [unpairedNames(hosts, snapshots), segmentsOf(hosts)];
	return monitored.flatMap((host): Finding[] => {
		const name = names.get(host) ?? host;
		if (hosts.has(host) || !isValidNotificationName(name)) return [];
		const candidates = ambiguousNames(host, unpaired);
		const isPartlyReachable = !isUpNowhere(vectors.get(host) ?? {});
		if (candidates.length === 0)
			return [finding('no-segment', levels.warning, { name }, { isPartlyReachable, segments })];
		return [finding('name-ambiguous', levels.warning, { name, names: candidates })];
	});
}

/** Reports hosts of a segment that Consul does not list, unless they are excluded on purpose. */
function unseenHostFindings({ settings, reads, stored, hosts, vectors }: Comparison): Finding[] {
	const consulHosts = hostsOfConsul({ reads, stored });
	const similarHostsOf = hostMatcher(consulHosts);
	const included = includedHosts(new Set([...consulHosts, ...hosts.keys()]), settings.hosts);
	// A network that was never read gives no information about any host.
	const readNetworks = settings.networks.filter((n) => reads[n]?.ok || stored.snapshots[n]);
	return [...hosts].flatMap(([host, { name, segment }]): Finding[] => {
		// An ambiguous name is reported for Consul's host. Do not advise deleting Masakari's host.
		const isAmbiguous = similarHostsOf(host).some(
			(match) => vectors.has(match) && !hosts.has(match),
		);
		// The finding of its incident says what became of a failed host.
		if (!included.has(host) || isAmbiguous || stored.incidents[host]) return [];
		if (Object.values(reads).some((read) => read.ok && read.unmonitored.has(host))) {
			return [finding('segment-host-server', levels.warning, { name, segment })];
		}
		const unseenOn = readNetworks.filter(
			(n) => (vectors.get(host)?.[n] ?? 'unknown') === 'unknown',
		);
		const findings: Finding[] = [];
		if (unseenOn.length > 0 && unseenOn.length === readNetworks.length) {
			findings.push(
				finding('segment-host-unknown', levels.warning, {
					name,
					segment,
					...(isEvacuated(host, stored) && { evacuated: true }),
					...(isForgottenHost(host, stored) && { forgotten: true }),
				}),
			);
		} else if (unseenOn.length > 0 && !isUpNowhere(vectors.get(host) ?? {})) {
			// A host that is up nowhere has a finding about that, and nobody could start its agents.
			findings.push(
				finding('segment-host-unseen', levels.warning, { name, segment, networks: unseenOn }),
			);
		}
		return findings.map((found) => ({ ...found, host }));
	});
}

/**
 * Builders of small `World`s, plans and KV values for testing the pure decision code. Whatever a
 * test does not specify is healthy.
 */

import { mapValues } from '#core/codecs/codec.ts';
import { viewCodec } from '#core/codecs/view.ts';
import { withStormPowerReading } from '#core/decide/fencing/power-loss.ts';
import { bmcsToReadInStorm } from '#core/decide/fencing/power-polling.ts';
import { changedLedger } from '#core/decide/host/ledger-sources.ts';
import { emptyState, failedSinceBoot } from '#core/decide/host/state.ts';
import { currentSnapshots } from '#core/decide/network/snapshot.ts';
import { type Plan, plan } from '#core/decide/plan.ts';
import type { Heartbeats } from '#core/model/annotations.ts';
import type {
	Health,
	NetworkReadings,
	NodeReading,
	SuccessfulReading,
} from '#core/model/health.ts';
import { type HeldOutage, indexHistory } from '#core/model/history.ts';
import type { ClosedIncident, Incident } from '#core/model/incident.ts';
import type {
	BmcFaults,
	Entry,
	HandlerRuns,
	HostOverride,
	Override,
	Snapshot,
	Unreadable,
} from '#core/model/kv.ts';
import type { LinkReport } from '#core/model/links.ts';
import { defaultMatrix } from '#core/model/matrix.ts';
import type { MasakariFacts, NotificationRow, SegmentHost } from '#core/model/openstack.ts';
import type { PowerReading } from '#core/model/power.ts';
import type { Settings } from '#core/model/settings.ts';
import { emptySnapshot } from '#core/model/snapshot.ts';
import type { BmcAnswer, HostState, View } from '#core/model/view.ts';
import type { VmList } from '#core/model/vm-list.ts';
import type { ProbeResult, Stored, World } from '#core/model/world.ts';
import { defaultsOf } from '#core/schema/files/config-values.ts';
import { roleOfKey } from '#core/schema/kv/stored-keys.ts';
import { decisionSettings } from '#core/settings/decisions.ts';

export const networks = ['management', 'tenant', 'storage'] as const;
/** The default wall time (ms) and uptime (seconds) of a world. */
export const [now, uptime] = [Date.parse('2026-11-22T12:00:00Z'), 5000];

const { returnToService: _, ...defaults } = defaultsOf(decisionSettings);
const { file: _file, kdump: _kdump, ...fencingDefaults } = defaults.fencing;

/** The product's settings with `confirm: 15s`, no fencing, `rabbitmq: none`, one engine that retries, and otherwise the defaults. */
export const settings: Settings = {
	...defaults,
	networks,
	hub: 'management',
	heartbeatNetwork: 'management',
	nodeNames: {},
	matrix: defaultMatrix(networks),
	confirmMs: 15_000,
	fencing: { mode: 'none' },
	keepsQueues: true,
	retryingEngines: 1,
};

export const { hosts: defaultHosts, storm: defaultStorm } = defaults;

/** Fencing settings with which a host is powered off before Masakari is notified. */
export const powerOffFencing = { ...fencingDefaults, mode: 'power-off' } as const;

/** The hub's Consul servers. */
export const servers = ['c1', 'c2', 'c3', 'c4', 'c5', 'c9'];

/** Returns `count` host names of equal length: n001, n002 … */
export function hostNames(count: number, prefix = 'n'): string[] {
	return Array.from({ length: count }, (_, i) => `${prefix}${String(i + 1).padStart(3, '0')}`);
}

/** The health of each host on the three networks in their order, such as `up/up/down`. */
export type HealthByHost = Readonly<Record<string, string>>;

/** Gives all these hosts the same health. */
export const withSameHealth = (hosts: readonly string[], healths: string): HealthByHost =>
	Object.fromEntries(hosts.map((host) => [host, healths]));

/** 23 healthy hosts: n1 to n3, and w001 to w020. */
export const healthyHosts = withSameHealth(['n1', 'n2', 'n3', ...hostNames(20, 'w')], 'up/up/up');

/** Specifies a world in which all hosts are healthy, except these. */
export const healthyExcept = (hosts: HealthByHost): WorldSpec => ({
	hosts: { ...healthyHosts, ...hosts },
});

const isHealth = (text: string): text is Health => ['up', 'down', 'left', 'unknown'].includes(text);

/** The spellings of the health `unknown`, each with the evidence that the reading carries. */
const unknownHealths: Readonly<Record<string, Partial<NodeReading>>> = {
	suspect: { isFailureDisputed: true },
	// The node is alive in gossip, but critical in the catalog.
	alive: { isFailureDisputed: true, alive: true },
};

/** Returns the reading of one network. A host whose health is `absent` is left out. */
export function readingOf(
	healths: Readonly<Record<string, string>>,
	maintenance: readonly string[] = [],
	checkIndex = 100,
): SuccessfulReading {
	const nodes = new Map<string, NodeReading>();
	for (const [name, text] of Object.entries(healths)) {
		const evidence = unknownHealths[text];
		const health = evidence ? 'unknown' : text;
		if (!isHealth(health)) continue;
		nodes.set(name.toLowerCase(), {
			name,
			health,
			...(health === 'up' && { alive: true }),
			...(health !== 'left' && { checkIndex }),
			address: name.toLowerCase(),
			...evidence,
		});
	}
	const registered = [...nodes].filter(([, { health }]) => health !== 'left').map(([host]) => host);
	const aliveHosts = [...nodes].filter(([, { alive }]) => alive).map(([host]) => host);
	return {
		ok: true,
		nodes,
		unmonitored: new Set(servers),
		registered: new Set(registered),
		maintenance: new Set(maintenance),
		servers: new Set(servers),
		voterCount: servers.length,
		liveVoters: new Map(),
		liveAddresses: new Set(aliveHosts),
		nameCollisions: [],
	};
}

/**
 * Returns the reads of all networks. Those in `unreadable` have failed. `maintenance` lists the
 * hosts in `consul maint` by network.
 */
export function readsOf(
	hosts: HealthByHost,
	unreadable: readonly string[] = [],
	maintenance: Readonly<Record<string, readonly string[]>> = {},
	index?: number,
): NetworkReadings {
	return Object.fromEntries(
		networks.map((network, i) => {
			if (unreadable.includes(network)) return [network, { ok: false, error: 'no leader' }];
			const healths = Object.entries(hosts).map(([host, text]) => [
				host,
				text.split('/')[i] ?? 'absent',
			]);
			return [network, readingOf(Object.fromEntries(healths), maintenance[network], index)];
		}),
	);
}

/** Returns snapshots in which every host of these reads is up on all networks. */
export function allUpSnapshotsOf(reads: NetworkReadings): Readonly<Record<string, Snapshot>> {
	const hosts = Object.values(reads).flatMap((read) => (read.ok ? [...read.nodes.keys()] : []));
	const up = Object.fromEntries(hosts.map((host) => [host, host]));
	const before = { ...emptySnapshot, up, servers };
	return Object.fromEntries(networks.map((network) => [network, before]));
}

/** Wraps values as KV entries, each with an index and a session. */
export const kvEntries = <T>(values: Readonly<Record<string, T>> = {}): Record<string, Entry<T>> =>
	Object.fromEntries(
		Object.entries(values).map(([key, value]) => [key, { value, index: 7, session: 's' }]),
	);

/** The values in KV, without indexes and sessions. */
export interface KvContents {
	readonly snapshots?: Readonly<Record<string, Snapshot>>;
	readonly views?: Readonly<Record<string, View>>;
	readonly runs?: Readonly<Record<string, HandlerRuns>>;
	readonly bmcs?: Readonly<Record<string, BmcFaults>>;
	/** By controller: the faults that keep it from notifying Masakari. */
	readonly notifiers?: Readonly<Record<string, readonly string[]>>;
	readonly incidents?: Readonly<Record<string, Incident>>;
	readonly history?: Readonly<Record<string, ClosedIncident>>;
	readonly held?: Readonly<Record<string, HeldOutage>>;
	readonly maintenance?: Readonly<Record<string, HostOverride>>;
	readonly recover?: Readonly<Record<string, HostOverride>>;
	readonly pauses?: Readonly<Record<string, Override>>;
	readonly links?: Readonly<Record<string, LinkReport>>;
	readonly vmLists?: Readonly<Record<string, VmList>>;
	readonly lockedAt?: number;
	readonly unreadable?: readonly Omit<Unreadable, 'role'>[];
}

export function storedOf(contents: KvContents = {}): Stored {
	const paused = { value: { version: 1 as const, pauses: contents.pauses ?? {} }, index: 7 };
	return {
		index: 7,
		snapshots: kvEntries(contents.snapshots),
		views: kvEntries(contents.views),
		runs: kvEntries(contents.runs),
		bmcs: kvEntries(contents.bmcs),
		notifyFaults: kvEntries(
			Object.fromEntries(
				Object.entries(contents.notifiers ?? {}).map(([name, faults]) => [
					name,
					{ version: 1, faults },
				]),
			),
		),
		incidents: kvEntries(contents.incidents),
		history: kvEntries(contents.history),
		historyByHost: indexHistory(kvEntries(contents.history)),
		heldOutages: kvEntries(contents.held),
		maintenance: kvEntries(contents.maintenance),
		recover: kvEntries(contents.recover),
		annotations: {
			'said-off': {},
			'in-repair': {},
			before: {},
			blocked: {},
			'bmcs-read': {},
			'ceph-clients': {},
			clock: {},
			'crash-kernel': {},
			'dark-hosts': {},
			'storm-notices': {},
			'early-return': {},
			forgotten: {},
			findings: {},
			'full-disk': {},
			heartbeats: {},
			'must-run': kvEntries(contents.vmLists),
			links: kvEntries(contents.links),
			listed: {},
			'no-spare': {},
			pools: {},
			evacuated: {},
			'old-copies': {},
			'maintenance-vms': {},
			drains: {},
			outages: {},
			'service-names': {},
			'vm-sweep': {},
			'vm-watch': {},
		},
		paused: contents.pauses ? paused : null,
		notifyPermissions: null,
		totals: null,
		lockedAt: contents.lockedAt ?? null,
		unreadable: (contents.unreadable ?? []).map((value) => ({
			...value,
			role: roleOfKey(value.key),
		})),
	};
}

/** Returns an operator's override. It ends `untilSeconds` from now, or never. */
export function overrideOf(untilSeconds?: number, why = 'kernel update'): HostOverride {
	const override = { version: 1 as const, who: 'ann', why, at: now };
	return untilSeconds === undefined ? override : { ...override, until: now + untilSeconds * 1000 };
}

/**
 * Returns the facts of a healthy Masakari: all hosts in an enabled segment, and no notifications.
 */
export function masakariOf(
	hosts: Iterable<string>,
	rows: readonly NotificationRow[] = [],
	changes: Readonly<Record<string, Partial<SegmentHost>>> = {},
): Extract<MasakariFacts, { ok: true }> {
	const segmentHosts = [...hosts].map((name): [string, SegmentHost] => [
		name.toLowerCase(),
		{
			uuid: `uuid-${name}`,
			name,
			on_maintenance: false,
			segment: 'rack-1',
			segment_enabled: true,
			...changes[name],
		},
	]);
	return { ok: true, date: now, offsetMs: 300, hosts: new Map(segmentHosts), rows };
}

/** Returns the ISO time that is `seconds` after `now`, which is `2026-11-22T12:00:00Z`. */
export const isoTimeAt = (seconds: number) =>
	new Date(now + seconds * 1000).toISOString().replace('.000Z', 'Z');

/** Returns Masakari's row for a STOPPED notification of this host, dated `seconds` from now. */
export function notificationRowOf(
	host: string,
	seconds: number,
	changes: Partial<NotificationRow> = {},
): NotificationRow {
	return {
		uuid: `row-${host}${seconds}`,
		source_host_uuid: `uuid-${host}`,
		generated_time: isoTimeAt(seconds),
		event: 'STOPPED',
		host_status: 'NORMAL',
		status: 'new',
		...changes,
	};
}

/**
 * Returns an incident that was opened `seconds` from now, for a host that lost its storage network.
 */
export function incidentOf(
	name: string,
	seconds: number,
	changes: Partial<Omit<Incident, 'attempt'>> & { attempt?: Partial<Incident['attempt']> } = {},
): Incident {
	const at = now + seconds * 1000;
	return {
		version: 1,
		name,
		state: 'notifying',
		vector: { management: 'up', tenant: 'up', storage: 'down' },
		opened_at: at,
		generated_times: [isoTimeAt(seconds)],
		next_try: at + 10_000,
		...changes,
		attempt: {
			number: 1,
			controller: 'c1',
			generated_time: isoTimeAt(seconds),
			committed_at: at,
			look_ups: [],
			...changes.attempt,
		},
	};
}

/** Like `incidentOf`, but Masakari has accepted the notification. */
export const notifiedIncidentOf = (
	name: string,
	seconds: number,
	changes: Partial<Incident> = {},
) =>
	incidentOf(name, seconds, {
		state: 'notified',
		notified_at: now + seconds * 1000,
		uuid: `row-${name}${seconds}`,
		masakari_status: 'new',
		...changes,
		attempt: { outcome: 'accepted', ...changes.attempt },
	});

/** Describes a world by how it differs from a healthy one. */
export interface WorldSpec {
	/**
	 * A health may also be `absent` (not listed), `suspect` (the evidence of its failure is disputed;
	 * not Serf's state), or `alive` (in gossip, but critical in the catalog).
	 */
	readonly hosts?: HealthByHost;
	readonly unreadable?: readonly string[];
	/** The hosts in `consul maint`, by network. */
	readonly consulMaint?: Readonly<Record<string, readonly string[]>>;
	readonly reads?: NetworkReadings;
	/** Probe results, keyed by `<host>/<network>`. */
	readonly probes?: Readonly<Record<string, ProbeResult>>;
	readonly reachChecks?: World['reachChecks'];
	/** By host: the power state that its BMC reports if this controller reads it. */
	readonly powers?: Readonly<Record<string, BmcAnswer>>;
	/** By host: how many of its heartbeats were received, and missed since. */
	readonly heartbeats?: Readonly<Record<string, Partial<Heartbeats>>>;
	readonly services?: World['services'];
	readonly hubOutage?: World['hubOutage'];
	/** What KV holds. */
	readonly kv?: KvContents;
	readonly settings?: Partial<Settings>;
	readonly digest?: string;
	readonly masakari?: MasakariFacts | null;
	readonly self?: string;
	/** The catalog index of every host's serfHealth check. Another index means another outage. */
	readonly index?: number;
	/** The time of the observation, in seconds after `now` and `uptime`. */
	readonly at?: number;
}

/**
 * Returns what a controller observes. The stored snapshots match the reads unless they are given.
 */
export function worldOf(spec: WorldSpec = {}): World {
	const { hosts = healthyHosts, at = 0, kv } = spec;
	const reads = spec.reads ?? readsOf(hosts, spec.unreadable, spec.consulMaint, spec.index);
	const allUp = allUpSnapshotsOf(spec.reads ?? readsOf(hosts));
	const snapshots = currentSnapshots(
		settings,
		spec.reads ?? readsOf(hosts, [], spec.consulMaint),
		storedOf({ snapshots: allUp }),
	);
	const stored = storedOf({ snapshots, ...kv });
	const probes: Record<string, Map<string, ProbeResult>> = {};
	for (const [key, probe] of Object.entries(spec.probes ?? {})) {
		const [host = '', network = ''] = key.split('/');
		probes[network] = (probes[network] ?? new Map()).set(host, probe);
	}
	return {
		settings: { ...settings, ...spec.settings },
		digest: spec.digest ?? 'same',
		self: spec.self ?? 'c1',
		bootId: 'boot-1',
		previousObservationAt: null,
		hubOutage: spec.hubOutage ?? null,
		services: spec.services ?? null,
		heartbeats: new Map(
			Object.entries(spec.heartbeats ?? {}).map(([host, counts]) => [
				host,
				{ updated_at: now, flags: '', after: 0, received: 0, missed: 0, witnesses: {}, ...counts },
			]),
		),
		readsBeganAt: uptime + at,
		probesEndedAt: uptime + at,
		uptime: uptime + at,
		now: now + at * 1000,
		stored,
		reads,
		snapshots: currentSnapshots(settings, reads, stored),
		probes,
		reachChecks: spec.reachChecks ?? {},
		masakari: spec.masakari === undefined ? masakariOf(Object.keys(hosts)) : spec.masakari,
	};
}

/** Adds the views of live controllers to a world, as they come back from KV. */
export function withViews(world: World, views: Readonly<Record<string, View>>): World {
	const { stored } = world;
	return {
		...world,
		stored: {
			...stored,
			views: {
				...stored.views,
				...kvEntries(mapValues(views, (view) => viewCodec.decode(viewCodec.encode(view)))),
			},
		},
	};
}

/** Returns the view that a cycle stores, including the readings of the BMCs that it polls. */
export function viewAfter({ view, world }: Plan, { powers = {} }: WorldSpec): View {
	const readings = bmcsToReadInStorm(view, world).map((host): [string, PowerReading] => {
		const power = powers[host] ?? 'nothing';
		return [host, power === 'nothing' ? { kind: 'error', error: 'silent' } : { kind: power }];
	});
	const [byHost, times] = [new Map(readings), { from: world.uptime, to: world.uptime }];
	const states = [...view.hosts].map(
		([host, state]) => [host, withStormPowerReading(state, byHost.get(host), times)] as const,
	);
	return { ...view, hosts: new Map(states) };
}

/** Adds the ledger that an earlier plan of the same controller has stored. */
export function withLedgerOf(world: World, earlier: Plan): World {
	const { stored, self } = world;
	const value =
		changedLedger(earlier.ledgerToStore, earlier.world) ??
		earlier.world.stored.annotations.outages[self]?.value;
	const outages = kvEntries(value && { [self]: value });
	return { ...world, stored: { ...stored, annotations: { ...stored.annotations, outages } } };
}

/** Returns the plan, at the given time, of a controller that has stored the view and ledger of `last`. */
export function nextPlan(last: Plan, spec: WorldSpec, at: number, view = last.view): Plan {
	const world = withViews(worldOf({ ...spec, at }), { [spec.self ?? 'c1']: view });
	return plan(withLedgerOf(world, last));
}

/** The same for a controller that has only a view, as after an upgrade. */
export const planFromView = (spec: WorldSpec, atSeconds: number, view: View): Plan =>
	plan(withViews(worldOf({ ...spec, at: atSeconds }), { [spec.self ?? 'c1']: view }));

/** Returns the plan of a controller that has observed this world every 10 s for `seconds`. */
export function planAfter(
	seconds: number,
	spec: WorldSpec,
	peerViews: Readonly<Record<string, View>> = {},
): Plan {
	const self = spec.self ?? 'c1';
	let last: Plan | undefined;
	const planAt = (observed: WorldSpec) => {
		const views = { ...peerViews, ...(last && { [self]: viewAfter(last, spec) }) };
		const world = withViews(worldOf(observed), views);
		return plan(last ? withLedgerOf(world, last) : world);
	};
	for (let at = -seconds; at < 0; at += 10) last = planAt({ ...spec, at });
	return planAt(spec);
}

/** Returns the view that another controller publishes after observing this world for 30 s. */
export const viewOf = (spec: WorldSpec): View => planAfter(30, { self: 'c9', ...spec }).view;

/** Returns the last plan of a controller that has observed each of these worlds at its time. */
export function planAfterTimeline(
	steps: readonly (readonly [at: number, spec: WorldSpec])[],
): Plan {
	const [[at, first] = [0, {}], ...rest] = steps;
	let latestPlan = plan(worldOf({ ...first, at }));
	let last = first;
	for (const [next, spec] of rest) {
		latestPlan = nextPlan(latestPlan, spec, next, viewAfter(latestPlan, last));
		last = spec;
	}
	return latestPlan;
}

/** Returns the hosts that the plan notifies Masakari of. */
export const plannedNotifications = ({ steps }: Plan): string[] =>
	steps.flatMap((step) => (step.kind === 'notify' ? [step.host.host] : []));

/** Returns the hosts whose incident the plan closes. */
export const plannedClosings = ({ steps }: Plan): string[] =>
	steps.flatMap((step) => (step.kind === 'close' ? [step.host] : []));

/** Returns the gates that hold a host. */
export const closedGatesOf = ({ view }: Plan, host = 'n1'): string[] =>
	view.hosts.get(host)?.holds.map(({ gate }) => gate) ?? [];

/** Returns the state of a host that failed `seconds` ago. */
export const failedHostState = (seconds: number, changes: Partial<HostState> = {}): HostState => ({
	...emptyState,
	status: {
		...failedSinceBoot,
		since: uptime - seconds,
		starts: { first: uptime - seconds, latest: uptime - seconds },
		failedAtMs: now - seconds * 1000,
	},
	outages: { storage: 100 },
	...changes,
});

/** Returns the view with only these hosts. */
export const withHosts = (view: View, hosts: Readonly<Record<string, HostState>>): View => ({
	...view,
	hosts: new Map(Object.entries(hosts)),
});

/** Freezes a value recursively, including Maps and Sets, so that any change throws. */
export function deepFreeze<T>(value: T): T {
	if (typeof value !== 'object' || value === null || Object.isFrozen(value)) return value;
	const parts: unknown[] =
		value instanceof Map || value instanceof Set ? [...value].flat() : Object.values(value);
	parts.forEach(deepFreeze);
	if (value instanceof Map || value instanceof Set) {
		const change = () => {
			throw new TypeError('frozen');
		};
		Object.assign(value, { set: change, add: change, delete: change, clear: change });
	}
	return Object.freeze(value);
}

/**
 * Describes the cloud that is rehearsed, from its KV and its configuration: hosts, racks,
 * controllers, and what is wrong with them today.
 */

import { vectorsOf } from '#core/decide/network/snapshot.ts';
import { timeText } from '#core/messages/text.ts';
import { includedHosts } from '#core/model/host-match.ts';
import type { ClosedIncident } from '#core/model/incident.ts';
import type { Entry } from '#core/model/kv.ts';
import { escapeForKey } from '#core/model/names.ts';
import type { Settings } from '#core/model/settings.ts';
import { emptySnapshot } from '#core/model/snapshot.ts';
import { isInForce, type Stored } from '#core/model/world.ts';
import { parseStored } from '#core/schema/kv/stored.ts';
import { compareNaturally, type Rack, racksOf } from '../cli/racks.ts';

export interface RehearsalInput {
	readonly settings: Settings;
	readonly stored: Stored;
	/** The wall time at which each failure begins, in ms. */
	readonly now: number;
	readonly controllers: readonly string[];
	readonly racks: readonly Rack[];
	readonly areRacksByName: boolean;
	/** Only these can fail in a rehearsal. */
	readonly healthyHosts: readonly string[];
	/** Hosts that have an open incident, or are not up on all networks. */
	readonly unhealthyHosts: readonly string[];
	readonly inMaintenance: readonly string[];
	/** Hosts whose BMC fails for every controller that has stored BMC test results. */
	readonly hostsWithBrokenBmc: readonly string[];
	/** The incidents of the last hour, by history key. They count towards `storm.per_hour`. */
	readonly recentIncidents: Readonly<Record<string, ClosedIncident>>;
	/** KV was probably read without a token, so pauses, maintenance and incidents may be missing. */
	readonly mayLackKeys?: boolean;
	/** The configuration has an event program, so an operator would be told. */
	readonly hasEvents?: boolean;
	/** Masakari is reached without Keystone, so no VM can be listed. */
	readonly lacksKeystone?: boolean;
	/** Masakari's `host_failure_recovery_threads`, if the configuration has it. */
	readonly recoveryThreads?: number | undefined;
	/** There is no fencing file, and KV has no result of a fencing check that would show BMCs. */
	readonly lacksFencingFile?: boolean;
}

/** Whether no host has a BMC. `power-off` needs a fencing file, so that mode is simulated with BMCs. */
export const hasNoBmcs = ({ settings, lacksFencingFile = false }: RehearsalInput): boolean =>
	lacksFencingFile && settings.fencing.mode === 'verify';

function kvWithAllHostsUp(
	networks: readonly string[],
	hosts: readonly string[],
	servers: readonly string[],
): Stored {
	const up = Object.fromEntries(hosts.map((host) => [host, '']));
	const entry = { value: { ...emptySnapshot, up, servers }, index: 1 };
	return { ...parseStored([], 1), snapshots: Object.fromEntries(networks.map((n) => [n, entry])) };
}

export function inventedKv({ networks }: Settings, hosts: number, controllers: number): Stored {
	const names = (stem: string, length: number) =>
		Array.from({ length }, (_, i) => `${stem}-${`${i + 1}`.padStart(`${length}`.length, '0')}`);
	return kvWithAllHostsUp(networks, names('compute', hosts), names('controller', controllers));
}

/**
 * Returns the KV of the same hosts without any faults, incidents or overrides, for `--all-well`.
 */
export const healthyKv = ({
	settings,
	healthyHosts,
	unhealthyHosts,
	controllers,
}: RehearsalInput): Stored =>
	kvWithAllHostsUp(settings.networks, [...healthyHosts, ...unhealthyHosts], controllers);

const entriesOf = <T>(folder: Readonly<Record<string, Entry<T>>>): [string, T][] =>
	Object.entries(folder).map(([name, { value }]) => [name, value]);

/**
 * Open incidents are turned into closed ones. They still count towards the rate limit, but are not
 * followed up in the simulated Masakari, which never received them.
 */
function recentIncidentsIn(
	{ incidents, history }: Stored,
	now: number,
): RehearsalInput['recentIncidents'] {
	const open = entriesOf(incidents).map(
		([host, incident]) => [`${timeText(now)}-${escapeForKey(host)}`, incident] as const,
	);
	const closed = entriesOf(history).map(
		([key, { started: _, ...incident }]) => [key, incident] as const,
	);
	const recent = [...open, ...closed].filter(
		([, { notified_at, fencing }]) => now - (notified_at ?? fencing?.off_at ?? 0) < 3_600_000,
	);
	return Object.fromEntries(
		recent.map(([key, incident]) => [key, { ...incident, reason: 'forgotten', closed_at: now }]),
	);
}

export function rehearsalInputOf(
	settings: Settings,
	stored: Stored,
	now: number,
	rackSize?: number,
): RehearsalInput {
	const snapshots = Object.fromEntries(entriesOf(stored.snapshots));
	const vectors = vectorsOf(settings, snapshots);
	const all = [...new Set([...vectors.keys(), ...Object.keys(stored.incidents)])].sort(
		compareNaturally,
	);
	const isHealthy = (host: string) =>
		!stored.incidents[host] && settings.networks.every((n) => vectors.get(host)?.[n] === 'up');
	const healthyHosts = all.filter(isHealthy);
	const controllers = snapshots[settings.hub]?.servers ?? [];
	const bmcResults = controllers.flatMap((name) => stored.bmcs[name]?.value ?? []);
	const isInMaintenance = (host: string) => {
		const override = stored.maintenance[host]?.value;
		if (override && isInForce(override, now)) return true;
		return Object.values(snapshots).some(({ maintenance }) => maintenance.includes(host));
	};
	return {
		settings,
		stored,
		now,
		controllers,
		...racksOf(all, rackSize),
		healthyHosts,
		unhealthyHosts: all.filter((host) => !isHealthy(host)),
		inMaintenance: healthyHosts.filter(isInMaintenance),
		hostsWithBrokenBmc: healthyHosts.filter(
			(host) =>
				bmcResults.length > 0 && bmcResults.every(({ faults }) => Object.hasOwn(faults, host)),
		),
		recentIncidents: recentIncidentsIn(stored, now),
	};
}

/**
 * Returns the healthy hosts that the setting `hosts` leaves out. KV lists such hosts if the
 * controllers run with another configuration than the one that is rehearsed.
 */
export function unmonitoredHostsOf(input: RehearsalInput): string[] {
	const { healthyHosts, unhealthyHosts, controllers, settings } = input;
	const known = new Set([...healthyHosts, ...unhealthyHosts, ...controllers]);
	const included = includedHosts(known, settings.hosts);
	return healthyHosts.filter(
		(host) => !included.has(host) || (!settings.hosts.servers && controllers.includes(host)),
	);
}

/**
 * Evaluates hosts as this controller observes them now, in three steps:
 *
 * 1. Consul gives the host's health on each network.
 * 2. A sign of life can correct that, because an agent can die on a healthy host (`signs-of-life.ts`).
 * 3. The matrix turns the resulting vector into a verdict.
 */

import { type Health, isUpNowhere } from '../../model/health.ts';
import { isPowerOffCommitted } from '../../model/incident.ts';
import { decideVerdict, type Verdict } from '../../model/matrix.ts';
import { addressIn } from '../../model/snapshot.ts';
import { type HostFacts, isInForce, isUnprobed, type World } from '../../model/world.ts';
import { addressChanges, isAddressTaken } from './address.ts';
import { hasCatalogOutageOn } from './outage.ts';
import { hasLongBeenOff, unexpiredPowerSeries } from './power.ts';
import { hasRecoverOverride } from './recover-override.ts';
import { withSignsOfLife } from './signs-of-life.ts';
import {
	awaitsNotification,
	hasLongRunWithoutNetwork,
	isLastKnownFailed,
	isSeenAlive,
	lastState,
	liveViews,
} from './state.ts';
import { mostUrgentFirst } from './urgency.ts';

/** A host with what KV holds about it: its open incident and this controller's last state. */
type StoredHost = Pick<HostFacts, 'host' | 'incident' | 'last'>;

/** Evaluates every host that may not be healthy, in the order in which all limits serve them. */
export function evaluateHosts(world: World): ReadonlyMap<string, HostFacts> {
	const evaluated = [...hostsToEvaluate(world)].map((host) => evaluateHost(host, world));
	return new Map(mostUrgentFirst(evaluated, world).map((facts) => [facts.host, facts]));
}

/**
 * Returns the hosts that have a `recover` override, an incident or a state in a view, or that a
 * snapshot lists as anything but up. Also returns those that only one of catalog and gossip reports
 * failed, unless gossip has them alive.
 */
export function hostsToEvaluate({
	reads,
	snapshots,
	stored,
}: Pick<World, 'reads' | 'snapshots' | 'stored'>): ReadonlySet<string> {
	const hosts = new Set([...Object.keys(stored.recover), ...Object.keys(stored.incidents)]);
	for (const { down, left, vanished, unknown } of Object.values(snapshots)) {
		for (const listed of [down, left, vanished, unknown]) {
			for (const host of Object.keys(listed)) hosts.add(host);
		}
	}
	// After `forget` a host is in no snapshot, although gossip may still list it as left.
	const isInSnapshot = (host: string) =>
		Object.values(snapshots).some((snapshot) => addressIn(snapshot, host) !== undefined);
	for (const { value: view } of Object.values(stored.views)) {
		for (const host of view.hosts.keys()) {
			if (!hosts.has(host) && isInSnapshot(host)) hosts.add(host);
		}
	}
	for (const reading of Object.values(reads)) {
		for (const [host, { isFailureDisputed, alive }] of reading.ok ? reading.nodes : []) {
			if (isFailureDisputed && !alive) hosts.add(host);
		}
	}
	return hosts;
}

/** Returns the health vector, the verdict and the other facts of one host. */
export function evaluateHost(host: string, world: World): HostFacts {
	const { networks } = world.settings;
	const incident = world.stored.incidents[host]?.value;
	const last = lastState(world, host);
	const storedHost = { host, incident, last };

	const consulVector = Object.fromEntries(
		networks.map((n) => [n, consulHealthOn(n, storedHost, world)]),
	);
	// Taken before the probes, because a kernel answers them for as long as a shutdown hangs.
	const left = networks.filter((network) => consulVector[network] === 'left');
	const { vector, upDespiteConsul, onlyKernelOn } = withSignsOfLife(
		storedHost,
		consulVector,
		world,
	);

	const matrixVerdict = verdictOn({ host, vector, left }, world);
	const isOverridden = matrixVerdict === 'undecided' && hasRecoverOverride(world, host);
	// A host that is up nowhere after a committed power-off is failed, whatever the matrix's verdict.
	const isUnreachableAfterPowerOff = isPowerOffCommitted(incident) && isUpNowhere(vector);
	return {
		host,
		incident,
		last,
		name: displayName(storedHost, world),
		vector,
		verdict: isOverridden || isUnreachableAfterPowerOff ? 'recovery' : matrixVerdict,
		upDespiteConsul,
		onlyKernelOn,
		left,
		maintenance: maintenanceOf(host, world),
	};
}

// Step 1: Consul

/** Returns the host's health on one network according to Consul. No probe can make it `up` here. */
export function consulHealthOn(network: string, storedHost: StoredHost, world: World): Health {
	const { host, last } = storedHost;
	const { settings, reads, snapshots, probes, uptime } = world;
	const reading = reads[network];
	const snapshot = snapshots[network];
	const node = reading?.ok ? reading.nodes.get(host) : undefined;

	// If gossip has the host alive and the catalog does not, the catalog is late or wrong.
	if (node?.health === 'up' || node?.alive) return 'up';
	if (snapshot?.left[host] !== undefined) {
		return hasLongRunWithoutNetwork(last, network, uptime) ? 'unknown' : 'left';
	}
	// A host for which no probe was due has no result, and can be down (I5).
	if (isUnprobed(probes[network]?.get(host))) return 'unknown';
	if (node?.health === 'down') return 'down';

	const isMissingFromCatalog =
		reading?.ok && !reading.registered.has(host) && (!node || node.isFailureDisputed);
	if (!isMissingFromCatalog) return 'unknown';
	// If a cloned machine registers with this host's node id, the catalog drops the host. A failure in
	// gossip then suffices, provided that probes are on: an answer would correct it in step 2.
	const lastAddress = snapshot?.up[host] ?? snapshot?.unknown[host];
	if (node && lastAddress && settings.agentProbe) return 'down';
	// Restarted Consul servers forget dead members, and never learn of a host that does not boot.
	const isOff = hasLongBeenOff(unexpiredPowerSeries(last, uptime));
	return isOff || wasLastSeenDown(storedHost, network, world) ? 'down' : 'unknown';
}

/**
 * Whether a host that Consul has forgotten was down on this network, and Masakari has yet to be
 * notified. False once any controller has seen it alive. Without an incident, only this
 * controller's own state counts as evidence that it was down.
 */
function wasLastSeenDown(storedHost: StoredHost, network: string, world: World): boolean {
	const { host, incident, last } = storedHost;
	const states = liveViews(world).flatMap(([, { hosts }]) => hosts.get(host) ?? []);
	if (states.some(isSeenAlive) || (last && isSeenAlive(last))) return false;
	if (incident) return awaitsNotification(world, host) && incident.vector[network] === 'down';
	return last !== undefined && isLastKnownFailed(last) && hasCatalogOutageOn(network, last);
}

// Step 3: the matrix

/**
 * Returns the matrix's verdict, with one exception. An unreachable host is `undecided` if a node of
 * another name is alive at its address, because that may be the same machine after a rename.
 */
export function verdictOn(
	{ host, vector, left }: Pick<HostFacts, 'host' | 'vector' | 'left'>,
	world: World,
): Verdict {
	const verdict = decideVerdict(world.settings.matrix, vector);
	const mayBeRenamed =
		verdict === 'recovery' &&
		isUpNowhere(vector) &&
		left.length === 0 &&
		addressChanges(host, world).some(isAddressTaken);
	return mayBeRenamed ? 'undecided' : verdict;
}

// Other facts

/**
 * Returns the host's name in its original case. The first source that has it counts: the hub,
 * another network, the incident, Masakari.
 */
function displayName({ host, incident }: StoredHost, { settings, reads, masakari }: World): string {
	for (const network of [settings.hub, ...settings.networks]) {
		const reading = reads[network];
		const name = reading?.ok && reading.nodes.get(host)?.name;
		if (name) return name;
	}
	const nameInMasakari = masakari?.ok ? masakari.hosts.get(host)?.name : undefined;
	const name = incident?.name ?? nameInMasakari;
	return name?.toLowerCase() === host ? name : host;
}

/** A maintenance in our KV takes precedence over `consul maint`. */
function maintenanceOf(host: string, world: World): HostFacts['maintenance'] {
	const { settings, snapshots, stored, now } = world;
	const override = stored.maintenance[host]?.value;
	if (override && isInForce(override, now)) return { kind: 'maintenance', said: override };
	const networks = settings.networks.filter((n) => snapshots[n]?.maintenance.includes(host));
	return networks.length > 0 ? { kind: 'consul-maint', networks } : null;
}

/**
 * Evaluates hosts as this controller observes them now, in three steps:
 *
 * 1. Consul gives the host's health on each network. Together these are the host's "vector".
 * 2. Signs of life correct the vector, as an agent can die on a healthy host (`signs-of-life.ts`).
 * 3. The operator's matrix turns the vector into a verdict.
 *
 * The verdict is `recovery` if the host has failed, `none` if it needs no recovery, and `undecided`
 * if that depends on a network where its health is unknown.
 *
 * Consul has two sources: the gossip of this controller's agent, and the catalog of the servers. A
 * "snapshot" is our own record in KV of each host's last known health on one network. A "view" is
 * what one controller stores in KV about the hosts that are not healthy.
 */

import { type Health, isUpNowhere } from '../../model/health.ts';
import { isPowerOffCommitted } from '../../model/incident.ts';
import { decideVerdict, type Verdict } from '../../model/matrix.ts';
import { addressIn, hasVanishedWhileDown } from '../../model/snapshot.ts';
import { type HostFacts, isInForce, isUnprobed, type World } from '../../model/world.ts';
import { hasVanished } from '../network/snapshot.ts';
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
import { otherViews } from './vote.ts';

/** A host with what KV holds about it: its open incident and this controller's last state. */
type StoredHost = Pick<HostFacts, 'host' | 'incident' | 'last'>;

/**
 * Evaluates every host that may not be healthy. The most urgent hosts come first, because only so
 * many hosts can be probed or stored in a view, and those limits cut off the end of this order.
 */
export function evaluateHosts(world: World): ReadonlyMap<string, HostFacts> {
	const evaluated = [...hostsToEvaluate(world)].map((host) => evaluateHost(host, world));
	return new Map(mostUrgentFirst(evaluated, world).map((facts) => [facts.host, facts]));
}

/**
 * Returns the hosts that may not be healthy. These are the hosts that:
 *
 * - have an operator's `recover` override, an open incident, or a state in any controller's view;
 * - are listed as anything but up in a snapshot;
 * - have failed according to only one of catalog and gossip, unless gossip has them alive.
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
	// The command `forget` removes a host from all snapshots, although gossip may still list it as
	// left. A state that remains in some view must not keep such a host under evaluation.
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
	// This is taken from Consul's vector, before signs of life correct it. A host whose shutdown
	// hangs still refuses probes, which makes it `up` and would hide that its agents have left.
	const left = networks.filter((network) => consulVector[network] === 'left');
	const { vector, upDespiteConsul, onlyKernelOn } = withSignsOfLife(
		storedHost,
		consulVector,
		world,
	);

	const matrixVerdict = verdictOn({ host, vector, left }, world);
	// An operator's `recover` turns an `undecided` verdict into a failure, but never a `none`.
	const isOverridden = matrixVerdict === 'undecided' && hasRecoverOverride(world, host);
	// Once we have committed to power a host off, its recovery must be completed. So if it is up on
	// no network, it counts as failed, whatever the matrix says.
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

/**
 * Returns the host's health on one network according to Consul. The answer to a probe cannot make
 * the host `up` here: that is step 2.
 */
export function consulHealthOn(network: string, storedHost: StoredHost, world: World): Health {
	const { host, last } = storedHost;
	const { settings, reads, snapshots, probes, uptime } = world;
	const reading = reads[network];
	const snapshot = snapshots[network];
	const node = reading?.ok ? reading.nodes.get(host) : undefined;

	// If gossip has the host alive and the catalog does not, the catalog is late or wrong.
	if (node?.health === 'up' || node?.alive) return 'up';
	if (snapshot?.left[host] !== undefined) {
		// An agent that left long ago, while the host went on running, is no sign of a shutdown. If the
		// network stayed `left`, the host's next crash would look planned.
		return hasLongRunWithoutNetwork(last, network, uptime) ? 'unknown' : 'left';
	}
	// If a probe was due and could not be sent, the host may be alive, so it is not `down` (I5). A
	// host for which no probe was due has no result at all, and passes this test.
	if (isUnprobed(probes[network]?.get(host))) return 'unknown';
	if (node?.health === 'down') return 'down';

	// A host without power is down on every network, also on one whose cluster cannot be read.
	const isOff = hasLongBeenOff(unexpiredPowerSeries(last, uptime));
	if (!reading?.ok) return isOff && isKnownOnlyByBmc(host, world) ? 'down' : 'unknown';

	const isMissingFromCatalog = !reading.registered.has(host) && (!node || node.isFailureDisputed);
	if (!isMissingFromCatalog) return 'unknown';
	// If a clone registers with this host's node id, the catalog drops the host, and only gossip can
	// report its failure. That is enough if the host can be probed, because an answer would correct a
	// false `down` in step 2.
	const lastAddress = snapshot?.up[host] ?? snapshot?.unknown[host];
	if (node && lastAddress && settings.agentProbe) return 'down';
	// Consul servers that restart forget their dead members, and never learn of a host that does not
	// boot again. Such a host counts as down if its BMC has long reported "off", or if it was down
	// when it was last seen.
	const wasDown =
		wasLastSeenDown(storedHost, network, world) || isForgottenDeadLink(host, network, world);
	return isOff || wasDown ? 'down' : 'unknown';
}

/**
 * Whether the host's link to this network was down when Consul forgot it, and still counts as down.
 * Such links count only if the host can run without all of them. So a failure always needs a further
 * loss, and a forgotten host that is booting does not look failed.
 */
function isForgottenDeadLink(
	host: string,
	network: string,
	{ settings, snapshots }: World,
): boolean {
	if (!hasVanishedWhileDown(snapshots[network], host)) return false;
	const withOnlyThoseDown = Object.fromEntries(
		settings.networks.map(
			(n) => [n, hasVanishedWhileDown(snapshots[n], host) ? 'down' : 'up'] as const,
		),
	);
	return decideVerdict(settings.matrix, withOnlyThoseDown) === 'none';
}

/**
 * Whether only the host's BMC can show that it has failed. That is so if some cluster has forgotten
 * the host, or can be read by no controller, and all other clusters have lost the host.
 */
export function isKnownOnlyByBmc(host: string, world: World): boolean {
	const { settings, reads, snapshots } = world;
	const isReadable = (n: string) =>
		reads[n]?.ok || otherViews(world).some(([, { networkErrors }]) => networkErrors[n] === null);
	const readable = settings.networks.filter(isReadable);
	const isPartlyReadable = readable.length > 0 && readable.length < settings.networks.length;
	return (
		(isPartlyReadable || hasVanished(host, world)) &&
		readable.every((n) => snapshots[n]?.up[host] === undefined) &&
		settings.networks.every((n) => snapshots[n]?.left[host] === undefined)
	);
}

/**
 * Whether a host that Consul has forgotten was last seen down on this network, and Masakari has yet
 * to be notified. It is false once any live controller has seen the host alive. The evidence that
 * the host was down is its incident or, if it has none, this controller's own last state.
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
 * Returns the matrix's verdict, with one exception. A host that is up on no network is `undecided`
 * if a Consul member of another name is alive at its address. That member may be the same host
 * after a rename, with all its VMs running.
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

/**
 * Returns the host's maintenance, or null. One that was set with `hostmonitor maintenance` takes
 * precedence over one that was set with `consul maint`.
 */
function maintenanceOf(host: string, world: World): HostFacts['maintenance'] {
	const { settings, snapshots, stored, now } = world;
	const override = stored.maintenance[host]?.value;
	if (override && isInForce(override, now)) return { kind: 'maintenance', said: override };
	const networks = settings.networks.filter((n) => snapshots[n]?.maintenance.includes(host));
	return networks.length > 0 ? { kind: 'consul-maint', networks } : null;
}

/** What is so of each host now: its health on every network, and the verdict of the matrix. */

import { type Health, isUnreachable } from '../../model/health.ts';
import { isPoweredOff } from '../../model/incident.ts';
import { decideVerdict, type Verdict } from '../../model/matrix.ts';
import { type HostFacts, isInForce, type World } from '../../model/world.ts';
import { addressIn } from '../network/snapshot.ts';
import { addressChanges } from './address.ts';
import { hasFailedOn } from './outage.ts';
import { isAlive, isPlanned } from './probes.ts';
import { reachCheckPasses } from './reach-checks.ts';
import { hasRecoverOverride } from './recover-override.ts';
import {
	awaitsNotification,
	isFailed,
	isLongLost,
	isSeenAlive,
	lastState,
	liveViews,
} from './state.ts';

/** What KV has of a host. */
type Known = Pick<HostFacts, 'host' | 'incident' | 'last'>;

/**
 * Whether a host that Consul has forgotten was dead on this network, and Masakari has yet to take it. It was not if any
 * controller has seen it alive since. Without an incident this controller goes by what it saw itself.
 */
function wasDown({ host, incident, last: own }: Known, network: string, world: World): boolean {
	const others = liveViews(world).flatMap(([, { hosts }]) => hosts[host] ?? []);
	if (others.some(isSeenAlive) || (own && isSeenAlive(own))) return false;
	if (incident) return awaitsNotification(world, host) && incident.vector[network] === 'down';
	return own !== undefined && isFailed(own) && hasFailedOn(network, own);
}

/** Consul's word on a host, without knocks that were answered. */
export function healthOn(network: string, known: Known, world: World): Health {
	const { host, last } = known;
	const { settings, reads, snapshots, probes, uptime } = world;
	const reading = reads[network];
	const node = reading?.ok ? reading.nodes.get(host) : undefined;
	// Where gossip has it alive, the catalog is late, or lies.
	if (node?.health === 'up' || node?.alive) return 'up';
	if (snapshots[network]?.left[host] !== undefined) {
		return isLongLost(last, network, uptime) ? 'unknown' : 'left';
	}
	if (probes[network]?.get(host) === 'none') return 'unknown';
	if (node?.health === 'down') return 'down';
	// Restarted servers forget who is dead: who was due stays so until somebody sees it alive.
	const isForgotten = reading?.ok && !reading.registered.has(host) && (!node || node.suspect);
	// The catalog loses a host whose clone has its node id. Then gossip and a silent door have to do.
	const isListed = snapshots[network]?.up[host] ?? snapshots[network]?.unknown[host];
	if (isForgotten && node && isListed && settings.agentProbe) return 'down';
	return isForgotten && wasDown(known, network, world) ? 'down' : 'unknown';
}

/** The host's name as the hub spells it, or the first that knows it: a network, its incident, Masakari. */
function nameOf({ host, incident }: Known, { settings, reads, masakari }: World): string {
	for (const network of [settings.hub, ...settings.networks]) {
		const reading = reads[network];
		const name = reading?.ok && reading.nodes.get(host)?.name;
		if (name) return name;
	}
	const known = masakari?.ok ? masakari.hosts.get(host)?.name : undefined;
	const name = incident?.name ?? known;
	return name?.toLowerCase() === host ? name : host;
}

/** The verdict of the matrix, unless a node of another name lives at a silent host's address: that may be the same machine. */
export function verdictOn(
	{ host, vector, left }: Pick<HostFacts, 'host' | 'vector' | 'left'>,
	world: World,
): Verdict {
	const wanted = decideVerdict(world.settings.matrix, vector);
	const isRenamed =
		wanted === 'recovery' &&
		isUnreachable(vector) &&
		left.length === 0 &&
		addressChanges(host, world).some(({ moved_to }) => moved_to === null);
	return isRenamed ? 'undecided' : wanted;
}

/** One host as this controller sees it. */
export function evaluateHost(host: string, world: World): HostFacts {
	const { settings, snapshots, stored, probes, now } = world;
	const { networks } = settings;
	const known = { host, incident: stored.incidents[host]?.value, last: lastState(world, host) };
	const consul = Object.fromEntries(networks.map((n) => [n, healthOn(n, known, world)]));
	// Its kernel may answer for as long as a shutdown hangs.
	const left = networks.filter((network) => consul[network] === 'left');
	const vector = { ...consul };
	const agentless: string[] = [];
	for (const network of networks.filter((n) => consul[n] !== 'up')) {
		const reaches = !left.includes(network) && reachCheckPasses(host, network, consul, world);
		if (reaches === null) vector[network] = 'unknown';
		if (reaches || isAlive(probes[network]?.get(host))) {
			vector[network] = 'up';
			agentless.push(network);
		}
	}
	const seen = verdictOn({ host, vector, left }, world);
	const isSaid = seen === 'undecided' && hasRecoverOverride(world, host);
	// We powered it off: it is dead, whatever the matrix makes of a host that is up nowhere.
	const isOff = isPoweredOff(known.incident) && isUnreachable(vector);
	const word = stored.maintenance[host]?.value;
	const consulMaint = networks.filter((n) => snapshots[n]?.maintenance.includes(host));
	const said =
		consulMaint.length > 0 ? ({ kind: 'consul-maint', networks: consulMaint } as const) : null;
	return {
		host,
		incident: known.incident,
		last: known.last,
		name: nameOf(known, world),
		vector,
		verdict: isSaid || isOff ? 'recovery' : seen,
		agentless,
		left,
		maintenance: word && isInForce(word, now) ? { kind: 'maintenance', said: word } : said,
	};
}

/**
 * Every host that matters: a snapshot does not list it as up, or catalog or gossip call it dead, or an operator, an
 * incident or a view names it. Planned work comes last.
 */
export function evaluateHosts(world: World): ReadonlyMap<string, HostFacts> {
	const { reads, snapshots, stored } = world;
	// A host that an operator forgot is in no snapshot, even while gossip still calls it left.
	const isKnown = (host: string) =>
		Object.values(snapshots).some((snapshot) => addressIn(snapshot, host) !== undefined);
	const hosts = new Set([...Object.keys(stored.recover), ...Object.keys(stored.incidents)]);
	for (const { down, left, vanished, unknown } of Object.values(snapshots)) {
		for (const listed of [down, left, vanished, unknown]) {
			for (const host of Object.keys(listed)) hosts.add(host);
		}
	}
	for (const { value } of Object.values(stored.views)) {
		for (const host of Object.keys(value.hosts))
			if (!hosts.has(host) && isKnown(host)) hosts.add(host);
	}
	for (const reading of Object.values(reads)) {
		for (const [host, { suspect, alive }] of reading.ok ? reading.nodes : []) {
			if (suspect && !alive) hosts.add(host);
		}
	}
	const facts = [...hosts].map((host) => evaluateHost(host, world));
	// There is a limit to how many are knocked at, and remembered.
	const sorted = facts.sort((a, b) => Number(isPlanned(a)) - Number(isPlanned(b)));
	return new Map(sorted.map((one) => [one.host, one]));
}

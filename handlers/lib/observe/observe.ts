/**
 * The first phase of a cycle: reads KV, the networks, probes, reach checks, Masakari and Nova into
 * one `World`, which is the only input of a plan.
 *
 * A probe is this controller's TCP connection to a host's Consul agent. A reach check is a host's
 * own Consul check that it can reach a controller on another network. The hub is the Consul cluster
 * that has our KV, and a snapshot is the health of all hosts on one network.
 */

import { messageOf } from '../base/errors.ts';
import { maxProbes } from '../base/limits.ts';
import { type Context, withLongNovaTimeout } from '../context.ts';
import { isHarmlesslyDown, needsServices, unreachableHosts } from '../decide/gates/nova.ts';
import { evaluateHosts, hostsToEvaluate } from '../decide/host/evaluate.ts';
import { trackHeartbeats, withEarlierReading } from '../decide/host/heartbeats.ts';
import { hostsToProbe, probeAddress } from '../decide/host/probes.ts';
import {
	hostsNeedingReachChecks,
	networksKnownOnlyByReachChecks,
} from '../decide/host/reach-checks.ts';
import { isLastKnownFailed } from '../decide/host/state.ts';
import { needsMasakari } from '../decide/needs.ts';
import { hostsOfConsul, rekeyMasakariHosts } from '../decide/network/masakari-names.ts';
import { currentSnapshots, movedHosts } from '../decide/network/snapshot.ts';
import type { Nova } from '../io/openstack/nova-client.ts';
import { putHeartbeats, putListedHosts, readStored } from '../kv/store.ts';
import { reasons } from '../messages/reasons.ts';
import { type ComputeServices, isCurrentFor, type MasakariFacts } from '../model/openstack.ts';
import { holdsForQueues } from '../model/settings.ts';
import { timers } from '../model/timers.ts';
import {
	correctedWallTime,
	type HostFacts,
	type ProbeResult,
	type Readiness,
	trustedWallTime,
	type World,
} from '../model/world.ts';
import { isPatientLockTaken, type SlowApi } from '../schema/kv/patient-locks.ts';
import { readServices, readVmsIntoWorld } from './nova.ts';

/** Probes the first `limit` of these hosts, and skips the others. */
async function probeHosts(
	hosts: Iterable<string>,
	addressOf: (host: string) => string | null,
	limit: number,
	{ probe }: Context,
): Promise<ReadonlyMap<string, ProbeResult>> {
	const probes = [...hosts].map(async (host, i): Promise<[string, ProbeResult]> => {
		if (i >= limit) return [host, 'skipped'];
		const address = addressOf(host);
		return [host, address === null ? 'unsent' : await probe(address)];
	});
	return new Map(await Promise.all(probes));
}

type HostFactsByName = ReadonlyMap<string, HostFacts>;

async function runProbes(
	evaluated: HostFactsByName,
	world: World,
	context: Context,
): Promise<World['probes']> {
	const hostsByNetwork = Object.entries(hostsToProbe(world, evaluated));
	const probes = hostsByNetwork.map(async ([network, hosts]) => {
		const addressOf = (host: string) => probeAddress(host, network, world);
		const limit = Math.floor(maxProbes / hostsByNetwork.length);
		return [network, await probeHosts(hosts, addressOf, limit, context)] as const;
	});
	return Object.fromEntries(await Promise.all(probes));
}

async function readReachChecks(
	evaluated: HostFactsByName,
	world: World,
	context: Context,
): Promise<World['reachChecks']> {
	const requests = hostsNeedingReachChecks(evaluated, world).map(async ([network, hosts]) => {
		return [network, await context.readReachChecks(network, hosts)] as const;
	});
	return Object.fromEntries(await Promise.all(requests));
}

/**
 * Reads the reach checks of all hosts that are up on the hub. They are needed only while no
 * controller can read some network, because only they then show which hosts have lost that network.
 * Otherwise returns null.
 */
async function readAllReachChecks(world: World, context: Context) {
	const { hub } = world.settings;
	if (networksKnownOnlyByReachChecks(world).length === 0) return null;
	return context.readReachChecks(hub, Object.keys(world.snapshots[hub]?.up ?? {}));
}

/**
 * Returns the last period in which this controller could not read the hub. Returns null if there is
 * none, or if this controller's view in KV already has it.
 */
function readHubOutage({ hubOutage, self }: Context, { views }: World['stored']) {
	const outage = hubOutage.read();
	return outage?.isStored && views[self] ? null : outage;
}

/**
 * Reads Nova's compute services outside of an ordinary cycle, and stores in KV which hosts Nova
 * lists and which heartbeats the failed hosts have sent. It uses the long timeout for a busy Nova.
 * So if Nova does not answer even then, it counts as away, and not just as slow.
 */
export async function refreshHeartbeats(context: Context) {
	const { nova, settings, self, bootId } = withLongNovaTimeout(context);
	const before = await readStored(context);
	const read = nova && (await readServices(nova, { stored: before, reads: {} }));
	// After a failure, which may have been a long timeout, read KV again. Other controllers may have
	// stored heartbeats meanwhile, and our check-and-set on the old value would fail.
	const stored = read?.ok === false ? await readStored(context) : before;
	const services: ComputeServices | null =
		read?.ok === false && read.reason === 'slow' ? { ...read, reason: 'away' } : read;
	const hub = stored.snapshots[settings.hub]?.value;
	// A host that is left out here loses its record, so this must include those that a cycle tracks.
	const failed = [...(stored.views[self]?.value.hosts ?? [])].flatMap(([host, state]) => {
		const isUnreachable = isLastKnownFailed(state) && hub?.up[host] === undefined;
		const { isPlanned } = state;
		return isUnreachable && !isHarmlesslyDown({ host, isPlanned }, { stored }) ? host : [];
	});
	// The failed hosts in this controller's view come first, because the view lists the most urgent
	// hosts first. The view also has the failed hosts that the hub no longer lists.
	const down = [...failed, ...Object.keys(hub?.down ?? {})];
	const world = { stored, settings, self, bootId, hubOutage: readHubOutage(context, stored) };
	const observed = { stored, services, heartbeats: trackHeartbeats(down, services, world) };
	await putHeartbeats(context, observed);
	await putListedHosts(context, observed);
	return observed;
}

/**
 * Returns the current snapshots. If gossip reports a host at a new address, its old address is
 * probed first. While the old address still answers, the new one may belong to a clone or an
 * impostor, and the snapshot keeps the old one.
 */
async function probeMovedHostsForSnapshots(
	world: World,
	context: Context,
): Promise<World['snapshots']> {
	const { settings, reads, stored, snapshots, now } = world;
	const moved = settings.networks.map((n) => [n, movedHosts(snapshots[n], reads[n])] as const);
	if (!settings.agentProbe || moved.every(([, addresses]) => addresses.size === 0))
		return snapshots;
	const probes = moved.map(async ([network, addresses]) => {
		const addressOf = (host: string) => addresses.get(host) ?? null;
		return [network, await probeHosts(addresses.keys(), addressOf, maxProbes, context)] as const;
	});
	const oldAddressProbes = { probes: Object.fromEntries(await Promise.all(probes)), now };
	return currentSnapshots(settings, reads, stored, oldAddressProbes);
}

/**
 * Reads Masakari's hosts and notifications. An error is returned as a value, so that the plan sees
 * it.
 */
export async function readMasakari(
	{ masakari, clock }: Context,
	only?: ReadonlySet<string>,
): Promise<MasakariFacts> {
	try {
		return await masakari.readFacts(clock.now, only);
	} catch (error) {
		return { ok: false, error: messageOf(error) };
	}
}

/**
 * Returns the hosts that may be unhealthy, judging by KV alone. Masakari is asked about these
 * hosts. It is read in parallel with the networks, so their new readings cannot be used for this
 * choice.
 */
export function hostsInQuestion(stored: World['stored']): ReadonlySet<string> {
	const snapshots = Object.entries(stored.snapshots).map(([network, { value }]) => [
		network,
		value,
	]);
	return hostsToEvaluate({ stored, reads: {}, snapshots: Object.fromEntries(snapshots) });
}

/** Stands in for Nova's answer while a separate process is waiting for a slow Nova. */
const slowNovaReading = { ok: false, error: reasons.novaIsSlow, reason: 'slow' } as const;

/**
 * Observes everything: first KV, then all networks and Masakari in parallel, then the probes, the
 * reach checks and Nova's services. It throws if KV cannot be read. Any other failed read becomes a
 * value in the world.
 *
 * - `previous` is an earlier observation of the same run, and makes this one faster. Masakari and
 *   the lists of VMs are not read again, nor are Nova's services if that reading has failed. A
 *   network that was unreadable gets a shorter timeout.
 * - `reusedProbes` replace new probes, which saves their timeout. This controller's view must not
 *   be stored from such a world, because old probes would count as new evidence.
 * - For `skipsSlowApis`, see `observeRoutinely`.
 */
export async function observe(
	context: Context,
	previous?: Pick<World, 'reads' | 'masakari'> & Partial<Pick<World, 'vms' | 'services'>>,
	reusedProbes?: World['probes'],
	{ skipsSlowApis = false } = {},
): Promise<World> {
	const { settings, digest, self, bootId, clock, previousObservationAt, nova } = context;
	const { earlierAnswers } = context;
	let openStackSeconds = 0;
	const timed = async <T>(read: () => Promise<T>): Promise<T> => {
		const startedAt = clock.uptime();
		const answer = await read();
		openStackSeconds += clock.uptime() - startedAt;
		return answer;
	};
	const stored = await readStored(context);
	const readsBeganAt = clock.uptime();
	const now = clock.now();
	const isSkipped = (api: SlowApi) => skipsSlowApis && isPatientLockTaken({ stored, self }, api);
	const isMasakariNeeded = needsMasakari({ stored, self, settings, now }) && !isSkipped('masakari');
	const isMasakariAsked = !earlierAnswers && !previous && isMasakariNeeded;
	const askMasakari = (hosts: ReadonlySet<string>) => timed(() => readMasakari(context, hosts));
	const [reads, firstAnswer] = await Promise.all([
		context.readNetworks(stored, { before: previous?.reads }),
		isMasakariAsked
			? askMasakari(hostsInQuestion(stored))
			: (earlierAnswers?.masakari ?? previous?.masakari ?? null),
	]);
	const observed = { stored, reads, snapshots: currentSnapshots(settings, reads, stored) };
	// Masakari's answer may be current only for the hosts that KV showed as unhealthy. If the
	// networks now show a further failed host, Masakari is asked again.
	const isPartial = isMasakariAsked && firstAnswer?.ok && firstAnswer.currentOnlyFor;
	const needed = isPartial ? hostsToEvaluate(observed) : null;
	const masakari =
		needed && !isCurrentFor(firstAnswer, needed) ? await askMasakari(needed) : firstAnswer;
	// This world is still incomplete. It is evaluated to find out which probes, reach checks and
	// readings of Nova are needed.
	const world: World = {
		settings,
		digest,
		self,
		bootId,
		readsBeganAt,
		uptime: clock.uptime(),
		probesEndedAt: clock.uptime(),
		previousObservationAt,
		hubOutage: readHubOutage(context, stored),
		now: trustedWallTime(clock.now(), { masakari, stored, self, bootId, uptime: clock.uptime() }),
		...observed,
		probes: {},
		reachChecks: {},
		services: null,
		heartbeats: trackHeartbeats([], null, { stored, settings }),
		masakari: masakari && rekeyMasakariHosts(masakari, { reads, stored }),
	};
	const evaluated = evaluateHosts(world);
	const failedReading = previous?.services?.ok === false ? previous.services : null;
	const askNova = (client: Nova) =>
		isSkipped('nova') ? slowNovaReading : timed(() => readServices(client, world));
	const [probes, reachChecks, allReachChecks, snapshots, services] = await Promise.all([
		reusedProbes ?? runProbes(evaluated, world, context),
		readReachChecks(evaluated, world, context),
		readAllReachChecks(world, context),
		probeMovedHostsForSnapshots(world, context),
		earlierAnswers?.services ??
			failedReading ??
			(nova && needsServices(evaluated, world) ? askNova(nova) : null),
	]);
	const track = earlierAnswers ? withEarlierReading : trackHeartbeats;
	const heartbeats = track(unreachableHosts(evaluated, world), services, world);
	const complete = {
		...world,
		probes,
		reachChecks,
		allReachChecks,
		snapshots,
		services,
		heartbeats,
		isOpenStackSlow: openStackSeconds >= timers.slowOpenStack,
	};
	const probed = { ...complete, probesEndedAt: clock.uptime() };
	return withCurrentMode(await readVmsIntoWorld(probed, context, previous?.vms), context);
}

/**
 * Returns the world with `mode: observe`, if an operator has set that since this process started.
 * Some processes run for minutes, and every power-off, block and notification is decided on a new
 * observation, so this stops all of them. A process that has started in that mode never acts.
 */
async function withCurrentMode<W extends World>(world: W, { readMode }: Context): Promise<W> {
	if (world.settings.mode === 'observe' || (await readMode?.()) !== 'observe') return world;
	return { ...world, settings: { ...world.settings, mode: 'observe' } };
}

/** Returns the world with what an operator has set since its observation: in KV, and as the mode. */
export const withCurrentOverrides = async (world: World, context: Context): Promise<World> =>
	withCurrentMode({ ...world, stored: await readStored(context) }, context);

/**
 * The observation of an ordinary cycle. It is like `observe`, but does not ask Masakari or Nova
 * while a separate process of this controller is waiting for that API because it is slow
 * (`cycle/patient-cycles.ts`).
 *
 * The world may therefore lack their answers, and must not be used for the last check before a
 * request.
 */
export const observeRoutinely = (context: Context): Promise<World> =>
	observe(context, undefined, undefined, { skipsSlowApis: true });

function readReadiness(world: World, context: Context): Readiness {
	const { fence, nova, readOwnDisks, readInactiveVms } = context;
	const { settings } = world;
	const hosts = settings.fencing.mode === 'none' ? [] : [...hostsOfConsul(world)];
	const countsBy = (read: Context['readOwnDisks']): Readiness['ownDisks'] => {
		const byName = nova && read?.();
		const error = nova ? reasons.noForecast : reasons.noKeystone;
		return byName ? { ok: true, byName } : { ok: false, error };
	};
	return {
		hostsWithoutBmc: new Set(fence.hostsWithoutEntry(hosts)),
		powerOffObstacles: fence.powerOffObstacles(hosts),
		ownDisks: countsBy(settings.holdsForDisks && readOwnDisks),
		...(holdsForQueues(settings) && { inactiveVms: countsBy(readInactiveVms) }),
	};
}

/**
 * Like `observe`, but reads Masakari even if no decision needs it. `checks/masakari` and the
 * operator's commands use it.
 */
export async function observeWithMasakari(
	context: Context,
): Promise<World & { readonly masakari: MasakariFacts; readonly readiness: Readiness }> {
	const withoutMasakari = { reads: {}, masakari: null };
	const [masakari, world] = await Promise.all([
		readMasakari(context),
		observe(context, withoutMasakari),
	]);
	// `observe` ran without Masakari's answer. So correct the time by Masakari's clock now, and list
	// the VMs now, because Nova is asked for them by the host names that Masakari has.
	const now = masakari.ok ? correctedWallTime(context.clock.now(), masakari) : world.now;
	const readiness = readReadiness(world, context);
	return readVmsIntoWorld(
		{ ...world, now, readiness, masakari: rekeyMasakariHosts(masakari, world) },
		context,
	);
}

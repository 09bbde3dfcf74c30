/** What the check says of one host that is dead or ill, and how loudly. */

import { gates, holdsIn } from '../decide/gates/gates.ts';
import { answeringAddress, isGone } from '../decide/host/address.ts';
import { gracePeriodMs, hasFailedOn } from '../decide/host/outage.ts';
import {
	failedAt,
	isFailed,
	lastOutageStart,
	returnedAt,
	unknownSince,
} from '../decide/host/state.ts';
import { holdsOn, type Plan } from '../decide/plan.ts';
import { isInRepair } from '../decide/recovery/annotations.ts';
import { stillSendsHeartbeats } from '../decide/recovery/compute-service.ts';
import { needsOperator } from '../decide/recovery/fencing.ts';
import { recoveryProblem } from '../decide/recovery/vms.ts';
import type { Finding, Held, Progress, Reported } from '../model/finding.ts';
import { type AddressChange, isUnreachable, type Vector } from '../model/health.ts';
import { type Incident, isPoweredOff } from '../model/incident.ts';
import type { HostState } from '../model/kv.ts';
import { decideVerdict } from '../model/matrix.ts';
import { type HostFacts, isInForce, unlessFarAhead, type World } from '../model/world.ts';
import { finding } from './findings.ts';

/** After this long a host that left and did not return is a warning, and then critical, seconds. */
const [warnSeconds, criticalSeconds] = [1800, 7200];

/** Consul takes minutes to accept an agent at another port, ms. */
const rejoinMs = 300_000;

/** The level of a dead host that nobody recovers; 0: the check does not name it yet. */
function levelOf(
	opinion: HostState,
	{ host, left, vector, incident }: HostFacts,
	world: World,
): 0 | 1 | 2 {
	const { held } = opinion;
	const began = lastOutageStart(opinion);
	const age = world.uptime - (began ?? world.uptime);
	// Whoever paused or only observes may not know that we have cut this host's power.
	const isOurs = isPoweredOff(incident) && !('maintenance' in held);
	if (!isOurs && holdsIn(held).some(({ gate }) => gates[gate].wanted)) return 1;
	if ('leaving' in held && isInRepair(host, opinion, world)) return 2;
	if ('leaving' in held) {
		// It was down on a network before it left there: somebody forced it out.
		const isForced = left.some((network) => hasFailedOn(network, opinion));
		return isForced || age >= criticalSeconds ? 2 : age >= warnSeconds ? 1 : 0;
	}
	// A host that lives and that nothing holds waits for its turn.
	const { settings } = world;
	const isFree = Object.keys(held).length === 0;
	const waitMs = Math.max(
		settings.confirmMs,
		isFree ? gracePeriodMs(isOurs && incident ? incident.vector : vector, settings) : 0,
	);
	return age * 1000 < 2 * waitMs ? 1 : 2;
}

/** What became of a host that Masakari was told of. */
export function findRecovery(incident: Incident, isBack: boolean, now: number): Finding {
	const { name, vms = null, masakari_status, acknowledged, uuid = null } = incident;
	const why: Reported = { name, uuid, status: masakari_status ?? 'accepted', vms };
	const trouble = acknowledged ? null : recoveryProblem(incident, now);
	if (isBack && trouble) return finding(`recovery-${trouble}`, 2, { ...why, back: true });
	if (isBack) return finding('coming-back', 1, why);
	if (stillSendsHeartbeats(incident) && !acknowledged) return finding('vms-run-twice', 2, { name });
	if (trouble) return finding(`recovery-${trouble}`, 2, why);
	return finding('host-reported', 1, why);
}

function progressOf({ state, attempt, fencing, nova }: Incident): Progress {
	if (fencing && (state === 'fencing' || fencing.error !== undefined)) {
		const { mode, offs, readings, proven_at, error = null } = fencing;
		const proven = proven_at !== undefined;
		return { kind: 'fencing', mode, offs, readings, proven, error, nova: nova?.error ?? null };
	}
	const { number, outcome = 'open', error = null } = attempt;
	return { kind: 'attempt', number, outcome, error };
}

/** How far an open incident has come, and what stands in its way. */
export function findIncident(host: string, incident: Incident, planned: Plan): Finding {
	const { hosts, view, world } = planned;
	const [facts, opinion] = [hosts.get(host), view.hosts[host]];
	const { name, state, opened_at } = incident;
	const isBack = facts?.verdict === 'none';
	if (state === 'notified') return findRecovery(incident, isBack, world.now);
	if (isBack) return finding('coming-back', 1, { name });
	// It began when the host had been dead for `confirm`.
	const isLate = world.now - unlessFarAhead(opened_at, world.now) >= world.settings.confirmMs;
	const loud =
		facts && opinion && failedAt(opinion) !== null
			? levelOf(opinion, facts, world)
			: isLate
				? 2
				: 1;
	const holds = holdsOn(host, planned);
	const silent = facts && holds.length === 0 && needsOperator(facts, incident, world.now);
	const why = {
		...(facts && holds.length > 0 && heldHost(facts, world)),
		name,
		progress: progressOf(incident),
		holds,
		...(silent && { silent }),
	};
	return finding('not-reported-yet', loud || 1, why);
}

/** How loud a host is of which nobody can tell whether it is dead. One that was due is as loud as before. */
function lostLevel(facts: HostFacts, opinion: HostState | undefined, world: World): 0 | 1 | 2 {
	const { host, vector, maintenance } = facts;
	const { reads, snapshots, probes, uptime, settings } = world;
	// Restarted servers forget a host that is off for a repair.
	if (maintenance) return 1;
	if (Object.values(probes).some((byHost) => byHost.get(host) === 'none')) return 2;
	if (opinion && isFailed(opinion)) return levelOf(opinion, facts, world);
	const unsureMs = (uptime - (unknownSince(opinion) ?? uptime)) * 1000;
	// Its word cannot be read, and its storage may be dead.
	if (Object.values(world.reachChecks).includes(null) && unsureMs >= 2 * settings.confirmMs)
		return 2;
	// For some seconds after a crash, catalog and gossip differ: the snapshot still calls the host up.
	const isNew = unsureMs < 2 * settings.confirmMs;
	const isLost = Object.entries(vector).every(([network, health]) => {
		const isLate = reads[network]?.ok && snapshots[network]?.up[host] !== undefined;
		return health !== 'up' && !(health === 'unknown' && isLate && isNew);
	});
	// A pause holds a dead host, too, and a controller's reboot must not make that critical.
	const pauses = Object.values(world.stored.paused?.value.pauses ?? {});
	return isLost && !pauses.some((pause) => isInForce(pause, world.now)) ? 2 : 1;
}

const illOf = (vector: Vector): Vector =>
	Object.fromEntries(Object.entries(vector).filter(([, health]) => health !== 'up'));

/** What the advice for a held host depends on: whether it answers somewhere, and whether `forget` would take it. */
export function heldHost(facts: HostFacts, world: World): Omit<Held, 'holds' | 'dead'> {
	const { host, name, vector } = facts;
	if (!isUnreachable(vector)) return { name, only: illOf(vector) };
	return {
		name,
		...(isGone(host, world) && { gone: true }),
		...(answeringAddress(facts, world) && { answers: true }),
	};
}

/** A host whose address has changed hands. */
export function findAddressChange(
	{ host, name }: HostFacts,
	parted: AddressChange,
	world: World,
): Finding {
	const { network, address, moved_to } = parted;
	if (moved_to !== null) return finding('address-changed', 1, { name, ...parted });
	return finding('address-taken', 1, { name, network, address, gone: isGone(host, world) });
}

/** A host without an incident: dead and held, living without an agent, or lost by Consul. Null if it is well. */
export function findHost(facts: HostFacts, planned: Plan): Finding | null {
	const { view, world } = planned;
	const { host, name, vector, verdict, agentless, maintenance } = facts;
	const { settings, snapshots, uptime } = world;
	const opinion = view.hosts[host];
	const ill = illOf(vector);
	if (verdict === 'recovery') {
		if (!opinion || !isFailed(opinion)) return finding('to-be-reported', 1, { name, ill });
		const level = levelOf(opinion, facts, world);
		if (level === 0) return null;
		const holds = holdsOn(host, planned);
		// Whoever sees a death first is outvoted for a moment. That holds nobody before `confirm` is over.
		const isEarly = (uptime - (failedAt(opinion) ?? 0)) * 1000 < settings.confirmMs;
		const isFirst = level === 1 && isEarly && holds.every(({ gate }) => gate === 'outvoted');
		if (!holds[0] || isFirst) return finding('to-be-reported', level, { name, ill });
		const why = { ...heldHost(facts, world), holds, dead: true };
		return finding(`held-by-${holds[0].gate}`, level, why);
	}
	if (verdict === 'none' && agentless.length > 0) {
		const dead = Object.fromEntries(agentless.map((network) => [network, 'down' as const]));
		const isSaved = decideVerdict(settings.matrix, { ...vector, ...dead }) !== 'none';
		const hasLeft = agentless.every((network) => snapshots[network]?.left[host] !== undefined);
		const age = uptime - (returnedAt(opinion) ?? uptime);
		// An agent of it speaks elsewhere, and its kernel here: this agent is stopped, or has moved to another port.
		const speaks = settings.networks.some((n) => vector[n] === 'up' && !agentless.includes(n));
		const isStopped = speaks && agentless.every((n) => world.probes[n]?.get(host) === 'refused');
		const waitMs = isStopped ? rejoinMs : 2 * settings.confirmMs;
		const isLate = isSaved && !hasLeft && !maintenance && age * 1000 >= waitMs;
		return finding('agent-dead', isLate ? 2 : 1, { name, networks: agentless, late: isLate });
	}
	if (verdict === 'none') {
		return Object.keys(ill).length > 0 ? finding('left-alone', 1, { name, ill }) : null;
	}
	const level = lostLevel(facts, opinion, world);
	if (level === 0) return null;
	const parted = answeringAddress(facts, world);
	if (parted) return { ...findAddressChange(facts, parted, world), level };
	if (level === 1 || !isUnreachable(vector)) return finding('host-undecided', level, { name, ill });
	return finding('host-lost', level, { name, ill, gone: isGone(host, world) });
}

/**
 * Decides which hosts a controller probes, at which address, and when it distrusts a network.
 *
 * A probe is a TCP connection to the gossip port of a host's agent. An answer or a refusal proves
 * that the host is alive. No answer proves nothing, because this controller may be the one that is
 * cut off. To detect that, it also probes two "control hosts" that are up on each network.
 */

import { reasons } from '../../messages/reasons.ts';
import { isUpNowhere, type NetworkReadings, type Reading } from '../../model/health.ts';
import { timers } from '../../model/timers.ts';
import type { HostFacts, ProbeResult, World } from '../../model/world.ts';
import { addressIn } from '../network/snapshot.ts';
import { addressChanges } from './address.ts';
import { awaitsNotification } from './state.ts';

const controlHostCount = 2;

/** Whether a probe proves the host alive: its agent answered, or its kernel refused. */
export const provesAlive = (probe: ProbeResult | undefined) =>
	probe === 'answered' || probe === 'refused';

/** Whether the host is down on purpose: it is in maintenance, or an agent left gracefully. */
export const isPlannedOutage = ({ maintenance, left }: HostFacts): boolean =>
	maintenance !== null || left.length > 0;

/**
 * Returns the hosts to probe on each network, most important first, because the number of probes
 * is limited. Unreachable hosts lead, so that a large switch failure cannot hide a crash.
 */
export function hostsToProbe(
	world: World,
	hosts: ReadonlyMap<string, HostFacts>,
): Readonly<Record<string, readonly string[]>> {
	if (!world.settings.agentProbe) return {};
	const candidates = [...hosts.values()].filter((facts) => needsProbe(facts, world));
	const namesOf = (list: readonly HostFacts[]) => list.map(({ host }) => host);
	const entries = Object.entries(world.reads).map(([network, reading]) => {
		const notUp = candidates.filter(({ vector }) => vector[network] !== 'up');
		const unplanned = notUp.filter((facts) => !isPlannedOutage(facts));
		const unreachable = namesOf(unplanned.filter(({ vector }) => isUpNowhere(vector)));
		const partlyReachable = namesOf(unplanned.filter(({ vector }) => !isUpNowhere(vector)));
		const planned = namesOf(notUp.filter(isPlannedOutage));
		const controls = controlHosts(reading, world);
		return [network, [...unreachable, ...controls, ...partlyReachable, ...planned]] as const;
	});
	return Object.fromEntries(entries);
}

function needsProbe({ host, verdict, vector, incident }: HostFacts, world: World): boolean {
	if (awaitsNotification(world, host)) return true;
	// After the notification a host is probed again once it is up somewhere. Its agent on the lost
	// network may never come back, and then only a probe shows that the host has.
	if (incident && isUpNowhere(vector)) return false;
	// If Consul has lost a host that still answers, operators must not be advised to recover it.
	const hasVanished =
		isUpNowhere(vector) && Object.values(world.snapshots).some(({ vanished }) => host in vanished);
	return verdict === 'recovery' || hasVanished;
}

/** Picks the control hosts of a network. The choice rotates through all hosts that are up there. */
function controlHosts(reading: Reading, { self, uptime }: World): string[] {
	const nodes = reading.ok ? [...reading.nodes] : [];
	const up = nodes.flatMap(([host, { health }]) =>
		health === 'up' && host !== self ? [host] : [],
	);
	const offset = Math.floor(uptime / timers.controlHostRotation) % Math.max(1, up.length);
	return [...up.slice(offset), ...up].slice(0, controlHostCount);
}

/**
 * Returns the address at which to probe a host. Null if no probe would be valid: its agent is not
 * alive, and it has changed its address or another live member has taken it.
 */
export function probeAddress(host: string, network: string, world: World): string | null {
	const reading = world.reads[network];
	const node = reading?.ok ? reading.nodes.get(host) : undefined;
	if (node?.alive) return node.address ?? null;
	if (addressChanges(host, world).some((change) => change.network === network)) return null;
	return addressIn(world.snapshots[network], host) || node?.address || null;
}

/**
 * Returns the reads, with an error for each network on which this controller is isolated (I5):
 * several probes went unanswered there, and none was answered. One unanswered probe is not enough,
 * because that host may be the only monitored one, and dead.
 */
export function trustedReads({ reads, probes, self }: World): NetworkReadings {
	return Object.fromEntries(
		Object.entries(reads).map(([network, reading]) => {
			const probesOfOthers = [...(probes[network] ?? [])].filter(([host]) => host !== self);
			const results = probesOfOthers.map(([, result]) => result);
			const unanswered = results.filter((result) => result === 'silent').length;
			const isIsolated = reading.ok && !results.some(provesAlive) && unanswered > 1;
			return [network, isIsolated ? { ok: false, error: reasons.noProbeAnswered } : reading];
		}),
	);
}

/**
 * Decides which hosts a controller probes, at which address, and when it distrusts a network.
 *
 * A probe is a TCP connection to the gossip port of a host's agent. An answer or a refusal proves
 * that the host is alive. No answer proves nothing, because this controller may be the one that is
 * cut off. To detect that, it also probes two "reference hosts" that are up on each network.
 *
 * A controller that is also a compute host never probes itself, because it reaches its own address
 * over loopback, even if the link is down.
 */

import { reasons } from '../../messages/reasons.ts';
import { isUpNowhere, type NetworkReadings, type Reading } from '../../model/health.ts';
import { addressIn } from '../../model/snapshot.ts';
import { timers } from '../../model/timers.ts';
import {
	type HostFacts,
	isInForce,
	isUnanswered,
	type ProbeResult,
	type World,
} from '../../model/world.ts';
import { hasVanished } from '../network/snapshot.ts';
import { addressChanges } from './address.ts';
import { awaitsNotification } from './state.ts';

const referenceHostCount = 2;

/** Whether a probe proves the host alive: its agent answered, or its kernel refused. */
export const provesAlive = (probe: ProbeResult | undefined) =>
	probe === 'answered' || probe === 'refused';

/** Whether the host is down on purpose: it is in maintenance, or an agent left gracefully. */
export const isPlannedOutage = ({ maintenance, left }: HostFacts): boolean =>
	maintenance !== null || left.length > 0;

/**
 * Returns the hosts to probe on each network. The number of probes is limited, and the end of each
 * list may be skipped. So the reference hosts come first: without their answers, this controller
 * would conclude that it is cut off. The other hosts keep their order, the most urgent first.
 */
export function hostsToProbe(
	world: World,
	hosts: ReadonlyMap<string, HostFacts>,
): Readonly<Record<string, readonly string[]>> {
	if (!world.settings.agentProbe) return {};
	const candidates = [...hosts.values()].filter(
		(facts) => facts.host !== world.self && needsProbe(facts, world),
	);
	const entries = Object.entries(world.reads).map(([network, reading]) => {
		const notUp = candidates.flatMap(({ host, vector }) => (vector[network] === 'up' ? [] : host));
		return [network, [...new Set([...referenceHosts(reading, world), ...notUp])]] as const;
	});
	return Object.fromEntries(entries);
}

/** Whether the limit of probes has left the host out on any network. */
export const isProbeSkipped = (host: string, { probes }: Pick<World, 'probes'>): boolean =>
	Object.values(probes).some((results) => results.get(host) === 'skipped');

function needsProbe({ host, verdict, vector, incident }: HostFacts, world: World): boolean {
	if (awaitsNotification(world, host)) return true;
	// A host that has been reported to Masakari is not probed while it is up nowhere. Once it is up
	// on some network, it is probed again: its agent on another network may never restart, and then
	// only a probe shows that the host has that network back.
	if (incident && isUpNowhere(vector)) return false;
	// A host that Consul no longer lists is probed too, although it is not failed. If it still
	// answers, operators must not be advised to recover it.
	return verdict === 'recovery' || (isUpNowhere(vector) && hasVanished(host, world));
}

/**
 * Picks the reference hosts of a network. The choice rotates through all hosts that are up there.
 * Consul servers are taken only if those hosts are too few, because a controller may reach the
 * other controllers in its rack and still be cut off from the compute hosts.
 */
function referenceHosts(reading: Reading, { self, uptime }: World): string[] {
	if (!reading.ok) return [];
	const up = [...reading.nodes].flatMap(([host, { health }]) =>
		health === 'up' && host !== self ? [host] : [],
	);
	const offset = Math.floor(uptime / timers.referenceHostRotation) % Math.max(1, up.length);
	const rotated = [
		...up.slice(offset, offset + referenceHostCount),
		...up.slice(0, referenceHostCount),
	];
	const servers = [...reading.liveVoters.keys()].filter((server) => server !== self);
	return [...new Set([...rotated, ...servers])].slice(0, referenceHostCount);
}

/**
 * Returns the address at which to probe a host, or null if none is known. It is also null if the
 * host's agent is not alive and its address is in doubt, because the host has moved or another live
 * member has taken the address. A probe might then reach a different host.
 */
export function probeAddress(host: string, network: string, world: World): string | null {
	const reading = world.reads[network];
	const node = reading?.ok ? reading.nodes.get(host) : undefined;
	if (node?.alive) return node.address ?? null;
	const serverAddress = reading?.ok ? reading.liveVoters.get(host) : undefined;
	if (serverAddress) return serverAddress;
	if (addressChanges(host, world).some((change) => change.network === network)) return null;
	return addressIn(world.snapshots[network], host) || node?.address || null;
}

/**
 * Returns the reads of the networks, with an error in place of each network from which this
 * controller seems to be cut off (I5): several probes went unanswered there, and none was answered
 * or refused. One unanswered probe is not enough, because that host may be the only monitored one,
 * and dead. A host that has left Consul, or is in maintenance, is not expected to answer.
 */
export function trustedReads({ reads, probes, snapshots, stored, now }: World): NetworkReadings {
	const isInMaintenance = (host: string) => {
		const override = stored.maintenance[host]?.value;
		return override !== undefined && isInForce(override, now);
	};
	return Object.fromEntries(
		Object.entries(reads).map(([network, reading]) => {
			const results = [...(probes[network] ?? [])];
			const unanswered = results.filter(
				([host, result]) =>
					isUnanswered(result) &&
					snapshots[network]?.left[host] === undefined &&
					!isInMaintenance(host),
			);
			const isAnswered = results.some(([, result]) => provesAlive(result));
			const isIsolated = reading.ok && !isAnswered && unanswered.length > 1;
			return [network, isIsolated ? { ok: false, error: reasons.noProbeAnswered } : reading];
		}),
	);
}

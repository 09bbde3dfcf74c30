/** Where a controller knocks, and which knocks count. */

import { reasons } from '../../messages/reasons.ts';
import { isUnreachable, type Reads } from '../../model/health.ts';
import { timers } from '../../model/timers.ts';
import type { HostFacts, ProbeResult, World } from '../../model/world.ts';
import { addressIn } from '../network/snapshot.ts';
import { addressChanges } from './address.ts';
import { awaitsNotification } from './state.ts';

/** A living host's agent or kernel answers a knock. */
export const isAlive = (probe: ProbeResult | undefined) =>
	probe === 'answered' || probe === 'refused';

/**
 * Where to knock, by network: at dead hosts that still have to be reported, and at two hosts that are up. If nobody
 * answers, this controller itself may be cut off there. Knocks are limited, so only silent hosts come before those two:
 * a large switch on one network must not hide a crash. Planned work comes last.
 */
export function hostsToProbe(
	world: World,
	hosts: ReadonlyMap<string, HostFacts>,
): Readonly<Record<string, readonly string[]>> {
	const { settings, self, reads, uptime } = world;
	if (!settings.agentProbe) return {};
	const wanted = [...hosts.values()].filter(({ host, verdict, vector, incident }) => {
		// A reported host is asked for once it is up somewhere: its agent here may never come back.
		const isOver = incident && isUnreachable(vector);
		// Nobody is told to recover a host that Consul has lost, and that answers.
		const isLost =
			isUnreachable(vector) &&
			Object.values(world.snapshots).some(({ vanished }) => host in vanished);
		return awaitsNotification(world, host) || ((verdict === 'recovery' || isLost) && !isOver);
	});
	const entries = Object.entries(reads).map(([network, reading]) => {
		const nodes = reading.ok ? [...reading.nodes] : [];
		const up = nodes.flatMap(([host, { health }]) =>
			health === 'up' && host !== self ? [host] : [],
		);
		const first = Math.floor(uptime / timers.controlHostRotation) % Math.max(1, up.length);
		const witnesses = [...up.slice(first), ...up].slice(0, 2);
		const away = wanted.filter(({ vector }) => vector[network] !== 'up');
		const fallen = away.filter((facts) => !isPlanned(facts));
		const silent = fallen.filter(({ vector }) => isUnreachable(vector)).map(({ host }) => host);
		const living = fallen.filter(({ vector }) => !isUnreachable(vector)).map(({ host }) => host);
		const planned = away.filter(isPlanned).map(({ host }) => host);
		return [network, [...silent, ...witnesses, ...living, ...planned]] as const;
	});
	return Object.fromEntries(entries);
}

/** Whether somebody wanted a host's outage: it is in maintenance, or left. */
export const isPlanned = ({ maintenance, left }: HostFacts): boolean =>
	maintenance !== null || left.length > 0;

/** Where the host's door is. Null if it is dead and has moved, or another living member has its address. */
export function probeAddress(host: string, network: string, world: World): string | null {
	const reading = world.reads[network];
	const node = reading?.ok ? reading.nodes.get(host) : undefined;
	if (node?.alive) return node.door ?? null;
	if (addressChanges(host, world).some((parted) => parted.network === network)) return null;
	return addressIn(world.snapshots[network], host) || node?.door || null;
}

/**
 * The networks, except those where several hosts are silent and none answers a knock: there this controller itself is cut
 * off. One that is silent may be the only one that is watched, and dead.
 */
export function trustedReads({ reads, probes, self }: World): Reads {
	return Object.fromEntries(
		Object.entries(reads).map(([network, reading]) => {
			const others = [...(probes[network] ?? [])].filter(([host]) => host !== self);
			const isHeard = others.some(([, probe]) => isAlive(probe));
			const silent = others.filter(([, probe]) => probe === 'silent');
			const isDeaf = reading.ok && !isHeard && silent.length > 1;
			return [network, isDeaf ? { ok: false, error: reasons.noKnockAnswered } : reading];
		}),
	);
}

import type { ReachChecks } from '../../model/health.ts';

/**
 * A host's own word on its networks. Each of its agents connects to controllers on the other networks, by Consul's TCP
 * checks. So a host whose storage agent hangs, or has a new address, says on management that it still reaches storage.
 */

import type { Vector } from '../../model/health.ts';
import type { HostState } from '../../model/kv.ts';
import { type Matrix, verdictIfUp } from '../../model/matrix.ts';
import { hostNameOf, hostOf } from '../../model/names.ts';
import type { HostFacts, World } from '../../model/world.ts';
import type { CatalogCheck } from '../network/reading.ts';
import { isFailed } from './state.ts';

/** The service that these checks belong to. While a check of the node is critical, no service there is discovered. */
export const reachService = 'hostmonitor-reaches';

/** The id of the check that connects to this controller, counted from 1. */
export const reachCheckId = (network: string, number: number): string =>
	`${reachService}-${network}-${number}`;

/** What these checks of one network's catalog say. `rule` is how that network calls its nodes. */
export function passingReachChecks(checks: readonly CatalogCheck[], rule?: string): ReachChecks {
	const reaches = new Map<string, string[]>();
	for (const { Node, CheckID, Status } of checks) {
		const host = hostOf(hostNameOf(Node, rule));
		reaches.set(host, [...(reaches.get(host) ?? []), ...(Status === 'passing' ? [CheckID] : [])]);
	}
	return reaches;
}

/** The networks that the agent of `own` has to look at: losing one of them can have a host recovered that is up on `own`. */
export function networksToReach({ sequence, actions }: Matrix, own: string): string[] {
	const rows = Object.keys(actions)
		.filter((row) => actions[row] === 'recovery')
		.map((row) => row.split('/'))
		.filter((row) => row[sequence.indexOf(own)] === 'up');
	return sequence.filter((_, i) =>
		rows.some((row) => actions[row.with(i, 'up').join('/')] === 'none'),
	);
}

/** By network, the hosts whose word is read there: Consul has them up, and the matrix does not leave them alone. */
export function hostsNeedingReachChecks(
	hosts: ReadonlyMap<string, HostFacts>,
	{ settings }: World,
): [string, string[]][] {
	const accused = [...hosts.values()].filter(({ verdict }) => verdict !== 'none');
	return settings.networks.flatMap((network): [string, string[]][] => {
		const up = accused.filter(({ vector }) => vector[network] === 'up');
		return up.length > 0 ? [[network, up.map(({ host }) => host)]] : [];
	});
}

/**
 * Whether a host says that it reaches this network; null if its word cannot be read. The word counts only where Consul has
 * the host up, since the catalog keeps the last word of a dead host.
 */
export function reachCheckPasses(
	host: string,
	network: string,
	consul: Vector,
	{ reachChecks: reaches, snapshots }: World,
): boolean | null {
	const heard = Object.keys(reaches).filter((other) => consul[other] === 'up');
	// A controller reaches its own address without any cable.
	const needed = snapshots[network]?.servers.includes(host) ? 2 : 1;
	const passing = (other: string) =>
		(reaches[other]?.get(host) ?? []).filter(
			(id) => id.replace(/\d+$/, '1') === reachCheckId(network, 1),
		);
	if (heard.some((other) => passing(other).length >= needed)) return true;
	return heard.some((other) => reaches[other] === null) ? null : false;
}

/** Whether a host could speak for itself, and has no such checks yet. */
export function lacksReachChecks(host: string, { reachChecks: reaches, reads }: World): boolean {
	const speaks = Object.values(reads).some((read) => read.ok && read.nodes.get(host)?.alive);
	return speaks && !Object.values(reaches).some((said) => said?.has(host));
}

/** Since when only its own word keeps a host from being due, seconds since boot; null if that is not so. */
export function maskedSince(
	host: string,
	opinion: HostState,
	{ settings, snapshots }: World,
): number | null {
	if (isFailed(opinion)) return null;
	const lost = Object.entries(opinion.lives_on).filter(
		([n]) => snapshots[n]?.left[host] === undefined,
	);
	if (lost.length === 0) return null;
	const down = Object.fromEntries(lost.map(([network]) => [network, 'down' as const]));
	const others = settings.networks.filter((network) => !(network in down));
	const isAccused = verdictIfUp(settings.matrix, down, others) === 'recovery';
	return isAccused ? Math.max(...lost.map(([, since]) => since)) : null;
}

/**
 * Pairs Masakari's hosts with Consul's, whose names may differ in case or in their domain, and finds
 * the names that cannot be paired safely. `model/host-match.ts` has the rule for matching names.
 */

import { byShortName, rekeyByHost, shortName } from '../../model/host-match.ts';
import { hostIdOf, mayBeOneHost } from '../../model/names.ts';
import type { MasakariFacts } from '../../model/openstack.ts';
import { addressIn, hostsIn } from '../../model/snapshot.ts';
import type { World } from '../../model/world.ts';

/**
 * Returns every host that Consul has or had, monitored or not. Unmonitored hosts are included so
 * that their names in Masakari are paired with them, and not with a monitored host of a similar
 * name.
 */
export function hostsOfConsul({
	reads,
	stored,
}: Pick<World, 'reads' | 'stored'>): ReadonlySet<string> {
	const current = Object.values(reads).flatMap((reading) =>
		reading.ok ? [...reading.nodes.keys(), ...reading.unmonitored] : [],
	);
	const listed = Object.values(stored.snapshots).flatMap(({ value }) => hostsIn(value));
	return new Set([...current, ...listed, ...Object.keys(stored.incidents)]);
}

/**
 * Rekeys Masakari's hosts to Consul's names. Each keeps the `name` that Masakari and Nova require.
 * A host that cannot be paired safely stays under its own lower-cased name.
 */
export function rekeyMasakariHosts(
	facts: MasakariFacts,
	world: Pick<World, 'reads' | 'stored'>,
): MasakariFacts {
	if (!facts.ok) return facts;
	const byMasakariName = new Map(
		[...facts.hosts.values()].map((segmentHost) => [hostIdOf(segmentHost.name), segmentHost]),
	);
	return { ...facts, hosts: rekeyByHost(byMasakariName, hostsOfConsul(world)) };
}

/** Returns, by short name, the hosts in Masakari that are paired with no Consul host. */
export function unpairedNames(
	masakariHosts: ReadonlyMap<string, unknown>,
	snapshots: World['snapshots'],
): ReadonlyMap<string, readonly string[]> {
	const isConsulHost = (name: string) =>
		Object.values(snapshots).some((snapshot) => addressIn(snapshot, name) !== undefined);
	return byShortName([...masakariHosts.keys()].filter((name) => !isConsulHost(name)));
}

/** Returns those of the `unpairedNames` that may be this host. */
export const ambiguousNames = (
	host: string,
	unpaired: ReturnType<typeof unpairedNames>,
): string[] => (unpaired.get(shortName(host)) ?? []).filter((name) => mayBeOneHost(name, host));

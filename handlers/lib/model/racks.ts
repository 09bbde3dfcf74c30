/** Derives racks from host names. They are only shown to operators: no decision depends on them. */

const maxRackSize = 64;

/**
 * Returns the short name without its last number: `r7` for `r7-n12.dc1.example.org`, `r7n12` and
 * `r7-12`.
 */
export function rackNameOf(host: string): string {
	const [short = ''] = host.split('.');
	const stem = short.replace(/\d+\D*$/, '');
	return /\d/.test(stem) ? stem.replace(/(?<=\d)\D+$/, '') : stem.replace(/[-_]$/, '');
}

/** Returns the hosts of each rack, or null if the names of these hosts show no racks. */
export function racksByName(hosts: readonly string[]): ReadonlyMap<string, string[]> | null {
	const byRack = Map.groupBy(hosts, (host) => rackNameOf(host));
	const largestSize = Math.max(...[...byRack.values()].map(({ length }) => length));
	const namesShowRacks =
		byRack.size * 2 <= hosts.length && largestSize <= Math.min(maxRackSize, hosts.length * 0.7);
	return namesShowRacks ? byRack : null;
}

/** Sorts hosts and groups them into racks, for `rehearse` and the status page. */

import { racksByName } from '#core/model/racks.ts';

export interface Rack {
	readonly name: string;
	readonly hosts: readonly string[];
}

/** Created on first use, because creating it would slow the start of every command. */
let collator: Intl.Collator | undefined;

/** Compares names in natural order: `n9` before `n10`. */
export function compareNaturally(a: string, b: string): number {
	collator ??= new Intl.Collator('en', { numeric: true });
	return collator.compare(a, b);
}

const defaultRackSize = 10;

/**
 * Groups hosts into racks by their names. If the names show no racks, or `size` is given,
 * consecutive hosts form a rack.
 */
export function racksOf(
	names: readonly string[],
	size?: number,
): { readonly racks: readonly Rack[]; readonly areRacksByName: boolean } {
	const all = names.toSorted(compareNaturally);
	const byRack = racksByName(all);
	if (byRack && size === undefined) {
		return { areRacksByName: true, racks: [...byRack].map(([name, hosts]) => ({ name, hosts })) };
	}
	const length = size ?? defaultRackSize;
	const racks = Array.from({ length: Math.ceil(all.length / length) }, (_, i) => {
		return { name: `rack ${i + 1}`, hosts: all.slice(i * length, (i + 1) * length) };
	});
	return { areRacksByName: false, racks };
}

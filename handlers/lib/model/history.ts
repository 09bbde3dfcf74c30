/**
 * The history in KV, which has the closed incidents and the outages in which gates held a host. This
 * file has the record of a held outage, and finds the records of a host.
 */

import * as shape from '../base/shape.ts';
import type { EpochMs } from '../base/time.ts';
import type { ClosedIncident, Incident } from './incident.ts';
import { hostIdOf, mayBeOneHost, nameOfKey } from './names.ts';

/** What a controller with `mode: observe` would have begun, and when. No decision depends on it. */
export type WithheldRecovery = shape.TypeOf<typeof withheldRecoveryShape>;
export const withheldRecoveryShape = shape.object({
	/** `verify`: to wait for the BMC's "off". A report follows that, and a `power-off`. */
	action: shape.oneOf('report', 'verify', 'power-off'),
	after_seconds: shape.count,
});

/**
 * An outage in the history, in which gates held the host until it came back. It is only shown to
 * operators, and no recovery depends on it.
 */
export interface HeldOutage {
	readonly name: string;
	readonly reason: 'held';
	/** The gates that held the host, each with its message. A stored outage may name gates that do not exist. */
	readonly holds: readonly { readonly gate: string; readonly text: string }[];
	readonly withheld?: WithheldRecovery;
	readonly failed_at: EpochMs;
	readonly closed_at: EpochMs;
}

/**
 * Returns the host that a history record belongs to. The name in its key `TIME-HOST` is Consul's,
 * and is preferred if Masakari's name differs from it only in the domain.
 */
export function hostOfRecord(key: string, { name }: Pick<Incident, 'name'>): string {
	const hostInKey = nameOfKey(key.slice(key.indexOf('Z-') + 2));
	return mayBeOneHost(hostInKey, hostIdOf(name)) ? hostInKey : hostIdOf(name);
}

/** By a host's name in Consul or in Masakari, the keys and records of its closed incidents. */
export type HistoryIndex = ReadonlyMap<string, readonly (readonly [string, ClosedIncident])[]>;

export function indexHistory(
	history: Readonly<Record<string, { readonly value: ClosedIncident }>>,
): HistoryIndex {
	const index = new Map<string, (readonly [string, ClosedIncident])[]>();
	for (const [key, { value }] of Object.entries(history)) {
		for (const host of new Set([hostOfRecord(key, value), hostIdOf(value.name)]))
			index.getOrInsert(host, []).push([key, value]);
	}
	return index;
}

/** Returns the keys and closed incidents of a host, given its name in Consul or in Masakari. */
export const closedIncidentsOf = (
	host: string,
	{ historyByHost }: { readonly historyByHost: HistoryIndex },
) => historyByHost.get(host) ?? [];

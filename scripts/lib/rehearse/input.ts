/** The cloud that is rehearsed, as KV and the configuration have it. */

import { emptySnapshot, vectorsOf } from '../../../handlers/lib/decide/network/snapshot.ts';
import { timeText } from '../../../handlers/lib/messages/text.ts';
import type { ClosedIncident } from '../../../handlers/lib/model/incident.ts';
import type { Entry } from '../../../handlers/lib/model/kv.ts';
import { keyOf } from '../../../handlers/lib/model/names.ts';
import type { Settings } from '../../../handlers/lib/model/settings.ts';
import { isInForce, type Stored } from '../../../handlers/lib/model/world.ts';
import { parseStored } from '../../../handlers/lib/schema/kv/stored.ts';

export interface Rack {
	readonly name: string;
	readonly hosts: readonly string[];
}

export interface Subject {
	readonly settings: Settings;
	readonly stored: Stored;
	/** When each failure begins, wall ms. */
	readonly now: number;
	readonly controllers: readonly string[];
	readonly racks: readonly Rack[];
	/** Whether the hosts' names tell the racks. */
	readonly isByName: boolean;
	/** Hosts that are well: only they can fail. */
	readonly hosts: readonly string[];
	/** Hosts that have an open incident, or are not up on all networks. */
	readonly unwell: readonly string[];
	readonly maintained: readonly string[];
	/** Hosts whose BMCs work for no controller that has asked them. */
	readonly brokenBmcs: readonly string[];
	/** The incidents of the last hour by their keys: `storm.per_hour` counts them. */
	readonly lately: Readonly<Record<string, ClosedIncident>>;
}

/** Made when first needed: it would slow the start of every command. */
let collator: Intl.Collator | undefined;

/** `n9` before `n10`. */
export function byNumber(a: string, b: string): number {
	collator ??= new Intl.Collator('en', { numeric: true });
	return collator.compare(a, b);
}

const [usualRack, largestRack] = [10, 64];

/** `r7` of `r7-n12.dc1.example.org`, `r7n12` and `r7-12`: the short name without its last number. */
function rackOf(host: string): string {
	const [short = ''] = host.split('.');
	const stem = short.replace(/\d+\D*$/, '');
	return /\d/.test(stem) ? stem.replace(/(?<=\d)\D+$/, '') : stem.replace(/[-_]$/, '');
}

/** Racks by the hosts' names. If the names tell none, or a size is given, hosts in a row are a rack. */
export function racksOf(
	names: readonly string[],
	size?: number,
): Pick<Subject, 'racks' | 'isByName'> {
	const all = names.toSorted(byNumber);
	const named = new Map<string, string[]>();
	for (const host of all) named.set(rackOf(host), [...(named.get(rackOf(host)) ?? []), host]);
	const most = Math.max(...[...named.values()].map(({ length }) => length));
	const isTold = named.size * 2 <= all.length && most <= Math.min(largestRack, all.length * 0.7);
	if (isTold && size === undefined) {
		return { isByName: true, racks: [...named].map(([name, hosts]) => ({ name, hosts })) };
	}
	const length = size ?? usualRack;
	const racks = Array.from({ length: Math.ceil(all.length / length) }, (_, i) => {
		return { name: `rack ${i + 1}`, hosts: all.slice(i * length, (i + 1) * length) };
	});
	return { isByName: false, racks };
}

function storedOf(
	networks: readonly string[],
	hosts: readonly string[],
	servers: readonly string[],
): Stored {
	const up = Object.fromEntries(hosts.map((host) => [host, '']));
	const entry = { value: { ...emptySnapshot, up, servers }, index: 1 };
	return { ...parseStored([], 1), snapshots: Object.fromEntries(networks.map((n) => [n, entry])) };
}

/** The KV of a cloud that does not exist yet. */
export function invented({ networks }: Settings, hosts: number, controllers: number): Stored {
	const names = (stem: string, length: number) =>
		Array.from({ length }, (_, i) => `${stem}-${`${i + 1}`.padStart(`${length}`.length, '0')}`);
	return storedOf(networks, names('compute', hosts), names('controller', controllers));
}

/** The KV of the same hosts on a day when nothing is wrong, and nobody holds anything. */
export const allWell = ({ settings, hosts, unwell, controllers }: Subject): Stored =>
	storedOf(settings.networks, [...hosts, ...unwell], controllers);

const valuesOf = <T>(folder: Readonly<Record<string, Entry<T>>>): [string, T][] =>
	Object.entries(folder).map(([name, { value }]) => [name, value]);

/** Open incidents are played as closed ones: they count, and nobody follows them in a Masakari that never had them. */
function latelyIn({ incidents, history }: Stored, now: number): Subject['lately'] {
	const open = valuesOf(incidents).map(
		([host, one]) => [`${timeText(now)}-${keyOf(host)}`, one] as const,
	);
	const closed = valuesOf(history).map(([key, { started: _, ...one }]) => [key, one] as const);
	const recent = [...open, ...closed].filter(
		([, { notified_at, fencing }]) => now - (notified_at ?? fencing?.off_at ?? 0) < 3_600_000,
	);
	return Object.fromEntries(
		recent.map(([key, one]) => [key, { ...one, reason: 'forgotten', closed_at: now }]),
	);
}

export function subjectOf(
	settings: Settings,
	stored: Stored,
	now: number,
	rackSize?: number,
): Subject {
	const snapshots = Object.fromEntries(valuesOf(stored.snapshots));
	const vectors = vectorsOf(settings, snapshots);
	const all = [...new Set([...vectors.keys(), ...Object.keys(stored.incidents)])].sort(byNumber);
	const isWell = (host: string) =>
		!stored.incidents[host] && settings.networks.every((n) => vectors.get(host)?.[n] === 'up');
	const hosts = all.filter(isWell);
	const controllers = snapshots[settings.hub]?.servers ?? [];
	const asked = controllers.flatMap((name) => stored.bmcs[name]?.value ?? []);
	const isMaintained = (host: string) => {
		const said = stored.maintenance[host]?.value;
		if (said && isInForce(said, now)) return true;
		return Object.values(snapshots).some(({ maintenance }) => maintenance.includes(host));
	};
	return {
		settings,
		stored,
		now,
		controllers,
		...racksOf(all, rackSize),
		hosts,
		unwell: all.filter((host) => !isWell(host)),
		maintained: hosts.filter(isMaintained),
		brokenBmcs: hosts.filter(
			(host) => asked.length > 0 && asked.every(({ faults }) => Object.hasOwn(faults, host)),
		),
		lately: latelyIn(stored, now),
	};
}

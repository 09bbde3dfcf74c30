import { searchIn } from '../decide/network/host-match.ts';
import type { PowerReading } from '../decide/recovery/fencing.ts';
import { reasons } from '../messages/reasons.ts';
import type { Finding, Level } from '../model/finding.ts';
import type { Vector } from '../model/health.ts';
import { type BmcFaults, foreignBmc } from '../model/kv.ts';
import { finding } from './findings.ts';

/** What the BMCs said, by host; null where there was no time left to ask: a later run begins there. */
type Asked = ReadonlyMap<string, PowerReading | null>;

/**
 * Hosts in the order in which this run asks them. It begins where the clock says, `perPeriod` hosts further
 * for each period: runs at most a period apart that ask so many each leave nobody out, and store nothing.
 */
export function askingOrder(
	hosts: Iterable<string>,
	now: number,
	{ perPeriod, periodMs }: { readonly perPeriod: number; readonly periodMs: number },
): string[] {
	const sorted = [...hosts].sort();
	const start = Math.floor((now / periodMs) * perPeriod) % Math.max(1, sorted.length);
	return [...sorted.slice(start), ...sorted.slice(0, start)];
}

/** How many BMCs there are, and how many there was no time for: no fault of theirs. */
export function countAsked(asked: Asked): { total: number; left: number } {
	const left = [...asked.values()].filter((reading) => reading === null).length;
	return { total: asked.size, left };
}

type Vectors = ReadonlyMap<string, Vector>;

/**
 * Whether a host lives whose BMC says off. All networks must see it up: one that is out of order may show a host up that
 * has lost its power.
 */
function isContradicted(host: string, reading: PowerReading | null, vectors: Vectors): boolean {
	const healths = Object.values(vectors.get(host) ?? { none: 'unknown' });
	return reading?.kind === 'off' && healths.every((health) => health === 'up');
}

/** Whether some BMC seems to be another host's. Right after a power cut the networks may only be late. */
export const isAnyDoubtful = (asked: Asked, vectors: Vectors): boolean =>
	[...asked].some(([host, reading]) => isContradicted(host, reading, vectors));

/** By host, what is wrong with its BMC: it does not answer, or it is another host's. */
export function findFaults(asked: Asked, vectors: Vectors): Readonly<Record<string, string>> {
	const faults: Record<string, string> = {};
	for (const [host, reading] of asked) {
		if (reading?.kind === 'error') faults[host] = reasons.bmcUnreadable(reading.error);
		if (isContradicted(host, reading, vectors)) faults[host] = foreignBmc;
	}
	return faults;
}

/**
 * What is known of all BMCs after this run: of those that it did not ask, what was known before. Once a host is dead,
 * nothing shows any more that its BMC is another's: that stays until the BMC says on.
 */
export function addFaults(
	before: BmcFaults | null,
	asked: Asked,
	faults: BmcFaults['faults'],
): BmcFaults {
	const kept = Object.entries(before?.faults ?? {}).filter(([host, fault]) => {
		const reading = asked.get(host);
		return (
			reading === null || (fault === foreignBmc && reading !== undefined && reading.kind !== 'on')
		);
	});
	const all = Object.entries({ ...faults, ...Object.fromEntries(kept) });
	const sorted = all.sort(([a], [b]) => (a < b ? -1 : 1));
	const after: BmcFaults = { version: 1, faults: Object.fromEntries(sorted) };
	return before && JSON.stringify(before) === JSON.stringify(after) ? before : after;
}

/** The finding of a fault as KV has it. */
export const findBmcFault = (name: string, fault: string, level: Level): Finding =>
	fault === foreignBmc
		? finding('bmc-foreign', level, { name })
		: finding('bmc-unreadable', level, { name, error: fault });

/** What an operator should know of BMCs before the night they are needed; `named` have a fence agent. */
export function decideBmcFindings(
	asked: Asked,
	vectors: Vectors,
	named: ReadonlySet<string>,
): Finding[] {
	const faults = Object.entries(findFaults(asked, vectors)).sort(([a], [b]) => (a < b ? -1 : 1));
	const search = searchIn(new Set(vectors.keys()));
	const unknown = [...named].filter((host) => !vectors.has(host)).sort();
	return [
		...faults.map(([name, fault]) => findBmcFault(name, fault, 2)),
		...unknown.map((name) => finding('bmc-without-host', 1, { name, near: search(name) })),
	];
}

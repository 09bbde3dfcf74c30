/**
 * Which hosts somebody means by a word: on the command line, in a file, or in Masakari. One rule for all of them: an exact
 * name counts first, in any case and with or without a dot at its end. Else a short name stands for a whole one, and a
 * whole name for a short one.
 */

import { hostOf, mayBeOneHost } from '../../model/names.ts';
import type { MasakariFacts } from '../../model/openstack.ts';
import type { Settings } from '../../model/settings.ts';
import type { World } from '../../model/world.ts';
import { addressIn, states } from './snapshot.ts';

/** A word stands for this many names at most. */
export const maxExpandedNames = 10_000;

/** The members of `01:10`, `1:9:2`, `a:c`, `1..3` or `1-3`, or the text itself if it is no range. Null if they are too many. */
function membersOf(text: string, dash: '-' | ''): string[] | null {
	const to = `(?::|\\.\\.${dash && '|-'})`;
	const range = new RegExp(
		`^(?:(\\d{1,9})${to}(\\d{1,9})|([a-z])${to}([a-z]))(?:${to}([1-9]\\d*))?$`,
		'i',
	);
	const [whole, low = '', high = '', first = '', last = '', step = '1'] = range.exec(text) ?? [];
	const base = low ? 10 : 36;
	const [from, end] = [Number.parseInt(low || first, base), Number.parseInt(high || last, base)];
	if (whole === undefined || end < from) return [text];
	const length = Math.floor((end - from) / Number(step)) + 1;
	if (length > maxExpandedNames) return null;
	return Array.from({ length }, (_, i) =>
		(from + i * Number(step)).toString(base).padStart(low.length, '0'),
	);
}

/**
 * The names in one word: lists with commas, ranges as Ansible writes them (`n[01:12]`), and as shells do (`n{1..3}`,
 * `n{a,b}`). Null if they are more than `mostUnfolded`.
 */
export function expandRanges(word: string): string[] | null {
	const done: string[] = [];
	let names = [''];
	for (const [part, square, curly] of word.matchAll(/\[([^[\]]+)\]|\{([^{}]+)\}|[^,[{]+|./gs)) {
		if (part === ',') {
			done.push(...names);
			names = [''];
			continue;
		}
		const inner = square ?? curly;
		const ends: string[] = inner === undefined ? [part] : [];
		for (const text of inner?.split(',') ?? []) {
			const members = membersOf(text.trim(), square ? '-' : '');
			if (members === null || ends.push(...members) > maxExpandedNames) return null;
		}
		// Brackets around one text are no range: `n[12]` may mean n1 and n2, and must not become n12.
		if (ends.length === 1 && ends[0] === inner) ends[0] = part;
		if (done.length + names.length * ends.length > maxExpandedNames) return null;
		names = names.flatMap((name) => ends.map((end) => name + end));
	}
	return [...done, ...names].map((name) => name.trim()).filter(Boolean);
}

/** Whether a name has `*` or `?`, and so may stand for many hosts. */
export const isPattern = (name: string): boolean => /[*?]/.test(name);

/** Whether a pattern matches the whole text. A regular expression could take minutes over one with many stars. */
function matches(pattern: string, text: string): boolean {
	let [at, star, retry] = [0, -1, 0];
	for (let i = 0; i < text.length; ) {
		if (pattern[at] === '*') [star, retry] = [++at, i];
		else if (pattern[at] === '?' || pattern[at] === text[i]) [at, i] = [at + 1, i + 1];
		else if (star >= 0) [at, i] = [star, ++retry];
		else return false;
		if (star === pattern.length) return true;
	}
	return /^\**$/.test(pattern.slice(at));
}

/** A name without the dot that DNS writes at its end. */
export const withoutDot = (name: string): string => name.replace(/(?<=.)\.$/, '');

/** A name without its domain. */
export const shortOf = (host: string): string => host.split('.', 1)[0] ?? '';

/** Finds the hosts that a name or a pattern fits. A name that fits several is ambiguous. */
export function searchIn(hosts: ReadonlySet<string>): (name: string) => string[] {
	// Made when it is first needed: in most clouds all names are exact.
	let byShort: Map<string, string[]> | undefined;
	const sharingShortName = (name: string) => {
		if (byShort === undefined) {
			byShort = new Map();
			for (const host of hosts)
				byShort.set(shortOf(host), [...(byShort.get(shortOf(host)) ?? []), host]);
		}
		return byShort.get(shortOf(name)) ?? [];
	};
	return (written) => {
		const name = hosts.has(hostOf(written)) ? hostOf(written) : withoutDot(hostOf(written));
		if (isPattern(name)) {
			return [...hosts].filter((host) => matches(name, host) || matches(name, shortOf(host)));
		}
		return hosts.has(name)
			? [name]
			: sharingShortName(name).filter((host) => mayBeOneHost(host, name));
	};
}

/**
 * Somebody else's entries by lower-cased name, each under the name of the host that it means. An entry moves only if it fits
 * one host, and that host fits no other entry: a host may lose its power by it.
 */
export function underOwnNames<T>(
	entries: ReadonlyMap<string, T>,
	hosts: ReadonlySet<string>,
): ReadonlyMap<string, T> {
	if ([...entries.keys()].every((name) => hosts.has(name))) return entries;
	const search = searchIn(hosts);
	const claims = new Map<string, number>();
	const fitting = [...entries].map(([name, entry]) => {
		const fits = isPattern(name) ? [] : search(name);
		for (const host of fits) claims.set(host, (claims.get(host) ?? 0) + 1);
		return { name, entry, only: fits.length === 1 ? fits[0] : undefined };
	});
	return new Map(
		fitting.map(({ name, entry, only }) => [only && claims.get(only) === 1 ? only : name, entry]),
	);
}

/** Every host that Consul has or had, monitored or not: its name must be taken for no other host. */
export function hostsOfConsul({
	reads,
	stored,
}: Pick<World, 'reads' | 'stored'>): ReadonlySet<string> {
	const seen = Object.values(reads).flatMap((one) =>
		one.ok ? [...one.nodes.keys(), ...one.unmonitored] : [],
	);
	const listed = Object.values(stored.snapshots).flatMap(({ value }) =>
		states.flatMap((state) => Object.keys(value[state])),
	);
	return new Set([...seen, ...listed, ...Object.keys(stored.incidents)]);
}

/** Masakari's hosts under Consul's names. Each keeps the `name` by which Masakari and Nova have to be told of it. */
export function pairHosts(
	facts: MasakariFacts,
	world: Pick<World, 'reads' | 'stored'>,
): MasakariFacts {
	if (!facts.ok) return facts;
	const theirs = new Map([...facts.hosts.values()].map((one) => [hostOf(one.name), one]));
	return { ...facts, hosts: underOwnNames(theirs, hostsOfConsul(world)) };
}

/** Of Masakari's hosts that could not be paired, those that may be this host. */
export function doubtfulNames(
	host: string,
	paired: ReadonlyMap<string, unknown>,
	snapshots: World['snapshots'],
): string[] {
	const isPaired = (name: string) =>
		Object.values(snapshots).some((one) => addressIn(one, name) !== undefined);
	return [...paired.keys()].filter((name) => mayBeOneHost(name, host) && !isPaired(name));
}

/** One name or pattern of a list, and the hosts that it fits. */
export interface Match {
	readonly name: string;
	readonly hosts: readonly string[];
	readonly isAmbiguous: boolean;
}

/** What each name in these words fits. A word that is a host's exact name is not taken apart. */
export function matchesOf(words: readonly string[], known: ReadonlySet<string>): Match[] {
	const search = searchIn(known);
	return words
		.flatMap((word) => (known.has(hostOf(word)) ? [word] : (expandRanges(word) ?? [word])))
		.map((name) => {
			const hosts = search(name);
			return { name, hosts, isAmbiguous: hosts.length > 1 && !isPattern(name) };
		});
}

/** Names that a JSON object in KV could not hold as keys of its own. */
const impossible = ['__proto__', 'constructor'];
/** Masakari's bound on a host name; a value in KV with a longer one would not parse. */
const longestName = 255;

/**
 * Those of these hosts that the configuration's `hosts` names, and of which KV could hold anything. In doubt a host is left
 * alone: an ambiguous name includes nobody, and excludes all that it fits. Servers are decided by Raft's word.
 */
export function includedOf(
	known: ReadonlySet<string>,
	{ include, exclude }: Settings['hosts'],
): ReadonlySet<string> {
	const included = new Set<string>();
	for (const { hosts, isAmbiguous } of matchesOf(include, known)) {
		for (const host of isAmbiguous ? [] : hosts) if (host.length <= longestName) included.add(host);
	}
	const excluded = matchesOf(exclude, known).flatMap(({ hosts }) => hosts);
	for (const host of [...impossible, ...excluded]) included.delete(host);
	return included;
}

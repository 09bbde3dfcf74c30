/**
 * Matches names from the command line, a file or Masakari against Consul's hosts. One rule applies
 * to all: an exact name wins, ignoring case and a trailing dot. Otherwise a short name matches a
 * fully qualified one, and the other way round.
 */

import { maxExpandedNames, maxNameLength } from '../base/limits.ts';
import { hostIdOf, mayBeOneHost } from './names.ts';
import type { Settings } from './settings.ts';

/**
 * Expands one range: `01:10`, `1:9:2`, `a:c`, `1..3` or `1-3`. Returns the text itself if it is not
 * a range, and null if the range is too large.
 */
function expandRange(text: string, dash: '-' | ''): string[] | null {
	const separator = `(?::|\\.\\.${dash && '|-'})`;
	const range = new RegExp(
		`^(?:(\\d{1,9})${separator}(\\d{1,9})|([a-z])${separator}([a-z]))(?:${separator}([1-9]\\d*))?$`,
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
 * Expands an expression to names. It may have commas, Ansible ranges (`n[01:12]`) and shell braces
 * (`n{1..3}`, `n{a,b}`). Returns null if there are more than `maxExpandedNames`.
 */
export function expandRanges(expression: string): string[] | null {
	const completed: string[] = [];
	let names = [''];
	for (const [part, square, curly] of expression.matchAll(
		/\[([^[\]]+)\]|\{([^{}]+)\}|[^,[{]+|./gs,
	)) {
		if (part === ',') {
			completed.push(...names);
			names = [''];
			continue;
		}
		const inner = square ?? curly;
		const suffixes: string[] = inner === undefined ? [part] : [];
		for (const text of inner?.split(',') ?? []) {
			const members = expandRange(text.trim(), square ? '-' : '');
			if (members === null || suffixes.push(...members) > maxExpandedNames) return null;
		}
		// Brackets around a single value are kept: `n[12]` may mean n1 and n2, and must not become n12.
		if (suffixes.length === 1 && suffixes[0] === inner) suffixes[0] = part;
		if (completed.length + names.length * suffixes.length > maxExpandedNames) return null;
		names = names.flatMap((name) => suffixes.map((suffix) => name + suffix));
	}
	return [...completed, ...names].map((name) => name.trim()).filter(Boolean);
}

/** Whether a name contains `*` or `?`, and so may match many hosts. */
export const isPattern = (name: string): boolean => /[*?]/.test(name);

/**
 * Whether a glob pattern matches the whole text. A regular expression could take minutes on a
 * pattern with many stars.
 */
export function matchesGlob(pattern: string, text: string): boolean {
	let [patternIndex, afterStar, retryIndex] = [0, -1, 0];
	for (let i = 0; i < text.length;) {
		if (pattern[patternIndex] === '*') [afterStar, retryIndex] = [++patternIndex, i];
		else if (pattern[patternIndex] === '?' || pattern[patternIndex] === text[i])
			[patternIndex, i] = [patternIndex + 1, i + 1];
		else if (afterStar >= 0) [patternIndex, i] = [afterStar, ++retryIndex];
		else return false;
		if (afterStar === pattern.length) return true;
	}
	return /^\**$/.test(pattern.slice(patternIndex));
}

/** Removes the trailing dot of a DNS name. */
export const withoutTrailingDot = (name: string): string => name.replace(/(?<=.)\.$/, '');

/** Returns a name without its domain. */
export const shortName = (host: string): string => host.split('.', 1)[0] ?? '';

export const byShortName = (hosts: Iterable<string>): Map<string, string[]> =>
	Map.groupBy(hosts, (host) => shortName(host));

/**
 * Returns a function that finds the hosts that a name or a pattern matches. A name that matches
 * several is ambiguous.
 */
export function hostMatcher(hosts: ReadonlySet<string>): (name: string) => string[] {
	// Built on first use, because in most clouds all names are exact.
	let byShort: Map<string, string[]> | undefined;
	const sharingShortName = (name: string) => {
		byShort ??= byShortName(hosts);
		return byShort.get(shortName(name)) ?? [];
	};
	return (input) => {
		const name = hosts.has(hostIdOf(input)) ? hostIdOf(input) : withoutTrailingDot(hostIdOf(input));
		if (isPattern(name)) {
			return [...hosts].filter(
				(host) => matchesGlob(name, host) || matchesGlob(name, shortName(host)),
			);
		}
		return hosts.has(name)
			? [name]
			: sharingShortName(name).filter((host) => mayBeOneHost(host, name));
	};
}

/**
 * Takes entries by lower-cased name from another source, and rekeys each to the host that it refers
 * to. An entry is rekeyed only if it matches one host and no other entry matches that host, because
 * a wrong match could power off the wrong host.
 */
export function rekeyByHost<T>(
	entries: ReadonlyMap<string, T>,
	hosts: ReadonlySet<string>,
): ReadonlyMap<string, T> {
	if ([...entries.keys()].every((name) => hosts.has(name))) return entries;
	const search = hostMatcher(hosts);
	const claims = new Map<string, number>();
	const matched = [...entries].map(([name, entry]) => {
		const matchingHosts = isPattern(name) ? [] : search(name);
		for (const host of matchingHosts) claims.set(host, (claims.get(host) ?? 0) + 1);
		return { name, entry, soleHost: matchingHosts.length === 1 ? matchingHosts[0] : undefined };
	});
	return new Map(
		matched.map(({ name, entry, soleHost }) => [
			soleHost && claims.get(soleHost) === 1 ? soleHost : name,
			entry,
		]),
	);
}

/** One name or pattern of a list, and the hosts that it matches. */
export interface NameMatch {
	readonly name: string;
	readonly hosts: readonly string[];
	readonly isAmbiguous: boolean;
}

/** Expands the expressions and matches each name. The exact name of a host is not expanded. */
export function matchesOf(expressions: readonly string[], known: ReadonlySet<string>): NameMatch[] {
	const search = hostMatcher(known);
	return expressions
		.flatMap((expression) =>
			known.has(hostIdOf(expression)) ? [expression] : (expandRanges(expression) ?? [expression]),
		)
		.map((name) => {
			const hosts = search(name);
			return { name, hosts, isAmbiguous: hosts.length > 1 && !isPattern(name) };
		});
}

/** Names that are not safe as keys of a JSON object in KV. */
const reservedNames = ['__proto__', 'constructor'];

/**
 * Returns the hosts that the setting `hosts` selects and whose names can be stored in KV. In doubt
 * a host is not monitored: an ambiguous name includes no host, and excludes all that it matches.
 * Servers are filtered later, by the Raft configuration.
 */
export function includedHosts(
	known: ReadonlySet<string>,
	{ include, exclude }: Settings['hosts'],
): ReadonlySet<string> {
	const included = new Set<string>();
	for (const { hosts, isAmbiguous } of matchesOf(include, known)) {
		for (const host of isAmbiguous ? [] : hosts)
			if (host.length <= maxNameLength) included.add(host);
	}
	const excluded = matchesOf(exclude, known).flatMap(({ hosts }) => hosts);
	for (const host of [...reservedNames, ...excluded]) included.delete(host);
	return included;
}

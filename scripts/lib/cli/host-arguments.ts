/** The hosts that an operator can mean. */

import {
	expandRanges,
	hostsOfConsul,
	isPattern,
	matchesOf,
	maxExpandedNames,
	searchIn,
	shortOf,
	withoutDot,
} from '../../../handlers/lib/decide/network/host-match.ts';
import { states } from '../../../handlers/lib/decide/network/snapshot.ts';
import { InputError, UsageError } from '../../../handlers/lib/errors.ts';
import { firstNames } from '../../../handlers/lib/messages/text.ts';
import { hostOf, isNotifiable } from '../../../handlers/lib/model/names.ts';
import type { Stored, World } from '../../../handlers/lib/model/world.ts';
import { quote } from '../../../handlers/lib/schema/validate.ts';

/** Every host that KV names. */
export function hostsInKv(stored: Stored): ReadonlySet<string> {
	const { snapshots, incidents, views, maintenance, recover } = stored;
	const listed = Object.values(snapshots).flatMap(({ value }) => [
		...states.flatMap((state) => Object.keys(value[state])),
		...value.maintenance,
	]);
	const fallen = Object.values(views).flatMap(({ value }) => Object.keys(value.hosts));
	const spoken = [incidents, maintenance, recover].flatMap((words) => Object.keys(words));
	return new Set([...listed, ...fallen, ...spoken]);
}

/**
 * The same, and hosts that only Masakari knows. A name that only an operator's word has, such as `maintenance --force`, must
 * not hide the host that it is short for. A node that is not monitored must not be taken for its namesake that is.
 */
export function hostsIn({
	stored,
	masakari,
	reads = {},
}: Pick<World, 'stored' | 'masakari'> & Partial<World>) {
	const search = searchIn(hostsOfConsul({ stored, reads: {} }));
	const own = [...hostsInKv(stored)].filter((name) => search(name).every((host) => host === name));
	const namesakes = [...hostsOfConsul({ stored, reads })].filter((name) => search(name).length > 0);
	return new Set([...own, ...namesakes, ...(masakari?.ok ? masakari.hosts.keys() : [])]);
}

/** How many letters have to change, come or go. */
function distance(a: string, b: string): number {
	let row = Array.from({ length: b.length + 1 }, (_, i) => i);
	for (const [i, letter] of [...a].entries()) {
		const next = [i + 1];
		for (let j = 0; j < b.length; j++) {
			const changed = (row[j] ?? 0) + (b[j] === letter ? 0 : 1);
			next.push(Math.min(changed, (row[j + 1] ?? 0) + 1, (next[j] ?? 0) + 1));
		}
		row = next;
	}
	return row[b.length] ?? 0;
}

/** At most five known names that may have been meant, the nearest first. */
export function nearNames(word: string, known: Iterable<string>): string[] {
	const near = [...known].flatMap((name) => {
		const far = distance(shortOf(word), shortOf(name));
		return far <= 2 ? [{ name, far }] : [];
	});
	near.sort((a, b) => a.far - b.far || (a.name < b.name ? -1 : 1));
	return near.slice(0, 5).map(({ name }) => name);
}

/** The names in these words, with lists and ranges unfolded. */
function namesIn(words: readonly string[], known?: ReadonlySet<string>): string[] {
	const names = words.flatMap((word) => {
		const unfolded = known?.has(hostOf(word)) ? [word] : expandRanges(word);
		if (unfolded) return unfolded;
		throw new UsageError(`${quote(word)} stands for more than ${maxExpandedNames} hosts`);
	});
	if (names.length === 0) throw new UsageError('HOST is missing');
	return names;
}

/** A name that a host is about to get, as it was typed. No list of hosts can tell whether it is right, so its form has to. */
function parseNewName(name: string): string {
	if (isNotifiable(name)) return withoutDot(name);
	const why = name.includes('@') ? 'leave out the user' : 'expected only letters, digits and . _ -';
	throw new UsageError(`${quote(name)} is no name of a host: ${why}`);
}

/** The same for all names in these words, each once. */
export const parseNewNames = (words: readonly string[]): string[] => [
	...new Set(namesIn(words).map(parseNewName)),
];

function unknownError(name: string, known: ReadonlySet<string>): InputError {
	if (isPattern(name)) return new InputError(`${name} matches no host`);
	if (/[[\]{}]/.test(name)) return new InputError(`${name} is no range such as n[1:4] or n{a,b}`);
	const near = nearNames(hostOf(name), known);
	const meant = near.length === 0 ? '' : `: did you mean ${near.join(', ')}?`;
	return new InputError(`nobody knows a host ${hostOf(name)}${meant}`);
}

/**
 * The hosts that these names, lists, ranges and patterns mean, as keys have them, each once and sorted. A name that fits
 * several hosts is an InputError with them. So is one that fits none, unless it `mayBeNew`.
 */
export function findHosts(
	words: readonly string[],
	known: ReadonlySet<string>,
	{ mayBeNew = false } = {},
): string[] {
	const found = matchesOf(namesIn(words, known), known).flatMap(({ name, hosts, isAmbiguous }) => {
		if (isAmbiguous)
			throw new InputError(`${name} fits several hosts, say which: ${firstNames(hosts)}`);
		const [first = name] = hosts;
		if (mayBeNew && withoutDot(hostOf(name)).startsWith(`${first}.`)) {
			throw new InputError(
				`${name} may be a new host, or ${first}: if that is meant, say ${first}`,
			);
		}
		if (hosts.length > 0) return hosts;
		if (mayBeNew && !isPattern(name)) return [hostOf(parseNewName(name))];
		throw unknownError(name, known);
	});
	return [...new Set(found)].sort();
}

/** The one host that a word means. */
export function findHost(word: string, known: ReadonlySet<string>): string {
	const [host = '', ...more] = findHosts([word], known);
	if (more.length === 0) return host;
	throw new InputError(`one HOST at a time, and ${word} is ${firstNames([host, ...more])}`);
}

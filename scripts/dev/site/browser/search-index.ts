/** Ranks the manual's sections for a query, with MiniSearch. `conf.py` lists the sections. */

import MiniSearch from 'minisearch';
import { stemmer } from 'stemmer';

/** The text below one heading, or a table's row that defines a name. */
export interface Section {
	readonly url: string;
	readonly page: string;
	readonly heading: string;
	readonly text: string;
	/** The codes, settings, keys, metrics, commands and options that are defined here. */
	readonly names: readonly string[];
}

/** A name that cannot be a word of an ordinary sentence: `vms-down`, `vm_disks`, `HostmonitorPaused`. */
const technicalName = /[-_./]|[a-z][A-Z]/;

/** MiniSearch prefers a section that has more of a query's words, even if those say nothing. */
const stopWords = /^(an?|and|are|do|does|for|how|i|in|is|it|my|not|of|on|the|to|what|with)$/i;

/** Returns the names whose definitions a query asks for. An alert ends with its code in brackets. */
function namesIn(query: string): string[] {
	const code = query.match(/(?<=\[)[a-z-]+(?=\])/g)?.at(-1);
	const words = query.match(/[\w./-]*\w/g) ?? [];
	return code ? [code] : [query.trim(), ...words.filter((word) => technicalName.test(word))];
}

export function openSearch(sections: readonly Section[]): (query: string) => Section[] {
	const index = new MiniSearch<Section & { id: number }>({
		fields: ['page', 'heading', 'text'],
		processTerm: (word) => (stopWords.test(word) ? null : stemmer(word)),
		// The search runs while its last word is still being typed.
		searchOptions: { boost: { heading: 2 }, prefix: (_, i, words) => i === words.length - 1 },
	});
	index.addAll(sections.map((section, id) => ({ ...section, id })));

	// `paused` is a code, and also a key in KV. Somebody on call needs the runbook's entry.
	const isOnCall = ({ url }: Section) => Number(url.startsWith('runbook.'));
	const definitionsOf = (name: string) =>
		sections
			.filter(({ names }) => names.includes(name.toLowerCase()))
			.toSorted((a, b) => isOnCall(b) - isOnCall(a));

	return (query) => {
		const ranked = index.search(query).flatMap(({ id }) => sections[id] ?? []);
		return [...new Set([...namesIn(query).flatMap(definitionsOf), ...ranked])];
	};
}

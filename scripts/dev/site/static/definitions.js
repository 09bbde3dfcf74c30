/**
 * Puts definitions first in the search's results. `conf.py` indexes them. Sphinx alone finds an entry
 * only if it is the whole query, but somebody on call pastes the whole subject of an alert.
 */

/** A name that cannot be a word of an ordinary sentence: `vms-down`, `vm_disks`, `HostmonitorPaused`. */
const technicalName = /[-_./]|[a-z][A-Z]/;

/** Returns what the query may ask for, the most likely first. An alert ends with its code in brackets. */
function namesIn(query) {
	const bracketed = query.match(/(?<=\[)[\w-]+(?=\])/g) ?? [];
	const words = query.match(/[\w./-]*\w/g) ?? [];
	return [
		query.trim(),
		...bracketed.reverse(),
		...words.filter((word) => technicalName.test(word)),
	];
}

/** Returns results in Sphinx's format. A setting is also found by its last part, as YAML has it. */
function definitionsOf(name) {
	const { indexentries, docnames, titles, filenames } = Search._index;
	const wanted = name.toLowerCase();
	const entries = Object.keys(indexentries);
	// `paused` is both a code and a key in KV.
	const isOnCall = ([file]) => Number(docnames[file] === 'runbook');
	return [
		...entries.filter((entry) => entry === wanted),
		...entries.filter((entry) => entry.endsWith(`.${wanted}`)),
	]
		.flatMap((entry) => indexentries[entry])
		.toSorted((a, b) => isOnCall(b) - isOnCall(a))
		.map(([file, id]) => {
			const title = `${titles[file]} > ${name}`;
			return [docnames[file], title, `#${id}`, null, 100, filenames[file], 'index'];
		});
}

// Only the page of the search has `Search`. Its own listener is added later, and so runs after this one.
document.addEventListener('DOMContentLoaded', () => {
	if (typeof Search === 'undefined') return;
	const search = Search._performSearch;
	Search._performSearch = (query, ...terms) => {
		// In Sphinx's lists the best result is last.
		const results = [
			...namesIn(query).flatMap(definitionsOf),
			...search(query, ...terms).reverse(),
		];
		const places = results.map(([page, , anchor]) => page + anchor);
		return results.filter((_, index) => places.indexOf(places[index]) === index).reverse();
	};
});

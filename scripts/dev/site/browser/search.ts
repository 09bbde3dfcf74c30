/** The page of the search. It has the whole manual in its script, so it also works without a web server. */

import { byId, element, fill } from '#cli/page/browser/dom.ts';
import { openSearch, type Section } from './search-index.ts';

/** `build.ts` puts the sections in. */
declare const manualSections: readonly Section[];

const maxResults = 20;
const excerptLength = 200;

const search = openSearch(manualSections);
const input = byId('query') as HTMLInputElement;

function resultOf({ url, page, heading, text }: Section): HTMLElement {
	const excerpt = text.length > excerptLength ? `${text.slice(0, excerptLength)}…` : text;
	const link = element('a', { href: url }, heading === page ? page : `${page} › ${heading}`);
	return element('li', {}, link, element('p', {}, excerpt));
}

function showResults(): void {
	const results = search(input.value).slice(0, maxResults).map(resultOf);
	fill('results', results.length > 0 || input.value === '' ? results : 'Nothing was found.');
}

input.value = new URLSearchParams(location.search).get('q') ?? '';
input.oninput = showResults;
// The browser's Back button then returns to these results.
input.onchange = () => history.replaceState(null, '', `?q=${encodeURIComponent(input.value)}`);
showResults();

/**
 * Turns the manual's Markdown into the sources that Sphinx reads. The navigation comes from the tables
 * of the manual's index, so that there is no second list of pages to keep.
 */

import { dirname, join, relative } from 'node:path';
import { readRepositoryFile } from '#cli/repository.ts';
import { codeBlock } from '../docs/markdown.ts';

const indexPage = 'docs/README.md';

/** The pages outside `docs/`, and the index. Web servers often hide a folder such as `.github`. */
const renamed: Readonly<Record<string, string>> = {
	[indexPage]: 'index.md',
	'README.md': 'overview.md',
	'CHANGELOG.md': 'changelog.md',
	'.github/SECURITY.md': 'security.md',
};

/** Returns where the site has a file of the repository. Web servers take a `.ts` file for a video. */
export const sitePathOf = (file: string): string =>
	renamed[file] ?? file.replace(/^docs\//, '').replace(/\.ts$/, '.ts.txt');

interface Chapter {
	readonly title: string;
	readonly pages: readonly { readonly label: string; readonly file: string }[];
}

/** A section of the index is a chapter if rows of its tables begin with a link to a whole page. */
const chaptersOf = (index: string): Chapter[] =>
	index
		.split(/^## /m)
		.slice(1)
		.map((section) => ({
			title: section.slice(0, section.indexOf('\n')),
			pages: [...section.matchAll(/^\| \[([^\]]+)\]\(([^)#]+\.md)\)/gm)].map(
				([, label = '', link = '']) => ({ label, file: join(dirname(indexPage), link) }),
			),
		}))
		.filter(({ pages }) => pages.length > 0);

function toctreeOf({ title, pages }: Chapter): string {
	const entries = pages.map(({ label, file }) => `${label} <${sitePathOf(file)}>`);
	return `\n${codeBlock('{toctree}', [':hidden:', `:caption: ${title}`, '', ...entries].join('\n'))}\n`;
}

/** The group is missing in a match of code, whose text must stay as it is. */
const codeOrLinkTarget = /^ *```.*?^ *```|`[^`\n]*`|(?<=\]\()(?![a-z]+:|#)([^\s)#]+)/gms;

/** Mermaid draws in the reader's browser. Only pages with a diagram load its script, which is large. */
function withDiagrams(markdown: string, page: string): string {
	const drawn = markdown.replace(/^```mermaid\n(.*?)^```$/gms, (_, source: string) => {
		const escaped = source.replaceAll('&', '&amp;').replaceAll('<', '&lt;');
		return `<pre class="mermaid">\n${escaped}</pre>`;
	});
	const script = relative(dirname(sitePathOf(page)), 'mermaid/mermaid.tiny.js');
	return drawn === markdown ? markdown : `${drawn}\n<script src="${script}"></script>\n`;
}

export interface Sources {
	/** The text of each page, by its path in the site. */
	readonly pages: ReadonlyMap<string, string>;
	/** The other files of the repository to which the pages link, such as pictures. */
	readonly files: ReadonlySet<string>;
}

/** Throws if a page links to one that the index does not list. */
export function readSources(): Sources {
	const chapters = chaptersOf(readRepositoryFile(indexPage));
	const listed = [indexPage, ...chapters.flatMap(({ pages }) => pages.map(({ file }) => file))];
	const files = new Set<string>();

	function linkInSite(page: string, link: string): string {
		const target = join(dirname(page), link);
		if (!target.endsWith('.md')) files.add(target);
		else if (!listed.includes(target))
			throw new Error(`${page} links to ${target}, which begins no row in ${indexPage}`);
		return relative(dirname(sitePathOf(page)), sitePathOf(target)).replace(/\.md$/, '.html');
	}

	const pages = listed.map((page) => {
		const markdown = readRepositoryFile(page).replace(codeOrLinkTarget, (code, link?: string) =>
			link === undefined ? code : linkInSite(page, link),
		);
		const navigation = page === indexPage ? chapters.map(toctreeOf).join('') : '';
		return [sitePathOf(page), withDiagrams(markdown, page) + navigation] as const;
	});
	return { pages: new Map(pages), files };
}

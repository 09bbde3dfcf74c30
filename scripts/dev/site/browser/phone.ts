/** Makes the manual usable for somebody who is on call, and has only a phone. */

import { element, wholeWords } from '#cli/page/browser/dom.ts';

/** sphinx-copybutton declares this icon. */
declare const iconCopy: string;

/** A program with its arguments, and no fragment such as `recover --power-off` or `being fenced`. */
const commandPattern =
	/^(hostmonitor|openstack|consul|ceph|cinder-manage|chronyc|ipmitool|journalctl|ss|sudo|systemctl|virsh) /;

/**
 * A command within a sentence wraps, and a finger cannot select it exactly. sphinx-copybutton
 * serves any button of its class, also over plain HTTP, where `navigator.clipboard` is missing.
 */
function addCopyButtons(): void {
	const commands = [...document.querySelectorAll('article code.literal')].filter((code) =>
		commandPattern.test(code.textContent),
	);
	for (const [index, code] of commands.entries()) {
		code.id = `command-${index}`;
		const button = element('button', {
			className: 'copybtn inline',
			ariaLabel: 'Copy the command',
			innerHTML: iconCopy,
		});
		button.dataset['clipboardTarget'] = `#${code.id}`;
		(code.closest('a') ?? code).after(button);
	}
}

/** A block of commands wraps, but only between its words. */
function keepWordsWhole(): void {
	for (const block of document.querySelectorAll('.highlight-sh pre')) {
		const walker = document.createTreeWalker(block, NodeFilter.SHOW_TEXT);
		const texts: Text[] = [];
		while (walker.nextNode()) texts.push(walker.currentNode as Text);
		for (const text of texts) text.replaceWith(...wholeWords(text.data));
	}
}

/**
 * Shows each row of a table as a card, in which each cell has its column's name. On a phone the columns
 * would be a word wide. So they would on a laptop, beside the long names and defaults of settings.
 * Any other table becomes cards if it does not fit.
 */
function showTablesAsCards(): void {
	// Below this width the theme has its layout for phones.
	const narrow = matchMedia('(max-width: 46em)');
	for (const table of document.querySelectorAll<HTMLElement>('article table.docutils')) {
		const labels = [...table.querySelectorAll('th')].map((header) => header.textContent.trim());
		for (const cell of table.querySelectorAll('td')) cell.dataset['label'] = labels[cell.cellIndex];
		const prefersCards = labels.includes('Default');
		const isTooWide = () => table.offsetWidth > (table.parentElement?.offsetWidth ?? Infinity);
		const update = () => {
			table.classList.remove('cards');
			table.classList.toggle('cards', narrow.matches || prefersCards || isTooWide());
		};
		narrow.addEventListener('change', update);
		update();
	}
}

/** The runbook has its entries by subject, but a reader has only a code. So its drawer ends with all codes, sorted. */
function sortCodesInDrawer(): void {
	if (document.getElementById('runbook') === null) return;
	const entries = [...document.querySelectorAll('.toc-tree li:has(> a > code)')];
	const sorted = entries.toSorted((a, b) => a.textContent.localeCompare(b.textContent));
	const codes = element('li', {}, 'Codes', element('ul', { id: 'codes' }, sorted));
	document.querySelector('.toc-tree > ul > li > ul')?.append(codes);
}

/** A link within the page loads nothing, so the theme's drawer would stay open over its target. */
function closeDrawersOnLinks(): void {
	document.addEventListener('click', ({ target }) => {
		if (!(target instanceof Element && target.closest('.toc-drawer a, .sidebar-drawer a'))) return;
		for (const toggle of document.querySelectorAll<HTMLInputElement>('.sidebar-toggle'))
			toggle.checked = false;
	});
}

document.addEventListener('DOMContentLoaded', () => {
	addCopyButtons();
	keepWordsWhole();
	showTablesAsCards();
	sortCodesInDrawer();
	closeDrawersOnLinks();
});

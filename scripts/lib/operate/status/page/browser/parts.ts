/** The elements that several sections of the page have: findings, tables and long lists. */

import { type Content, element, wholeWords } from '../../../../page/browser/dom.ts';
import type { PageFinding } from '../content.ts';
import { view } from './view.ts';

/** `2026-11-22 21:30:05 UTC`, from ISO 8601. The logs and the commands use UTC, too. */
export const timeText = (time: string): string => time.replace('T', ' ').replace('Z', ' UTC');

const isExpanded = (id: string): boolean => view.expanded.includes(id);

/** A button that shows more, or hides it again. `main.ts` handles its click. */
const expander = (id: string, text: string, textToHide = 'Show fewer'): HTMLElement =>
	element(
		'button',
		{ id, type: 'button', className: 'expander', ariaExpanded: String(isExpanded(id)) },
		isExpanded(id) ? textToHide : text,
	);

/** Returns the items of a list that are to be shown, and the button for the others. */
export function shortened<T>(
	id: string,
	items: readonly T[],
	max: number,
): [readonly T[], Content] {
	if (items.length <= max) return [items, ''];
	return [isExpanded(id) ? items : items.slice(0, max), expander(id, `Show all ${items.length}`)];
}

export function table(head: readonly string[], rows: readonly (readonly Content[])[]): HTMLElement {
	const row = (tag: 'th' | 'td', cells: readonly Content[]) =>
		element(
			'tr',
			{},
			cells.map((cell) => element(tag, {}, cell)),
		);
	return element(
		'table',
		{},
		element('thead', {}, row('th', head)),
		element(
			'tbody',
			{},
			rows.map((cells) => row('td', cells)),
		),
	);
}

const codeOf = (text: string): HTMLElement => element('code', {}, wholeWords(text));

/** Says that the outages on the page are not all, and which command has them all. */
export const outagesNote = (command: string): HTMLElement =>
	element(
		'p',
		{ className: 'evidence' },
		'This page has only a part of the records, so an outage may be missing here, or look shorter than it was. For all outages, run: ',
		codeOf(command),
	);

/** A finding has no `fix` if its command is too dangerous for a program to run, or if it has several. */
const commandPattern = /(?<=\brun: )(.+?)(?=\. [A-Z]|$)/;

/** Marks the commands in a text, so that one click selects each. */
function withCommand(text: string, fix: string | null): Content {
	const at = fix ? text.lastIndexOf(fix) : -1;
	if (fix && at >= 0) return [text.slice(0, at), codeOf(fix), text.slice(at + fix.length)];
	return text.split(commandPattern).map((part, i) => (i % 2 ? codeOf(part) : part));
}

export const levels = {
	0: { kind: 'ok', symbol: '✓', word: 'OK' },
	1: { kind: 'warning', symbol: '△', word: 'WARNING' },
	2: { kind: 'critical', symbol: '!', word: 'CRITICAL' },
} as const;

/** Draws a finding. Its details take a click on a button with this `id`, or with null are shown. */
export function findingCard(
	id: string | null,
	finding: PageFinding,
	subjects: Content = '',
): HTMLElement {
	const { code, level, summary, evidence, outlook, next, more, details, fix } = finding;
	const { kind, symbol, word } = levels[level];
	const paragraph = (className: string, text: string) => text && element('p', { className }, text);
	const tag = element(
		'span',
		{ className: `tag ${kind}` },
		element('b', { ariaHidden: 'true' }, symbol),
		` ${word}`,
	);
	const rest = [
		details && element('p', {}, withCommand(details, fix)),
		element('p', {}, 'More: ', codeOf(more)),
	];
	return element(
		'article',
		{ className: `finding is-${kind}` },
		element(
			'div',
			{ className: 'row' },
			tag,
			element('small', {}, code),
			id === null ? '' : expander(id, 'Details', 'Hide details'),
		),
		element('h3', {}, summary),
		subjects,
		paragraph('evidence', evidence),
		paragraph('', outlook),
		element('p', { className: 'next' }, element('b', {}, 'Next: '), withCommand(next, fix)),
		id === null || isExpanded(id) ? rest : '',
	);
}

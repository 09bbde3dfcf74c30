/** Draws the static parts of the page: the header, the list of failures and the footer. */

import type { FailureRow } from '../../report.ts';
import { button, byId, type Content, element, fill, jumpTo, listItems } from './dom.ts';
import { selectFailure } from './failure-panel.ts';
import { badge } from './labels.ts';
import { report, selection, type Variant } from './selection.ts';

function drawHeader(): void {
	const { summary, today, failures, advice } = report;
	const needingOperator = failures.filter(({ now }) => now.needs_person);
	const figure = (count: number, text: string) =>
		element('div', {}, element('b', {}, String(count)), text);
	const adviceBox = byId('advice-box');
	const toAdvice = button(
		() => jumpTo(adviceBox, adviceBox.querySelector('h2')),
		`Before you sleep well: ${advice.length} to do ↓`,
	);
	fill('summary', summary.join(' '));
	fill('today', listItems(today));
	fill(
		'tally',
		figure(failures.length, 'failures played'),
		figure(needingOperator.length, 'wait for you or a repair'),
		advice.length > 0 ? toAdvice : '',
	);
}

function failureButton(row: FailureRow): HTMLButtonElement {
	const { name, now, changed } = row;
	const onClick = () => {
		selectFailure(row);
		// `#to-list` is visible only on narrow screens, where the panel is below the list.
		if (byId('to-list').offsetParent) jumpTo(byId('failure-panel'), byId('name'));
		else byId('name').scrollIntoView({ block: 'nearest' });
	};
	const differs = changed && JSON.stringify(changed.result) !== JSON.stringify(now.result);
	const changedResult = differs
		? element('div', {}, element('small', {}, 'with the change: '), changed.result.map(badge))
		: '';
	return button(onClick, element('div', {}, name), now.result.map(badge), changedResult);
}

/** Returns the buttons that switch between the settings. Without `--set` there are none. */
function variantButtons(): HTMLButtonElement[] {
	if (report.set.length === 0) return [];
	const variantButton = (value: Variant, text: string) =>
		element('button', { value, onclick: () => selectFailure(selection.row, value) }, text);
	return [
		variantButton('now', 'Settings of today'),
		variantButton('changed', `With ${report.set.join(', ')}`),
	];
}

function drawFooter(): void {
	const { advice, legend, words: glossary, not_played: notSimulated, assumed, at } = report;
	const definition = (term: Content, meaning: string) => [
		element('dt', {}, term),
		element('dd', {}, meaning),
	];
	const tableRow = (...cells: Content[]) =>
		element('tr', {}, ...cells.map((cell) => element('td', {}, cell)));

	fill('advice', listItems(advice.map(({ what, why }) => [element('b', {}, what), ` ${why}`])));
	byId('advice-box').hidden = advice.length === 0;
	fill(
		'legend',
		legend.map(({ kind, word, meaning }) => definition(badge({ kind, text: word }), meaning)),
		glossary.map(({ word, meaning }) => definition(word, meaning)),
	);
	fill('not-played', listItems(notSimulated));
	fill(
		'assumed',
		assumed.map(({ what, seconds, source }) =>
			tableRow(what, `${seconds} s`, element('small', {}, source)),
		),
	);
	fill(
		'origin',
		`Played by hostmonitor rehearse at ${at}, in virtual time, by the code that runs on the controllers. Nothing was touched.`,
	);
}

export function drawOverview(): void {
	drawHeader();
	fill('failures', report.failures.map(failureButton));
	fill('variants', variantButtons());
	drawFooter();
	// The page is hidden until now, so that a browser without scripts shows only the text report.
	byId('page').hidden = false;
}

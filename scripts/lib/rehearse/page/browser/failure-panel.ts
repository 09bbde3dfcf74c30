/** Selects a failure, and draws its panel: result, explanation, events and the operator's steps. */

import {
	button,
	buttonsIn,
	element,
	fill,
	listItems,
	wholeWords,
} from '../../../page/browser/dom.ts';
import { badge, durationText } from '../../../page/browser/labels.ts';
import type { FailureReport } from '../../failure-report.ts';
import type { FailureRow } from '../../report.ts';
import { hostBadge, vmBadge } from './badges.ts';
import { sourceTexts, tileTexts } from './labels.ts';
import { drawSliderMarks, outcomeTime, seek } from './player.ts';
import { excludedHosts } from './racks.ts';
import { firstFailure, report, selectedReport, selection } from './selection.ts';
import { timeScaleOf } from './time-scale.ts';

/** Marks the buttons of the selected failure and settings. Tab reaches only that failure. */
function markSelectedButtons(): void {
	for (const [i, failureButton] of buttonsIn('failures').entries()) {
		const isSelected = report.failures[i] === selection.row;
		failureButton.ariaCurrent = String(isSelected);
		failureButton.tabIndex = isSelected ? 0 : -1;
	}
	for (const variantButton of buttonsIn('variants')) {
		variantButton.ariaCurrent = String(variantButton.value === selection.variant);
	}
}

function drawResult({ result, vms, why, alarm }: FailureReport): void {
	const paragraphs = result.map((part) => {
		const meaning = report.legend.find(({ kind }) => kind === part.kind)?.meaning ?? '';
		return element('p', {}, hostBadge(part), ` ${meaning}`);
	});
	fill('result', element('p', {}, vmBadge(vms)), paragraphs);
	fill('why', why.join(' '), alarm ? ` The health check is critical ${alarm.text}.` : '');
}

/** Draws the legend below the racks, with only the kinds of tile that occur in this failure. */
function drawTileLegend({ result, states }: FailureReport): void {
	const kinds = new Set<string>(['disconnected', ...states.map(({ is: state }) => state)]);
	if (excludedHosts.size > 0) kinds.add('excluded');
	if (kinds.has('held') && result.some(({ kind }) => kind === 'waits')) kinds.add('waits');
	const badges = Object.entries(tileTexts)
		.filter(([kind]) => kinds.has(kind))
		.map(([kind, { long }]) => badge({ kind, text: long }));
	fill(
		'key',
		badges,
		`Networks (● up, × down), from left to right: ${report.cloud.networks.join(', ')}`,
	);
}

function drawEvents({ lines: events }: FailureReport): void {
	const buttons = events.map(({ at, by, text }) =>
		button(
			() => seek(at),
			element('time', {}, durationText(at)),
			element('small', {}, sourceTexts[by]),
			element(by === 'cloud' || by === 'you' ? 'b' : 'span', {}, text),
		),
	);
	fill('lines', listItems(buttons));
}

function drawOperatorSteps({ attempts, comes: operatorArrivesAt }: FailureReport): void {
	const heading = `Operator's response, simulated after ${durationText(operatorArrivesAt)}`;
	const steps = attempts.map(({ action, command, result }) => [
		element('p', {}, action, command ? ':' : '.'),
		command ? element('pre', {}, wholeWords(command)) : '',
		element('p', {}, 'Result: ', element('b', {}, result), '.'),
	]);
	fill('help', steps.length > 0 ? element('h3', {}, heading) : '', steps);
}

/** Shows a failure at the second `at`, or by default at its outcome. */
export function selectFailure(row: FailureRow, variant = selection.variant, at?: number): void {
	selection.row = row;
	selection.variant = variant;
	const failure = selectedReport();
	markSelectedButtons();
	fill('name', row.name);
	drawResult(failure);
	drawTileLegend(failure);
	drawEvents(failure);
	drawOperatorSteps(failure);
	drawSliderMarks();
	seek(Math.min(at ?? outcomeTime(), timeScaleOf(failure).times.at(-1) ?? 0));
}

/**
 * Shows what the URL's fragment names. `#switch@60` is the failure `switch` after 60 s, and
 * `#switch+@60` is that moment with the settings of `--set`.
 */
export function selectFromUrl(): void {
	const [, id, plus, seconds] = /^#([\w-]+)(\+)?(?:@(\d+))?$/.exec(location.hash) ?? [];
	const row = report.failures.find((failure) => failure.id === id) ?? firstFailure();
	const variant = plus && row.changed ? 'changed' : 'now';
	selectFailure(row, variant, seconds === undefined ? undefined : Number(seconds));
}

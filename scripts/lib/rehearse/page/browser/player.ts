/**
 * The player of the selected failure: the time slider with its marks, stepping from event to event,
 * and playback. Each move of the slider redraws the parts of the page that depend on the time.
 */

import { buttonsIn, byId, type Content, element, fill } from '../../../page/browser/dom.ts';
import { badge, durationText } from '../../../page/browser/labels.ts';
import { drawRacks } from './racks.ts';
import { selectedReport, selection } from './selection.ts';
import { maxPosition, positionOf, secondsAt, timeScaleOf } from './time-scale.ts';

export const slider = byId('time') as HTMLInputElement;

const frameMs = 60;
const minLabelDistancePx = 65;

/** Consul's statuses of a check, by their level. */
const statuses = ['passing', 'warning', 'critical'];
const criticalLevel = 2;

/** The interval timer of the playback, or null while it is paused. */
let playbackTimer: number | null = null;

const timeScale = () => timeScaleOf(selectedReport());
const percentOf = (seconds: number) => (positionOf(seconds, timeScale()) / maxPosition) * 100;

function alarmStripes(): HTMLElement[] {
	const { checks } = selectedReport();
	return checks.flatMap(({ at, level }, i) => {
		if (level < criticalLevel || checks[i - 1]?.level === criticalLevel) return [];
		const end = checks.find((next) => next.at > at && next.level < criticalLevel)?.at ?? Infinity;
		return element('b', { style: `left:${percentOf(at)}%;right:${100 - percentOf(end)}%` });
	});
}

/** Returns a tick for each event, with a label unless that would overlap or repeat the last one. */
function eventTicks(): Content[] {
	const minDistancePercent = (minLabelDistancePx * 100) / byId('marks').clientWidth;
	let lastLabel = { left: -Infinity, text: '' };
	return timeScale().times.map((at) => {
		const left = percentOf(at);
		const tick = element('i', { style: `left:${left}%` });
		const text = durationText(at < 100 ? at : Math.round(at / 60) * 60);
		if (left - lastLabel.left < minDistancePercent || text === lastLabel.text) return tick;
		lastLabel = { left, text };
		// Labels are centred on their ticks, except at the ends of the slider.
		const shift = left === 0 || left > 95 ? left : 50;
		return [tick, element('small', { style: `left:${left}%;translate:-${shift}%` }, text)];
	});
}

export const drawSliderMarks = (): void => fill('marks', alarmStripes(), eventTicks());

/** Shows what was recorded last up to this second. */
function drawMoment(at: number): void {
	selection.at = at;
	const { lines: events, checks } = selectedReport();
	const lastEvent = events.findLast((event) => event.at <= at);
	const check = checks.findLast((result) => result.at <= at);
	const status = statuses[check?.level ?? 0] ?? '';
	drawRacks();
	fill('clock', durationText(at));
	fill('level', badge({ kind: status, text: `health check: ${status}` }));
	fill('check', check?.lines.join('\n') || 'No findings.');
	slider.ariaValueText = `${durationText(at)}. ${lastEvent?.text ?? ''}`;
	for (const [i, eventButton] of buttonsIn('lines').entries()) {
		const eventAt = events[i]?.at ?? 0;
		eventButton.className = eventAt > at ? 'future' : '';
		eventButton.ariaCurrent = String(eventAt === lastEvent?.at);
	}
}

export const drawSliderMoment = (): void =>
	drawMoment(secondsAt(slider.valueAsNumber, timeScale()));

/** Stops the playback, and puts the selection in the URL's fragment so that it can be shared. */
export function pause(): void {
	if (playbackTimer !== null) window.clearInterval(playbackTimer);
	playbackTimer = null;
	fill('play', 'Play');
	const { row, variant, at } = selection;
	history.replaceState(null, '', `#${row.id}${variant === 'now' ? '' : '+'}@${at}`);
}

/** Pauses at this second. */
export function seek(at: number): void {
	slider.value = String(positionOf(at, timeScale()));
	drawMoment(at);
	pause();
}

/** Goes to the next (1) or the previous (-1) event. */
export function step(direction: 1 | -1): void {
	const { times } = timeScale();
	const target =
		direction > 0
			? times.find((at) => at > selection.at)
			: times.findLast((at) => at < selection.at);
	seek(target ?? selection.at);
}

/** Returns the time of the last change before the operator arrives, which the result describes. */
export function outcomeTime(): number {
	const { lines: events, checks, comes: operatorArrivesAt } = selectedReport();
	return Math.max(...[...events, ...checks].map(({ at }) => (at < operatorArrivesAt ? at : 0)));
}

/** Starts or pauses the playback. It starts from the beginning if the outcome is already shown. */
export function togglePlayback(): void {
	if (playbackTimer !== null) {
		pause();
		return;
	}
	if (selection.at >= outcomeTime()) seek(0);
	fill('play', 'Pause');
	playbackTimer = window.setInterval(() => {
		// The playback takes 20 frames for each event, and at most 400.
		slider.valueAsNumber += maxPosition / 20 / Math.min(20, timeScale().times.length);
		drawSliderMoment();
		if (slider.valueAsNumber >= maxPosition) pause();
	}, frameMs);
}

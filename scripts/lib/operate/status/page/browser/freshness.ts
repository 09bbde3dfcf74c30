/**
 * Tells how old the page is, and warns when it must not be trusted. The browser's clock may differ
 * from the controller's, so the age also rests on when this browser has seen the file change.
 */

import { byId, type Content, element, fill, fillIfChanged } from '../../../../page/browser/dom.ts';
import type { StatusPage } from '../content.ts';
import { timeText } from './parts.ts';
import type { Sighting } from './view.ts';

/** A reading may take 30 s, and the command and the browser each wait 10 s for their next. */
const staleAfterSeconds = 60;

export function nextSighting(
	last: Sighting | null,
	{ writtenAt }: StatusPage,
	now: number,
): Sighting {
	if (last?.writtenAt === writtenAt) return { ...last, lastSeenAt: now };
	// An older file is no sign of life: a load balancer may have chosen a server that has fallen behind.
	const writtenAfter = last && writtenAt > last.writtenAt ? last.lastSeenAt : null;
	return { writtenAt, firstSeenAt: now, lastSeenAt: now, writtenAfter };
}

/** Returns the age by the two clocks, within the bounds that the browser's clock alone gives. */
function ageSecondsOf({ writtenAt, firstSeenAt, writtenAfter }: Sighting, now: number): number {
	const [atLeast, atMost] = [now - firstSeenAt, now - (writtenAfter ?? -Infinity)];
	return Math.round(Math.max(0, atLeast, Math.min(now - writtenAt, atMost)) / 1000);
}

function ageText(seconds: number): string {
	if (seconds < 120) return `${seconds} s`;
	if (seconds < 7200) return `${Math.floor(seconds / 60)} min`;
	const hours = Math.floor(seconds / 3600);
	return hours < 48 ? `${hours} h` : `${Math.floor(hours / 24)} days`;
}

interface Alarm {
	readonly title: string;
	readonly text: string;
	/** A live page that shows the past loses its colours, so that nobody takes it for the present. */
	readonly isGreyedOut: boolean;
}

function alarmOf(page: StatusPage, sighting: Sighting, now: number): Alarm | null {
	const { refreshSeconds, error, cloud } = page;
	const seconds = ageSecondsOf(sighting, now);
	const isStale = seconds >= staleAfterSeconds;
	// In whole minutes, because a screen reader announces each change of an alert.
	const age = seconds < 120 ? '1 min' : ageText(seconds);
	const shown = cloud ? `Below is the cloud as it was at ${timeText(cloud.readAt)}.` : '';
	if (isStale && refreshSeconds === null) {
		const text = `Written ${age} ago. ${shown}`;
		return { title: 'Snapshot', text, isGreyedOut: false };
	}
	if (isStale) {
		const basis = sighting.writtenAfter === null ? ", by this browser's clock" : '';
		const text = `No update for ${age}${basis}. ${shown} Check that hostmonitor status --watch and the web server still run.`;
		return {
			title: 'STALE',
			text: error ? `${text}\nIts last error: ${error}` : text,
			isGreyedOut: true,
		};
	}
	if (error !== null) return { title: 'NO DATA', text: `${error}\n${shown}`, isGreyedOut: true };
	const isFromFuture = sighting.writtenAt - sighting.firstSeenAt > staleAfterSeconds * 1000;
	if (!isFromFuture || sighting.writtenAfter !== null) return null;
	const text = `This browser's clock is behind the controller's, so the page may be stale. ${shown}`;
	return { title: 'AGE UNKNOWN', text, isGreyedOut: false };
}

/** Draws the age and any alarm. Returns the alarm's title. */
export function drawFreshness(page: StatusPage, sighting: Sighting, now: number): string | null {
	const alarm = alarmOf(page, sighting, now);
	const content: Content = alarm
		? [element('b', {}, alarm.title), element('p', {}, alarm.text)]
		: [];
	fillIfChanged('alarm', content);
	byId('alarm').classList.toggle('calm', alarm?.title === 'Snapshot');
	byId('page').classList.toggle('outdated', alarm?.isGreyedOut === true);
	const kind = page.refreshSeconds === null ? 'Snapshot, written' : 'Updated';
	fill('age', alarm ? '' : `${kind} ${ageText(ageSecondsOf(sighting, now))} ago.`);
	return alarm?.title ?? null;
}

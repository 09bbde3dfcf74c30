/** The symbols and labels by which the pages show outcomes, host states and times. */

import { element } from './dom.ts';

/** The symbol of each outcome and each kind of tile. The keys are also CSS classes. */
const symbols: Readonly<Record<string, string>> = {
	reported: '✓',
	notified: '→',
	'vms-running': '✓',
	'vms-interrupted': '✓',
	'vms-down': '!',
	'vms-twice': '!!',
	needless: '!!',
	waits: '!',
	repair: '‖',
	// Left alone: not reported, on purpose.
	alone: '–',
	back: '↺',
	held: '‖',
	unproven: '!',
	suspect: '?',
	fencing: '↓',
	disconnected: '▽',
	excluded: '–',
	notice: '△',
	unprotected: '◇',
};

export const symbolOf = (kind: string): string => symbols[kind] ?? '';

/** Returns a coloured label with the symbol of its kind. */
export function badge({
	kind,
	text,
}: {
	readonly kind: string;
	readonly text: string;
}): HTMLElement {
	const symbol = element('b', { ariaHidden: 'true' }, symbolOf(kind));
	return element('span', { className: `tag ${kind}` }, symbol, ` ${text}`);
}

export function durationText(seconds: number): string {
	if (seconds < 100) return `${seconds} s`;
	return `${Math.floor(seconds / 60)} min${seconds % 60 ? ` ${seconds % 60} s` : ''}`;
}

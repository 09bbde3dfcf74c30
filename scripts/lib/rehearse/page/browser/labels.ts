/** The symbols and texts by which the page shows outcomes, host states and times. */

import { element } from './dom.ts';

/** The symbol of each outcome and each kind of tile. The keys are also CSS classes. */
const symbols: Readonly<Record<string, string>> = {
	reported: '✓',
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
	disconnected: '×',
	excluded: '–',
};

export const symbolOf = (kind: string): string => symbols[kind] ?? '';

/** The texts for each kind of host tile: short on the tile, long for its tooltip and the legend. */
export const tileTexts = {
	disconnected: { short: 'down', long: 'network down' },
	suspect: { short: 'failed', long: 'failure detected' },
	held: { short: 'held', long: 'held, not evacuated' },
	waits: { short: 'held', long: 'down, needs an operator' },
	fencing: { short: 'fencing', long: 'being fenced' },
	unproven: { short: 'unfenced', long: 'power-off not confirmed' },
	reported: { short: 'reported', long: 'reported to Masakari' },
	excluded: { short: '', long: 'in maintenance, or already unhealthy' },
	healthy: { short: '', long: 'healthy' },
} as const;

export const sourceTexts = {
	cloud: 'cloud',
	hostmonitor: 'hostmonitor',
	check: 'health check',
	you: 'operator',
} as const;

export type TileKind = keyof typeof tileTexts;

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

/** Draws a rack, with one tile for each host. `../racks.css` has the styles. */

import type { Health } from '#core/model/health.ts';
import { type Content, element } from './dom.ts';
import { symbolOf } from './labels.ts';

/** The CSS class of a rack's layout. A `dense` rack has small tiles without host names. */
export type RackLayout = '' | 'wide' | 'tall' | 'dense';

/** A `degraded` link counts as up, but loses packets. */
export type ShownHealth = Health | 'degraded';

export interface Tile {
	readonly name: string;
	/** Selects the symbol, and is a CSS class. */
	readonly kind: string;
	/** A word or two beside the symbol. It may be empty. */
	readonly label: string;
	/** The whole state, for the tooltip and for screen readers. */
	readonly description: string;
	/** The host's health on each network, in their order. */
	readonly healths: readonly ShownHealth[];
	readonly power?: string;
	/** Makes the tile a link. */
	readonly href?: string;
}

export const healthSymbols: Readonly<Record<ShownHealth, string>> = {
	up: '●',
	degraded: '◐',
	down: '×',
	left: '○',
	unknown: '?',
};

export const shortName = (host: string): string => host.split('.')[0] ?? host;

function tileContent({ name, kind, label, healths, power }: Tile): Content {
	return [
		element('span', {}, shortName(name)),
		element('b', {}, symbolOf(kind), label && ` ${label}`),
		healths.map((health) => element('i', { className: health }, healthSymbols[health])),
		power === undefined ? '' : element('small', {}, power),
	];
}

export function hostTile(tile: Tile, layout: RackLayout): HTMLElement {
	const { name, kind, description, href } = tile;
	const title = `${name}: ${description}`;
	const properties = { className: `host ${kind}`, title };
	const content = layout === 'dense' ? symbolOf(kind) : tileContent(tile);
	return href === undefined
		? element('div', { ...properties, role: 'img' }, content)
		: element('a', { ...properties, href, ariaLabel: title }, content);
}

export const rackBox = (heading: Content, layout: RackLayout, tiles: Content): HTMLElement =>
	element('div', { className: `rack ${layout}` }, element('b', {}, heading), tiles);

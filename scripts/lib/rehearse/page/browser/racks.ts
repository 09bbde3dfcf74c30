/** Draws the racks at the selected moment, with one tile for each host. Widths are in pixels. */

import type { Rack } from '../../../cli/racks.ts';
import { byId, element, fill } from '../../../page/browser/dom.ts';
import {
	hostTile,
	type RackLayout,
	rackBox,
	shortName,
	type Tile,
} from '../../../page/browser/tiles.ts';
import type { Change, RecoveryState } from '../../recorder.ts';
import { type TileKind, tileTexts } from './labels.ts';
import { report, selectedReport, selection } from './selection.ts';

/** What the tiles show at one moment. */
interface Moment {
	readonly lostNetworks: ReadonlyMap<string, readonly string[]>;
	readonly states: ReadonlyMap<string, RecoveryState>;
	/** The hosts that will still be waiting when the operator arrives. */
	readonly waiting: ReadonlySet<string>;
	/** Whether a tile is wide enough for a text beside its symbol. */
	readonly showsTexts: boolean;
}

const { cloud } = report;

/** Hosts that were unhealthy or in maintenance before the failure. */
export const excludedHosts: ReadonlySet<string> = new Set([...cloud.unwell, ...cloud.maintained]);

const maxNameLength = Math.max(
	...cloud.racks.flatMap(({ hosts }) => hosts.map((host) => shortName(host).length)),
);

/** The width that a rack needs for its host names and links. */
const rackWidth = Math.min(290, 45 + maxNameLength * 7.5 + cloud.networks.length * 11);

/** Returns each host's last recorded value up to that second. */
function valuesAt<T>(changes: readonly Change<T>[], seconds: number): Map<string, T> {
	const past = changes.filter(({ at }) => at <= seconds);
	return new Map(past.flatMap(({ is: value, hosts }) => hosts.map((host) => [host, value])));
}

function tileKindOf(host: string, { lostNetworks, states, waiting }: Moment): TileKind {
	const lostCount = lostNetworks.get(host)?.length ?? 0;
	const state = states.get(host) ?? 'calm';
	if (state === 'held' && waiting.has(host) && lostCount === cloud.networks.length) return 'waits';
	if (state !== 'calm') return state;
	if (lostCount > 0) return 'disconnected';
	return excludedHosts.has(host) ? 'excluded' : 'healthy';
}

function tileOf(host: string, moment: Moment): Tile {
	const lost = moment.lostNetworks.get(host) ?? [];
	const kind = tileKindOf(host, moment);
	const { short, long } = tileTexts[kind];
	const healths = cloud.networks.map((network) => (lost.includes(network) ? 'down' : 'up'));
	return {
		name: host,
		kind,
		label: moment.showsTexts ? short : '',
		description: `${long}${lost.length > 0 ? `; down on ${lost.join(', ')}` : ''}`,
		healths: cloud.unwell.includes(host) ? [] : healths,
	};
}

function rackAt({ name, hosts }: Rack, layout: RackLayout, moment: Moment): HTMLElement {
	const tiles = hosts.map((host) => hostTile(tileOf(host, moment), layout));
	return rackBox(name, layout, tiles);
}

/** The failure of a whole network is simulated with a sample of a large cloud. The other hosts would look healthy. */
function shownRacks(affectedHosts: ReadonlyMap<string, unknown>): readonly Rack[] {
	if (selection.row.id !== 'network') return cloud.racks;
	const isShown = (host: string) => affectedHosts.has(host) || excludedHosts.has(host);
	return cloud.racks
		.map((rack) => ({ ...rack, hosts: rack.hosts.filter(isShown) }))
		.filter(({ hosts }) => hosts.length > 0);
}

export function drawRacks(): void {
	const { links: lostNetworkChanges, states, fates: outcomes } = selectedReport();
	const affectedHosts = valuesAt(lostNetworkChanges, Infinity);
	const racks = shownRacks(affectedHosts);
	const container = byId('racks');
	const width = container.clientWidth;

	const showsTexts = Math.max(2, racks.length) * (rackWidth + 73) <= width;
	const equalShare = width / Math.max(3, racks.length) - 8;
	const columnWidth = Math.max(140, equalShare, rackWidth + (showsTexts ? 65 : 0));
	container.style.setProperty('--rack', `${columnWidth}px`);

	const moment: Moment = {
		lostNetworks: valuesAt(lostNetworkChanges, selection.at),
		states: valuesAt(states, selection.at),
		waiting: new Set(outcomes.filter(({ kind }) => kind === 'waits').map(({ host }) => host)),
		showsTexts,
	};

	// If space is short, at most two affected racks show their host names. They come first.
	const affectedRacks = racks.filter(({ hosts }) => hosts.some((host) => affectedHosts.has(host)));
	const hasTallRack = racks.some(({ hosts }) => hosts.length > 16);
	const lacksSpace = hasTallRack || racks.length * Math.max(148, rackWidth + 8) > width;
	const detailed = lacksSpace ? affectedRacks.slice(0, 2) : racks;
	const others = racks.filter((rack) => !detailed.includes(rack));
	const othersLayout = hasTallRack || others.length > 6 ? 'wide' : '';
	fill(
		'racks',
		rackAt({ name: 'controllers', hosts: cloud.controllers }, 'wide', moment),
		detailed.map((rack) => rackAt(rack, hasTallRack ? 'tall' : '', moment)),
		element(
			'div',
			{ className: `rest ${othersLayout}`, hidden: others.length === 0 },
			others.map((rack) => rackAt(rack, 'dense', moment)),
		),
	);
}

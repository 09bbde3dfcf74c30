/** Draws the racks and their legend, and moves the keyboard focus between their tiles. */

import { byId, element, fillIfChanged } from '../../../../page/browser/dom.ts';
import { badge } from '../../../../page/browser/labels.ts';
import {
	healthSymbols,
	hostTile,
	type RackLayout,
	rackBox,
	shortName,
} from '../../../../page/browser/tiles.ts';
import type { PageCloud, PageHost, PageRack, PageTile, PageVm, TileKind } from '../content.ts';
import { linkToHost, selectedHostId, tileIdOf, view } from './view.ts';

/** The meaning of each kind of tile, the worst first. */
export const tileTexts: Readonly<Record<TileKind, string>> = {
	waits: 'needs an operator',
	unproven: 'power-off not confirmed',
	held: 'held, not evacuated',
	suspect: 'failure detected',
	fencing: 'being fenced',
	reported: 'reported to Masakari',
	disconnected: 'network down',
	notice: 'has a warning',
	excluded: 'in maintenance, or shut down',
	unprotected: 'not protected',
	observed: 'would be protected in mode act',
	healthy: 'protected',
};
const kinds = Object.keys(tileTexts);

/** The number of tiles with names that fit beside the findings, and on a phone. */
const [maxNamedTiles, maxNamedTilesOnPhone] = [100, 24];
/** A larger cloud is drawn without names, and so many of its hosts in trouble stand above it. */
const maxWorstTiles = 12;
/** A rack with more hosts is drawn in several columns. */
const maxHostsInColumn = 20;

export const hostsOf = ({ racks }: PageCloud): PageHost[] => racks.flatMap(({ hosts }) => hosts);

/** An alert or a ticket may have the full name of a host that Consul knows by its short one. */
const isFullNameOf = (id: string, typed: string): boolean => typed.startsWith(`${id}.`);

/** Finds a host by its id, by its full name, or by the short name that the page shows, unless several have that. */
function findByName<T>(
	items: readonly T[],
	idOf: (item: T) => string,
	typed: string,
): T | undefined {
	const name = typed.toLowerCase();
	const namesakes = items.filter(
		(item) => shortName(idOf(item)) === name || isFullNameOf(idOf(item), name),
	);
	return items.find((item) => idOf(item) === name) ?? (namesakes[1] ? undefined : namesakes[0]);
}

export const findHost = (cloud: PageCloud, name: string): PageHost | undefined =>
	findByName(hostsOf(cloud), ({ id }) => id, name);

export const findController = ({ controllers }: PageCloud, name: string): PageTile | undefined =>
	findByName(controllers, (controller) => controller.name, name);

/** A reason that leaves a healthy host unprotected usually applies to all, and singles out no rack. */
const isInTrouble = ({ kind }: PageHost): boolean =>
	!['healthy', 'observed', 'unprotected'].includes(kind);

const healthsText = ({ healths }: PageTile, { networks }: PageCloud): string =>
	networks.map((network, i) => `${network} ${healths[i]}`).join(', ');

/** Returns the down VMs that match the search, by their name, their id, their project or their host. */
export function matchingVms({ downVms }: PageCloud): PageVm[] {
	const query = view.query.trim().toLowerCase();
	// A short query, such as a host's number, occurs in most ids.
	const isIdOf = (id: string) => id === query || (query.length >= 8 && id.startsWith(query));
	return downVms.filter(
		({ id, fullName, project, projectId, host }) =>
			[id, projectId.toLowerCase()].some(isIdOf) ||
			(project !== projectId && project !== '-' && project.toLowerCase().includes(query)) ||
			[fullName.toLowerCase(), host].some((name) => name.includes(query)) ||
			isFullNameOf(host, query),
	);
}

/** Returns the racks with only the hosts that match the search, by their name or by a down VM. */
function matchingRacks(cloud: PageCloud): readonly PageRack[] {
	const [{ racks }, vms] = [cloud, matchingVms(cloud)];
	const query = view.query.trim().toLowerCase();
	const hostsOfVms = new Set(vms.map(({ host }) => host));
	const matches = ({ id }: PageHost) =>
		id.includes(query) || isFullNameOf(id, query) || hostsOfVms.has(id);
	return racks
		.map(({ name, hosts }) => ({ name, hosts: hosts.filter(matches) }))
		.filter(({ hosts }) => hosts.length > 0);
}

function matchingControllers({ controllers }: PageCloud): PageTile[] {
	const query = view.query.trim().toLowerCase();
	return controllers.filter(({ name }) => name.includes(query) || isFullNameOf(name, query));
}

/** Returns the id of the host or controller that Enter selects in the search field. */
export function bestMatch(cloud: PageCloud): string | undefined {
	const query = view.query.trim();
	const [first] = matchingRacks(cloud).flatMap((rack) => rack.hosts);
	const named = findHost(cloud, query)?.id ?? findController(cloud, query)?.name;
	return named ?? first?.id ?? matchingControllers(cloud)[0]?.name;
}

function worstHosts(racks: readonly PageRack[]): PageRack[] {
	const all = racks.flatMap(({ hosts }) => hosts.filter(isInTrouble));
	const hosts = all
		.sort((a, b) => kinds.indexOf(a.kind) - kinds.indexOf(b.kind))
		.slice(0, maxWorstTiles);
	const name =
		all.length > hosts.length
			? `the worst ${hosts.length} of ${all.length} in trouble`
			: 'in trouble';
	return hosts.length > 0 ? [{ name, hosts }] : [];
}

function drawLegend(cloud: PageCloud): void {
	const shown = new Set<string>(hostsOf(cloud).map(({ kind }) => kind));
	const badges = Object.entries(tileTexts)
		.filter(([kind]) => shown.has(kind))
		.map(([kind, text]) => badge({ kind, text }));
	const symbols = Object.entries(healthSymbols).map(([health, symbol]) => `${symbol} ${health}`);
	const order = `From left to right: ${cloud.networks.join(', ')} (${symbols.join(', ')}), and power.`;
	fillIfChanged('key', badges, element('span', {}, order));
}

export function drawRacks(cloud: PageCloud): void {
	const racks = matchingRacks(cloud);
	const hosts = racks.flatMap((rack) => rack.hosts);
	const container = byId('racks');
	const max = container.clientWidth < 500 ? maxNamedTilesOnPhone : maxNamedTiles;
	const isDense = hosts.length > max;
	const named = isDense ? worstHosts(racks) : racks;
	const selected = findHost(cloud, selectedHostId() ?? '')?.id;
	// Tab reaches one tile, and the arrow keys reach the others.
	const tabStop = hosts.find(({ id }) => id === selected) ?? named[0]?.hosts[0] ?? hosts[0];
	const namedHosts = new Set(named.flatMap((rack) => rack.hosts));

	const tile = (host: PageHost, layout: RackLayout) => {
		const description = `${tileTexts[host.kind]}; ${healthsText(host, cloud)}; power ${host.power === '?' ? 'unknown' : host.power}`;
		const link = hostTile({ ...host, description, href: linkToHost(host.id) }, layout);
		const isCopy = layout === 'dense' && namedHosts.has(host);
		link.id = tileIdOf(host.id) + (isCopy ? '/dense' : '');
		link.tabIndex = host === tabStop && !isCopy ? 0 : -1;
		if (host.id === selected) link.ariaCurrent = 'true';
		return link;
	};
	const box = (rack: PageRack, layout: RackLayout) =>
		rackBox(
			rack.name,
			layout,
			rack.hosts.map((host) => tile(host, layout)),
		);
	const controllers = matchingControllers(cloud).map((controller) => {
		const description = `controller, ${controller.label || 'working'}; ${healthsText(controller, cloud)}`;
		return hostTile({ ...controller, description }, 'wide');
	});
	const isTall = isDense || racks.some((rack) => rack.hosts.length > maxHostsInColumn);
	const nameLength = hosts.reduce((most, { name }) => Math.max(most, shortName(name).length), 0);
	// A tile has room for its label, its name, a symbol for each network, and its power.
	const rem = Math.min(22, 8.2 + nameLength * 0.48 + cloud.networks.length * 0.75);
	const equalShare = isTall ? '0px' : `100% / ${Math.max(3, cloud.racks.length)} - 0.5rem`;
	container.style.setProperty('--rack', `min(100%, max(${rem}rem, ${equalShare}))`);
	fillIfChanged(
		'racks',
		controllers.length > 0 ? rackBox('controllers', 'wide', controllers) : '',
		named.map((rack) => box(rack, isTall ? 'tall' : '')),
		isDense
			? element(
					'div',
					{ className: 'rest' },
					racks.map((rack) => box(rack, 'dense')),
				)
			: '',
		hosts.length === 0 && (!view.query || controllers.length === 0)
			? element('p', {}, view.query ? 'Nothing matches.' : 'No host is monitored.')
			: '',
	);
	drawLegend(cloud);
}

const directions: Readonly<Record<string, readonly [x: number, y: number]>> = {
	ArrowLeft: [-1, 0],
	ArrowRight: [1, 0],
	ArrowUp: [0, -1],
	ArrowDown: [0, 1],
};

/** Moves the focus to the nearest tile in the direction of an arrow key. False for any other key. */
export function focusNeighbour(from: HTMLElement, key: string): boolean {
	const direction = directions[key];
	if (direction === undefined) return false;
	const [x, y] = direction;
	const origin = from.getBoundingClientRect();
	const candidates = [...byId('racks').querySelectorAll('a')].flatMap((tile) => {
		const { left, top } = tile.getBoundingClientRect();
		const [dx, dy] = [left - origin.left, top - origin.top];
		const [ahead, aside] = [dx * x + dy * y, Math.abs(dx * y + dy * x)];
		// Left and right stay in their row. Up and down take the next row that has a tile nearby.
		return ahead > 1 ? [{ tile, distance: ahead + aside * (x === 0 ? 3 : 30) }] : [];
	});
	const [nearest] = candidates.sort((a, b) => a.distance - b.distance);
	nearest?.tile.focus();
	return true;
}

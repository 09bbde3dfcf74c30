/** Draws the selected host: its state, its findings, what holds it, and its recent outages. */

import { byId, type Content, element, fillIfChanged } from '../../../../page/browser/dom.ts';
import { badge, durationText } from '../../../../page/browser/labels.ts';
import { healthSymbols } from '../../../../page/browser/tiles.ts';
import type { PageCloud, PageHost, PageOutage, PageTile } from '../content.ts';
import { vmTable } from './overview.ts';
import { findingCard, outagesNote, timeText } from './parts.ts';
import { findController, findHost, tileTexts } from './racks.ts';
import { linkToNoHost, selectedHostId } from './view.ts';

/** A longer wait is drawn this long, and striped. Otherwise a repair of days would hide the rest. */
const maxBarSeconds = 300;

function facts(
	{ healths, power }: PageTile & Partial<PageHost>,
	{ networks }: PageCloud,
): HTMLElement {
	const fact = (name: string, isGood: boolean, text: string) =>
		element(
			'div',
			{ className: isGood ? '' : 'lost' },
			element('dt', {}, name),
			element('dd', {}, text),
		);
	return element(
		'dl',
		{ className: 'facts' },
		healths.map((health, i) =>
			fact(networks[i] ?? '', health === 'up', `${healthSymbols[health]} ${health}`),
		),
		power ? fact('power', power === 'on', power === '?' ? '? unknown' : power) : '',
	);
}

function holds(host: PageHost): Content {
	const items = host.holds.map(({ gate, text, advice }) =>
		element('li', {}, element('b', {}, gate), `: ${text}.`, advice ? element('p', {}, advice) : ''),
	);
	const heading = element('h3', {}, 'The safety rules that hold it');
	return items.length > 0 ? [heading, element('ul', { className: 'holds' }, items)] : '';
}

const offsetText = (seconds: number): string =>
	seconds < 3600
		? durationText(seconds)
		: `${Math.floor(seconds / 3600)} h ${Math.floor(seconds / 60) % 60} min`;

/** Each event has a bar for the wait that led to it, which begins where the one above ends. */
function timeline({ beganAt, outcome, timeline: events, advice }: PageOutage): HTMLElement {
	let total = 0;
	const steps = events.map((event, i) => {
		const wait = event.seconds - (events[i - 1] ?? event).seconds;
		const start = total;
		total += Math.min(wait, maxBarSeconds);
		return { ...event, start, end: total, isCut: wait > maxBarSeconds };
	});
	const percent = (seconds: number) => `${((100 * seconds) / (total || 1)).toFixed(2)}%`;
	const rows = steps.map(({ at, seconds, text, start, end, isCut }) => {
		const style = `margin-left:${percent(start)};width:${percent(end - start)}`;
		return element(
			'li',
			{},
			element(
				'time',
				{ dateTime: at, title: timeText(at) },
				`${seconds < 0 ? '−' : '+'}${offsetText(Math.abs(seconds))}`,
			),
			element('div', { className: 'bar' }, element('i', { className: isCut ? 'cut' : '', style })),
			element('span', {}, text),
		);
	});
	return element(
		'div',
		{ className: 'outage' },
		element('h3', {}, `Outage of ${timeText(beganAt)}`),
		element('p', {}, outcome),
		element('ol', { className: 'timeline' }, rows),
		advice ? element('p', { className: 'evidence' }, advice) : '',
	);
}

function hostContent(host: PageHost, cloud: PageCloud): Content {
	const vms = cloud.downVms.filter((vm) => vm.host === host.id);
	return [
		facts(host, cloud),
		element('p', {}, host.explanation.join(' ')),
		host.findings.map((finding) => findingCard(null, finding)),
		holds(host),
		vms.length > 0
			? [element('h3', {}, 'Its VMs that are or may be down'), vmTable('host-vms', vms)]
			: '',
		cloud.lacksOutages ? outagesNote(`hostmonitor history ${host.id}`) : '',
		host.outages.map(timeline),
	];
}

const controllerTexts: Readonly<Record<string, string>> = {
	'': 'Its checks are running.',
	observes: 'It runs in mode observe.',
	silent: 'Its checks are not running.',
	warning: 'It cannot read a network, or cannot notify Masakari.',
};

const controllerContent = (controller: PageTile, cloud: PageCloud): Content => [
	facts(controller, cloud),
	element('p', {}, `This is a controller. ${controllerTexts[controller.label] ?? ''}`),
];

export function drawHostPanel(cloud: PageCloud): void {
	const id = selectedHostId();
	byId('host').hidden = id === null;
	if (id === null) return;
	const host = findHost(cloud, id);
	const controller = findController(cloud, id);
	const heading = element(
		'div',
		{ className: 'row' },
		element('h2', { id: 'host-name', tabIndex: -1 }, (host ?? controller)?.name ?? id),
		host ? badge({ kind: host.kind, text: tileTexts[host.kind] }) : '',
		element('a', { id: 'close', href: linkToNoHost, ariaKeyShortcuts: 'Escape' }, 'Close'),
	);
	const other = controller
		? controllerContent(controller, cloud)
		: element('p', {}, 'No host of this name is monitored, or several are.');
	fillIfChanged('host', heading, host ? hostContent(host, cloud) : other);
}

/** Draws what is about the whole cloud: the header, the findings, the down VMs and the outages. */

import { byId, type Content, element, fillIfChanged } from '../../../../page/browser/dom.ts';
import { shortName } from '../../../../page/browser/tiles.ts';
import type { PageCloud, PageProblem, PageVm } from '../content.ts';
import { findingCard, levels, outagesNote, shortened, table, timeText } from './parts.ts';
import { hostsOf, matchingVms } from './racks.ts';
import { linkToHost } from './view.ts';

/** So many are shown before the reader asks for all. */
const maxShown = { problems: 12, hostsOfProblem: 12, vms: 6, outages: 6 };

/** VMs can be down before any finding says so, and the page must not say "OK" then. */
export function levelOf({ problems: [worst], vmCount }: PageCloud) {
	if (worst) return levels[worst.level];
	if (vmCount.down > 0) return { ...levels[1], word: 'VMS DOWN' };
	return vmCount.unconfirmed > 0 ? { ...levels[1], word: 'UNCONFIRMED' } : levels[0];
}

/** `place` makes the id unique, by which the link keeps the focus across an update. */
const hostLink = (place: string, host: string): HTMLElement =>
	element('a', { id: `${place}/${host}`, href: linkToHost(host) }, shortName(host));

function drawHeader(cloud: PageCloud): void {
	const { headline, readAt, readBy, problems, vmCount, vmGaps } = cloud;
	const { down, unconfirmed } = vmCount;
	const { kind, symbol, word } = levelOf(cloud);
	const figure = (count: number | string, singular: string, plural: string) =>
		element(
			'div',
			{ className: count === 0 ? 'none' : '' },
			element('b', {}, `${count}`),
			count === 1 ? singular : plural,
		);
	// A list with gaps must not look like an all-clear.
	const downText = vmGaps.length === 0 ? down : down > 0 ? `${down}+` : '?';
	const countAt = (level: number) => problems.filter((problem) => problem.level === level).length;
	byId('verdict').className = kind;
	fillIfChanged('verdict', element('b', { ariaHidden: 'true' }, symbol), word);
	fillIfChanged('headline', headline);
	fillIfChanged('origin', `Read by ${readBy} at ${timeText(readAt)}.`);
	fillIfChanged(
		'tally',
		down === 0 && unconfirmed > 0 ? '' : figure(downText, 'VM down', 'VMs down'),
		unconfirmed > 0 ? figure(unconfirmed, 'VM may be down', 'VMs may be down') : '',
		figure(countAt(2), 'critical', 'critical'),
		figure(countAt(1), 'warning', 'warnings'),
	);
}

function problemCard(problem: PageProblem): HTMLElement {
	const id = `problem/${problem.code}/${problem.hosts[0] ?? problem.summary}`;
	const [hosts, showAll] = shortened(`${id}/hosts`, problem.hosts, maxShown.hostsOfProblem);
	const links = hosts.map((host) => hostLink(id, host));
	return findingCard(id, problem, [
		links.length > 0 ? element('p', { className: 'links' }, problem.lead, links, showAll) : '',
		problem.others && element('p', { className: 'evidence' }, problem.others),
	]);
}

function drawProblems({ problems }: PageCloud): void {
	const [shown, showAll] = shortened('all-problems', problems, maxShown.problems);
	const none = element('p', { className: 'box' }, 'No findings.');
	fillIfChanged('problems', problems.length > 0 ? shown.map(problemCard) : none, showAll);
}

export function vmTable(id: string, vms: readonly PageVm[]): Content {
	const [shown, showAll] = shortened(id, vms, maxShown.vms);
	const rows = shown.map(({ id: uuid, name, project, host, downFor, why }) => [
		[
			element('b', { title: uuid }, name),
			project === '-' ? '' : element('small', { className: 'project' }, `project ${project}`),
		],
		hostLink(`${id}/${uuid}`, host),
		downFor,
		why,
	]);
	return [table(['VM', 'host', 'down for', 'why'], rows), showAll];
}

const vmsHeading = ({ down, unconfirmed }: PageCloud['vmCount']): string =>
	unconfirmed === 0 ? 'VMs that are down' : `VMs that ${down > 0 ? 'are or ' : ''}may be down`;

function drawVms(cloud: PageCloud): void {
	const [{ downVms, vmCount, vmGaps }, matching] = [cloud, matchingVms(cloud)];
	const hidden = downVms.length - matching.length;
	byId('vms').hidden = downVms.length + vmGaps.length === 0;
	fillIfChanged(
		'vms',
		element('h2', {}, vmsHeading(vmCount)),
		vmGaps.map((gap) => element('p', {}, gap)),
		matching.length > 0 ? vmTable('all-vms', matching) : '',
		hidden > 0 ? element('p', {}, `The search hides ${hidden} of ${downVms.length}.`) : '',
	);
}

function drawOutages(cloud: PageCloud): void {
	const known = new Set(hostsOf(cloud).map(({ id }) => id));
	const [shown, showAll] = shortened('all-outages', cloud.outages, maxShown.outages);
	const rows = shown.map(({ host, beganAt, duration, outcome }) => [
		timeText(beganAt).replace(/:\d\d UTC/, ''),
		known.has(host) ? hostLink(`outage/${beganAt}`, host) : host,
		duration,
		outcome,
	]);
	byId('outages').hidden = rows.length === 0 && !cloud.lacksOutages;
	const head = ['began (UTC)', 'host', 'duration', 'outcome'];
	const note = cloud.lacksOutages ? outagesNote('hostmonitor history') : '';
	fillIfChanged('outages', element('h2', {}, 'Recent outages'), table(head, rows), showAll, note);
}

export function drawOverview(cloud: PageCloud): void {
	drawHeader(cloud);
	drawProblems(cloud);
	drawVms(cloud);
	drawOutages(cloud);
	fillIfChanged(
		'notes',
		cloud.notes.map((note) => element('p', {}, note)),
	);
}

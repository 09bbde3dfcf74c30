/**
 * The entry point of the status page's script: it draws the cloud, connects the controls, and
 * follows the file. It only displays what `status` has found, and has none of hostmonitor's rules.
 */

import { byId, element } from '../../../../page/browser/dom.ts';
import type { StatusPage } from '../content.ts';
import { drawFreshness, nextSighting } from './freshness.ts';
import { drawHostPanel } from './host-panel.ts';
import { drawOverview, levelOf } from './overview.ts';
import { bestMatch, drawRacks, focusNeighbour } from './racks.ts';
import { selectAgain, selectedText } from './selection.ts';
import { linkToHost, linkToNoHost, saveView, selectedHostId, tileIdOf, view } from './view.ts';

const search = byId('search') as HTMLInputElement;
let page: StatusPage = JSON.parse(byId('report').textContent);

const focusOn = (id: string, options: FocusOptions = {}) =>
	document.getElementById(id)?.focus(options);

function drawAge(): void {
	const { cloud } = page;
	const alarm = view.sighting && drawFreshness(page, view.sighting, Date.now());
	const state = alarm ?? (cloud && `${levelOf(cloud).word}: ${cloud.headline}`);
	document.title = `${state} · hostmonitor`;
}

function draw(): void {
	const { cloud } = page;
	const focused = document.activeElement;
	byId('page').hidden = cloud === null;
	drawAge();
	if (cloud === null) return;
	drawOverview(cloud);
	drawRacks(cloud);
	drawHostPanel(cloud);
	if (focused && !focused.isConnected) focusOn(focused.id, { preventScroll: true });
}

function show(next: StatusPage): void {
	page = next;
	view.sighting = nextSighting(view.sighting, page, Date.now());
	const selected = selectedText();
	draw();
	// A host's panel is drawn anew whenever the age of its outage changes.
	if (selected && selectedText()?.text !== selected.text) selectAgain(selected);
}

/** The query with which a page that is opened as a file loads itself into a hidden frame. */
const probeQuery = '?probe';

/** A browser lets no page fetch a local file. So a frame tries to load it, and its script then asks for the reload. */
function reloadIfFileExists(): void {
	document.getElementById('probe')?.remove();
	const src = location.href.replace(/[?#].*/, '') + probeQuery;
	document.body.append(element('iframe', { id: 'probe', src, hidden: true }));
}

function onMessage({ source }: MessageEvent): void {
	const probe = document.getElementById('probe');
	if (probe instanceof HTMLIFrameElement && source === probe.contentWindow) location.reload();
}

/**
 * Loads the file again. A failed reload would replace the page by the browser's error for good, so
 * a page from a web server fetches its data instead.
 */
async function refresh(timeoutMs: number): Promise<void> {
	if (location.protocol === 'file:') return reloadIfFileExists();
	try {
		const signal = AbortSignal.timeout(timeoutMs);
		const html = await (await fetch(location.href, { cache: 'no-cache', signal })).text();
		const data = new DOMParser().parseFromString(html, 'text/html').getElementById('report');
		const next: StatusPage = JSON.parse(data?.textContent ?? '');
		if (next.release === page.release) show(next);
		else location.reload();
	} catch {
		// The page keeps what it has, and its age raises the alarm.
	}
}

/** The element from which the selected host was opened. It gets the focus back. */
let openerId = '';

function onSelectionChange({ oldURL }: HashChangeEvent): void {
	const previous = selectedHostId(oldURL);
	draw();
	if (selectedHostId() === null) {
		focusOn(document.getElementById(openerId) ? openerId : tileIdOf(previous ?? ''));
		return;
	}
	byId('host').scrollIntoView({ block: 'nearest' });
	focusOn('host-name', { preventScroll: true });
}

function onClick({ target }: MouseEvent): void {
	if (!(target instanceof Element)) return;
	const link = target.closest('a');
	if (link && !byId('host').contains(link)) openerId = link.id;
	// A click on the selected host changes no URL.
	if (link?.hash === location.hash) byId('host').scrollIntoView({ block: 'nearest' });
	const id = target.closest('.expander')?.id;
	if (id === undefined) return;
	const others = view.expanded.filter((other) => other !== id);
	view.expanded = others.length < view.expanded.length ? others : [...others, id];
	draw();
}

/** Selects the last query, so that the next one replaces it. */
function beginSearch(): void {
	search.focus();
	search.select();
}

function onKeyDown(event: KeyboardEvent): void {
	const { key, target } = event;
	if (event.altKey || event.ctrlKey || event.metaKey || !(target instanceof HTMLElement)) return;
	if (target === search) {
		const host = key === 'Enter' && page.cloud && bestMatch(page.cloud);
		if (!host) return;
		openerId = search.id;
		search.select();
		location.hash = linkToHost(host);
	} else if (key === 'Escape' && selectedHostId() !== null) location.hash = linkToNoHost;
	else if (key === '/') beginSearch();
	else if (!byId('racks').contains(target) || !focusNeighbour(target, key)) return;
	event.preventDefault();
}

function start(): void {
	search.value = view.query;
	search.oninput = () => {
		view.query = search.value;
		draw();
	};
	// The browser would restore the position before the script has drawn anything.
	history.scrollRestoration = 'manual';
	show(page);
	if (view.position?.url === location.href) {
		focusOn(view.position.focus, { preventScroll: true });
		window.scrollTo(0, view.position.scrollY);
		if (view.position.selected) selectAgain(view.position.selected);
	} else if (selectedHostId() !== null) byId('host').scrollIntoView({ block: 'nearest' });

	window.addEventListener('message', onMessage);
	window.addEventListener('click', onClick);
	window.addEventListener('keydown', onKeyDown);
	window.addEventListener('hashchange', onSelectionChange);
	window.addEventListener('resize', draw);
	window.addEventListener('pagehide', saveView);
	window.setInterval(drawAge, 1000);
	if (page.refreshSeconds !== null) {
		const intervalMs = page.refreshSeconds * 1000;
		window.setInterval(() => void refresh(intervalMs * 3), intervalMs);
	}
}

if (location.search === probeQuery && window.parent !== window)
	window.parent.postMessage('loaded', '*');
else start();

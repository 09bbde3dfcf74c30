/**
 * The entry point of the page's script: it draws the report, and connects the controls. The script
 * only displays what the rehearsal recorded, and contains none of hostmonitor's rules.
 */

import { buttonsIn, byId, jumpTo } from '../../../page/browser/dom.ts';
import { selectFailure, selectFromUrl } from './failure-panel.ts';
import { drawOverview } from './overview.ts';
import {
	drawSliderMarks,
	drawSliderMoment,
	pause,
	slider,
	step,
	togglePlayback,
} from './player.ts';
import { drawRacks } from './racks.ts';
import { report, selection } from './selection.ts';

const selectedIndex = () => report.failures.indexOf(selection.row);
const selectedButton = () => buttonsIn('failures')[selectedIndex()];

/** Left and right step through the events, and up and down select another failure. */
function onKeyDown(event: KeyboardEvent): void {
	const { key, target } = event;
	if (event.altKey || event.ctrlKey || event.metaKey || event.shiftKey) return;
	// On the slider, up and down change the time. Below the list, they must still scroll the page.
	const isInList = target instanceof Node && byId('failures').contains(target);
	const selectsFailure =
		isInList || (target !== slider && byId('failures').getBoundingClientRect().bottom > 0);
	if (key === 'ArrowLeft' || key === 'ArrowRight') {
		event.preventDefault();
		step(key === 'ArrowLeft' ? -1 : 1);
	} else if (selectsFailure && (key === 'ArrowUp' || key === 'ArrowDown')) {
		event.preventDefault();
		const neighbour = report.failures[selectedIndex() + (key === 'ArrowUp' ? -1 : 1)];
		selectFailure(neighbour ?? selection.row);
		selectedButton()?.focus();
		if (!byId('to-list').offsetParent) byId('name').scrollIntoView({ block: 'nearest' });
	}
}

drawOverview();
selectFromUrl();

byId('play').onclick = togglePlayback;
byId('previous').onclick = () => step(-1);
byId('next').onclick = () => step(1);
byId('to-list').onclick = () => jumpTo(byId('choose'), selectedButton());
slider.oninput = drawSliderMoment;
slider.onpointerdown = pause;
slider.onchange = pause;
window.addEventListener('keydown', onKeyDown);
window.addEventListener('hashchange', selectFromUrl);
window.addEventListener('resize', () => {
	drawSliderMarks();
	drawRacks();
});

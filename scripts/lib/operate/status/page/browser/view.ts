/**
 * What the reader has chosen. The selected host is in the URL, so that it can be shared. The rest
 * is saved for the browser's tab, because a page that is opened as a file can only reload whole.
 */

import { type SelectedText, selectedText } from './selection.ts';

/** What this browser has seen of one version of the file. The other times are by its own clock. */
export interface Sighting {
	readonly writtenAt: number;
	readonly firstSeenAt: number;
	readonly lastSeenAt: number;
	/** When it last saw the version before this one. Null if it has seen no earlier one. */
	readonly writtenAfter: number | null;
}

interface View {
	query: string;
	/** The ids of the buttons that have been pressed to show more. */
	expanded: string[];
	/** Where the reader was before a reload. `focus` is the id of an element. */
	position: { url: string; scrollY: number; focus: string; selected?: SelectedText | null } | null;
	sighting: Sighting | null;
}

const storageKey = `hostmonitor ${location.pathname}`;

/** A browser may refuse the storage. The page then works without its memory. */
function readSavedView(): Partial<View> {
	try {
		return JSON.parse(sessionStorage.getItem(storageKey) ?? '{}');
	} catch {
		return {};
	}
}

export const view: View = {
	query: '',
	expanded: [],
	position: null,
	sighting: null,
	...readSavedView(),
};

export function saveView(): void {
	const focus = document.activeElement?.id ?? '';
	const position = { url: location.href, scrollY: window.scrollY, focus, selected: selectedText() };
	try {
		sessionStorage.setItem(storageKey, JSON.stringify({ ...view, position }));
	} catch {
		// As in `readSavedView`.
	}
}

export const selectedHostId = (url = location.href): string | null =>
	new URLSearchParams(new URL(url).hash.slice(1)).get('host');

export const linkToHost = (host: string): string => `#${new URLSearchParams({ host })}`;

/** An empty fragment would scroll to the top. */
export const linkToNoHost = '#all';

export const tileIdOf = (host: string): string => `tile-${host}`;

/** Keeps selected text, such as a command that is about to be copied, when the page is drawn or loaded anew. */

export interface SelectedText {
	/** The nearest element around it that has an id. */
	readonly parentId: string;
	readonly text: string;
}

export function selectedText(): SelectedText | null {
	const selection = getSelection();
	if (!selection || selection.isCollapsed) return null;
	const range = selection.getRangeAt(0);
	const node = range.commonAncestorContainer;
	const parent = (node instanceof Element ? node : node.parentElement)?.closest('[id]');
	return parent ? { parentId: parent.id, text: range.toString() } : null;
}

/** Returns the text node that has this offset in its ancestor's text, and the offset in that node. */
function positionIn(parent: Element, offset: number): [Node, number] {
	const walker = document.createTreeWalker(parent, NodeFilter.SHOW_TEXT);
	let rest = offset;
	for (let node = walker.nextNode(); node; node = walker.nextNode()) {
		const { length } = node.textContent ?? '';
		if (rest <= length) return [node, rest];
		rest -= length;
	}
	return [parent, 0];
}

/** Selects the text again, if the page still has it in the same place. */
export function selectAgain({ parentId, text }: SelectedText): void {
	const parent = document.getElementById(parentId);
	const start = parent?.textContent.indexOf(text) ?? -1;
	if (!parent || start < 0) return;
	const [from, to] = [positionIn(parent, start), positionIn(parent, start + text.length)];
	getSelection()?.setBaseAndExtent(...from, ...to);
}

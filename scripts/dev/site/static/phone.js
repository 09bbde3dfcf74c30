/** Makes the manual usable for somebody who is on call, and has only a phone. */

/** A program with arguments, and no setting such as `mode: act` or `images_type = rbd`. */
const commandPattern = /^[a-z][\w.-]* (?!=)/;

/**
 * A command within a sentence wraps, and a finger cannot select it exactly. sphinx-copybutton
 * serves any button of its class, also over plain HTTP, where `navigator.clipboard` is missing.
 */
function addCopyButtons() {
	const commands = [...document.querySelectorAll('article code.literal')].filter((code) =>
		commandPattern.test(code.textContent),
	);
	for (const [index, code] of commands.entries()) {
		code.id = `command-${index}`;
		const button = document.createElement('button');
		button.className = 'copybtn inline';
		button.ariaLabel = 'Copy the command';
		button.dataset.clipboardTarget = `#${code.id}`;
		// copybutton.js declares the icon.
		button.innerHTML = iconCopy;
		(code.closest('a') ?? code).after(button);
	}
}

/**
 * Shows each row of a table as a card, in which each cell has its column's name. On a phone the columns
 * would be a word wide. So they would on a laptop, beside the long names and defaults of settings.
 * Any other table becomes cards if it does not fit.
 */
function showTablesAsCards() {
	// Below this width the theme has its layout for phones.
	const narrow = matchMedia('(max-width: 46em)');
	for (const table of document.querySelectorAll('article table.docutils')) {
		const labels = [...table.querySelectorAll('th')].map((header) => header.textContent.trim());
		for (const cell of table.querySelectorAll('td')) cell.dataset.label = labels[cell.cellIndex];
		const prefersCards = labels.includes('Default');
		const isTooWide = () => table.offsetWidth > table.parentElement.offsetWidth;
		const update = () => {
			table.classList.remove('cards');
			table.classList.toggle('cards', narrow.matches || prefersCards || isTooWide());
		};
		narrow.addEventListener('change', update);
		update();
	}
}

/** A link within the page loads nothing, so the theme's drawer would stay open over its target. */
function closeDrawersOnLinks() {
	document.addEventListener('click', ({ target }) => {
		if (!target.closest('.toc-drawer a, .sidebar-drawer a')) return;
		for (const toggle of document.querySelectorAll('.sidebar-toggle')) toggle.checked = false;
	});
}

document.addEventListener('DOMContentLoaded', () => {
	addCopyButtons();
	showTablesAsCards();
	closeDrawersOnLinks();
});

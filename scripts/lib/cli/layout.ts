/**
 * Lays a command's output out for a terminal: wraps sentences and table cells, and colours levels.
 * The input is the text that a pipe gets, so the commands need no code for terminals.
 */

export interface Terminal {
	readonly columns: number;
	readonly hasColour: boolean;
}

/** The SGR parameters of each colour, and the start of a line or cell that gets it. */
const colours: readonly (readonly [sgr: string, pattern: RegExp])[] = [
	['1;31', /^(?:critical:|CRITICAL$|hostmonitor:|HOLDS$)|NEEDS? AN OPERATOR|REPORTED NEEDLESSLY/g],
	['1;31', /(?<=^(?:powered off, )?)evacuation (?:failed|stalled)(?=$|,)/g],
	['33', /^(?:warning:|WARNING$|warnings$|WOULD HOLD$)/g],
	['32', /^ok$|(?<=^\S+ )is valid$/g],
];

/** Colours each word by itself, so that no colour spreads to another cell when a phrase wraps. */
const colourCell = (cell: string): string =>
	colours.reduce(
		(text, [sgr, pattern]) =>
			text.replace(pattern, (phrase) => phrase.replace(/\S+/g, `\x1b[${sgr}m$&\x1b[0m`)),
		cell,
	);

/** East Asian characters and emoji take two columns. */
const wideCharacter =
	/[\u1100-\u115f\u2e80-\ua4cf\uac00-\ud7a3\uf900-\ufaff\ufe30-\ufe6f\uff00-\uff60\u{20000}-\u{3fffd}\p{Emoji_Presentation}]/gu;

/** Returns how many columns the text takes. Colours and combining marks take none. */
export const displayWidth = (text: string): number =>
	// biome-ignore lint/suspicious/noControlCharactersInRegex: a colour begins with ESC
	[...text.replace(/\x1b\[[\d;]*m|[\p{Mn}\p{Cf}]/gu, '').replace(wideCharacter, '..')].length;

const programs = 'hostmonitor|consul|openstack|systemctl|journalctl';

/**
 * Matches a command that a message offers. It follows "run: ", or follows another colon or stands
 * alone if it names a known program. It ends with its sentence, or before a finding's `[code]`.
 */
const offeredCommand = new RegExp(
	`(?:(?<=(?<![.\\w]|be )[Rr]un: )[a-z]|(?<=(?<!usage): |^(?!.*\\.$))(?:${programs}) )` +
		`(?:'[^']*'|"[^"]*"|.)*?(?=$| \\[[a-z-]+\\]$|\\. [A-Z])`,
);

/**
 * Returns the parts between which a line may break, each with the spaces before it. A number keeps
 * its unit.
 */
const wordsOf = (text: string): string[] =>
	text.match(/\s*(?:`[^`]{1,40}`\S*|\S*\d (?:s|min|h|d)\b\S*|\S+)/g) ?? [];

/**
 * Wraps text to `width`, and indents the further lines by `hanging`. A command gets a line of its
 * own, and is never broken, so that it can be copied. Nor is a word, which may be a path or an id.
 */
function wrap(text: string, width: number, hanging = ''): string[] {
	if (displayWidth(text) <= width) return [text];
	const command = offeredCommand.exec(text);
	const lines: string[] = [];
	for (const word of wordsOf(text.slice(0, command?.index))) {
		const last = lines.at(-1);
		if (last === undefined) lines.push(word.trimStart());
		else if (displayWidth(last + word) <= width) lines[lines.length - 1] = last + word;
		else lines.push(hanging + word.trimStart());
	}
	if (command === null) return lines;
	const rest = text.slice(command.index + command[0].length).replace(/^\.? /, '');
	return [
		...lines,
		lines.length > 0 ? `${hanging}  ${command[0]}` : command[0],
		...(rest ? wrap(rest, width - hanging.length).map((line) => hanging + line) : []),
	];
}

const indentOf = (line: string): number => line.length - line.trimStart().length;

function wrapLine(line: string, columns: number): string[] {
	const indent = Math.min(indentOf(line), Math.floor(columns / 4));
	const lines = wrap(line.trim(), columns - indent, '  ');
	return lines.map((wrapped) => ' '.repeat(indent) + wrapped);
}

/**
 * Splits rows into cells, wherever all rows have two spaces. A column needs two cells: otherwise the
 * spaces may be part of a user's text.
 */
function cellsOf(rows: readonly string[]): string[][] {
	const length = Math.max(...new Set(rows.map((row) => row.length)));
	const isUsed = (at: number) => rows.some((row) => (row[at] ?? ' ') !== ' ');
	const mask = Array.from({ length }, (_, at) => (isUsed(at) ? 'x' : ' ')).join('');
	const starts = [...mask.matchAll(/x+(?: x+)*/g)].flatMap(({ index, 0: span }, i) => {
		const filled = rows.filter((row) => row.slice(index, index + span.length).trim() !== '');
		return i === 0 || filled.length > 1 ? [index] : [];
	});
	return rows.map((row) => starts.map((start, i) => row.slice(start, starts[i + 1]).trimEnd()));
}

/** A column is not narrowed below this, because its text would be hard to read. */
const minColumnWidth = 12;

/** The first column's further lines are indented, so that they do not look like new rows. */
const hangingOf = (column: number): string => (column === 0 ? '  ' : '');

/** Narrows the widest columns until the table fits. Returns null if it cannot fit. */
function columnWidths(cells: readonly string[][], available: number): number[] | null {
	const widest = (texts: readonly string[]) => Math.max(0, ...new Set(texts.map(displayWidth)));
	const columns = (cells[0] ?? []).map((_, i, { length }) => {
		const texts = cells.map((row) => row[i] ?? '');
		// A long word in the last column displaces nothing.
		const longestWord =
			i === length - 1
				? 0
				: widest(texts.flatMap(wordsOf).map((word) => word.trim())) + hangingOf(i).length;
		return { width: widest(texts), min: Math.max(minColumnWidth, longestWord) };
	});
	const total = columns.reduce((sum, { width }) => sum + width + 2, -2);
	for (let excess = total - available; excess > 0; excess--) {
		const [column] = columns
			.filter(({ width, min }) => width > min)
			.sort((a, b) => b.width - a.width);
		if (column === undefined) return null;
		column.width--;
	}
	return columns.map(({ width }) => width);
}

/** Wraps a table's cells within their columns, or else each row like a sentence. */
function wrapTable(rows: readonly string[], columns: number, colour: (cell: string) => string) {
	const indent = ' '.repeat(Math.min(...new Set(rows.map(indentOf))));
	const cells = cellsOf(rows).map((row) => row.map(colour));
	const widths = columnWidths(cells, columns - indent.length);
	return cells.flatMap((row) => {
		const wrapped = row.map((cell, i) => wrap(cell, widths?.[i] ?? 0, hangingOf(i)));
		const height = Math.max(...wrapped.map(({ length }) => length));
		const lines = Array.from({ length: widths ? height : 0 }, (_, y) => {
			const padded = wrapped.map(({ [y]: part = '' }, i) => {
				return part + ' '.repeat(Math.max(0, (widths?.[i] ?? 0) - displayWidth(part)));
			});
			return (indent + padded.join('  ')).trimEnd();
		});
		// Only a command may be too long.
		const fits = (line: string) =>
			displayWidth(line) <= columns || offeredCommand.test(line.trim());
		if (widths && lines.every(fits)) return lines;
		return wrapLine(indent + row.filter(Boolean).join('  '), columns);
	});
}

/** A finding in `status`: its level, and then lines whose text also begins in column 11. */
const findingPattern = /^(?:CRITICAL {2}|WARNING {3}).*(?:\n(?: {10}| {4}\w{4}: ).*)*/m;

const wrapFindingLine = (line: string, columns: number, colour: (cell: string) => string) =>
	wrap(line.slice(10), columns - 10).map(
		(part, i) => (i === 0 ? line.slice(0, 10).replace(/\S+/, colour) : ' '.repeat(10)) + part,
	);

/** Groups the lines into tables, and single lines of text. */
function blocksOf(lines: readonly string[]) {
	const blocks: { isTable: boolean; lines: string[] }[] = [];
	let lastCellAt = Infinity;
	for (const line of lines) {
		const last = blocks.at(-1);
		// Two spaces in a finding or in quotes are a user's text.
		const gap = /^ *(?:critical|warning): /.test(line) ? null : /^[^"]*?\S {2,}(?=\S)/.exec(line);
		// A row whose first cells are empty may have no gap.
		const isRow = gap !== null || (line !== '' && indentOf(line) >= lastCellAt);
		if (isRow && last?.isTable) last.lines.push(line);
		else blocks.push({ isTable: isRow, lines: [line] });
		lastCellAt = isRow ? (gap?.[0].length ?? lastCellAt) : Infinity;
	}
	return blocks;
}

/** Returns the text as a terminal should show it. Only white space and colours differ. */
export function layOut(text: string, terminal: Terminal): string {
	const { columns, hasColour } = terminal;
	const colour = hasColour ? colourCell : (cell: string) => cell;
	const found = findingPattern.exec(text);
	if (found) {
		const lines = found[0].split('\n').flatMap((line) => wrapFindingLine(line, columns, colour));
		const [before, after] = [text.slice(0, found.index), text.slice(found.index + found[0].length)];
		return layOut(before, terminal) + lines.join('\n') + layOut(after, terminal);
	}
	const colourLine = (line: string) => line.replace(/\S+(?: \S+)*/g, colour);
	return blocksOf(text.split('\n'))
		.flatMap(({ isTable, lines }) => {
			if (lines.every((line) => displayWidth(line) <= columns)) return lines.map(colourLine);
			if (isTable) return wrapTable(lines, columns, colour);
			return lines.flatMap((line) => wrapLine(colourLine(line), columns));
		})
		.join('\n');
}

/** Lays a command's output out for a terminal: wraps paragraphs and table cells, and colours tones. */

import { escapeBidiControls } from '#core/messages/text.ts';
import {
	type Block,
	blocksOf,
	findingLabelWidth,
	type Output,
	plainText,
	spansOf,
	type Text,
	type Tone,
} from './output.ts';
import { displayWidth, fits, wordsOf, wrap, wrapLine } from './wrap.ts';

export interface Terminal {
	readonly columns: number;
	readonly hasColour: boolean;
}

const sgrParameters: Readonly<Record<Tone, string>> = { critical: '1;31', warning: '33', ok: '32' };

/** Colours each word by itself, so that no colour spreads to another cell when a phrase wraps. */
function paint(content: Text, { hasColour }: Terminal): string {
	const spans = spansOf(content).map(({ text, tone }) =>
		tone && hasColour ? text.replace(/\S+/g, `\x1b[${sgrParameters[tone]}m$&\x1b[0m`) : text,
	);
	// An escape takes columns, so it must be there before the text is wrapped.
	return escapeBidiControls(spans.join(''));
}

const pad = (text: string, width = 0): string =>
	text + ' '.repeat(Math.max(0, width - displayWidth(text)));

/** A column is not narrowed below this, because its text would be hard to read. */
const minColumnWidth = 12;

/** The first column's further lines are indented, so that they do not look like new rows. */
const hangingOf = (column: number): string => (column === 0 ? '  ' : '');

/** Narrows the widest columns until the table fits. Returns null if it cannot fit. */
function columnWidths(cells: readonly string[][], available: number): number[] | null {
	const widest = (texts: readonly string[]) => Math.max(0, ...new Set(texts.map(displayWidth)));
	const length = Math.max(0, ...new Set(cells.map((row) => row.findLastIndex(Boolean) + 1)));
	const columns = Array.from({ length }, (_, i) => {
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
function wrapTable(cells: readonly string[][], indent: string, columns: number): string[] {
	const widths = columnWidths(cells, columns - indent.length);
	return cells.flatMap((row) => {
		const wrapped = row.map((cell, i) => wrap(cell, widths?.[i] ?? 0, hangingOf(i)));
		const height = Math.max(...wrapped.map(({ length }) => length));
		const lines = Array.from({ length: widths ? height : 0 }, (_, y) => {
			const padded = wrapped.map(({ [y]: part = '' }, i) => pad(part, widths?.[i]));
			return (indent + padded.join('  ')).trimEnd();
		});
		if (widths && lines.every((line) => fits(line, columns))) return lines;
		return wrapLine(indent + row.filter(Boolean).join('  '), columns);
	});
}

function linesOf(block: Block, terminal: Terminal): string[] {
	const { columns } = terminal;
	const painted = (text: Text) => paint(text, terminal);
	if (typeof block === 'string' || block.kind === 'spans')
		return painted(block)
			.split('\n')
			.flatMap((line) => wrapLine(line, columns));
	switch (block.kind) {
		case 'folded':
			return linesOf(block.prefix + block.text, terminal);
		case 'table':
			return wrapTable(
				block.rows.map((row) => row.map(painted)),
				block.indent,
				columns,
			);
		case 'finding':
			return block.rows.flatMap(([label, text]) =>
				wrap(painted(text), columns - findingLabelWidth).map(
					(line, i) => pad(i === 0 ? painted(label) : '', findingLabelWidth) + line,
				),
			);
		case 'indented':
			return blocksOf(block.body)
				.flatMap((inner) => linesOf(inner, { ...terminal, columns: columns - block.indent.length }))
				.map((line) => block.indent + line);
	}
}

/** Returns the text for a terminal, or for a pipe (null). Only white space and colours differ. */
export function layOut(output: Output, terminal: Terminal | null): string {
	if (terminal === null) return plainText(output);
	return blocksOf(output)
		.flatMap((block) => linesOf(block, terminal))
		.join('\n');
}

/**
 * Refuses YAML that is too large or too deep, before it is parsed. The parser needs about 20 µs and
 * 800 bytes for each entry, and cannot be interrupted.
 */

import { CST, Lexer } from 'yaml';
import { maxNestingDepth } from '../../base/limits.ts';

export const tooDeepMessage = `has more than ${maxNestingDepth} levels`;

/** The limit on lines is this multiple of the limit on entries, to leave room for comments. */
const linesPerEntry = 4;

interface Excess {
	readonly offset: number;
	readonly message: string;
}

function findExcessLines(text: string, maxLines: number): Excess | null {
	let offset = -1;
	for (let line = 0; line <= maxLines; line++) {
		offset = text.indexOf('\n', offset + 1);
		if (offset < 0) return null;
	}
	return { offset, message: `has more than ${maxLines} lines` };
}

/** The collections that are open at a token, the outermost first. */
interface Nesting {
	/** Indented ones, by column. A list may have its parent key's column, so it counts half a column more. */
	readonly block: number[];
	/** Those in brackets. A `pair` is the map without braces in `[key: value]`. */
	readonly flow: ('list' | 'map' | 'pair')[];
}

/** Opens and closes collections for a token. `column` is where its key or list item begins. */
function updateNesting({ block, flow }: Nesting, type: string, column: number): void {
	const isFlowEnd = type === 'flow-seq-end' || type === 'flow-map-end';
	if ((isFlowEnd || type === 'comma') && flow.at(-1) === 'pair') flow.pop();
	if (isFlowEnd) flow.pop();
	else if (type === 'flow-seq-start') flow.push('list');
	else if (type === 'flow-map-start') flow.push('map');
	else if (type === 'flow-error-end') flow.length = 0;
	else if (type === 'map-value-ind' && flow.at(-1) === 'list') flow.push('pair');
	else if (type.endsWith('-ind') && flow.length === 0) {
		const indent = type === 'seq-item-ind' ? column + 0.5 : column;
		while ((block.at(-1) ?? -1) >= indent) block.pop();
		block.push(indent);
	}
}

/**
 * Counts the tokens of the parser's own lexer, so that nothing in a comment or a password counts.
 * An entry has at most two scalars, and one token of any other kind. A scalar is a level, as in the
 * parsed tree. Levels that aliases add are left to the parser.
 */
function findExcessTokens(text: string, maxEntries: number): Excess | null {
	const counts = new Map<string, number>();
	const nesting: Nesting = { block: [], flow: [] };
	let [offset, lineOffset, isScalarText] = [0, 0, false];
	let entryColumn: number | undefined;
	for (const token of new Lexer().lex(text)) {
		const type: string = isScalarText ? 'text' : (CST.tokenType(token) ?? 'invalid');
		isScalarText = type === 'scalar';
		// Not only after the token `newline`: the text of a block scalar includes its last line break.
		if (text[offset - 1] === '\n') [lineOffset, entryColumn] = [offset, undefined];
		if (type !== 'space') entryColumn ??= offset - lineOffset;
		updateNesting(nesting, type, entryColumn ?? 0);
		if (type.endsWith('-ind')) entryColumn = undefined;
		const depth = nesting.block.length + nesting.flow.length + (type.endsWith('scalar') ? 1 : 0);
		if (depth > maxNestingDepth) return { offset, message: tooDeepMessage };
		if (type !== 'space' && type !== 'newline' && type !== 'comment' && type !== 'text') {
			const count = (counts.get(type) ?? 0) + (type.endsWith('scalar') ? 0.5 : 1);
			if (count > maxEntries) return { offset, message: `has more than ${maxEntries} entries` };
			counts.set(type, count);
		}
		// These three tokens are markers, and are not in the text.
		if (type !== 'scalar' && type !== 'doc-mode' && type !== 'flow-error-end')
			offset += token.length;
	}
	return null;
}

/** Returns where a text first exceeds a limit, or null. An entry is a key or an item of a list. */
export function findExcess(text: string, maxEntries: number): Excess | null {
	// Most files are too short to be costly, and every run reads them.
	if (text.length < 10_000) return null;
	return findExcessLines(text, linesPerEntry * maxEntries) ?? findExcessTokens(text, maxEntries);
}

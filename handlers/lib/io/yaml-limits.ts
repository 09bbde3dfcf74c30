/**
 * Refuses YAML that is too large or too deep, before it is parsed. The parser needs about 20 µs and
 * 800 bytes for each entry, and cannot be interrupted.
 */

import { CST, Lexer } from 'yaml';
import { maxNestingDepth } from '../limits.ts';

export const tooDeepMessage = `has more than ${maxNestingDepth} levels`;

/** A file may have this many lines for each entry that it may have, for comments. */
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

/**
 * Counts the tokens of the parser's own lexer, so that nothing in a comment or a password counts.
 * An entry has at most two scalars, and one token of any other kind. A depth that consists of
 * indentation alone is cheap to parse, and is left to the parser.
 */
function findExcessTokens(text: string, maxEntries: number): Excess | null {
	const counts = new Map<string, number>();
	let [offset, flowDepth, blockDepthInLine, isScalarText] = [0, 0, 0, false];
	for (const token of new Lexer().lex(text)) {
		const type: string = isScalarText ? 'text' : (CST.tokenType(token) ?? 'invalid');
		isScalarText = type === 'scalar';
		if (type === 'newline') blockDepthInLine = 0;
		else if (type === 'flow-seq-start' || type === 'flow-map-start') flowDepth++;
		else if (type === 'flow-seq-end' || type === 'flow-map-end')
			flowDepth = Math.max(0, flowDepth - 1);
		else if (type === 'flow-error-end') flowDepth = 0;
		else if (flowDepth === 0 && type.endsWith('-ind')) blockDepthInLine++;
		if (flowDepth + blockDepthInLine > maxNestingDepth) return { offset, message: tooDeepMessage };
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

/**
 * Finds what copying, encrypting or a full disk has done to an operator's file. Such damage is hard
 * to see in an editor, and a parser's own error does not name it.
 */

import { type Diagnostic, vaultProblemOf } from '../../schema/files/operator-file.ts';

/** Returns why a file has no usable content at all, or undefined. */
export function contentProblemOf(text: string): string | undefined {
	if (text.trim() === '') return 'is empty';
	if (!/^[ \t]*(?!---\s*$)[^#\s]/m.test(text)) return 'is empty, except for comments';
	return vaultProblemOf(text);
}

/** Finds the matches of a pattern outside quotes and comments: the first of each line. */
function findUnquoted(text: string, pattern: RegExp, describe: (found: string) => string) {
	if (!pattern.test(text)) return [];
	return text.split('\n').flatMap((line, index): Diagnostic[] => {
		const unquoted = line.replace(/"[^"]*"|'[^']*'|#.*/g, (part) => '_'.repeat(part.length));
		const found = pattern.exec(unquoted);
		return found ? [{ line: index + 1, col: found.index + 1, message: describe(found[0]) }] : [];
	});
}

/** Finds values that begin with a typographic quote, which YAML takes as part of the value. */
export const findTypographicQuotes = (text: string): Diagnostic[] =>
	findUnquoted(
		text,
		/(?<=^|[\s[{,])[“”„‘’‚«»]/m,
		() => 'has a typographic quote, which becomes part of the value. Replace it with "',
	);

/** Finds Unicode spaces, which YAML treats as ordinary characters. */
const findSpecialSpaces = (text: string) =>
	findUnquoted(text, /[\u00a0\u2000-\u200b\u202f\u3000]/, (space) => {
		const code = space.charCodeAt(0).toString(16).toUpperCase().padStart(4, '0');
		return `has a no-break or other special space (U+${code}), expected a plain space`;
	});

/**
 * Finds signs that a file was cut off. A complete file ends with a line break, or with a bracket if
 * a program wrote it as JSON. A crash can replace the end of a file with NUL bytes.
 */
export function findTruncation(text: string): Diagnostic[] {
	const isJson = /^\s*[[{]/.test(text) && /[\]}]/.test(text.at(-1) ?? '');
	if (text.endsWith('\n') || isJson || !/[\n\0]/.test(text)) return [];
	const lines = text.split('\n');
	const message = text.endsWith('\0')
		? 'ends with zero bytes: the file is truncated. Restore it'
		: 'ends in the middle of a line: the file may be truncated';
	return [{ line: lines.length, col: (lines.at(-1)?.length ?? 0) + 1, message }];
}

/** Returns the first sign of each kind of damage. It may be the cause if the file is rejected. */
export const findDamage = (text: string): Diagnostic[] =>
	[findSpecialSpaces, findTypographicQuotes, findTruncation].flatMap((find) =>
		find(text).slice(0, 1),
	);

/** What is wrong with an operator's file, by line and column. */

import { ConfigError } from '../../errors.ts';
import { cut, type Problem, segmentsOf } from '../validate.ts';

/** Where in a file something stands, counted from 1. */
export interface Place {
	readonly line: number;
	readonly col: number;
}

/** What is wrong at a place. */
export interface Remark extends Place {
	readonly message: string;
}

/** How one kind of YAML file is read. */
export interface Dialect {
	/** No error quotes anything of the file: a password without quotes may be taken for a key or a tag (I7). */
	readonly isSecret?: boolean;
	/** A key may be there twice, and the last one counts, as in Python. */
	readonly lastKeyCounts?: boolean;
	/** The pointers of sections and lists. They are absent if all their lines are commented out. */
	readonly sections?: readonly RegExp[];
	/** Whether what YAML takes for a number, or for true or false, stays the text that was typed. */
	readonly staysText?: (pointer: string, value: unknown) => boolean;
}

/** A YAML file that people write, parsed, with the way back from a value to its line. */
export interface OperatorFile {
	/** Absolute. */
	readonly file: string;
	readonly value: unknown;
	/** Keys of the object at this pointer, in the file's order; a JavaScript object has its own. */
	keysAt(pointer: string): readonly string[];
	/** Where the value at this pointer stands, or one of its keys; else what is around it. */
	placeOf(pointer: string, key?: string): Place;
	/** The keys at the top that hold an anchor which an alias uses. */
	readonly templates: ReadonlySet<string>;
	/** What nobody sees in an editor, and may be the cause if the file is refused. */
	hints(): readonly Remark[];
}

const maxProblems = 20;

/** A path as people write it: `networks.storage.http_addr`, `matrix[3].health`. */
export function pathText(pointer: string): string {
	const steps = segmentsOf(pointer).map((s) => (/^\d+$/.test(s) ? `[${s}]` : `.${s}`));
	return cut(steps.join('').replace(/^\./, ''), 120);
}

/** A ConfigError of lines `file:line:col: message`, each once, in the file's order, 20 at most. */
export function configError(file: string, found: readonly Remark[]): ConfigError {
	const sorted = [...found].sort((a, b) => a.line - b.line || a.col - b.col);
	const lines = new Set(sorted.map((p) => `${file}:${p.line}:${p.col}: ${p.message}`));
	const shown = [...lines].slice(0, maxProblems);
	if (lines.size > maxProblems) shown.push(`${file}: and ${lines.size - maxProblems} more`);
	return new ConfigError(shown.join('\n'));
}

/** All that is wrong with a file, in one ConfigError. */
export function problemsError(source: OperatorFile, problems: readonly Problem[]): ConfigError {
	const placed = problems.map(({ path, key, message }) => {
		const where = path === '' ? '' : `${pathText(path)}: `;
		return { ...source.placeOf(path, key), message: where + message };
	});
	return configError(source.file, [...source.hints(), ...placed]);
}

/** The token or key in the text of a file, without the comments around it; empty if the file is empty. */
export function parseSecret(file: string, text: string): string {
	const secret = text.replace(/(^|\s)#.*/g, '').trim();
	if (text.trim() === '' || /^[!-~]+$/.test(secret)) return secret;
	throw new ConfigError(`${file}: expected one token or key, and nothing else but # comments`);
}

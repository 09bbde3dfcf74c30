/**
 * The types for a parsed YAML file that an operator wrote, and the errors that report its problems
 * by line and column.
 */

import { type ConfigDiagnostic, ConfigError, diagnosticText } from '../../base/errors.ts';
import { type Problem, segmentsOf, truncate } from '../validate.ts';

/** A position in a file. Line and column start at 1. */
export interface Position {
	readonly line: number;
	readonly col: number;
}

export interface Diagnostic extends Position {
	readonly message: string;
}

export interface YamlOptions {
	/**
	 * If true, errors quote nothing from the file, because an unquoted password may be parsed as a
	 * key or a tag (I7).
	 */
	readonly containsSecrets?: boolean;
	/** How many keys and list items the file may have. The default is `maxFileEntries`. */
	readonly maxEntries?: number;
	/** If true, duplicate keys are allowed and the last one wins, as in Python. */
	readonly allowDuplicateKeys?: boolean;
	/**
	 * Patterns for the JSON pointers of sections and lists. These count as absent if all their lines
	 * are commented out.
	 */
	readonly omittableSections?: readonly RegExp[];
	/**
	 * Whether a value that YAML parses as a number or a boolean is kept as the text that was typed.
	 */
	readonly staysText?: (pointer: string, value: unknown) => boolean;
}

/** A parsed YAML file that an operator wrote. It can map each value back to its position. */
export interface OperatorFile {
	/** The absolute path. */
	readonly file: string;
	readonly value: unknown;
	/**
	 * Returns the keys of the object at this pointer in the file's order. A JavaScript object would
	 * reorder numeric keys.
	 */
	keysAt(pointer: string): readonly string[];
	/**
	 * Returns the position of the value at this pointer, or of one of its keys. For a missing value,
	 * returns that of its nearest ancestor.
	 */
	positionOf(pointer: string, key?: string): Position;
	/** The top-level keys that contain an anchor which an alias refers to. */
	readonly anchorKeys: ReadonlySet<string>;
	/**
	 * Set if the file is empty or encrypted. That is no error in itself, because some files are
	 * optional. If the file is rejected, it is the only cause worth naming.
	 */
	readonly contentProblem: string | undefined;
	/**
	 * Returns problems that are invisible in an editor, and may be the cause if the file is rejected.
	 */
	invisibleProblems(): readonly Diagnostic[];
}

const maxProblems = 20;

/** Formats a JSON pointer for people: `networks.storage.http_addr`, `matrix[3].health`. */
export function pathText(pointer: string): string {
	const steps = segmentsOf(pointer).map((segment) =>
		/^\d+$/.test(segment) ? `[${segment}]` : `.${segment}`,
	);
	return truncate(steps.join('').replace(/^\./, ''), 120);
}

/**
 * Returns a ConfigError with lines `file:line:col: message`: in the file's order, without
 * duplicates, and at most 20.
 */
export function configError(file: string, diagnostics: readonly Diagnostic[]): ConfigError {
	const sorted = [...diagnostics].sort((a, b) => a.line - b.line || a.col - b.col);
	const unique = new Map(sorted.map((each) => [diagnosticText(each), { ...each, file }]));
	const shown: ConfigDiagnostic[] = [...unique.values()].slice(0, maxProblems);
	if (unique.size > maxProblems)
		shown.push({ file, message: `and ${unique.size - maxProblems} more` });
	return new ConfigError(shown);
}

export function problemsError(source: OperatorFile, problems: readonly Problem[]): ConfigError {
	if (source.contentProblem)
		return configError(source.file, [{ line: 1, col: 1, message: source.contentProblem }]);
	const diagnostics = problems.map(({ path, key, message }) => {
		const where = path === '' ? '' : `${pathText(path)}: `;
		return { ...source.positionOf(path, key), message: where + message };
	});
	return configError(source.file, [...source.invisibleProblems(), ...diagnostics]);
}

/** Returns a message if this is the text of a file that `ansible-vault` has encrypted. */
export const vaultProblemOf = (text: string): string | undefined =>
	/^\s*\$ANSIBLE_VAULT;/.test(text)
		? 'is encrypted by ansible-vault, which hostmonitor cannot read. Use a decrypted copy'
		: undefined;

/**
 * Returns the token or key in a file's text, without surrounding comments. An empty file gives an
 * empty string.
 */
export function parseSecret(file: string, text: string): string {
	const secret = text.replace(/(^|\s)#.*/g, '').trim();
	if (text.trim() === '' || /^[!-~]+$/.test(secret)) return secret;
	const expected = 'must contain exactly one token or key, and otherwise only # comments';
	throw new ConfigError(`${file}: ${vaultProblemOf(text) ?? expected}`);
}

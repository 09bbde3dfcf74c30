/** Text to a checked type, or an InputError. */

import { type InputError, LaterReleaseError, ValueError } from '../errors.ts';
import type { ObjectShape, Shape } from '../shape.ts';
import { compile } from './compile.ts';
import { cut, quote, valueAt } from './validate.ts';

/** Takes a value for what it must be, or throws an InputError that names the key it came from. */
export type Parse<T> = (value: unknown, key: string) => T;

/** An InputError about a key, short enough for a log line. */
export function inputError(key: string, message: string): InputError {
	return new ValueError(cut(key, 300), cut(message, 300));
}

/** Takes what has this shape. The first error is enough: nobody edits this by hand. */
export function parserOf<T>(name: string, shape: Shape<T>): Parse<T> {
	const validate = compile<T>(name, shape);
	return (value, key) => {
		const result = validate(value);
		if (result.ok) return result.value;
		const [first] = result.errors;
		const where = first?.path ? `${cut(first.path, 120)} ` : '';
		throw inputError(key, `${where}${first?.message ?? 'is not as agreed'}`);
	};
}

/** JSON text, or an InputError that shows no more than how the text begins. */
export function parseJson(text: string, key: string): unknown {
	if (isTooDeep(text)) throw inputError(key, `is not JSON as agreed: ${tooDeep}`);
	try {
		return JSON.parse(text);
	} catch {
		// JSON.parse's own message quotes from the middle of the text.
		throw inputError(key, text === '' ? 'is empty' : `is not JSON: ${quote(text, 40)}`);
	}
}

type JsonObject = Readonly<Record<string, unknown>>;

/** Whether a JSON value has keys. */
export const isObject = (value: unknown): value is JsonObject =>
	typeof value === 'object' && value !== null && !Array.isArray(value);

/** Gives a value of an earlier release today's shape, and returns any other as it is. */
export type Upgrade = (value: JsonObject) => JsonObject;

/** Takes one kind of KV value. */
export interface ParseStored<T> extends Parse<T> {
	/** The keys of a value that this release does not know. Whoever writes it anew keeps them. */
	unknownIn(value: T): JsonObject;
}

/** Takes a KV value of ours, whichever release wrote it. One of a higher `version` is a LaterReleaseError. */
export function versioned<T extends { readonly version: 1 }>(
	name: string,
	shape: ObjectShape<T>,
	upgrade: Upgrade = (value) => value,
): ParseStored<T> {
	const { properties } = shape;
	const parseToday = parserOf(name, shape);
	const parse: Parse<T> = (value, key) => {
		const version = valueAt(value, '/version');
		if (typeof version === 'number' && version > 1) throw new LaterReleaseError(key, version);
		return parseToday(isObject(value) ? upgrade(value) : value, key);
	};
	const unknownIn = (value: T) =>
		Object.fromEntries(Object.entries(value).filter(([key]) => !Object.hasOwn(properties, key)));
	return Object.assign(parse, { unknownIn });
}

/** The deepest that anything of Consul's, Masakari's or ours is nested is far below this. */
const deepest = 64;

/** What is said of text that `isTooDeep` refuses. */
export const tooDeep = `nested deeper than ${deepest} levels`;

/**
 * Whether JSON text opens more lists and objects within each other than anybody means to: parsing 5 MB of
 * `[` takes seconds and hundreds of megabytes, looking at it takes neither.
 */
export function isTooDeep(text: string): boolean {
	let depth = 0;
	let quoted = false;
	// Numbers: an answer has millions of characters, and comparing strings takes four times as long.
	for (let i = 0; i < text.length; i++) {
		const char = text.charCodeAt(i);
		if (quoted && char === 0x5c) i++;
		else if (char === 0x22) quoted = !quoted;
		else if (quoted) continue;
		else if (char === 0x5b || char === 0x7b) depth++;
		else if (char === 0x5d || char === 0x7d) depth--;
		if (depth > deepest) return true;
	}
	return false;
}

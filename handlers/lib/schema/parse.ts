/**
 * Builds the parsers that turn JSON from other programs and from KV into validated types. Invalid
 * input throws an InputError.
 */

import { type InputError, LaterReleaseError, ValueError } from '../base/errors.ts';
import type { Shape } from '../base/shape.ts';
import { type Codec, unknownFieldsOf } from '../codecs/codec.ts';
import { compile } from './compile.ts';
import { quote, truncate, valueAt } from './validate.ts';

/** Validates a value as a T, or throws an InputError that names `key`, the value's origin. */
export type Parse<T> = (value: unknown, key: string) => T;

/** Returns an InputError about a key, truncated to fit a log line. */
export function inputError(key: string, message: string): InputError {
	return new ValueError(truncate(key, 300), truncate(message, 300));
}

/**
 * Returns a parser for this shape. It reports only the first error, because this input is not
 * edited by hand.
 */
export function parserOf<T>(name: string, shape: Shape<T>): Parse<T> {
	const validate = compile<T>(name, shape);
	return (value, key) => {
		const result = validate(value);
		if (result.ok) return result.value;
		const [first] = result.errors;
		const where = first?.path ? `${truncate(first.path, 120)} ` : '';
		throw inputError(key, `${where}${first?.message ?? 'has an unexpected format'}`);
	};
}

/** Parses JSON text, or throws an InputError that quotes only the start of the text. */
export function parseJson(text: string, key: string): unknown {
	if (isTooDeep(text)) throw inputError(key, `cannot be parsed: ${tooDeepMessage}`);
	try {
		return JSON.parse(text);
	} catch {
		// JSON.parse's own message quotes from the middle of the text.
		throw inputError(key, text === '' ? 'is empty' : `is not JSON: ${quote(text, 40)}`);
	}
}

type JsonObject = Readonly<Record<string, unknown>>;

/** Whether a JSON value is an object, and not null or an array. */
export const isObject = (value: unknown): value is JsonObject =>
	typeof value === 'object' && value !== null && !Array.isArray(value);

/**
 * Converts a value of an earlier release to the current shape, and returns any other value
 * unchanged.
 */
export type Upgrade = (value: JsonObject) => JsonObject;

/** Parses one kind of KV value to its plain form. */
export interface KvValueParser<T> extends Parse<T> {
	/**
	 * Returns the text to store for a value. If that replaces `before`, it gets the fields of
	 * `before` that this release does not define.
	 */
	stringify(value: T, before?: T | null): string;
}

/**
 * Returns a parser for a KV value that any release may have written. A higher `version` throws a
 * LaterReleaseError.
 */
export function versionedParser<Stored extends { readonly version: 1 }, Plain>(
	name: string,
	{ shape, decode, encode }: Codec<Stored, Plain>,
	upgrade: Upgrade = (value) => value,
): KvValueParser<Plain> {
	const parseCurrent = parserOf(name, shape);
	const parse: Parse<Plain> = (value, key) => {
		const version = valueAt(value, '/version');
		if (typeof version === 'number' && version > 1) throw new LaterReleaseError(key, version);
		return decode(parseCurrent(isObject(value) ? upgrade(value) : value, key));
	};
	const stringify = (value: Plain, before?: Plain | null) =>
		JSON.stringify({ ...encode(value), ...(before && unknownFieldsOf(encode(before), shape)) });
	return Object.assign(parse, { stringify });
}

/** The nesting limit for JSON. The data of Consul, Masakari and hostmonitor stays far below it. */
const maxJsonDepth = 64;

export const tooDeepMessage = `nested deeper than ${maxJsonDepth} levels`;

/**
 * Whether JSON text is nested deeper than the limit. Call it before parsing: JSON.parse needs
 * seconds and hundreds of megabytes for 5 MB of `[`, and this scan does not.
 */
export function isTooDeep(text: string): boolean {
	let depth = 0;
	let isInString = false;
	// Character codes are compared, because a response can have millions of characters and comparing
	// strings takes four times as long. They stand for backslash, `"`, `[`, `{`, `]` and `}`.
	for (let i = 0; i < text.length; i++) {
		const char = text.charCodeAt(i);
		if (isInString && char === 0x5c) i++;
		else if (char === 0x22) isInString = !isInString;
		else if (isInString) continue;
		else if (char === 0x5b || char === 0x7b) depth++;
		else if (char === 0x5d || char === 0x7d) depth--;
		if (depth > maxJsonDepth) return true;
	}
	return false;
}

/** One key of Consul's KV with its value, as the API returns it. */

import { isUtf8 } from 'node:buffer';
import * as shape from '../../base/shape.ts';
import { inputError, type Parse, parseJson } from '../parse.ts';

export type KvEntry = shape.TypeOf<typeof kvEntryShape>;
export const kvEntryShape = shape.object({
	Key: shape.nonEmpty,
	/** Base64; null is an empty value. */
	Value: shape.orNull(shape.string),
	ModifyIndex: shape.count,
	Flags: shape.count,
	/** The session that holds the key. If there is none, a watch's stdin has an empty string here. */
	Session: shape.optional(shape.string),
});

/** Decodes an entry's value. Throws an InputError if it is not UTF-8. */
export function decodeValue(entry: KvEntry): string {
	const bytes = Buffer.from(entry.Value ?? '', 'base64');
	if (!isUtf8(bytes)) throw inputError(entry.Key, 'is not UTF-8 text');
	return bytes.toString('utf8');
}

/**
 * Caches parsed values for the simulator, which returns the same entry object until its key is
 * written. Parsing them again would take a third of its run time.
 */
const parseCache = new WeakMap<KvEntry, { readonly parser: unknown; readonly value: unknown }>();

/** Parses an entry's JSON value. Any problem throws an InputError that names the key. */
export function parseEntry<T>(entry: KvEntry, parse: Parse<T>): T {
	const cached = parseCache.get(entry);
	if (cached?.parser === parse) return cached.value as T;
	const value = parse(parseJson(decodeValue(entry), entry.Key), entry.Key);
	parseCache.set(entry, { parser: parse, value });
	return value;
}

/** Compares only the keys that a test names, so that a new key elsewhere does not fail it. */

import assert from 'node:assert/strict';

const isRecord = (value: unknown): value is Record<string, unknown> =>
	value instanceof Object && !Array.isArray(value);

function withKeysOf(expected: unknown, actual: unknown): unknown {
	if (!isRecord(expected) || !isRecord(actual) || Object.keys(expected).length === 0) return actual;
	return Object.fromEntries(
		Object.entries(expected).map(([key, value]) => [key, withKeysOf(value, actual[key])]),
	);
}

/** Lists and `{}` must match exactly. Expect `undefined` for a key that must be absent. */
export const assertIncludes = (actual: unknown, expected: object): void =>
	assert.deepEqual(withKeysOf(expected, actual), expected);

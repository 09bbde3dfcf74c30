/** Tests schema validation and its messages, and the helpers for JSON pointers and quoting. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { listOf, strict } from '#core/base/shape.ts';
import { compile, registry } from '#core/schema/compile.ts';
import { pointerTo, quote, segmentsOf, truncate, valueAt } from '#core/schema/validate.ts';

interface Sample {
	readonly color: 'red' | 'green';
	readonly sizes: readonly number[];
}
const schema = strict({
	color: { type: 'string', enum: ['red', 'green'] },
	sizes: { ...listOf({ type: 'integer' }), description: 'a list of sizes' },
});
const validate = compile<Sample>('unit-validate', schema, { allErrors: true });

const secret = 'hunter2';
for (const [value, expected] of [
	[null, [[' is null, expected an object']]],
	[{ color: 'red' }, [[' has no "sizes", expected a list of sizes', 'sizes']]],
	[{ color: secret, sizes: [] }, [['/color expected one of: red, green']]],
	[
		{ color: 'red', sizes: secret, size: 1 },
		[
			[' unknown key "size": did you mean sizes?', 'size'],
			['/sizes is text, expected a list of sizes'],
		],
	],
	[{ color: 'red', sizes: [1, 0.5] }, [['/sizes/1 is a number, expected a whole number']]],
] as const) {
	test(`${JSON.stringify(value)} is refused without showing its values (I7, I8)`, () => {
		const result = validate(value);
		const errors = result.ok ? [] : result.errors;
		assert.deepEqual(
			errors.map(({ path, message, key }) => [`${path} ${message}`, ...(key ? [key] : [])]),
			expected,
		);
	});
}
test('a valid value is returned unchanged', () => {
	const value = { color: 'red', sizes: [1] };
	const result = validate(value);
	assert.ok(result.ok && result.value === value);
});
test('every schema is registered for the build under a unique name', () => {
	assert.equal(registry.get('unit-validate')?.allErrors, true);
	assert.throws(() => compile('unit-validate', {}), /schema unit-validate is compiled twice/);
});

test('untrusted text is quoted, kept on one line, and truncated', () => {
	assert.equal(quote('a\n"b"'), '"a\\n\\"b\\""');
	assert.equal(quote('x'.repeat(99), 5), '"xxxx…"');
	assert.equal(truncate('abc', 3), 'abc');
});
test('a JSON pointer escapes its segments, and resolves to the right value', () => {
	const path = ['a/b', 0, 'c~d'] as const;
	assert.equal(pointerTo(...path), '/a~1b/0/c~0d');
	assert.deepEqual(segmentsOf(pointerTo(...path)), ['a/b', '0', 'c~d']);
	assert.equal(valueAt({ 'a/b': [{ 'c~d': 7 }] }, pointerTo(...path)), 7);
	assert.equal(valueAt({}, '/constructor'), undefined);
});

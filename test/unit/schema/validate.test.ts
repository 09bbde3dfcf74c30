import assert from 'node:assert/strict';
import { test } from 'node:test';
import { compile, registry } from '../../../handlers/lib/schema/compile.ts';
import { ours } from '../../../handlers/lib/schema/parts.ts';
import {
	cut,
	pointerTo,
	quote,
	segmentsOf,
	valueAt,
} from '../../../handlers/lib/schema/validate.ts';
import { listOf } from '../../../handlers/lib/shape.ts';

interface Sample {
	readonly color: 'red' | 'green';
	readonly sizes: readonly number[];
}
const schema = ours<Sample>({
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
			[' unknown key "size", expected one of: color, sizes', 'size'],
			['/sizes is text, expected a list of sizes'],
		],
	],
	[{ color: 'red', sizes: [1, 0.5] }, [['/sizes/1 is a number, expected a whole number']]],
] as const) {
	test(`${JSON.stringify(value)} is refused without its values (I7, I8)`, () => {
		const result = validate(value);
		const errors = result.ok ? [] : result.errors;
		assert.deepEqual(
			errors.map(({ path, message, key }) => [`${path} ${message}`, ...(key ? [key] : [])]),
			expected,
		);
	});
}
test('a value that is right is given back as it is', () => {
	const value = { color: 'red', sizes: [1] };
	const result = validate(value);
	assert.ok(result.ok && result.value === value);
});
test('every schema is registered for the build, each under a name of its own', () => {
	assert.equal(registry.get('unit-validate')?.allErrors, true);
	assert.throws(() => compile('unit-validate', {}), /schema unit-validate is compiled twice/);
});

test('foreign text is quoted, on one line, and short', () => {
	assert.equal(quote('a\n"b"'), '"a\\n\\"b\\""');
	assert.equal(quote('x'.repeat(99), 5), '"xxxx…"');
	assert.equal(cut('abc', 3), 'abc');
});
test('a pointer finds what it was made for', () => {
	const path = ['a/b', 0, 'c~d'] as const;
	assert.equal(pointerTo(...path), '/a~1b/0/c~0d');
	assert.deepEqual(segmentsOf(pointerTo(...path)), ['a/b', '0', 'c~d']);
	assert.equal(valueAt({ 'a/b': [{ 'c~d': 7 }] }, pointerTo(...path)), 7);
	assert.equal(valueAt({}, '/constructor'), undefined);
});

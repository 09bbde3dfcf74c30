/** Tests the limit on how deeply JSON may be nested. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { parseJsonBody } from '#core/io/http/http.ts';
import { isTooDeep, parseJson } from '#core/schema/parse.ts';
import { fc } from '#test/support/fast-check.ts';

const nested = (levels: number, [open, close] = ['[', ']']) =>
	open.repeat(levels) + close.repeat(levels);

const cases: readonly { name: string; text: string; expected: boolean }[] = [
	{ name: '64 nested lists', text: nested(64), expected: false },
	{ name: '65 nested lists', text: nested(65), expected: true },
	{ name: '65 nested objects', text: nested(65, ['{"a":', '}']), expected: true },
	{ name: 'lists that are never closed', text: '['.repeat(65), expected: true },
	{ name: 'brackets in a string', text: JSON.stringify(['['.repeat(999)]), expected: false },
	{
		name: 'brackets after an escaped quote in a string',
		text: JSON.stringify([`\\"${'{'.repeat(999)}`]),
		expected: false,
	},
	{
		name: 'nested lists after a string that ends in a backslash',
		text: `["\\\\",${nested(64)}]`,
		expected: true,
	},
	{ name: '1,000 sibling lists', text: `[${'[],'.repeat(1000)}[]]`, expected: false },
];
for (const { name, text, expected } of cases) {
	test(`${name} are ${expected ? 'too deep' : 'accepted'} (I8)`, () => {
		assert.equal(isTooDeep(text), expected);
	});
}

test('shallow JSON is never too deep, and the same JSON inside 65 lists always is', async () => {
	await fc.assert(
		fc.property(fc.json({ maxDepth: 5 }), (text) => {
			assert.equal(isTooDeep(text), false);
			assert.equal(isTooDeep(`${'['.repeat(65)}${text}${']'.repeat(65)}`), true);
		}),
	);
});

test('a KV value and a response that are too deep are refused without being parsed (I8)', () => {
	const deep = '['.repeat(1_000_000);
	assert.throws(() => parseJson(deep, 'paused'), /paused: cannot be parsed: nested deeper/);
	assert.throws(
		() => parseJsonBody(deep, 'application/json'),
		/the response is nested deeper than 64/,
	);
});

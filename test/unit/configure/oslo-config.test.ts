/** Tests the INI parser that follows the rules of oslo.config. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { optionTypes, optionValue, parseIni } from '#cli/configure/oslo-config.ts';
import { InputError } from '#core/base/errors.ts';
import { fc } from '#test/support/fast-check.ts';

const cases: readonly (readonly [name: string, text: string, expected: number | RegExp])[] = [
	['quotes are removed', '[host]\nn = "20"', 20],
	['section names ignore case, and the last assignment wins', '[host]\nn = 1\n[HOST]\nn: 20', 20],
	['a value may be on the next line', '[host]\nn =\n\t20', 20],
	['a file with a BOM and CRLF is read', '\ufeff[host]\r\n; why\r\nn=20\r\n', 20],
	[
		'$ is resolved in the same section first, then in DEFAULT',
		'[DEFAULT]\na=1\nb=0\n[host]\na=2\nn=$a$b',
		20,
	],
	['$ may name a section', `[api]\na=2\n[host]\nn=\${api.a}0`, 20],
	['a comment after a value is refused', '[host]\nn = 20 ; s', /x:2: n: .* a line of its own/],
	['an indented file is refused', '  [host]\n  n = 20', /x:1: this line is indented/],
	['an indented option is refused', '[host]\nn = 20\n m = 1', /x:2: n: the next line is indented/],
	['an unknown $ is refused', '[host]\nn = $m', /names no option/],
	['a circular $ reference is refused', '[host]\nn = $m$m\nm = $n', /refers to itself/],
	['$ cannot refer to a secret (I7)', '[host]\npassword = 1\nn = $password', /names a secret/],
];
for (const [name, text, expected] of cases) {
	test(`INI: ${name}`, () => {
		const read = () => optionValue(parseIni('x', text), 'host', 'n', optionTypes.integer);
		if (expected instanceof RegExp) assert.throws(read, expected);
		else assert.equal(read(), expected);
	});
}

test('INI: any quoted text is read back unchanged', async () => {
	const texts = fc
		.string({ unit: 'grapheme-ascii' })
		.filter((text) => text !== '' && text === text.trim() && !text.includes('\\$'));
	const property = fc.property(
		texts,
		fc.constantFrom('"', "'"),
		fc.constantFrom('=', ' = ', ':\t'),
		(text, quote, separator) => {
			const ini = parseIni(
				'x',
				`[a]\nb${separator}${quote}${text.split('$').join('$$')}${quote}\n`,
			);
			assert.equal(optionValue(ini, 'a', 'b', optionTypes.text), text);
		},
	);
	await fc.assert(property, { numRuns: 500 });
});

test('INI: any text is either parsed, or rejected with a line number and without its value (I7, I8)', async () => {
	const unit = fc.constantFrom(...'\n\r\t []=:#"$\\{}.b', '$b', '\nb=', 'hunter2');
	const property = fc.property(fc.string({ unit }), (text) => {
		try {
			optionValue(parseIni('x', `[a]\nb=${text}`), 'a', 'b', optionTypes.boolean);
		} catch (error) {
			if (!(error instanceof InputError)) throw error;
			assert.match(error.message, /^x:\d+: (?!.*hunter2)/);
		}
	});
	await fc.assert(property, { numRuns: 1000 });
});

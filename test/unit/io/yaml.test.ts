/** Tests how operators' YAML files are read and parsed, and the messages for syntax errors. */

import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { test } from 'node:test';
import { parse, stringify } from 'yaml';
import { ConfigError } from '#core/base/errors.ts';
import { loadConfig } from '#core/io/config/load-config.ts';
import { parseYaml } from '#core/io/config/yaml.ts';
import { findExcess } from '#core/io/config/yaml-limits.ts';
import {
	configErrorsOf,
	directory,
	inDirectory,
	loadConfigFrom,
	minimalConfig,
	testInvalidConfigs,
} from '#test/fixtures/samples/config.ts';
import { fc } from '#test/support/fast-check.ts';

testInvalidConfigs([
	{
		name: 'a duplicate key',
		text: `${minimalConfig}confirm: 15s\nconfirm: 20s\n`,
		expected: ['7:1: key "confirm" is defined twice'],
	},
	{
		name: 'tabs',
		text: 'networks:\n\tstorage: {}\n',
		expected: ['2:1: is indented with a tab, expected spaces'],
	},
	{
		name: 'an anchor bomb',
		text: `- &a x\n${'- &a [*a, *a, *a]\n'.repeat(40)}`,
		expected: ['1:1: its aliases repeat more than 300000 values'],
	},
	...['*', '*-gpu', '*.example.org'].map((pattern) => ({
		name: `the pattern ${pattern} without quotes`,
		text: `${minimalConfig}hosts: { exclude: [${pattern}] }\n`,
		expected: [
			'6:20: a value that begins with * needs quotes, unless it is the alias of an &anchor above',
		],
	})),
	{
		name: 'a scalar as the value of a merge key',
		text: `${minimalConfig}storm: { <<: calm }\n`,
		expected: ['6:10: << expects the alias of a section, or a list of such aliases'],
	},
	{
		name: 'a file that was copied with its Markdown code fence',
		text: ['```yaml', minimalConfig, '```'].join('\n'),
		expected: ['1:1: contains a Markdown code fence: remove the lines with ```'],
	},
	{
		name: 'two documents',
		text: `${minimalConfig}---\n${minimalConfig}`,
		expected: [
			'6:1: a second document begins here, expected only one: remove the --- or ... between them',
		],
	},
	{
		name: "another language's tag",
		text: `${minimalConfig}hub: !!python/object:os.system storage\n`,
		expected: ['6:6: a value that begins with ! needs quotes: YAML tags are not supported'],
	},
	{
		name: 'a key that is not text',
		text: `${minimalConfig}? { a: b }\n: c\n`,
		expected: ['6:3: expected a plain key: check for a {{ template }} that was not rendered'],
	},
	{
		name: 'bytes that are not UTF-8',
		text: Uint8Array.of(0x61, 0xff),
		expected: [' cannot be read: it is not UTF-8 text: save it as UTF-8'],
	},
	{
		name: 'a file that is too large',
		text: '#'.repeat(8 * 1024 * 1024 + 1),
		expected: [' cannot be read: it is larger than 8 MiB'],
	},
	{ name: 'an empty file', text: '', expected: ['1:1: is empty'] },
	{
		name: 'only comments',
		text: '---\n# mode: act\n',
		expected: ['1:1: is empty, except for comments'],
	},
	{
		name: 'a file that ansible-vault has encrypted',
		text: '$ANSIBLE_VAULT;1.1;AES256\n6162636465\n',
		expected: [
			'1:1: is encrypted by ansible-vault, which hostmonitor cannot read. Use a decrypted copy',
		],
	},
	{
		name: 'a value that ansible-vault has encrypted',
		text: `${minimalConfig}hub: !vault |\n  $ANSIBLE_VAULT;1.1;AES256\n  6162\n`,
		expected: [
			'6:6: this value is encrypted by ansible-vault, which hostmonitor cannot read. Write it as plain text',
		],
	},
	{
		name: 'a file that is cut inside a bracket',
		text: `${minimalConfig}hosts: { exclude: [n1,\n`,
		expected: [
			'7:1: ends inside a quote or a bracket: the file is truncated, or a closing one is missing',
		],
	},
	{
		name: 'a file that is cut inside a value',
		text: `${minimalConfig}mode: obs`,
		expected: [
			'6:7: mode: expected one of: act, observe',
			'6:10: ends in the middle of a line: the file may be truncated',
		],
	},
	{
		name: 'too many entries',
		text: `${minimalConfig}hosts: { exclude: [${'a,'.repeat(3_900_000)}a] }\n`,
		expected: ['6:50021: has more than 25000 entries'],
	},
	{
		name: 'too many lines',
		text: minimalConfig + '\n'.repeat(8_000_000),
		expected: ['100001:1: has more than 100000 lines'],
	},
	{
		name: 'a million brackets',
		text: '['.repeat(1e6),
		expected: ['1:65: has more than 64 levels'],
	},
	{
		name: 'a million dashes',
		text: '- '.repeat(1e6),
		expected: ['1:129: has more than 64 levels'],
	},
	{
		name: 'a missing matrix file',
		text: `${minimalConfig}matrix_file: nowhere.yaml\n`,
		expected: [
			`6:14: matrix_file: ${inDirectory('nowhere.yaml')}: cannot be read: ENOENT: no such file or directory`,
		],
	},
]);

test('a huge file is parsed, and a deeply nested one gives a short error (I8)', () => {
	const keys = Array.from({ length: 10_000 }, (_, i) => `key${i}: 1`).join('\n');
	const source = parseYaml('/x', keys);
	assert.equal(source.keysAt('').length, 10_000);
	for (const text of ['['.repeat(2000), '- '.repeat(2000), `a: &a ${'*a '.repeat(100)}`]) {
		assert.throws(
			() => parseYaml('/x', text),
			(error) => {
				assert.ok(error instanceof ConfigError, String(error));
				return error.message.length < 21 * 400;
			},
		);
	}
});

const indented = (levels: number, line: string, step = 1) =>
	Array.from({ length: levels }, (_, i) => line.replace(/^(?=.)/gm, ' '.repeat(i * step))).join('');

/** Each gives a text with this many collections around a scalar. */
const nestings: Record<string, (levels: number) => string> = {
	'indented keys': (levels) => `${indented(levels, 'k:\n')}${' '.repeat(levels)}x`,
	'keys between block scalars and comments': (levels) =>
		`${indented(levels, 'a: |\n  - b: [\ne: >\n      # c\n&x "k":\n', 8)}${' '.repeat(levels * 8)}x`,
	'lists at the column of their key': (levels) =>
		`k:\n${indented((levels - 1) >> 1, '- k:\n', 2)}${' '.repeat(levels * 2)}${levels % 2 ? 'x' : '[x]'}`,
	'pairs in brackets': (levels) =>
		`k: ${'[a: 1, k: '.repeat((levels - 1) >> 1)}${levels % 2 ? 'x' : '[x]'}${']'.repeat((levels - 1) >> 1)}`,
};
for (const [name, nest] of Object.entries(nestings)) {
	test(`${name} are refused before parsing exactly if the parser would refuse their depth`, () => {
		const twice = (levels: number) =>
			`${nest(levels)}\n${nest(levels).replace(/^(&x ")?([aek])/gm, '$1$2$2')}\n#${'-'.repeat(10_000)}\n`;
		assert.doesNotThrow(() => parseYaml('/x', twice(63)));
		assert.equal(findExcess(twice(64), 1000)?.message, 'has more than 64 levels');
	});
}

test('brackets and commas in values and comments count towards no limit', () => {
	const text = Array.from(
		{ length: 500 },
		(_, i) => `n${i}: { a: "[,,", b: '{,' } # [[, - -\nm${i}: x[,{\n`,
	).join('');
	assert.equal(parseYaml('/x', text, { maxEntries: 2000 }).keysAt('').length, 1000);
});

test("Ansible's spellings of booleans and numbers give the same configuration", async () => {
	const withValues = (no: string, yes: string, two: string) =>
		loadConfigFrom(
			`${minimalConfig}agent_probe: ${no}\nhosts: { servers: ${yes}, exclude: ["no", "2"] }\nstorm: { at_once: ${two} }\nagents: { networks: { tenant: { port: ${two.replace('2', '9300')} } } }\n`,
		);
	const expected = await withValues('false', 'true', '2');
	assert.deepEqual(expected.settings.hosts.exclude, ['no', '2']);
	assert.deepEqual(await withValues('no', 'Yes', '"2"'), expected);
	assert.deepEqual(await withValues('"False"', 'on', "'2'"), expected);
});

test('a missing configuration file gives an error that names it', async () => {
	await assert.rejects(loadConfig(inDirectory('absent.yaml')), {
		code: 'CONFIG',
		message: /absent\.yaml: configuration file not found.* --config/,
	});
	await assert.rejects(loadConfig(directory), {
		code: 'CONFIG',
		message: `${directory}: cannot be read: it is not a regular file`,
	});
});

test('errors in the matrix file name the matrix file', async () => {
	writeFileSync(inDirectory('bad-matrix.yaml'), 'sequence: [storage]\nmatrix: 1\n');
	await assert.rejects(loadConfigFrom(`${minimalConfig}matrix_file: bad-matrix.yaml\n`), {
		code: 'CONFIG',
		message: `${inDirectory('bad-matrix.yaml')}:2:9: matrix: is a number, expected a list of rows, each with health and action`,
	});
});

for (const [where, text, position] of [
	['after a colon', 'mode:\u00a0observe', '6:6'],
	['after a value', 'mode: observe\u00a0', '6:14'],
	['as indentation', 'storm:\n\u00a0\u00a0at_once: 2', '7:1'],
]) {
	test(`a no-break space ${where} is reported with its position`, async () => {
		const errorLines = await configErrorsOf(`${minimalConfig}${text}\n`);
		assert.match(errorLines.join('\n'), new RegExp(`^${position}: has a no-break .*U\\+00A0`, 'm'));
	});
}

test("a map's own keys override merged keys, and an earlier merged map overrides a later one", () => {
	const { value } = parseYaml(
		'/x',
		'- &a { x: 1, y: 1 }\n- &b { y: 2, z: 2 }\n- { x: 3, <<: [*a, *b] }',
	);
	assert.deepEqual(value, [
		{ x: 1, y: 1 },
		{ y: 2, z: 2 },
		{ x: 3, y: 1, z: 2 },
	]);
});

test('any value survives a round trip: as JSON, in block style, with aliases, and with Windows line endings', async () => {
	const property = fc.property(fc.jsonValue({ maxDepth: 3 }), (generated) => {
		const shared: unknown = JSON.parse(JSON.stringify([generated]));
		const value = { first: shared, second: shared };
		const blocks = stringify(value, { defaultKeyType: 'QUOTE_DOUBLE' });
		for (const text of [
			JSON.stringify(value),
			blocks,
			`\ufeff${blocks.replaceAll('\n', '\r\n')}`,
		]) {
			assert.deepEqual(parseYaml('/x', text).value, value);
		}
	});
	await fc.assert(property, { numRuns: 150 });
});

test('any text is parsed as standard YAML, or is rejected with a line number and without being quoted (I7, I8)', async () => {
	const unit = fc.constantFrom(
		...'\n\t []{},*&!|>%"#\\\u00a0',
		'hunter2',
		'hunter2: ',
		'- ',
		'&a ',
		'*a',
		'---',
	);
	const property = fc.property(fc.string({ unit, maxLength: 12 }), (text) => {
		try {
			const { value } = parseYaml('/x', text, { containsSecrets: true });
			assert.deepEqual(value, parse(text) ?? {});
		} catch (error) {
			if (!(error instanceof ConfigError)) throw error;
			assert.match(error.message, /^\/x:\d+:\d+: /);
			assert.doesNotMatch(error.message, /hunter2/);
		}
	});
	await fc.assert(property, { numRuns: 1000 });
});

/** Tests how problems in an operator's file are formatted, and how token files are parsed. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ConfigError } from '#core/base/errors.ts';
import { parseYaml } from '#core/io/config/yaml.ts';
import {
	configError,
	parseSecret,
	pathText,
	problemsError,
} from '#core/schema/files/operator-file.ts';

test('a JSON pointer is formatted as a dotted path', () => {
	assert.equal(pathText('/networks/storage/http_addr'), 'networks.storage.http_addr');
	assert.equal(pathText('/matrix/3/health'), 'matrix[3].health');
	assert.equal(pathText('/hosts/a~1b'), 'hosts.a/b');
	assert.equal(pathText(`/${'x'.repeat(999)}`).length, 120);
});

const source = parseYaml('/etc/x.yaml', 'a: 1\nb:\n  c: 2\n');
test('a problem is positioned at its value, at its key, or at the nearest ancestor', () => {
	const error = problemsError(source, [
		{ path: '/b', key: 'c', message: 'unknown key' },
		{ path: '/b/nowhere', message: 'expected something' },
		{ path: '/a', message: 'expected text' },
		{ path: '', message: 'has no "d"' },
	]);
	assert.ok(error instanceof ConfigError);
	assert.deepEqual(error.message.split('\n'), [
		'/etc/x.yaml:1:1: has no "d"',
		'/etc/x.yaml:1:4: a: expected text',
		'/etc/x.yaml:3:3: b: unknown key',
		'/etc/x.yaml:3:3: b.nowhere: expected something',
	]);
});
test('at most twenty distinct problems are shown, with the number of the rest', () => {
	const diagnostics = Array.from({ length: 50 }, (_, i) => {
		return { line: 1 + (i % 25), col: 1, message: `problem ${i % 25}` };
	});
	const lines = configError('/x', diagnostics.reverse()).message.split('\n');
	assert.deepEqual(
		[lines.length, lines[0], lines[20]],
		[21, '/x:1:1: problem 0', '/x: and 5 more'],
	);
});

const tokenFiles: readonly (readonly [text: string, token: string | null])[] = [
	['# control-1\nhunter2\n', 'hunter2'],
	['\ufeffhunter2  # control-1\r\n', 'hunter2'],
	['\n', ''],
	['# hunter2\n', null],
	['SecretID: hunter2\n', null],
	['hunter2\nhunter3\n', null],
];
for (const [text, token] of tokenFiles) {
	test(`the token file ${JSON.stringify(text)} is ${token === null ? 'refused without being quoted (I7)' : 'accepted'}`, () => {
		const file = 'consul.token';
		if (token !== null) return assert.equal(parseSecret(file, text), token);
		assert.throws(() => parseSecret(file, text), {
			message: `${file}: must contain exactly one token or key, and otherwise only # comments`,
		});
	});
}

import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { test } from 'node:test';
import { parseWithCache } from '#core/io/config/parse-cache.ts';
import { parseYaml } from '#core/io/config/yaml.ts';
import { fencingYamlOptions, parseFencingFile } from '#core/schema/files/fencing-file.ts';
import { inDirectory } from '#test/fixtures/samples/config.ts';

const entries = Array.from(
	{ length: 1000 },
	(_, i) => `  n${i}: { options: { ip: bmc-${i}.example } }`,
);
const text = `defaults: { agent: fence_ipmilan, options: { password: hunter2 } }\nhosts:\n${entries.join('\n')}\n`;

test('a large fencing file is parsed once, and its cache shows no password (I7)', () => {
	const cache = inDirectory('agents');
	const parse = () => parseFencingFile(parseYaml('fencing.yaml', text, fencingYamlOptions));
	const agents = parseWithCache(cache, text, parse);
	assert.deepEqual(parseWithCache(cache, text, assert.fail), agents);
	assert.ok(!Buffer.from(readFileSync(cache, 'utf8'), 'base64').includes('hunter2'));
});

test('a changed file, a damaged cache and a missing directory each cause a new parse', () => {
	const cache = inDirectory('parsed');
	let parses = 0;
	const load = (content: string, file = cache) => parseWithCache(file, content, () => ++parses);
	assert.deepEqual([load(`${text}#`), load(text), load(text)], [1, 2, 2]);
	writeFileSync(cache, readFileSync(cache).subarray(4));
	assert.deepEqual([load(text), load(text, inDirectory('missing/parsed'))], [3, 4]);
});

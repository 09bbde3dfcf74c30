/** Holds docs/reference/settings.md against the schemas of the operator's files, and the defaults. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { parse } from 'yaml';
import { registry } from '#core/schema/compile.ts';
import '#core/schema/files/fencing-file.ts';
import '#core/schema/files/matrix-file.ts';
import { expectationOf } from '#core/schema/validate.ts';
import { plainText, table } from '#dev/docs/markdown.ts';
import { minimalConfig } from '#dev/docs/settings.ts';
import { readText } from '#test/support/repository.ts';

interface Schema {
	readonly type?: string;
	readonly description?: string;
	readonly deprecated?: boolean;
	readonly properties?: Readonly<Record<string, Schema>>;
	readonly additionalProperties?: Schema | boolean;
	readonly items?: Schema;
}

/** Returns the schema of each key that has a value rather than keys of its own. */
function leavesOf(schema: Schema, path = ''): [key: string, schema: Schema][] {
	const { properties, additionalProperties, items, deprecated } = schema;
	if (deprecated) return [];
	if (items?.properties) return leavesOf(items, `${path}[]`);
	if (typeof additionalProperties === 'object') {
		return leavesOf(additionalProperties, `${path}.${path === 'hosts' ? 'HOST' : 'NAME'}`);
	}
	if (!properties) return [[path, schema]];
	return Object.entries(properties).flatMap(([key, child]) =>
		leavesOf(child, path ? `${path}.${key}` : key),
	);
}

const [configPart = '', fencingPart = '', matrixPart = ''] = readText('docs/reference/settings.md')
	.split(/^## /m)
	.slice(1);

const rowsIn = (part: string) =>
	[...part.matchAll(/^\| `(\S+)` \| (.*?) \| (.*?) \| .+ \|$/gm)].map(
		([line, key = '', , byDefault = '']) => ({ line, key, byDefault }),
	);

for (const [name, part] of Object.entries({
	config: configPart,
	fencing: fencingPart,
	matrix: matrixPart,
})) {
	test(`the reference has each key of the ${name} file, with its type and range`, () => {
		const [leaves, rows] = [new Map(leavesOf(registry.get(name)?.schema ?? {})), rowsIn(part)];
		assert.deepEqual(new Set(rows.map(({ key }) => key)), new Set(leaves.keys()));
		for (const { key, line } of rows) {
			const [start] = table(
				[`\`${key}\``, plainText(expectationOf(leaves.get(key)) ?? '')],
				[],
			).split('\n');
			assert.equal(line.slice(0, start?.length), start);
		}
	});
}

test('to set a key to its documented default changes nothing', () => {
	const literal = rowsIn(configPart).filter(({ byDefault }) => /^`[^`]+`$/.test(byDefault));
	assert.ok(literal.length > 20);
	for (const { key, byDefault } of literal) {
		const [section = '', name] = key.split('.');
		const value = parse(byDefault.slice(1, -1));
		// The other keys of these sections have an effect only with fencing, and with an address.
		const bases = {
			fencing: name !== 'mode' && { mode: 'power-off' },
			rabbitmq: { url: 'http://mq' },
		};
		const base = new Map(Object.entries(bases)).get(section) || {};
		const without = minimalConfig(name ? { [section]: base } : {});
		const written = minimalConfig({ [section]: name ? { ...base, [name]: value } : value });
		// The configuration also tells whether the operator has decided on these two.
		if (['vm_disks', 'fencing.mode'].includes(key))
			assert.deepEqual(written.settings, without.settings, key);
		else assert.deepEqual(written, without, key);
	}
});

/** Which changes of the simulator keep `--compare` from playing an earlier product. */

import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { findMisfits } from '#test/simulated/search/compare/misfits.ts';

const product = 'export interface Nova { readonly hosts: string[]; readonly isUp: boolean }';
const compilerOptions = { strict: true, noEmit: true, types: [], lib: ['es2025'] };

/** What the harness offers as the product's `Nova`, and the error that this causes. */
const rows: Record<string, [string, RegExp]> = {
	'offers more than the product knows fits': [
		"{ hosts: [], isUp: true, zone, 'has-cells': true, read: (host) => host }",
		/^$/,
	],
	'answers with another type does not fit': [
		'{ hosts: new Map(), isUp: true }',
		/^harness\.ts\(3,\d+\): error TS\d+: Type 'Map</,
	],
	'has renamed a property does not fit': ['{ hosts: [], runs: true }', /'isUp' is missing/],
};

for (const [title, [nova, expected]] of Object.entries(rows))
	test(`a harness that ${title}`, (t) => {
		const tree = mkdtempSync(join(tmpdir(), 'misfits-'));
		t.after(() => rmSync(tree, { recursive: true }));
		writeFileSync(join(tree, 'tsconfig.json'), JSON.stringify({ compilerOptions }));
		writeFileSync(join(tree, 'product.ts'), product);
		writeFileSync(
			join(tree, 'harness.ts'),
			`import type { Nova } from './product';\nconst zone = 'a';\nexport const nova: Nova = ${nova};`,
		);
		assert.match(findMisfits(tree, 'harness.ts').join('\n'), expected);
	});

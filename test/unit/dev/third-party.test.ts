/** The licence notices and the bill of materials. */

import assert from 'node:assert/strict';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { fromRoot } from '#cli/repository.ts';
import { billOfMaterials, readBundledPackages } from '#dev/build/third-party.ts';

/** Reads a bundle that has so many bytes of one nested package. */
function readBundleWith(
	t: TestContext,
	license: unknown,
	{ bytesInOutput = 1, file = 'LICENSE.md' } = {},
) {
	const root = mkdtempSync(join(tmpdir(), 'hostmonitor-licences-'));
	t.after(() => rmSync(root, { recursive: true }));
	const folder = 'node_modules/outer/node_modules/@scope/inner';
	mkdirSync(join(root, folder), { recursive: true });
	const manifest = { name: '@scope/inner', version: '1.2.3', license };
	writeFileSync(join(root, folder, 'package.json'), JSON.stringify(manifest));
	writeFileSync(join(root, folder, file), 'Copyright Ann\n');
	const inputs = {
		[`${folder}/lib/index.js`]: { bytesInOutput },
		'handlers/a.ts': { bytesInOutput: 9 },
	};
	return readBundledPackages(root, {
		outputs: { a: { inputs, bytes: 9, imports: [], exports: [] } },
	});
}

test('a package counts only if a bundle has some of its code', async (t) => {
	assert.deepEqual(await readBundleWith(t, 'ISC'), [
		{ name: '@scope/inner', version: '1.2.3', licence: 'ISC', notice: 'Copyright Ann' },
	]);
	assert.deepEqual(await readBundleWith(t, 'GPL-3.0-only', { bytesInOutput: 0 }), []);
});

test('the build fails on a licence that it does not know, and on a missing notice', async (t) => {
	for (const licence of ['GPL-3.0-only', undefined, { type: 'MIT' }])
		await assert.rejects(readBundleWith(t, licence), /inner 1.2.3 .* is not known/);
	await assert.rejects(readBundleWith(t, 'MIT', { file: 'README.md' }), /has no licence file/);
});

test('the built executables have the notices of ajv, execa, yaml and their dependencies', () => {
	const notices = readFileSync(fromRoot('dist/THIRD-PARTY-NOTICES.txt'), 'utf8');
	for (const name of ['ajv', 'execa', 'yaml', 'signal-exit'])
		assert.match(notices, new RegExp(`^${name} [\\d.]+ \\(\\w+\\)\\n\\n[^]*?Copyright`, 'm'));
});

test('the bill of materials has Node, and a package URL for each package', () => {
	const packages = [{ name: '@scope/inner', version: '1.2.3', licence: 'ISC' }];
	const { components } = billOfMaterials('0.8.0+1.gabc', packages, '24.1.0');
	assert.deepEqual(
		components.map(({ purl }) => purl),
		['pkg:generic/node@24.1.0', 'pkg:npm/%40scope/inner@1.2.3'],
	);
});

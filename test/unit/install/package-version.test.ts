/** Tests the version numbers of package builds. */

import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { execa } from 'execa';
import { readPackageVersion } from '#dev/build/package-version.ts';

test('each new commit or change gets a higher version, and the same commit gets the same version', async (t) => {
	const cwd = mkdtempSync(join(tmpdir(), 'hostmonitor-version-'));
	t.after(() => rmSync(cwd, { recursive: true, force: true }));
	const commitAt = async (time: string) => {
		const env = { GIT_COMMITTER_DATE: `2026-12-24T${time}:00Z`, GIT_CONFIG_GLOBAL: '/dev/null' };
		const git = execa({ cwd, env });
		await git`git init`;
		await git`git add .`;
		await git`git -c user.name=Ann -c user.email=ann@example.org commit --allow-empty -m work`;
	};
	const buildAt = async (time: string) => {
		const version = await readPackageVersion(cwd, '0.3.0', Date.parse(`2026-12-24T${time}:00Z`));
		return version.replace(/\.g[\da-f]{7}/, '.HASH');
	};
	assert.equal(await buildAt('08:00'), '0.3.0+20261224080000', 'without git');
	await commitAt('09:00');
	assert.equal(await buildAt('09:10'), '0.3.0+20261224090000.HASH');
	assert.equal(await buildAt('09:20'), '0.3.0+20261224090000.HASH');
	writeFileSync(join(cwd, 'new.ts'), '');
	assert.equal(await buildAt('09:30'), '0.3.0+20261224090000.HASH.20261224093000');
	await commitAt('09:00');
	assert.equal(await buildAt('09:40'), '0.3.0+20261224090001.HASH', 'within the same second');
	await commitAt('07:00');
	assert.equal(
		await buildAt('09:50'),
		'0.3.0+20261224090002.HASH',
		'committed with a clock that is behind',
	);
});

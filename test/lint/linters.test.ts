/** Lints all that is not TypeScript: Ansible, Python, shell and the GitHub workflows. */

import assert from 'node:assert/strict';
import { existsSync } from 'node:fs';
import { delimiter } from 'node:path';
import { describe, test } from 'node:test';
import { execa } from 'execa';
import { fromRoot, readRepositoryFile, root } from '#cli/repository.ts';

const tools = ['.cache/ansible/bin', '.cache/actionlint'].map(fromRoot);
const env = {
	ANSIBLE_HOME: fromRoot('.cache/ansible-home'),
	LC_ALL: 'C.UTF-8',
	PATH: [...tools, process.env['PATH']].join(delimiter),
};
const run = execa({ cwd: root, env, lines: true, timeout: 600_000 });

const listed =
	await run`git ls-files --cached --others --exclude-standard :!test/fixtures/released`;
const files = listed.stdout.filter((file) => existsSync(fromRoot(file)));
const exempt: readonly string[] =
	readRepositoryFile('test/lint/exempt.txt').match(/^[^#\n].*/gm) ?? [];

const scriptsOf = (extension: string, shebang: RegExp) =>
	files
		.filter((file) => !exempt.includes(file))
		.filter((file) => file.endsWith(extension) || shebang.test(readRepositoryFile(file)));
const python = scriptsOf('.py', /^#!.*python/);

describe('the linters', { concurrency: 2 }, () => {
	test("the playbook and the role pass ansible-lint's production profile", async () => {
		const cwd = fromRoot('scripts/ansible');
		await run({ cwd })`ansible-lint --offline --profile production --strict`;
	});

	test('Python passes ruff', async () => {
		const paths = ['scripts/ansible', 'test/system/hosts', ...python];
		const options = ['--no-cache', '--config', 'scripts/ansible/ruff.toml'];
		await run`ruff check ${options} ${paths}`;
		await run`ruff format --diff ${options} ${paths}`;
	});

	for (const file of python) {
		test(`${file} has annotations, and passes mypy`, async () => {
			await run`mypy --strict --ignore-missing-imports --follow-imports silent --cache-dir .cache/mypy ${file}`;
		});
	}

	test('shell scripts pass shellcheck', async () => {
		await run`shellcheck --external-sources ${scriptsOf('.sh', /^#!.*\b(ba)?sh\b/)}`;
	});

	test('the GitHub workflows pass actionlint', async () => {
		await run`actionlint ${files.filter((file) => file.startsWith('.github/workflows/'))}`;
	});

	test('each exempt file still exists', () => {
		assert.deepEqual(
			exempt.filter((file) => !files.includes(file)),
			[],
		);
	});
});

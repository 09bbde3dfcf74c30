/** Tests on this machine that the role shows no secret and no checksum of one, above all when it fails. */

import assert from 'node:assert/strict';
import { chmodSync, readdirSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { execa } from 'execa';
import { parse } from 'yaml';
import { slow, slowIf } from '#test/support/suites/slow.ts';
import { type AnsibleRelease, installOldestAnsible } from './ansible-releases.ts';
import { roleDir, runTasks, writeTree } from './local-tasks.ts';

type Task = Readonly<Record<string, unknown>>;

const flattened = (tasks: unknown): Task[] =>
	((tasks ?? []) as Task[]).flatMap((task) =>
		'block' in task ? [task['block'], task['rescue'], task['always']].flatMap(flattened) : [task],
	);

const secretVariables = [
	'hostmonitor_(bmc_password|bmc_defaults|events_curl|events_apprise|repository)',
	'_hostmonitor_(keys_text|clouds_text|fencing_text|file_text|input_files|to_keep|rabbitmq_password)',
	'_hostmonitor_(all_keys|installers)\\.stdout\\w*',
].join('|');

/** A variable that is only tested, or given to a filter of the role, is not passed on. Neither is a name in a message. */
const secretUse = new RegExp(
	`(?<!['\\w]|hostmonitor_\\w+\\()(${secretVariables})\\b(?!:| else| \\| (length|hostmonitor_))`,
);

test('a task takes a secret only on stdin, and with no_log', () => {
	const dir = join(roleDir, 'tasks');
	const tasks = readdirSync(dir).flatMap((file) =>
		flattened(parse(readFileSync(join(dir, file), 'utf8'))),
	);
	const uses = tasks.flatMap((task) =>
		Object.entries(task)
			.filter(([keyword]) => /^(ansible\.|hostmonitor_|environment$|loop$|name$)/.test(keyword))
			.flatMap(([keyword, value]) =>
				typeof value === 'string' ? [[keyword, value]] : Object.entries(value as object),
			)
			.filter(([, value]) => secretUse.test(JSON.stringify(value)))
			.map(([argument]) => ({ name: task['name'], argument, isHidden: task['no_log'] === true })),
	);
	assert.ok(uses.length > 5, 'the pattern finds the tasks with secrets');
	assert.deepEqual(
		uses.filter(({ argument, isHidden }) => argument !== 'stdin' || !isHidden),
		[],
	);
});

const secret = 'S3cret';

/** Runs a task file with the most verbose output, and asserts that this output lacks the secret. */
async function runVerbosely(
	exitCode: 0 | 2,
	file: string,
	variables: string,
	release: AnsibleRelease,
	...options: readonly string[]
) {
	if (release !== 'newest') await installOldestAnsible();
	const cloud = {
		hostmonitor_controllers: ['h1'],
		hostmonitor_computes: ['h1'],
		_hostmonitor_has_fencing: true,
	};
	const path = join(writeTree({ 'vars.yml': variables }), 'vars.yml');
	const verbose = ['-vvv', '--diff', '-e', `@${path}`, '-e', 'ansible_pipelining=true', ...options];
	const output = await runTasks(exitCode, file, cloud, { release, options: verbose });
	for (const text of [secret, btoa(secret)]) assert.ok(!output.includes(text), output);
	return output;
}

const foreignVault = '!vault |\n  $ANSIBLE_VAULT;1.1;AES256\n  36310a36310a3631';

const mistakes = [
	[
		'variables that cannot be evaluated',
		'check',
		[
			`hostmonitor_events_curl: 'user = "a:${secret}{#1"'`,
			`hostmonitor_events_apprise: 'mailto://a:${secret}@{{ vault_mail_host }}'`,
			`hostmonitor_repository: 'URIs: https://a:b{{${secret}}}@mirror'`,
			'hostmonitor_config: { confirm: "{{ below_a_secret }}" }',
		],
		[
			/hostmonitor_events_curl cannot be evaluated: it is not a valid template/,
			/hostmonitor_events_apprise cannot be evaluated: it uses an undefined variable, vault_mail_host/,
			/hostmonitor_repository cannot be evaluated: it uses an undefined variable\. If it is plain text/,
			/hostmonitor_config cannot be evaluated: it uses an undefined variable, below_a_secret/,
		],
	],
	[
		'a vault that does not open, and a list instead of a text',
		'check',
		[
			`hostmonitor_events_apprise: ['json://a:${secret}@chat']`,
			`hostmonitor_events_curl: ${foreignVault}`,
		],
		[
			/hostmonitor_events_curl cannot be evaluated: it is encrypted/,
			/hostmonitor_events_apprise must be text/,
		],
	],
	[
		'a text instead of a mapping',
		'fencing-file',
		[
			`hostmonitor_bmc_password: ${secret}`,
			`hostmonitor_bmc_defaults: ${secret}`,
			`hostmonitor_block: ${secret}`,
		],
		[/hostmonitor_bmc_defaults must be a mapping/, /hostmonitor_block must be a mapping/],
	],
] as const;

for (const release of ['newest', 'oldest'] as const) {
	for (const [title, file, lines, causes] of mistakes) {
		test(
			`the ${release} ansible-core names ${title}, without the secret`,
			slowIf(release !== 'newest'),
			async () => {
				const output = await runVerbosely(2, file, lines.join('\n'), release);
				for (const cause of causes) assert.match(output, cause);
			},
		);
	}
}

async function writeSecretFile(exitCode: 0 | 2, path: string, ...options: readonly string[]) {
	const { stdout: owner } = await execa('stat', ['-c', '%U:%G', writeTree({})]);
	const variables = {
		_hostmonitor_file: { path, owner, mode: '0640' },
		_hostmonitor_file_text: secret,
	};
	return runVerbosely(
		exitCode,
		'write-secret-file',
		JSON.stringify(variables),
		'newest',
		...options,
	);
}

for (const [title, text, mode, options, changes, expected] of [
	['replaces another text', 'old', 0o640, [], 1, secret],
	['corrects the mode', secret, 0o644, [], 1, secret],
	['changes nothing a second time', secret, 0o640, [], 0, secret],
	['only reports a change with --check', 'old', 0o640, ['--check'], 1, 'old'],
] as const) {
	test(`writing a file with a secret ${title}`, slow, async () => {
		const dir = writeTree({ file: text });
		const path = join(dir, 'file');
		chmodSync(path, mode);
		assert.match(await writeSecretFile(0, path, ...options), new RegExp(` changed=${changes} `));
		assert.deepEqual(
			[readdirSync(dir), readFileSync(path, 'utf8'), statSync(path).mode & 0o777],
			[['file'], expected, 0o640],
		);
	});
}

test('if a file with a secret cannot be written, the output names the cause', slow, async () => {
	assert.match(
		await writeSecretFile(2, join(writeTree({}), 'none/file')),
		/none\/file: .*No such file/,
	);
});

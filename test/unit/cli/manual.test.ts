/** Tests the generated bash completion and man page. */

import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { bashCompletion } from '#cli/completion.ts';
import { commands } from '#cli/main.ts';
import { manualPage } from '#cli/manual.ts';
import { runOperatorCommand } from '#test/support/memory/operator.ts';
import { createSandbox } from '#test/support/memory/sandbox.ts';

const cwd = mkdtempSync(join(tmpdir(), 'hostmonitor-completion-'));
after(() => rmSync(cwd, { recursive: true }));
mkdirSync(join(cwd, 'keys'));
writeFileSync(join(cwd, 'kv 1.json'), '');
// Stands for hostmonitor, and prints its arguments as the names.
writeFileSync(join(cwd, 'stub'), '#!/bin/sh\necho "$2" "$4"', { mode: 0o755 });

/** Returns the completions that bash offers at the end of this line. */
function completionsFor(line: string): string[] {
	const script = `${bashCompletion()}
COMP_WORDS=("$@") COMP_CWORD=$(($# - 1))
_hostmonitor ./stub
printf '%s\\n' "\${COMPREPLY[@]}"`;
	const args = ['-c', script, 'bash', ...line.split(' ')];
	return execFileSync('bash', ['--norc', ...args], {
		cwd,
		env: { PATH: process.env['PATH'] },
		encoding: 'utf8',
	})
		.split('\n')
		.filter(Boolean);
}

const cases: readonly (readonly [line: string, ...words: string[]])[] = [
	['hostmonitor rec', 'recover'],
	['hostmonitor --v', '--version'],
	['hostmonitor recover compute-1 --r', '--reason'],
	['hostmonitor --config a.yaml resume --', '--config', '--dry-run', '--help', '--yes'],
	['hostmonitor validate ', '--bmcs', '--config', '--help', '--json', '--online'],
	['hostmonitor recover n1 --reason '],
	['hostmonitor import ', 'keys', 'kv 1.json', 'stub'],
	['hostmonitor rehearse --kv kv', 'kv 1.json'],
	['hostmonitor rehearse --html = kv', 'kv 1.json'],
	['hostmonitor --config kv', 'kv 1.json'],
	['hostmonitor rotate ca --keys k', 'keys'],
	['hostmonitor rotate c', 'certificates', 'ca'],
	['hostmonitor installer --role ', 'controller', 'compute'],
	['hostmonitor fence --test ', 'hosts'],
	['hostmonitor --config status resume ', 'pauses', 'status'],
];
for (const [line, ...words] of cases) {
	test(`bash completes "${line}" with ${words.join(', ') || 'nothing'}`, () => {
		assert.deepEqual(completionsFor(line).sort(), words.toSorted());
	});
}

test('bash offers every command', () => {
	const names = completionsFor('hostmonitor ').filter((word) => !word.startsWith('--'));
	assert.deepEqual(names, Object.keys(commands));
});

test('completion gets the hosts and pauses in KV, but no name that the shell would interpret', async () => {
	const sandbox = createSandbox({ n1: 'up/up/up', 'n2;x': 'up/up/up' });
	await runOperatorCommand(sandbox, 'pause', '--name', 'switch', '--reason', 'new switch');
	assert.equal(await runOperatorCommand(sandbox, 'names', 'hosts'), 'n1');
	assert.equal(await runOperatorCommand(sandbox, 'names', 'pauses'), 'switch');
});

test('the man page contains the help of every command, and no line of it is taken for a troff request', () => {
	const page = manualPage();
	for (const [name, { summary }] of Object.entries(commands)) {
		assert.ok(
			page.replaceAll('\\-', '-').includes(`.SS ${name}\n.nf\nusage: hostmonitor ${name}`),
			name,
		);
		assert.ok(page.replaceAll('\\-', '-').includes(summary.replaceAll("'", '\\(aq')), summary);
	}
	const requests = new Set(page.match(/^[.'].*?(?= |$)/gm));
	assert.deepEqual([...requests].sort(), ['.SH', '.SS', '.TH', '.fi', '.nf']);
});

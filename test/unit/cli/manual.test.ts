/** Tests the generated bash completion and man page. */

import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { test } from 'node:test';
import { commands } from '../../../scripts/lib/main.ts';
import { bashCompletion, manualPage } from '../../../scripts/lib/manual.ts';

/** Returns the completions that bash offers at the end of this line. */
function completionsFor(line: string): string[] {
	const words = line.split(' ');
	const script = `${bashCompletion()}
COMP_WORDS=("$@") COMP_CWORD=$(($# - 1))
_hostmonitor
printf '%s\\n' "\${COMPREPLY[@]}"`;
	const stdout = execFileSync('bash', ['-c', script, 'bash', ...words], { encoding: 'utf8' });
	return stdout.split('\n').filter(Boolean);
}

const cases: readonly (readonly [line: string, ...words: string[]])[] = [
	['hostmonitor rec', 'recover'],
	['hostmonitor --v', '--version'],
	['hostmonitor recover compute-1 --r', '--reason'],
	['hostmonitor --config a.yaml resume --', '--config', '--dry-run', '--help', '--yes'],
	['hostmonitor recover comp'],
];
for (const [line, ...words] of cases) {
	test(`bash completes "${line}" with ${words.join(', ') || 'no command or option'}`, () => {
		assert.deepEqual(completionsFor(line), words);
	});
}

test('bash offers every command', () => {
	const names = completionsFor('hostmonitor ').filter((word) => !word.startsWith('--'));
	assert.deepEqual(names, Object.keys(commands));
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

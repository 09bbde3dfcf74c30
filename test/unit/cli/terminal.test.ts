/** Runs the built `hostmonitor` on a real pseudo-terminal, which util-linux's `script` provides. */

import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { PassThrough } from 'node:stream';
import { after, test } from 'node:test';
import { stripVTControlCharacters } from 'node:util';
import { execa } from 'execa';
import { confirm } from '#cli/cli/terminal.ts';
import { fromRoot } from '#cli/repository.ts';
import { shellQuote } from '#core/messages/text.ts';
import { hostsInRacks, writeInventedCloud } from '#test/support/page/invented-cloud.ts';
import { slow } from '#test/support/suites/slow.ts';

const dir = mkdtempSync(join(tmpdir(), 'hostmonitor-terminal-'));
after(() => rmSync(dir, { recursive: true }));

const program = fromRoot('dist/scripts/hostmonitor.js');
const cloud = writeInventedCloud(dir, { hosts: hostsInRacks(2, 2) });
const rehearse = [process.execPath, program, 'rehearse', ...cloud, '--failure', 'power']
	.map(shellQuote)
	.join(' ');

/** Returns all that a terminal of 60 columns receives from a shell command. */
async function onTerminal(command: string): Promise<string> {
	const args = ['-qec', `stty cols 60; ${command}`, '/dev/null'];
	const env = { TERM: 'xterm', NO_COLOR: '', SHELL: '/bin/sh' };
	return (await execa('script', args, { env, stdin: 'ignore' })).stdout.replaceAll('\r\n', '\n');
}

test(
	'on a terminal, rehearse shows its progress, erases it, and prints a coloured report that fits',
	slow,
	async () => {
		const [, progress, report = ''] = (await onTerminal(rehearse)).split('\r\x1b[K');
		assert.equal(progress, 'Simulating 1 of 1: a host and its BMC lose power');
		assert.ok(report.includes('\x1b[1;31mOPERATOR'), report);
		const lines = stripVTControlCharacters(report).split('\n');
		assert.ok(lines.includes('    hostmonitor recover r1-n1 --is-off --reason "TEXT"'), report);
		for (const line of lines) assert.ok(line.length <= 60 || /^ +hostmonitor /.test(line), line);
	},
);

test(
	'a pipe gets no progress, no colour and no narrower lines, also from a terminal',
	slow,
	async () => {
		const output = await onTerminal(`${rehearse} 2>&1 | cat`);
		assert.equal(output, stripVTControlCharacters(output));
		assert.match(output, /^4 hosts in 2 racks.*\n(.*\n)*.{110}/);
	},
);

test('an interruption ends the wait for an answer', async () => {
	const aborter = new AbortController();
	const answer = confirm('Go on? ', aborter.signal, new PassThrough(), new PassThrough());
	aborter.abort(new Error('interrupted by SIGINT'));
	await assert.rejects(answer, /interrupted by SIGINT/);
});

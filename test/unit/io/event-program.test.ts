/** Tests how the operator's event program is run, with real processes. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { runEventProgram } from '#core/io/event-program.ts';

const input = { stdin: 'x'.repeat(200_000), env: {} };
const options = {
	env: { OS_PASSWORD: 'secret' },
	signal: new AbortController().signal,
	timeoutMs: 60_000,
};
const sh = (text: string) => ['/bin/sh', '-c', text];

test('a program gets no credentials, and need not read its event', async () => {
	assert.equal(await runEventProgram(sh('[ -z "$OS_PASSWORD" ]'), input, options), null);
});

test("a failure names neither the program's arguments nor its output (I7)", async () => {
	assert.equal(
		await runEventProgram(sh('echo secret >&2; exit 3'), input, options),
		'/bin/sh failed with exit code 3',
	);
	assert.equal(
		await runEventProgram(['/nowhere'], input, options),
		'/nowhere cannot be run: ENOENT',
	);
});

test('a program that hangs is killed', async () => {
	assert.match(
		(await runEventProgram(sh('sleep 600'), input, { ...options, timeoutMs: 50 })) ?? '',
		/timed out/,
	);
});

/** Tests how the operator's event program is run, with real processes. */

import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { runEventProgram, whyNotUsable } from '#checks/events/event-program.ts';
import { fromRoot } from '#cli/repository.ts';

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

test("a shipped program is unusable without its file or its tool, and another's arguments are its own", (t) => {
	const PATH = mkdtempSync(join(tmpdir(), 'hostmonitor-tools-'));
	t.after(() => rmSync(PATH, { recursive: true }));
	const [webhook, file] = [fromRoot('consul.d/events/webhook'), join(PATH, 'events.curl')];
	assert.match(whyNotUsable([webhook], { PATH }) ?? '', /needs a file/);
	assert.equal(whyNotUsable([webhook, file], { PATH }), `${file}: ENOENT`);
	writeFileSync(file, '');
	assert.equal(whyNotUsable([webhook, file], { PATH }), 'curl: ENOENT');
	for (const name of ['curl', 'mail']) writeFileSync(join(PATH, name), '', { mode: 0o755 });
	assert.equal(whyNotUsable([webhook, file], { PATH }), null);
	assert.equal(whyNotUsable([join(PATH, 'mail'), 'oncall@example.org'], { PATH }), null);
});

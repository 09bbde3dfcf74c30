/** Tests the stream to systemd's journal against a unix socket that stands in for journald. */

import assert from 'node:assert/strict';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { test } from 'node:test';
import { openJournal } from '#core/io/journal.ts';
import { extendTimeouts } from '#test/support/timeouts.ts';

test('the journal receives the header with our identifier, and then each line with its priority', async (t) => {
	extendTimeouts(t);
	const directory = mkdtempSync(join(tmpdir(), 'journal-'));
	t.after(() => rmSync(directory, { recursive: true }));
	const path = join(directory, 'stdout');
	const server = createServer({ allowHalfOpen: true });
	t.after(() => server.close());
	await once(server.listen(path), 'listening');
	const received = once(server, 'connection').then(([socket]) => {
		// Like journald, the server closes its side and sends nothing.
		socket.end();
		return text(socket);
	});
	const journal = openJournal(path);
	journal.write(4, 'first');
	journal.write(6, 'second');
	await journal.end();
	assert.equal(await received, 'hostmonitor\n\n6\n1\n0\n0\n0\n<4>first\n<6>second\n');
});

test('without a journal the lines are discarded, and closing does not hang', async () => {
	const journal = openJournal('/nonexistent/stdout');
	journal.write(6, 'lost');
	await journal.end();
	await openJournal('/nonexistent/stdout').end();
});

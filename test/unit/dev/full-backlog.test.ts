/** Tests that a stopped process can be made to look like a dead host. */

import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { test } from 'node:test';
import { fillBacklog, isAccepted } from '#dev/demo/full-backlog.ts';

const listenAndStop = `const server = require('node:net').createServer();
server.listen({ host: '127.0.0.1', port: 0, backlog: 16 }, () => {
	require('node:fs').writeSync(1, String(server.address().port));
	process.kill(process.pid, 'SIGSTOP');
});`;

test('the kernel accepts connections for a stopped process only until its backlog is full', async (t) => {
	const child = spawn(process.execPath, ['-e', listenAndStop]);
	t.after(() => child.kill('SIGKILL'));
	const port = Number(await once(child.stdout, 'data'));
	assert.equal(await isAccepted('127.0.0.1', port), true);
	await fillBacklog('127.0.0.1', port);
	assert.equal(await isAccepted('127.0.0.1', port), false);
});

/**
 * Tests checks/masakari on real agents, with an embedded Masakari that imitates release 22 behind
 * uWSGI.
 */

import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { findingLinePattern } from '#test/support/findings.ts';
import { type MasakariApi, startMasakariApi } from '#test/support/stand-in/masakari/api.ts';
import { isPermissionCheck } from '#test/support/stand-in/masakari/faults.ts';
import type { Caller } from '#test/support/stand-in/masakari/server.ts';
import { openSharedCloud } from './shared-cloud.ts';

let caller: Caller = { project: 'service' };
let api: MasakariApi;
before(async () => {
	api = await startMasakariApi({
		hosts: ['compute-1', 'compute-2'],
		authenticate: () => caller,
		release: 22,
		withoutDate: true,
		postDelayMs: 200,
	});
});
after(() => api?.close());

const clockUnknownLine = findingLinePattern('clock-unknown', 1);

/** Runs the check with this `mode` setting. */
async function runCheck(mode = 'act') {
	const { run, writeConfig } = await openSharedCloud();
	return run(
		'checks/masakari',
		[],
		writeConfig({ masakari: { endpoint: api.url, auth: 'none' }, mode }),
	);
}

test('checks/masakari tests the permission to notify once, and stores the result without a secret (I7)', async () => {
	const { run, writeConfig, kv } = await openSharedCloud();
	const config = writeConfig({ masakari: { endpoint: api.url, auth: 'none' } });
	for (const _ of [1, 2]) {
		const { exitCode, stdout, stderr } = await run('checks/masakari', [], config);
		assert.deepEqual([exitCode, stderr], [1, ''], stdout);
		assert.match(stdout, clockUnknownLine);
	}
	assert.equal(api.calls.filter(isPermissionCheck).length, 1);
	const [entry, ...otherEntries] = await kv.all();
	assert.deepEqual([entry?.key, otherEntries], ['right-to-notify', []]);
	assert.match(
		entry?.text ?? '',
		/^\{"version":1,"answers":\{"[0-9a-f]{16}":\{"asked_at":\d+,"refusal":null,/,
	);
});

test('a user who may read but not notify is critical before any host dies, except in mode observe', async () => {
	caller = { project: 'service', forbidden: ['notifications:create'] };
	const { exitCode, stdout } = await runCheck();
	assert.equal(exitCode, 2);
	assert.match(stdout, findingLinePattern('masakari-refuses', 2, 'openstack role add'));
	const callsBefore = api.calls.length;
	assert.equal((await runCheck('observe')).exitCode, 1);
	assert.equal(api.calls.slice(callsBefore).filter(isPermissionCheck).length, 0);
	caller = { project: 'service' };
});

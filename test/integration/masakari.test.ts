/** checks/masakari on real agents, beside a Masakari 22 behind uWSGI. */

import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { linePattern } from '../../handlers/lib/messages/findings.ts';
import { type MasakariApi, startMasakariApi } from '../harness/masakari/api.ts';
import { isProbe } from '../harness/masakari/faults.ts';
import type { Caller } from '../harness/masakari/server.ts';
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

const noDate = linePattern('clock-unknown', 1);

/** Runs the check, in this mode. */
async function check(mode = 'act') {
	const { run, configure } = await openSharedCloud();
	return run(
		'checks/masakari',
		[],
		configure({ masakari: { endpoint: api.url, auth: 'none' }, mode }),
	);
}

test('checks/masakari asks once whether we may notify, and keeps the answer without a secret (I7)', async () => {
	const { run, configure, kv } = await openSharedCloud();
	const config = configure({ masakari: { endpoint: api.url, auth: 'none' } });
	for (const _ of [1, 2]) {
		const { exitCode, stdout, stderr } = await run('checks/masakari', [], config);
		assert.deepEqual([exitCode, stderr], [1, ''], stdout);
		assert.match(stdout, noDate);
	}
	assert.equal(api.calls.filter(isProbe).length, 1);
	const [kept, ...more] = await kv.all();
	assert.deepEqual([kept?.key, more], ['right-to-notify', []]);
	assert.match(
		kept?.text ?? '',
		/^\{"version":1,"answers":\{"[0-9a-f]{16}":\{"asked_at":\d+,"refusal":null,/,
	);
});

test('a user who may read and not notify is critical before any host dies, but not in mode observe', async () => {
	caller = { project: 'service', forbidden: ['notifications:create'] };
	const { exitCode, stdout } = await check();
	assert.equal(exitCode, 2);
	assert.match(stdout, linePattern('masakari-refuses', 2, 'openstack role add'));
	const asked = api.calls.length;
	assert.equal((await check('observe')).exitCode, 1);
	assert.equal(api.calls.slice(asked).filter(isProbe).length, 0);
	caller = { project: 'service' };
});

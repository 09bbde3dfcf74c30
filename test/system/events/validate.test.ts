/** Tests on real agents that `validate --online` finds problems before a host fails. */

import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { generatedTimeAt } from '#core/model/openstack.ts';
import { buildNotification } from '#core/protocol/masakari.ts';
import { runBundle } from '#test/support/bundle.ts';
import { startCloud } from '#test/support/consul/cloud.ts';
import { codesIn } from '#test/support/findings.ts';
import { startMasakariApi } from '#test/support/stand-in/masakari/api.ts';

test('one run reports problems with sessions, BMCs, host patterns, unmonitored hosts, events and another monitor', async (t) => {
	const masakari = await startMasakariApi({ hosts: ['compute-1', 'gpu-1'] });
	t.after(() => masakari.close());
	const cloud = await startCloud({
		controllers: 1,
		computes: 1,
		gossip: 'fast',
		args: ['-hcl', 'session_ttl_min = "5m"'],
	});
	t.after(() => cloud.close());
	const yesterday = generatedTimeAt(Date.now() - 86_400_000);
	await fetch(`${masakari.url}/notifications`, {
		method: 'POST',
		headers: { 'Content-Type': 'application/json' },
		body: JSON.stringify(buildNotification('compute-1', 'STARTED', yesterday)),
	});
	const controller = cloud.host('controller-1');
	writeFileSync(
		join(controller.dir, 'fencing.yaml'),
		'hosts: { compute-1: { agent: /bin/false } }',
		{ mode: 0o600 },
	);
	const config = controller.writeConfig({
		masakari: { endpoint: masakari.url, auth: 'none' },
		hosts: { include: ['compute-*', 'rack-*'] },
		agent_probe: true,
		fencing: { mode: 'power-off' },
		events: { run: ['/bin/true'] },
	});
	const { exitCode, stdout, stderr, all } = await runBundle('scripts/hostmonitor', [
		'validate',
		'--online',
		'--config',
		config,
	]);
	assert.equal(exitCode, 69, all);
	assert.deepEqual(codesIn(stderr).sort(), ['bmc-unreadable', 'session-refused']);
	assert.match(stderr, /session_ttl_min is 5m/);
	assert.match(stdout, /\nnot ready to act.* bmcs\b.* session-refused.*$/);
	for (const code of [
		'entry-fits-nobody',
		'events-not-loaded',
		'host-unmonitored',
		'other-monitor',
	])
		assert.ok(codesIn(stdout).includes(code), all);
	assert.equal(
		await controller.agent(cloud.hub).runConsul('kv', 'get', '-recurse', ''),
		'',
		'nothing was written',
	);
});

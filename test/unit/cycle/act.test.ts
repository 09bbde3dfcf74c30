/**
 * Tests how a cycle carries out its steps: which need the lock, and that a failed one stops no
 * other.
 */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { NotificationStatusResult } from '#core/io/openstack/masakari-client.ts';
import {
	createSandbox,
	incidentIn,
	putInKv,
	runOneCycle,
	takeLockAsPeer,
	throwConsulTimeout,
} from '#test/support/memory/sandbox.ts';
import {
	defaultStorm,
	healthyHosts,
	incidentOf,
	isoTimeAt,
	notificationRowOf,
	notifiedIncidentOf,
	withSameHealth,
} from '#test/support/memory/world.ts';

const bothDown = { ...healthyHosts, ...withSameHealth(['n1', 'n2'], 'down/down/down') };

test('the status of a recovery is stored even if another controller holds the lock', async () => {
	const sandbox = createSandbox({ ...healthyHosts, n1: 'down/down/down' });
	putInKv(sandbox, 'hosts/n1', notifiedIncidentOf('n1', -60));
	takeLockAsPeer(sandbox);
	const { result } = await runOneCycle(sandbox);
	assert.equal(incidentIn(sandbox)?.masakari_status, 'finished');
	assert.deepEqual(
		[result.isLeftToAnotherRun, result.failures],
		[false, []],
		'nothing needs the lock',
	);
	const { effects } = sandbox;
	await runOneCycle(sandbox);
	assert.equal(
		effects.filter((effect) => effect === 'readNotificationStatus').length,
		1,
		'a final status is not read again',
	);
});
test('a failure to read the status of one host does not affect the others', async () => {
	const sandbox = createSandbox(bothDown);
	for (const host of ['n1', 'n2']) putInKv(sandbox, `hosts/${host}`, notifiedIncidentOf(host, -60));
	const { masakari } = sandbox.open();
	const readNotificationStatus = async (uuid: string): Promise<NotificationStatusResult> =>
		uuid === 'row-n1-60' ? { ok: false, error: '500' } : { ok: true, status: 'running' };
	const { result } = await runOneCycle(sandbox, 'c1', {
		masakari: { ...masakari, readNotificationStatus },
	});
	assert.deepEqual(result.failures, ['n1: cannot read the status of notification row-n1-60: 500']);
	assert.equal(incidentIn(sandbox, 'n2')?.masakari_status, 'running');
});
test('a late status is not stored in the next incident of the host (I2)', async () => {
	const sandbox = createSandbox({ ...healthyHosts, n1: 'down/down/down' });
	putInKv(sandbox, 'hosts/n1', notifiedIncidentOf('n1', -600));
	const next = notifiedIncidentOf('n1', -20);
	sandbox.after('readNotificationStatus', () => putInKv(sandbox, 'hosts/n1', next));
	await runOneCycle(sandbox);
	assert.deepEqual(incidentIn(sandbox), next);
});

test('a notification that a dead process left in Masakari is adopted, not sent again (I2)', async () => {
	const sandbox = createSandbox({ ...healthyHosts, n1: 'down/down/down' });
	putInKv(sandbox, 'hosts/n1', incidentOf('n1', -5));
	const { masakari } = sandbox.open();
	const readFacts: typeof masakari.readFacts = async (now) => {
		const facts = await masakari.readFacts(now);
		return facts.ok ? { ...facts, rows: [notificationRowOf('n1', -5)] } : facts;
	};
	await runOneCycle(sandbox, 'c2', { masakari: { ...masakari, readFacts } });
	const { state, uuid, generated_times } = incidentIn(sandbox) ?? {};
	assert.deepEqual([state, uuid, generated_times], ['notified', 'row-n1-5', [isoTimeAt(-5)]]);
	assert.equal(sandbox.posts.length, 0);
});

test('two failed hosts that may be recovered are reported in separate cycles', async () => {
	const sandbox = createSandbox(bothDown, { storm: { ...defaultStorm, atOnce: 2, perHour: 2 } });
	await runOneCycle(sandbox);
	sandbox.advanceSeconds(16);
	const { result } = await runOneCycle(sandbox);
	assert.deepEqual([result.notified, sandbox.posts.length], [['n1'], 1]);
	await runOneCycle(sandbox);
	assert.deepEqual(
		sandbox.posts.map(({ hostname }) => hostname),
		['n1', 'n2'],
	);
});
test('a step that fails under the lock is reported, and the next cycle retries it', async () => {
	const sandbox = createSandbox(healthyHosts);
	putInKv(sandbox, 'hosts/n1', notifiedIncidentOf('n1', -600, { masakari_status: 'finished' }));
	await runOneCycle(sandbox);
	sandbox.advanceSeconds(16);
	sandbox.before('transact', throwConsulTimeout);
	const { result } = await runOneCycle(sandbox);
	assert.deepEqual([result.closed, result.failures], [[], ['no answer']]);
	assert.deepEqual((await runOneCycle(sandbox)).result.closed, ['n1'], 'the next cycle closes it');
});

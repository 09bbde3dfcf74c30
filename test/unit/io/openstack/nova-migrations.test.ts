/** Tests the requests of `drain` and `hosts` against the stand-in's Nova. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { answerOf } from '#cli/operate/drain/read-hosts.ts';
import { openNova } from '#core/io/openstack/nova-client.ts';
import { newServer } from '#test/support/stand-in/nova/state.ts';
import { monitorUser, startStandIn } from '#test/support/stand-in/openstack.ts';

test('a VM is migrated off a disabled host, and back only once that is enabled', async (t) => {
	const server = newServer(1, 'n1', 2048);
	const { id } = server;
	const standIn = await startStandIn({ hosts: ['n1', 'n2'], servers: [server] });
	t.after(standIn.close);
	const headers = { 'X-Auth-Token': standIn.keystone.issueToken(monitorUser.name) };
	const authorization = { endpoint: '', nova: standIn.novaUrl, headers, roles: ['admin'] };
	const limits = { signal: t.signal, timeoutMs: 60_000, connectTimeoutMs: 60_000, now: Date.now };
	const nova = openNova(async () => authorization, limits);
	const readService = async () => answerOf(await nova.readService('n1')) ?? assert.fail();
	const migrate = async (to: string | null) => {
		answerOf(await nova.migrateVmLive(id, to));
		return answerOf(await nova.readVm(id))?.host;
	};

	answerOf(await nova.disable(await readService(), 'patch'));
	assert.equal((await readService()).disabledReason, 'patch');
	assert.deepEqual([await migrate(null), await migrate('n1')], ['n2', 'n2']);
	const countVms = async (hasTime: boolean) =>
		Object.fromEntries(answerOf(await nova.readVmCounts(() => hasTime)));
	const { pageSize } = standIn.nova;
	standIn.nova.pageSize = 1;
	assert.deepEqual([await countVms(true), await countVms(false)], [{ n1: 0, n2: 1 }, { n1: 0 }]);
	standIn.nova.pageSize = pageSize;
	answerOf(await nova.enable(await readService()));
	assert.equal(await migrate('n1'), 'n1');

	const records = answerOf(await nova.readMigrations({ instance_uuid: id }));
	assert.deepEqual(
		records.map(({ type, status }) => `${type} ${status}`),
		['live-migration completed', 'live-migration error', 'live-migration completed'],
	);
	assert.deepEqual(answerOf(await nova.readEvacuations('n1')), []);
	assert.equal(answerOf(await nova.readVm(id))?.memoryMb, 2048);
});

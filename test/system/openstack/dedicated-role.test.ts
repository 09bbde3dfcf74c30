/** The credentials that `protect` makes on the real Keystone for an administrator with the dedicated role. */

import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { mkdirSync } from 'node:fs';
import { test } from 'node:test';
import { openNovaOf } from '#cli/cli/operator-credentials.ts';
import { readRepositoryFile } from '#cli/repository.ts';
import { openAuthorize } from '#core/io/openstack/authorize.ts';
import { readPools } from '#core/io/openstack/cinder-client.ts';
import { loadCloud } from '#core/io/openstack/credentials.ts';
import { noTokenFile } from '#core/io/openstack/token-file.ts';
import { backendOf, isListed } from '#core/model/cinder.ts';
import { eventually } from '#test/support/eventually.ts';
import { createCredential } from '#test/support/openstack/protect.ts';
import { listAt, textAt } from '#test/support/openstack/real-keystone.ts';
import { idleHosts, openTestbed } from './testbed.ts';

test('only the credential with the role admin gets an action on a VM through to Nova', async (t) => {
	const { openstack } = await openTestbed();
	const { rest, authUrl } = openstack;
	const idOf = async (kind: string) =>
		textAt(listAt(await rest('GET', `${authUrl}/${kind}?name=admin`), kind)[0], 'id');
	const created = await rest('POST', `${authUrl}/roles`, { role: { name: 'hostmonitor' } });
	const user = `${authUrl}/projects/${await idOf('projects')}/users/${await idOf('users')}`;
	await rest('PUT', `${user}/roles/${textAt(created, 'role', 'id')}`);

	/** Runs `protect`, and asks with its credential for the hard reboot of a VM that does not exist. */
	async function rebootWithCredentialFor(keys: string, settings: object) {
		const file = await createCredential(openstack, { settings, hosts: [idleHosts[0]], keys });
		const { cloud } = loadCloud('monitor', { OS_CLIENT_CONFIG_FILE: file });
		return openNovaOf(cloud, t.signal).nova.startVm({ id: randomUUID(), status: 'ERROR' });
	}

	const refusal = await rebootWithCredentialFor('dedicated', {});
	assert.match(refusal.ok ? '' : refusal.error, /^not sent to Nova: without the role admin/);
	const answer = await rebootWithCredentialFor('starting', { start_vms: 'auto' });
	assert.equal(!answer.ok && answer.status, 404);
});

test("with the manual's policy, that role lists Cinder's pools, and the backends that have none", async (t) => {
	const { openstack } = await openTestbed();
	const file = await createCredential(openstack, {
		settings: {},
		hosts: [idleHosts[0]],
		keys: 'dedicated',
	});
	const { cloud } = loadCloud('monitor', { OS_CLIENT_CONFIG_FILE: file });
	const limits = { signal: t.signal, timeoutMs: 30_000, connectTimeoutMs: 5000, now: Date.now };
	const read = () => readPools(openAuthorize(cloud, noTokenFile, limits), t.signal);
	assert.match(JSON.stringify(await read()), /"ok":false.*403/);

	const [line = assert.fail()] =
		/^"context_is_admin".*$/m.exec(readRepositoryFile('docs/openstack-settings.md')) ?? [];
	mkdirSync(openstack.site.path('conf', 'no-policies'), { recursive: true });
	openstack.site.write('conf/no-policies/manual.yaml', line);
	await openstack.service('cinder-api').restart();
	// One service has been down since before the first reading. The other belongs to a cluster that has a pool.
	await openstack.sql(
		'cinder',
		`insert into services (created_at, host, cluster_name, "binary", topic, report_count, disabled, frozen, deleted)
		select '2020-01-01', host, cluster, 'cinder-volume', 'cinder-volume', 0, false, false, false
		from (values ('old@nfs', null), ('second@array', 'controller@array')) as added (host, cluster)`,
	);
	await eventually(
		async () => {
			const reading = await read();
			assert.ok(reading.ok && !reading.servicesError, JSON.stringify(reading));
			const backends = reading.pools?.map((pool) => [backendOf(pool.name), isListed(pool)]);
			assert.deepEqual(backends, [
				['controller@array', true],
				['old@nfs', false],
			]);
			return true;
		},
		{ what: "Cinder's backends", timeoutMs: 60_000, everyMs: 2000 },
	);
});

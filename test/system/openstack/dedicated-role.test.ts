/** The credentials that `protect` makes on the real Keystone for an administrator with the dedicated role. */

import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { test } from 'node:test';
import { openNovaOf } from '#cli/cli/operator-credentials.ts';
import { loadCloud } from '#core/io/openstack/credentials.ts';
import { runBundle } from '#test/support/bundle.ts';
import { listAt, textAt } from '#test/support/openstack/real-keystone.ts';
import { idleHosts, openTestbed } from './testbed.ts';

test('only the credential with the role admin gets an action on a VM through to Nova', async (t) => {
	const { rest, authUrl, site, cloudsFile } = (await openTestbed()).openstack;
	const idOf = async (kind: string) =>
		textAt(listAt(await rest('GET', `${authUrl}/${kind}?name=admin`), kind)[0], 'id');
	const created = await rest('POST', `${authUrl}/roles`, { role: { name: 'hostmonitor' } });
	const user = `${authUrl}/projects/${await idOf('projects')}/users/${await idOf('users')}`;
	await rest('PUT', `${user}/roles/${textAt(created, 'role', 'id')}`);

	/** Runs `protect`, and asks with its credential for the hard reboot of a VM that does not exist. */
	async function rebootWithCredentialFor(keys: string, settings: object) {
		const networks = { storage: { http_addr: 'http://127.0.0.1:8500' } };
		const config = JSON.stringify({ networks, masakari: { cloud: 'monitor' }, ...settings });
		const files = ['--config', site.write(`${keys}.yaml`, config), '--keys', site.path(keys)];
		const env = { OS_CLIENT_CONFIG_FILE: cloudsFile, OS_CLOUD: 'admin' };
		const args = ['protect', ...files, idleHosts[0]];
		const { exitCode, all } = await runBundle('scripts/hostmonitor', args, 'null', env);
		assert.equal(exitCode, 0, all);
		const { cloud } = loadCloud('monitor', {
			OS_CLIENT_CONFIG_FILE: site.path(keys, 'clouds.yaml'),
		});
		return openNovaOf(cloud, t.signal).nova.startVm({ id: randomUUID(), status: 'ERROR' });
	}

	const refusal = await rebootWithCredentialFor('dedicated', {});
	assert.match(refusal.ok ? '' : refusal.error, /^not sent to Nova: without the role admin/);
	const answer = await rebootWithCredentialFor('starting', { start_vms: 'auto' });
	assert.equal(!answer.ok && answer.status, 404);
});

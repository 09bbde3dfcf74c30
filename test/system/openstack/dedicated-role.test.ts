/** The credentials that `protect` makes on the real Keystone for an administrator with the dedicated role. */

import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { test } from 'node:test';
import { openNovaOf } from '#cli/cli/operator-credentials.ts';
import { loadCloud } from '#core/io/openstack/credentials.ts';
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

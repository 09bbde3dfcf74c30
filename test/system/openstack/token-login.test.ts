/** The manual's login with a token, with the real client and the real Keystone. */

import assert from 'node:assert/strict';
import { join } from 'node:path';
import { test } from 'node:test';
import { fromRoot } from '#cli/repository.ts';
import { runAsAdmin } from '#test/support/openstack/admin-shell.ts';
import { readText } from '#test/support/repository.ts';
import { idleHosts, openTestbed } from './testbed.ts';

test('restart-vms logs in with the token that `openstack token issue` prints', async () => {
	const { openstack, cloud } = await openTestbed();
	const [printed = assert.fail()] =
		/^OS_TOKEN=.*/m.exec(readText('docs/reference/commands.md')) ?? [];
	const config = join(cloud.controllers[0]?.dir ?? '', 'hostmonitor.yaml');
	const program = `${process.execPath} ${fromRoot('dist/scripts/hostmonitor.js')}`;
	const line = printed
		.replace('hostmonitor', program)
		.replace('HOST', `${idleHosts[0]} --config ${config}`);

	const { exitCode, all } = await runAsAdmin(openstack, line);
	assert.equal(exitCode, 0, all);
	// The administrator's password is in clouds.yaml too, and must not be what has worked.
	const refused = await runAsAdmin(openstack, line.replace(/\$\(.*\)/, 'not-a-token'));
	assert.match(refused.all, /openstack token issue/);
});

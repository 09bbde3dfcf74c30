/** The list of projects, on the real Keystone. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { readProjects } from '#core/io/openstack/project-list.ts';
import { openTestbed } from './testbed.ts';

test('the projects after the thousandth are listed too', async (t) => {
	const { sql, authUrl, issueToken } = (await openTestbed()).openstack;
	await sql(
		'keystone',
		`insert into project (id, name, extra, enabled, domain_id, parent_id, is_domain)
		select md5(n::text), 'many-' || n, '{}', true, 'default', 'default', false from generate_series(1, 1200) n`,
	);
	t.after(() => sql('keystone', "delete from project where name like 'many-%'"));
	const headers = { 'X-Auth-Token': await issueToken('monitor', 'service') };
	const authorize = async () => ({ endpoint: authUrl, identity: authUrl, headers, tls: {} });
	const list = await readProjects(authorize, t.signal);
	assert.ok(list.ok && list.isComplete, JSON.stringify(list));
	assert.equal([...list.names.values()].filter((name) => name.startsWith('many-')).length, 1200);
});

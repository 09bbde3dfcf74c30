/** `history --by-project` on the real Keystone and Nova. */

import assert from 'node:assert/strict';
import { join } from 'node:path';
import { test } from 'node:test';
import type { ProjectHistory } from '#cli/operate/history/projects.ts';
import { runBundle } from '#test/support/bundle.ts';
import { eventually } from '#test/support/eventually.ts';
import { createCredential } from '#test/support/openstack/protect.ts';
import { listAt, textAt } from '#test/support/openstack/real-keystone.ts';
import { jsonOf, send } from '#test/support/servers/raw-request.ts';
import { idleHosts, openTestbed } from './testbed.ts';

test("a project is found by its name, and its VMs' lifetime outlasts a rebuild and a deletion", async (t) => {
	const { openstack, nova, cloud } = await openTestbed();
	const { rest, authUrl, novaUrl, sql } = openstack;
	const idOf = async (kind: string, name: string) =>
		textAt(listAt(await rest('GET', `${authUrl}/${kind}?name=${name}`), kind)[0], 'id');
	const created = await rest('POST', `${authUrl}/projects`, { project: { name: 'bank' } });
	const bank = textAt(created, 'project', 'id');
	const [user, role] = [await idOf('users', 'admin'), await idOf('roles', 'admin')];
	await rest('PUT', `${authUrl}/projects/${bank}/users/${user}/roles/${role}`);
	const headers = {
		'x-auth-token': await openstack.issueToken('admin', 'bank'),
		'openstack-api-version': 'compute 2.53',
	};
	const flavorRef = textAt(listAt(await rest('GET', `${novaUrl}/flavors`), 'flavors')[0], 'id');
	const boot = async (name: string) => {
		const server = { name, imageRef: nova.imageId, flavorRef, networks: 'none' };
		const reply = await send(`${novaUrl}/servers`, { method: 'POST', headers, body: { server } });
		assert.equal(reply.status, 202, reply.text);
		const id = String(jsonOf(reply, 'server', 'id'));
		await nova.untilVm(id, `${name} ACTIVE`, ({ status }) => status === 'ACTIVE');
		return id;
	};
	const remove = async (id: string) => {
		await rest('DELETE', `${novaUrl}/servers/${id}`);
		const query = `select 1 from instances where uuid = '${id}' and deleted > 0`;
		await eventually(async () => (await sql('nova', query))[0], { what: `the deletion of ${id}` });
	};
	const [kept, deleted] = await Promise.all([boot('kept'), boot('deleted')]);
	// Both have existed for ten hours. A rebuild then does to Nova's dates what an evacuation does.
	const earlier = ['created_at', 'launched_at'].map((at) => `${at} = ${at} - interval '10 hours'`);
	await sql('nova', `update instances set ${earlier.join(', ')} where project_id = '${bank}'`);
	await rest('POST', `${novaUrl}/servers/${kept}/action`, { rebuild: { imageRef: nova.imageId } });
	await nova.untilVm(kept, 'the rebuild', ({ status }) => status === 'ACTIVE');
	await remove(deleted);

	// The credential that `protect` makes has access rules, which must allow both lists.
	const env = {
		HOSTMONITOR_CONFIG: join(cloud.controllers[0]?.dir ?? '', 'hostmonitor.yaml'),
		OS_CLIENT_CONFIG_FILE: await createCredential(openstack, {
			settings: {},
			hosts: [idleHosts[0]],
			keys: 'availability',
		}),
	};
	async function readBank(...args: string[]): Promise<ProjectHistory> {
		const argv = ['history', '--by-project', '--project', 'bank', '--json', ...args];
		const { exitCode, all, stdout } = await runBundle('scripts/hostmonitor', argv, '', env);
		// A period from before the first record has no percentage.
		assert.equal(exitCode, stdout.includes('"no_percentage_because": null') ? 0 : 1, all);
		return JSON.parse(stdout);
	}
	const hour = await readBank('--since', '3h', '--until', '2h');
	assert.deepEqual(
		hour.projects.map((row) => [row.project, row.project_name, row.vms, row.lifetime_seconds]),
		[[bank, 'bank', 2, 2 * 3600]],
	);
	const day = await readBank('--since', '1d');
	const lifetime = `coalesce(terminated_at, '${day.period.until}') - created_at`;
	const [[seconds] = []] = await sql(
		'nova',
		`select sum(extract(epoch from ${lifetime})) from instances where project_id = '${bank}'`,
	);
	t.diagnostic(`lifetime: ${day.total.lifetime_seconds} s, and in Nova's database ${seconds} s`);
	assert.ok(Math.abs(Number(day.total.lifetime_seconds) - Number(seconds)) <= 3);
	t.diagnostic(JSON.stringify(await readBank()));

	// This is why the denominator is not Nova's own report of the usage.
	const [start, end] = [hour.period.since, hour.period.until].map((at) => at?.replace('Z', ''));
	const usage = await rest(
		'GET',
		`${novaUrl}/os-simple-tenant-usage/${bank}?start=${start}&end=${end}`,
	);
	assert.equal(listAt(Object(usage).tenant_usage, 'server_usages').length, 1);
	await remove(kept);
});

/** Steps of the stories that only the real lab can take. */

import assert from 'node:assert/strict';
import { textAt } from '#test/support/openstack/real-keystone.ts';
import type { RealCloud } from './real-cloud.ts';
import type { RealLab } from './real-lab.ts';

/** Cuts a spare's power at the last moment before Nova sends it an evacuation, however slow this machine is. */
export async function crashAsNovaChooses(spare: string, lab: RealLab): Promise<void> {
	const { sql, service } = lab.real.openstack;
	const heartbeat = `update services set last_seen_up = now() at time zone 'utc' where host = '${spare}'`;
	const allocation = `select 1 from allocations a join resource_providers p on p.id = a.resource_provider_id
		where p.name = '${spare}'`;
	await service(`nova-compute-${spare}`).kill();
	await lab.until(`${spare} chosen`, async () => {
		await sql('nova', heartbeat);
		return (await sql('placement', allocation))[0];
	});
	await lab.crash(spare);
}

/** Returns the id of a new server group of the project `bank`. */
export async function createServerGroup({ openstack, tokens }: RealCloud, policy: string) {
	const created = await openstack.rest(
		'POST',
		`${openstack.novaUrl}/os-server-groups`,
		{ server_group: { name: policy, policies: [policy] } },
		{ 'x-auth-token': tokens.get('bank') ?? assert.fail() },
	);
	return textAt(created, 'server_group', 'id');
}

/**
 * The real Nova and Masakari for the story of the held rack. Its hosts have no nova-compute, so their VMs
 * and their heartbeats are written into Nova's database. Each VM is a copy of one that Nova has booted.
 */

import { type OpenStack, startOpenStack } from '#test/support/openstack/openstack.ts';
import { openNova, readStoredNotifications } from '#test/support/openstack/with-consul.ts';
import { crashingHost, hosts, type OpenApis, rack } from './held-rack.ts';
import { isListOfVms } from './slow-nova.ts';

const [vmsPerHost, reportIntervalMs] = [20, 10_000];

const quoted = (names: readonly string[]) => names.map((name) => `'${name}'`).join(', ');

async function copyVm({ sql }: OpenStack, vm: string): Promise<void> {
	const copy = (database: string, table: string, key: string, columns = '') =>
		sql(
			database,
			`insert into ${table} select copy.* from ${table} original,
				unnest(array[${quoted([...rack, crashingHost])}]) target, generate_series(1, ${vmsPerHost}) number,
				jsonb_populate_record(original, jsonb_build_object('id', nextval('${table}_id_seq'),
					'${key}', md5(target || number)::uuid ${columns})) copy
			where original.${key} = '${vm}'`,
		);
	// Without an image, Nova shows a VM as booted from a volume.
	await copy('nova', 'instances', 'uuid', `, 'host', target, 'node', target, 'image_ref', ''`);
	for (const table of ['instance_extra', 'instance_info_caches', 'instance_system_metadata'])
		await copy('nova', table, 'instance_uuid');
	await copy('nova_api', 'instance_mappings', 'instance_uuid');
}

export async function startRealNova() {
	const openstack = await startOpenStack({
		computes: ['n1'],
		segments: [{ name: 'large', hosts }],
		hasDefaultNovaTimeouts: true,
	});
	const { sql, service, rest, novaUrl } = openstack;
	const nova = await openNova(openstack);
	await copyVm(openstack, await nova.bootVm('original', 'n1', nova.localDisk));
	// The story ends with the notification, and an evacuation would be load on Nova in the next one.
	await service('masakari-engine').kill();
	const timeList = async () => {
		const startedAt = performance.now();
		await rest('GET', `${novaUrl}/servers/detail?host=${crashingHost}&all_tenants=1`);
		return (performance.now() - startedAt) / 1000;
	};
	const listSeconds = Math.min(await timeList(), await timeList(), await timeList());
	console.log(`Nova lists the ${vmsPerHost} VMs of a host in ${listSeconds.toFixed(2)} s`);

	const openApis: OpenApis = async ({ env }, isCrashed) => {
		for (const name of Object.keys(env)) if (name.startsWith('OS_')) delete env[name];
		Object.assign(env, { OS_CLIENT_CONFIG_FILE: openstack.cloudsFile, OS_CLOUD: 'monitor' });
		await sql('masakari', 'delete from notifications');
		await sql('nova', 'update services set forced_down = false');
		const sendHeartbeats = () =>
			sql(
				'nova',
				`update services set last_seen_up = now() at time zone 'utc', updated_at = now() at time zone 'utc'
				where host in (${quoted(hosts.filter((host) => !isCrashed(host)))})`,
			);
		await sendHeartbeats();
		const heartbeats = setInterval(sendHeartbeats, reportIntervalMs);
		return {
			countLists: () => service('nova-api').readLog().split('\n').filter(isListOfVms).length,
			isReported: async (name) =>
				(await readStoredNotifications(openstack)).some(({ host }) => host === name),
			close: async () => {
				clearInterval(heartbeats);
				// Nova may still be working on requests that their clients have given up.
				await service('nova-api').restart();
			},
		};
	};
	return { openApis, close: openstack.close };
}

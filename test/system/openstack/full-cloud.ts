/**
 * Fills real compute hosts so that each of Nova's scheduling rules rejects one VM of the host
 * `crowded`. That host, `n1` and `n2` form the zone `east`. `n3` has plenty of capacity, but is
 * outside the zone.
 */

import type { Host } from '#checks/capacity/forecast/cloud.ts';
import { eventually } from '#test/support/eventually.ts';
import { listAt, textAt } from '#test/support/openstack/real-keystone.ts';
import { crowdedHost, type OpenStackTestbed } from './testbed.ts';

/**
 * The memory that stays free on each host. It fits two or three of the four competing VMs,
 * depending on their order.
 */
const freeMemoryMb: Readonly<Record<string, number>> = { n1: 1100, n2: 600 };
const competingVmsMb = [1024, 512, 512, 512];
const trait = 'CUSTOM_SPECIAL';

async function addTrait({ openstack: { rest, placementUrl } }: OpenStackTestbed): Promise<void> {
	const request = (method: string, path: string, body?: object) =>
		rest(method, `${placementUrl}${path}`, body, { 'openstack-api-version': 'placement 1.29' });
	await request('PUT', `/traits/${trait}`);
	const [provider] = listAt(
		await request('GET', `/resource_providers?name=${crowdedHost}`),
		'resource_providers',
	);
	const path = `/resource_providers/${textAt(provider, 'uuid')}/traits`;
	// Retries, because nova-compute may update the provider between the GET and the PUT.
	await eventually(async () => {
		const before = await request('GET', path);
		return await request(
			'PUT',
			path,
			Object.assign({}, before, { traits: [...listAt(before, 'traits'), trait] }),
		);
	});
}

/** Boots the VMs, and returns a function that deletes them. */
export async function fillCloud(
	testbed: OpenStackTestbed,
	hosts: readonly Host[],
): Promise<() => Promise<void>> {
	const { rest, novaUrl } = testbed.openstack;
	const post = (path: string, body: object) =>
		rest('POST', `${novaUrl}${path}`, body, { 'openstack-api-version': 'compute 2.74' });
	const create = async (path: string, kind: string, fields: object) =>
		textAt(await post(path, { [kind]: fields }), kind, 'id');
	const createGroup = (policy: string) =>
		create('/os-server-groups', 'server_group', { name: policy, policy });

	const zone = await create('/os-aggregates', 'aggregate', {
		name: 'east',
		availability_zone: 'east',
	});
	for (const host of [crowdedHost, ...Object.keys(freeMemoryMb)])
		await post(`/os-aggregates/${zone}/action`, { add_host: { host } });
	await addTrait(testbed);
	const [antiAffinityGroup, affinityGroup] = [
		await createGroup('anti-affinity'),
		await createGroup('affinity'),
	];

	const ids: string[] = [];
	const boot = async (
		name: string,
		ram: number,
		{ host = crowdedHost, group = '', requiredTrait = '' } = {},
	) => {
		const flavorRef = await create('/flavors', 'flavor', { name, ram, vcpus: 1, disk: 1 });
		if (requiredTrait)
			await post(`/flavors/${flavorRef}/os-extra_specs`, {
				extra_specs: { [`trait:${requiredTrait}`]: 'required' },
			});
		const server = {
			name,
			host,
			flavorRef,
			imageRef: testbed.nova.imageId,
			networks: 'none',
			availability_zone: 'east',
		};
		const created = await post('/servers', {
			server,
			...(group && { 'os:scheduler_hints': { group } }),
		});
		ids.push(textAt(created, 'server', 'id'));
	};
	for (const { name: host, capacity, used } of hosts.filter(({ name }) => name in freeMemoryMb)) {
		const ram = (capacity['MEMORY_MB'] ?? 0) - (used['MEMORY_MB'] ?? 0) - (freeMemoryMb[host] ?? 0);
		// With overcommitment, `ram` is more than a single VM may have, so it is split in two.
		await boot(`filler-of-${host}`, ram - 4096, { host });
		await boot(`apart-on-${host}`, 4096, { host, group: antiAffinityGroup });
	}
	await boot('large', 2048);
	await boot('small', 32);
	await boot('apart', 32, { group: antiAffinityGroup });
	await boot('tied', 32, { group: affinityGroup });
	await boot('special', 32, { requiredTrait: trait });
	for (const [i, ram] of competingVmsMb.entries()) await boot(`rival-${i}`, ram);
	for (const id of ids) {
		const { status } = await testbed.nova.untilVm(id, 'built', (vm) => vm.status !== 'BUILD');
		if (status !== 'ACTIVE')
			throw new Error(JSON.stringify(await rest('GET', `${novaUrl}/servers/${id}`)));
	}

	return async () => {
		const deleted = ids.splice(0);
		for (const id of deleted) await rest('DELETE', `${novaUrl}/servers/${id}`);
		const areGone = async () =>
			listAt(await rest('GET', `${novaUrl}/servers`), 'servers').every(
				(server) => !deleted.includes(textAt(server, 'id')),
			);
		await eventually(areGone, { timeoutMs: 180_000, everyMs: 500, what: 'deleted VMs' });
	};
}

/**
 * Fills real hosts, so that each of Nova's rules refuses one VM of the host `crowded`. That host, `n1` and `n2` are the zone
 * `east`. `n3` has plenty of room, but is outside.
 */

import type { Host } from '../../handlers/lib/capacity/cloud.ts';
import { eventually } from '../harness/eventually.ts';
import { listAt, textAt } from '../harness/openstack/real-keystone.ts';
import { crowded, type Stage } from './testbed.ts';

/** The memory that stays free, MB: enough for two or three of the four rivals, by their order. */
const gaps: Readonly<Record<string, number>> = { n1: 1100, n2: 600 };
const rivalsMb = [1024, 512, 512, 512];
const trait = 'CUSTOM_SPECIAL';

async function addTrait({ openstack: { rest, placementUrl } }: Stage): Promise<void> {
	const ask = (method: string, path: string, body?: object) =>
		rest(method, `${placementUrl}${path}`, body, { 'openstack-api-version': 'placement 1.29' });
	await ask('PUT', `/traits/${trait}`);
	const [provider] = listAt(
		await ask('GET', `/resource_providers?name=${crowded}`),
		'resource_providers',
	);
	const path = `/resource_providers/${textAt(provider, 'uuid')}/traits`;
	// nova-compute may write in between.
	await eventually(async () => {
		const before = await ask('GET', path);
		return await ask(
			'PUT',
			path,
			Object.assign({}, before, { traits: [...listAt(before, 'traits'), trait] }),
		);
	});
}

/** Returns what deletes these VMs again. */
export async function fillCloud(
	stage: Stage,
	hosts: readonly Host[],
): Promise<() => Promise<void>> {
	const { rest, novaUrl } = stage.openstack;
	const post = (path: string, body: object) =>
		rest('POST', `${novaUrl}${path}`, body, { 'openstack-api-version': 'compute 2.74' });
	const make = async (path: string, kind: string, fields: object) =>
		textAt(await post(path, { [kind]: fields }), kind, 'id');
	const makeGroup = (policy: string) =>
		make('/os-server-groups', 'server_group', { name: policy, policy });

	const zone = await make('/os-aggregates', 'aggregate', {
		name: 'east',
		availability_zone: 'east',
	});
	for (const host of [crowded, ...Object.keys(gaps)])
		await post(`/os-aggregates/${zone}/action`, { add_host: { host } });
	await addTrait(stage);
	const [apart, tied] = [await makeGroup('anti-affinity'), await makeGroup('affinity')];

	const ids: string[] = [];
	const boot = async (
		name: string,
		ram: number,
		{ host = crowded, group = '', needs = '' } = {},
	) => {
		const flavorRef = await make('/flavors', 'flavor', { name, ram, vcpus: 1, disk: 1 });
		if (needs)
			await post(`/flavors/${flavorRef}/os-extra_specs`, {
				extra_specs: { [`trait:${needs}`]: 'required' },
			});
		const server = {
			name,
			host,
			flavorRef,
			imageRef: stage.nova.image,
			networks: 'none',
			availability_zone: 'east',
		};
		const made = await post('/servers', {
			server,
			...(group && { 'os:scheduler_hints': { group } }),
		});
		ids.push(textAt(made, 'server', 'id'));
	};
	for (const { name: host, capacity, used } of hosts.filter(({ name }) => name in gaps)) {
		const ram = (capacity['MEMORY_MB'] ?? 0) - (used['MEMORY_MB'] ?? 0) - (gaps[host] ?? 0);
		// With overcommitment, that is more than one VM may have.
		await boot(`filler-of-${host}`, ram - 4096, { host });
		await boot(`apart-on-${host}`, 4096, { host, group: apart });
	}
	await boot('large', 2048);
	await boot('small', 32);
	await boot('apart', 32, { group: apart });
	await boot('tied', 32, { group: tied });
	await boot('special', 32, { needs: trait });
	for (const [i, ram] of rivalsMb.entries()) await boot(`rival-${i}`, ram);
	for (const id of ids) {
		const { status } = await stage.nova.until(id, 'built', (vm) => vm.status !== 'BUILD');
		if (status !== 'ACTIVE')
			throw new Error(JSON.stringify(await rest('GET', `${novaUrl}/servers/${id}`)));
	}

	return async () => {
		const deleted = ids.splice(0);
		for (const id of deleted) await rest('DELETE', `${novaUrl}/servers/${id}`);
		const areGone = async () =>
			listAt(await rest('GET', `${novaUrl}/servers`), 'servers').every(
				(one) => !deleted.includes(textAt(one, 'id')),
			);
		await eventually(areGone, { timeoutMs: 180_000, everyMs: 500, what: 'deleted VMs' });
	};
}

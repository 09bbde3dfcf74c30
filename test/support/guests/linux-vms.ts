/** VMs as customers have them: the Linux of `linux/` on a Cinder volume, with a Neutron port. */

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { execa } from 'execa';
import type { OpenStack } from '../openstack/openstack.ts';
import { textAt } from '../openstack/real-keystone.ts';
import { type Nova, uploadImage } from '../openstack/with-consul.ts';
import { createVolume, startCinder } from './cinder.ts';
import type { ComputeHost } from './compute-host.ts';
import { createNetwork, enablePortBinding } from './neutron.ts';

const imageBytes = 24 << 20;

async function buildImage({ site }: OpenStack): Promise<Uint8Array> {
	const sources = join(import.meta.dirname, 'linux');
	const [server, image] = [site.path('server'), site.path('linux.raw')];
	const run = execa({ cwd: sources, timeout: 120_000 });
	await run`gcc -static -Os -s -Wall -Wextra -Werror -o ${server} server.c`;
	await site.run([join(sources, 'make-image'), server, image, `${imageBytes}`]);
	return readFileSync(image);
}

/** Starts Cinder and Neutron's agents. `boot` boots such a VM on a host. */
export async function prepareLinuxVms(
	openstack: OpenStack,
	nova: Nova,
	hosts: readonly ComputeHost[],
	tenantSwitch: string,
) {
	const imageId = await uploadImage(openstack, 'linux', await buildImage(openstack));
	const [cinder] = await Promise.all([startCinder(openstack), enablePortBinding(openstack)]);
	for (const host of hosts) await host.addSwitch();
	const createPort = await createNetwork(openstack, tenantSwitch);
	const flavor = { name: 'linux', ram: 192, vcpus: 1, disk: 1 };
	const created = await openstack.rest('POST', `${openstack.novaUrl}/flavors`, { flavor });
	const boot = async (host: string) => {
		const [port, uuid] = await Promise.all([createPort(), createVolume(openstack, imageId)]);
		const volume = { uuid, source_type: 'volume', destination_type: 'volume', boot_index: 0 };
		const id = await nova.bootVm(`on-${host}`, host, {
			imageRef: '',
			flavorRef: textAt(created, 'flavor', 'id'),
			networks: [{ port: port.id }],
			block_device_mapping_v2: [volume],
		});
		return { id, address: port.address, disk: `vms/volume-${uuid}`, offsetBytes: imageBytes };
	};
	return { boot, cinder };
}

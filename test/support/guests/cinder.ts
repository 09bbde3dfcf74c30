/** Debian's Cinder. Its volumes are in Nova's pool of the lab's Ceph. */

import { join } from 'node:path';
import { eventually } from '../eventually.ts';
import {
	authOptions,
	authtokenSection,
	brokerUrl,
	commonSections,
	type Ini,
	iniText,
} from '../openstack/backends.ts';
import type { OpenStack } from '../openstack/openstack.ts';
import { addToCatalog, listAt, textAt } from '../openstack/real-keystone.ts';
import { createService, isAnswering, type Site } from '../openstack/service.ts';
import { secretUuid } from './compute-host.ts';

const cinderConfig = (site: Site): Ini => ({
	DEFAULT: {
		transport_url: brokerUrl(site),
		state_path: site.path('state'),
		my_ip: site.address,
		osapi_volume_listen: site.address,
		osapi_volume_listen_port: site.port('cinder'),
		osapi_volume_workers: 1,
		api_paste_config: '/etc/cinder/api-paste.ini',
		glance_api_servers: site.url('glance'),
		enabled_backends: 'ceph',
	},
	ceph: {
		volume_driver: 'cinder.volume.drivers.rbd.RBDDriver',
		rbd_ceph_conf: join(site.sharedDir, 'ceph/ceph.conf'),
		rbd_pool: 'vms',
		rbd_user: 'nova',
		rbd_secret_uuid: secretUuid,
	},
	// Its migrations fail on PostgreSQL.
	database: { connection: `sqlite:///${site.path('state', 'cinder.db')}?timeout=60` },
	nova: authOptions(site, 'nova'),
	...authtokenSection(site, 'nova', 'volumev3'),
	...commonSections(site),
});

/** Resolves when Cinder can create volumes. Its processes end with OpenStack's machine. */
export async function startCinder({ site, rest, service }: OpenStack): Promise<void> {
	const config = ['--config-file', site.write('conf/cinder.conf', iniText(cinderConfig(site)))];
	const url = `${site.url('cinder')}/v3`;
	await site.run(['cinder-manage', ...config, 'db', 'sync']);
	await addToCatalog(site, rest, ['cinder', 'volumev3', `${url}/%(project_id)s`]);
	// It has cached tokens whose catalog lacks Cinder.
	await service('nova-api').restart();
	const isReady = () => isAnswering(site.url('cinder'));
	const start = (part: string) => {
		const command = ['python3', '-c', `from cinder.cmd.${part} import main; main()`, ...config];
		return createService(site, { name: `cinder-${part}`, command, isReady }).start();
	};
	await Promise.all(['api', 'scheduler', 'volume'].map(start));
	const readPool = async () =>
		listAt(await rest('GET', `${url}/scheduler-stats/get_pools`), 'pools')[0];
	await eventually(readPool, { everyMs: 1000, what: "Ceph's pool in Cinder" });
}

/** Creates a volume from an image, and returns its id once it can be attached. */
export async function createVolume({ site, rest }: OpenStack, imageRef: string): Promise<string> {
	const url = `${site.url('cinder')}/v3/volumes`;
	const id = textAt(await rest('POST', url, { volume: { size: 1, imageRef } }), 'volume', 'id');
	const isAvailable = async () =>
		textAt(await rest('GET', `${url}/${id}`), 'volume', 'status') === 'available';
	await eventually(isAvailable, { everyMs: 1000, what: `the volume ${id} available` });
	return id;
}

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

const catalogType = 'volumev3';

const cinderConfig = (site: Site, serviceType: string): Ini => ({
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
	...authtokenSection(site, 'nova', serviceType),
	...commonSections(site),
});

export interface Cinder {
	/** Restarts its API with this `[keystone_authtoken] service_type`, by default that of the catalog. */
	setServiceType(serviceType?: string): Promise<void>;
}

/** Resolves when Cinder can create volumes. Its processes end with OpenStack's machine. */
export async function startCinder({ site, rest, service }: OpenStack): Promise<Cinder> {
	const writeConfig = (serviceType = catalogType) =>
		site.write('conf/cinder.conf', iniText(cinderConfig(site, serviceType)));
	const config = ['--config-file', writeConfig()];
	const url = `${site.url('cinder')}/v3`;
	await site.run(['cinder-manage', ...config, 'db', 'sync']);
	await addToCatalog(site, rest, ['cinder', catalogType, `${url}/%(project_id)s`]);
	// It has cached tokens whose catalog lacks Cinder.
	await service('nova-api').restart();
	const isReady = () => isAnswering(site.url('cinder'));
	const serviceOf = (part: string) => {
		const command = ['python3', '-c', `from cinder.cmd.${part} import main; main()`, ...config];
		return createService(site, { name: `cinder-${part}`, command, isReady });
	};
	const api = serviceOf('api');
	await Promise.all([api, serviceOf('scheduler'), serviceOf('volume')].map(({ start }) => start()));
	const readPool = async () =>
		listAt(await rest('GET', `${url}/scheduler-stats/get_pools`), 'pools')[0];
	await eventually(readPool, { everyMs: 1000, what: "Ceph's pool in Cinder" });
	return {
		setServiceType: async (serviceType) => {
			writeConfig(serviceType);
			await api.restart();
		},
	};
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

/** Configures and starts the real Cinder. Its only backend is `empty_array.py`. */

import { cpSync } from 'node:fs';
import { join } from 'node:path';
import { eventually } from '../eventually.ts';
import {
	authOptions,
	authtokenSection,
	brokerUrl,
	commonSections,
	createDatabases,
	databaseOptions,
	type Ini,
	iniText,
	runSql,
	uwsgiConfig,
} from './backends.ts';
import { type AdminRequest, type CatalogEntry, listAt } from './real-keystone.ts';
import { isInVenv, programPath, shippedPasteFile, wsgiModule } from './release.ts';
import { createService, isAnswering, type Service, type Site } from './service.ts';

export const cinderUrlOf = (site: Site): string => `${site.url('cinder')}/v3`;

/** Each release has the type and the URL that deployment tools give it. */
export const cinderCatalogEntry = (site: Site): CatalogEntry =>
	isInVenv(site)
		? ['cinder', 'block-storage', cinderUrlOf(site)]
		: ['cinder', 'volumev3', `${cinderUrlOf(site)}/%(project_id)s`];

function cinderConfig(site: Site): Ini {
	const [, serviceType] = cinderCatalogEntry(site);
	return {
		DEFAULT: {
			transport_url: brokerUrl(site),
			host: 'controller',
			state_path: site.path('state'),
			my_ip: site.address,
			osapi_volume_listen: site.address,
			osapi_volume_listen_port: site.port('cinder'),
			osapi_volume_workers: 1,
			api_paste_config: shippedPasteFile(site, 'cinder'),
			glance_api_servers: site.url('glance'),
			enabled_backends: 'array',
			quota_volumes: -1,
			// A busy machine must not take the only backend out of service.
			service_down_time: 600,
		},
		array: { volume_driver: 'empty_array.EmptyArray' },
		database: databaseOptions(site, 'cinder'),
		nova: authOptions(site, 'nova'),
		...authtokenSection(site, 'cinder', serviceType),
		...commonSections(site),
	};
}

const configFileArgs = (site: Site) => ['--config-file', site.path('conf', 'cinder.conf')];

/** Debian has the programs in packages that would install LVM and an iSCSI target. */
const cinderCommand = (site: Site, part: string) => [
	...[programPath(site, 'python3'), '-c', `from cinder.cmd.${part} import main; main()`],
	...configFileArgs(site),
];

/** Writes the configuration files, and creates the database. */
export async function prepareCinder(site: Site): Promise<void> {
	site.write('conf/cinder.conf', iniText(cinderConfig(site)));
	const api = { ...wsgiModule('cinder.wsgi.api'), pyargv: configFileArgs(site).join(' ') };
	site.write('conf/cinder-uwsgi.ini', uwsgiConfig(site, 'cinder', api));
	// Python would write the compiled driver into the checkout.
	cpSync(join(import.meta.dirname, 'empty_array.py'), site.path('drivers', 'empty_array.py'));
	await createDatabases(site, ['cinder']);
	await site.run([...cinderCommand(site, 'manage'), 'db', 'sync']);
}

/** Creates Cinder's services, but does not start them. */
export function createCinderServices(site: Site): Readonly<Record<string, Service>> {
	const env = { PYTHONPATH: site.path('drivers') };
	// `untilCinderHasPool` waits for these.
	const worker = (part: string) =>
		createService(site, {
			name: `cinder-${part}`,
			command: cinderCommand(site, part),
			env,
			isReady: () => true,
		});
	return {
		'cinder-api': createService(site, {
			name: 'cinder-api',
			command: isInVenv(site)
				? ['uwsgi', '--ini', site.path('conf', 'cinder-uwsgi.ini')]
				: cinderCommand(site, 'api'),
			isReady: () => isAnswering(site.url('cinder')),
		}),
		'cinder-scheduler': worker('scheduler'),
		'cinder-volume': worker('volume'),
	};
}

/** Resolves when Cinder can create volumes. */
export async function untilCinderHasPool(site: Site, rest: AdminRequest): Promise<void> {
	const readPool = async () =>
		listAt(await rest('GET', `${cinderUrlOf(site)}/scheduler-stats/get_pools`), 'pools')[0];
	await eventually(readPool, { timeoutMs: 180_000, everyMs: 1000, what: 'a pool in Cinder' });
}

/** Returns the fields of a request to Nova for a VM that boots from a new volume. */
export const bootFromVolume = (imageId: string) => ({
	imageRef: '',
	block_device_mapping_v2: [
		{
			boot_index: 0,
			source_type: 'image',
			uuid: imageId,
			destination_type: 'volume',
			volume_size: 1,
			delete_on_termination: true,
		},
	],
});

/** Returns the host of each attachment that Cinder has for a VM. An attachment that is only reserved has none. */
export async function readAttachedHosts(
	{ site }: { readonly site: Site },
	vm: string,
): Promise<string[]> {
	const query = `select coalesce(attached_host, 'no host') from volume_attachment
		where instance_uuid = '${vm}' and not deleted order by 1`;
	return (await runSql(site, 'cinder', query)).flat();
}

/** Masakari: its files, its tables, its API, its engine, its segments. */

import { randomUUID } from 'node:crypto';
import { cpSync, readFileSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { eventually } from '../eventually.ts';
import type { SegmentSpec } from '../masakari/state.ts';
import {
	brokerUrl,
	common,
	database,
	type Ini,
	iniText,
	passwordOf,
	query,
	tokenChecks,
	uwsgi,
} from './backends.ts';
import { listAt, type Rest, RestError, textAt } from './real-keystone.ts';
import { createService, listens, type Service, type Site } from './service.ts';

/** Debian's Masakari 14, or 22 from PyPI behind uWSGI, as kolla-ansible deploys it: the variable MASAKARI chooses. */
export function masakariRelease(): 14 | 22 {
	const release = process.env['MASAKARI'] || '14';
	if (release === '14') return 14;
	if (release === '22') return 22;
	throw new Error(`MASAKARI=${release}: there are 14 and 22`);
}

const INSTALLED = '/usr/lib/python3/dist-packages/masakari';
/** Where `scripts/setup-masakari` has put the other one. */
const VENV = resolve(import.meta.dirname, '../../../.cache/masakari-22');

/** Writes its configuration, and the copy of Debian's package that it runs from. */
export function prepareMasakari(site: Site, waitSeconds: number): void {
	const isDebians = masakariRelease() === 14;
	const paste = site.path('conf', 'masakari', 'api-paste.ini');
	cpSync(join(isDebians ? '' : VENV, '/etc/masakari/api-paste.ini'), paste);
	site.write('conf/masakari/masakari.conf', iniText(settings(site, waitSeconds, paste)));
	if (isDebians) copyPackage(site);
	else site.write('conf/masakari-uwsgi.ini', uwsgi(site, 'masakari', uwsgiOptions(site)));
}

// Without arguments it would read /etc/masakari/masakari.conf after its own file.
function uwsgiOptions(site: Site) {
	return {
		home: VENV,
		module: 'masakari.wsgi.api',
		pyargv: configFile(site).join(' '),
	};
}

const configFile = (site: Site) => [
	'--config-file',
	site.path('conf', 'masakari', 'masakari.conf'),
];

function settings(site: Site, waitSeconds: number, paste: string): Ini {
	return {
		DEFAULT: {
			auth_strategy: 'keystone',
			host: 'controller',
			state_path: site.path('state'),
			masakari_api_listen: site.address,
			masakari_api_workers: 1,
			masakari_api_listen_port: site.port('masakari'),
			transport_url: brokerUrl(site),
			nova_catalog_admin_info: 'compute:nova:publicURL',
			os_privileged_user_name: 'nova',
			os_privileged_user_password: passwordOf('nova'),
			os_privileged_user_tenant: 'service',
			os_privileged_user_auth_url: `${site.url('keystone')}/v3`,
			os_user_domain_name: 'Default',
			os_project_domain_name: 'Default',
			wait_period_after_service_update: waitSeconds,
			wait_period_after_evacuation: 60,
			// How soon it retries, and takes up what it was never told of: 120 and 60 s by default.
			process_unfinished_notifications_interval: 5,
			retry_notification_new_status_interval: 10,
			// How long it waits for the engine's word: 60 s by default.
			rpc_response_timeout: 5,
			periodic_fuzzy_delay: 0,
			graceful_shutdown_timeout: 3,
		},
		host_failure: { evacuate_all_instances: 'true' },
		wsgi: { api_paste_config: paste },
		database: database(site, 'masakari'),
		// Debian's package lacks what it takes to make these tables elsewhere.
		taskflow: { connection: `sqlite:///${site.path('state', 'taskflow.db')}` },
		...tokenChecks(site, 'masakari', 'instance-ha'),
		...common(site),
	};
}

/**
 * Debian's masakari 14.0.2 passes `read_deleted=None`, which its newer oslo.messaging refuses: every create
 * is a 500. Only the copy is changed, and another version, or one that was mended, is refused.
 */
function copyPackage(site: Site): void {
	const copy = site.path('python', 'masakari');
	const filter = (source: string) => !source.startsWith(join(INSTALLED, 'tests'));
	cpSync(INSTALLED, copy, { recursive: true, filter });
	const file = join(copy, 'context.py');
	const text = readFileSync(file, 'utf8');
	const mended = text.replace(/^( *self\.read_deleted = read_deleted)$/m, '$1 or "no"');
	if (mended === text) throw new Error(`${INSTALLED}/context.py is not as expected`);
	writeFileSync(file, mended);
}

/** Makes its tables. */
export async function fillMasakari(site: Site): Promise<void> {
	await site.run([...program(site, 'manage'), 'db', 'sync'], pythonPath(site));
}

/** masakari-api */
export function createMasakariApi(site: Site): Service {
	const log = ['--log-file', site.path('log', 'masakari-api.log')];
	const common = {
		name: 'masakari-api',
		ready: () => listens(site.address, site.port('masakari')),
	};
	if (masakariRelease() === 14) {
		const command = [...program(site, 'api'), ...log];
		return createService(site, { ...common, command, env: pythonPath(site) });
	}
	return createService(site, {
		...common,
		command: ['uwsgi', '--ini', site.path('conf', 'masakari-uwsgi.ini')],
		env: { OS_MASAKARI_CONFIG_DIR: site.path('conf', 'masakari') },
	});
}

/** masakari-engine, ready once it has said hello to the broker. */
export function createMasakariEngine(site: Site): Service {
	const file = site.path('log', 'masakari-engine.log');
	const service = createService(site, {
		name: 'masakari-engine',
		command: [...program(site, 'engine'), '--log-file', file],
		env: pythonPath(site),
		ready: () => knownToBroker(site, service.pid),
	});
	return service;
}

// It has no port, and logs nothing of its own once it listens.
function knownToBroker(site: Site, pid: number | undefined): boolean {
	const log = readFileSync(site.path('log', 'rabbitmq.out'), 'utf8');
	return log.includes(`masakari-engine:${pid}:`);
}

function program(site: Site, name: string): string[] {
	const bin = join(masakariRelease() === 14 ? '/usr' : VENV, 'bin');
	return [join(bin, 'python3'), join(bin, `masakari-${name}`), ...configFile(site)];
}

// The mended copy; there is none of the other release.
function pythonPath(site: Site) {
	return { PYTHONPATH: site.path('python') };
}

// Masakari's failover segments and their hosts.

const PATIENCE_MS = 120_000;

/** Makes a segment; its hosts by SQL, since Masakari would ask Nova for each. */
export async function addSegment(site: Site, rest: Rest, segment: SegmentSpec): Promise<void> {
	const { name, hosts, enabled = true } = segment;
	const made = { name, recovery_method: 'auto', service_type: 'COMPUTE' };
	const url = `${site.url('masakari')}/v1/segments`;
	const id = textAt(await rest('POST', url, { segment: made }), 'segment', 'uuid');
	await insertHosts(site, id, hosts);
	// The API takes it in a newer microversion only.
	const disable = `update failover_segments set enabled = false where uuid = '${id}'`;
	if (!enabled) await query(site, 'masakari', disable);
}

/** Names of a segment's hosts. */
export const hostsOf = ({ hosts }: SegmentSpec): string[] => hosts.map((host) => plain(host).name);

/** What an operator does after a recovery; during one Masakari refuses it, and it is tried again. */
export async function clearMaintenance(site: Site, rest: Rest, host: string): Promise<void> {
	const url = `${site.url('masakari')}/v1/segments`;
	const clear = async () => {
		for (const segment of listAt(await rest('GET', url), 'segments')) {
			const hostsUrl = `${url}/${textAt(segment, 'uuid')}/hosts`;
			const hosts = listAt(await rest('GET', hostsUrl), 'hosts');
			const found = hosts.find((one) => textAt(one, 'name') === host);
			if (found === undefined) continue;
			await rest('PUT', `${hostsUrl}/${textAt(found, 'uuid')}`, {
				host: { on_maintenance: false },
			});
			return 'cleared';
		}
		return 'absent';
	};
	const unlessBusy = () =>
		clear().catch((error: unknown) => {
			if (error instanceof RestError && error.status === 409) return false;
			throw error;
		});
	const patience = { timeoutMs: PATIENCE_MS, everyMs: 500, what: `${host} off maintenance` };
	if ((await eventually(unlessBusy, patience)) === 'absent') throw new Error(`no host ${host}`);
}

function plain(host: SegmentSpec['hosts'][number]) {
	return typeof host === 'string' ? { name: host, onMaintenance: false } : host;
}

async function insertHosts(site: Site, segment: string, hosts: SegmentSpec['hosts']) {
	if (hosts.length === 0) return;
	const rows = hosts.map(plain).map(({ name, onMaintenance }) => {
		const texts = [randomUUID(), name, segment].map((text) => `'${text}'`).join(', ');
		return `(now() at time zone 'utc', ${texts}, 'COMPUTE', 'SSH', false, ${onMaintenance}, 0)`;
	});
	const columns =
		'created_at, uuid, name, failover_segment_id, type, control_attributes, reserved, on_maintenance, deleted';
	await query(site, 'masakari', `insert into hosts (${columns}) values ${rows.join(', ')}`);
}

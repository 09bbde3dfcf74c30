/** What OpenStack's services share: PostgreSQL, RabbitMQ, common sections of their files. */

import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { dyingWithParent } from '../processes.ts';
import { createService, listens, type Service, type Site } from './service.ts';

// What is written here is never needed again.
const SETTINGS = [
	'--fsync=off',
	'--synchronous_commit=off',
	'--full_page_writes=off',
	'--max_connections=400',
	'--dynamic_shared_memory_type=mmap',
];

const VERSIONS = '/usr/lib/postgresql';

/** Makes the cluster's files; the server is not started yet. */
export async function createPostgres(site: Site): Promise<Service> {
	const data = join(await site.directory('postgres', 'postgres'), 'data');
	const initdb = [program('initdb'), '-D', data, '-A', 'trust', '-U', 'postgres', '--no-sync'];
	await site.run(dyingWithParent(initdb, 'KILL', 'postgres'));
	const listen = ['-h', site.address, '-p', String(site.port('postgres'))];
	const sockets = `--unix_socket_directories=${site.path('postgres')}`;
	return createService(site, {
		name: 'postgres',
		command: [program('postgres'), '-D', data, ...listen, sockets, ...SETTINGS],
		user: 'postgres',
		// It leaves shared memory behind when it is killed; QUIT ends it at once.
		signals: { stop: 'SIGQUIT', orphan: 'QUIT' },
		ready: () => listens(site.address, site.port('postgres')).then((open) => open && accepts(site)),
	});
}

/** Makes databases, by name. */
export async function createDatabases(site: Site, names: readonly string[]): Promise<void> {
	await site.run([
		...psql(site, 'postgres'),
		...names.flatMap((n) => ['-c', `create database ${n}`]),
	]);
}

/** Rows of one query. */
export async function query(
	site: Site,
	database: string,
	text: string,
): Promise<readonly (readonly string[])[]> {
	const output = await site.run([...psql(site, database), '-c', text]);
	if (output === '') return [];
	return output.split('\x1e').map((row) => row.split('\x1f'));
}

/** What OpenStack's services are told. */
export function databaseUrl(site: Site, name: string): string {
	return `postgresql+psycopg2://postgres@${site.address}:${site.port('postgres')}/${name}`;
}

// It listens a moment before it lets anybody in.
async function accepts(site: Site): Promise<boolean> {
	await site.run([...psql(site, 'postgres'), '-c', 'select 1']);
	return true;
}

function psql(site: Site, database: string): string[] {
	const where = ['-h', site.address, '-p', String(site.port('postgres')), '-U', 'postgres'];
	const plain = ['-X', '-q', '-A', '-t', '-F', '\x1f', '-R', '\x1e', '-v', 'ON_ERROR_STOP=1'];
	return [program('psql'), ...where, ...plain, '-d', database];
}

function program(name: string): string {
	const newest = readdirSync(VERSIONS)
		.sort((a, b) => Number(a) - Number(b))
		.at(-1);
	return join(VERSIONS, newest ?? '', 'bin', name);
}

// A RabbitMQ of its own, and the name server that its runtime wants.

// epmd listens on 127.0.0.1 as well, and the distribution port is tried on all addresses: both are
// different for every OpenStack of this machine.
const FIRST_EPMD_PORT = 24400;
const FIRST_DISTRIBUTION_PORT = 24700;

/** What the services are told. */
export function brokerUrl(site: Site): string {
	return `rabbit://guest:guest@${site.address}:${site.port('rabbit')}/`;
}

/** The name server in the foreground: RabbitMQ would leave a daemon behind. */
export function createEpmd(site: Site): Service {
	const port = FIRST_EPMD_PORT + site.number;
	return createService(site, {
		name: 'epmd',
		command: ['epmd', '-address', site.address, '-port', String(port)],
		ready: () => listens(site.address, port),
	});
}

/** The broker, with no file outside of the site's directory. */
export async function createRabbit(site: Site): Promise<Service> {
	const dir = await site.directory('rabbit', 'rabbitmq');
	const interface_ = site.address.replaceAll('.', ',');
	return createService(site, {
		name: 'rabbitmq',
		command: ['/usr/lib/rabbitmq/bin/rabbitmq-server'],
		user: 'rabbitmq',
		ready: () => listens(site.address, site.port('rabbit')),
		env: {
			HOME: dir,
			ERL_EPMD_PORT: String(FIRST_EPMD_PORT + site.number),
			ERL_EPMD_ADDRESS: site.address,
			// Makes the script become the broker instead of waiting for one.
			RUNNING_UNDER_SYSTEMD: 'true',
			RABBITMQ_NODENAME: `hostmonitor-${site.number}@localhost`,
			RABBITMQ_NODE_IP_ADDRESS: site.address,
			RABBITMQ_NODE_PORT: String(site.port('rabbit')),
			RABBITMQ_DIST_PORT: String(FIRST_DISTRIBUTION_PORT + site.number),
			RABBITMQ_MNESIA_BASE: `${dir}/mnesia`,
			RABBITMQ_LOGS: '-',
			RABBITMQ_LOG_BASE: `${dir}/log`,
			RABBITMQ_PID_FILE: `${dir}/pid`,
			RABBITMQ_CONFIG_FILE: `${dir}/rabbitmq`,
			RABBITMQ_CONF_ENV_FILE: `${dir}/none`,
			RABBITMQ_ENABLED_PLUGINS_FILE: `${dir}/enabled_plugins`,
			RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS: `-kernel inet_dist_use_interface {${interface_}}`,
		},
	});
}

// What configuration files of OpenStack's services have in common.

/** Sections of an ini file; undefined leaves an option out. */
export type Ini = Readonly<Record<string, Readonly<Record<string, string | number | undefined>>>>;

/** The text of an ini file. */
export function iniText(sections: Ini): string {
	return Object.entries(sections)
		.map(([name, options]) => {
			const lines = Object.entries(options).flatMap(([key, value]) =>
				value === undefined ? [] : [`${key} = ${value}`],
			);
			return [`[${name}]`, ...lines, ''].join('\n');
		})
		.join('\n');
}

/** A password that says whose it is: nothing here is worth guarding. */
export function passwordOf(user: string): string {
	return `${user}-password`;
}

/** How a service speaks to another one as a user of the project `service`. */
export function identity(site: Site, username: string) {
	return {
		auth_url: `${site.url('keystone')}/v3`,
		auth_type: 'password',
		project_domain_id: 'default',
		user_domain_id: 'default',
		project_name: 'service',
		username,
		password: passwordOf(username),
		region_name: REGION,
	};
}

/** The one region. */
export const REGION = 'RegionOne';

/** The sections that let a service check its callers' tokens. */
export function tokenChecks(site: Site, username: string, serviceType: string): Ini {
	const www_authenticate_uri = `${site.url('keystone')}/v3`;
	const own = { www_authenticate_uri, service_type: serviceType };
	return { keystone_authtoken: { ...identity(site, username), ...own } };
}

/** The database section. */
export function database(site: Site, name: string) {
	return { connection: databaseUrl(site, name), max_retries: 1 };
}

/** The sections that keep a service off /etc, and fast to notice that the broker is back. */
export function common(site: Site): Ini {
	return {
		oslo_concurrency: { lock_path: site.path('lock') },
		oslo_messaging_notifications: { driver: 'noop' },
		oslo_messaging_rabbit: { rabbit_retry_backoff: 1, rabbit_interval_max: 2 },
		oslo_policy: { policy_dirs: site.path('conf', 'no-policies') },
	};
}

/**
 * One process of each: with several, a token cache of each makes answers differ. Keystone has one thread: its first
 * requests at once find its policy half loaded, and are 403, which its services pass on as 503. Masakari has two
 * processes of one thread, as kolla-ansible runs it: a POST keeps one of them for seconds, and its eventlet ends in a
 * deadlock if a process has two threads.
 */
export function uwsgi(
	site: Site,
	of: 'keystone' | 'placement' | 'masakari',
	program: Ini[string],
): string {
	const workers = {
		keystone: { processes: 1, threads: 1 },
		placement: { processes: 1, threads: 8 },
		masakari: { processes: 2, threads: 1 },
	};
	return iniText({
		uwsgi: {
			plugins: 'python3',
			master: 'true',
			...workers[of],
			'enable-threads': 'true',
			'lazy-apps': 'true',
			'die-on-term': 'true',
			'no-orphans': 'true',
			'buffer-size': 65535,
			'disable-logging': 'true',
			'http-socket': `${site.address}:${site.port(of)}`,
			'add-header': 'Connection: close',
			...program,
		},
	});
}

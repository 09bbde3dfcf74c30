/** Keystone: its files, its process, its users, and APIs as its administrator uses them. */

import { randomBytes } from 'node:crypto';
import { stringify } from 'yaml';
import { common, database, identity, iniText, passwordOf, REGION, uwsgi } from './backends.ts';
import { answers, createService, type Service, type Site } from './service.ts';

/** Writes its configuration and its keys, which its own program would take seconds for. */
export async function prepareKeystone(site: Site): Promise<void> {
	const keys = await writeKeys(site, 'fernet');
	const credentials = await writeKeys(site, 'credentials');
	const { oslo_policy = {} } = common(site);
	const text = iniText({
		DEFAULT: { log_file: site.path('log', 'keystone.log') },
		database: database(site, 'keystone'),
		token: { provider: 'fernet', expiration: 3600 },
		identity: { password_hash_rounds: 4 },
		fernet_tokens: { key_repository: keys },
		// Keystone does not start without them, and the default directory is there only where somebody has set it up.
		fernet_receipts: { key_repository: keys },
		credential: { key_repository: credentials },
		cache: { enabled: 'true', backend: 'dogpile.cache.memory' },
		oslo_policy,
	});
	site.write('conf/keystone.conf', text);
	const program = { 'wsgi-file': '/usr/bin/keystone-wsgi-public' };
	site.write('conf/keystone-uwsgi.ini', uwsgi(site, 'keystone', program));
}

/** Makes its tables, and the administrator. */
export async function fillKeystone(site: Site): Promise<void> {
	await manage(site, 'db_sync');
	const urls = ['admin', 'internal', 'public'].flatMap((kind) => [
		`--bootstrap-${kind}-url`,
		`${site.url('keystone')}/v3/`,
	]);
	const admin = ['--bootstrap-password', passwordOf('admin'), '--bootstrap-region-id', REGION];
	await manage(site, 'bootstrap', ...admin, ...urls);
}

/** The service itself. */
export function createKeystone(site: Site): Service {
	return createService(site, {
		name: 'keystone',
		command: ['uwsgi', '--ini', site.path('conf', 'keystone-uwsgi.ini')],
		env: { OS_KEYSTONE_CONFIG_FILES: site.path('conf', 'keystone.conf') },
		ready: () => answers(`${site.url('keystone')}/v3`),
	});
}

// 0 is the next one, the highest number the one in use.
async function writeKeys(site: Site, name: string): Promise<string> {
	const directory = await site.directory(name);
	for (const number of ['0', '1']) {
		site.write(`${name}/${number}`, `${randomBytes(32).toString('base64url')}=`);
	}
	return directory;
}

async function manage(site: Site, ...args: string[]): Promise<void> {
	const config = ['--config-file', site.path('conf', 'keystone.conf')];
	await site.run(['/usr/bin/python3', '/usr/bin/keystone-manage', ...config, ...args]);
}

// Who there is in a new OpenStack, and where its services are.

/** Makes the project `service`, a user for every service and one for hostmonitor, and the catalog. */
export async function fillCatalog(site: Site, rest: Rest): Promise<void> {
	const api = `${site.url('keystone')}/v3`;
	const roles = await rest('GET', `${api}/roles?name=admin`);
	const role = textAt(listAt(roles, 'roles')[0], 'id');
	const made = await rest('POST', `${api}/projects`, {
		project: { name: 'service', domain_id: 'default' },
	});
	const project = textAt(made, 'project', 'id');
	const addUser = async (name: string) => {
		const user = { name, domain_id: 'default', password: passwordOf(name) };
		const id = textAt(await rest('POST', `${api}/users`, { user }), 'user', 'id');
		await rest('PUT', `${api}/projects/${project}/users/${id}/roles/${role}`);
	};
	const addService = async ([name, type, url]: readonly [string, string, string]) => {
		const made = await rest('POST', `${api}/services`, { service: { name, type } });
		const common = { service_id: textAt(made, 'service', 'id'), url, region_id: REGION };
		for (const kind of ['public', 'internal']) {
			await rest('POST', `${api}/endpoints`, { endpoint: { ...common, interface: kind } });
		}
	};
	const users = ['masakari', 'nova', 'placement', 'glance', 'neutron', 'monitor'];
	await Promise.all([...users.map(addUser), ...catalog(site).map(addService)]);
}

function catalog(site: Site): readonly (readonly [string, string, string])[] {
	return [
		['masakari', 'instance-ha', `${site.url('masakari')}/v1/%(tenant_id)s`],
		['nova', 'compute', `${site.url('nova')}/v2.1`],
		['placement', 'placement', site.url('placement')],
		['glance', 'image', site.url('glance')],
		['neutron', 'network', site.url('neutron')],
	];
}

/** Writes clouds.yaml: `admin`, and `monitor`, whom hostmonitor uses. */
export function writeClouds(site: Site): string {
	const cloud = (name: string, project: string) => {
		const { auth_url, project_domain_id, user_domain_id, password } = identity(site, name);
		const user = { username: name, password, user_domain_id };
		const auth = { auth_url, ...user, project_name: project, project_domain_id };
		return { auth, region_name: REGION, identity_api_version: '3' };
	};
	const clouds = { admin: cloud('admin', 'admin'), monitor: cloud('monitor', 'service') };
	return site.write('clouds.yaml', stringify({ clouds }));
}

// OpenStack's APIs as its administrator uses them.

/** One request as the administrator of the project `admin`; whatever fails throws what was answered. */
export type Rest = (
	method: string,
	url: string,
	body?: unknown,
	headers?: Readonly<Record<string, string>>,
) => Promise<unknown>;

/** A refusal, with its status. */
export class RestError extends Error {
	readonly status: number;
	constructor(what: string, status: number, text: string) {
		super(`${what}: ${status} ${text.slice(0, 500)}`);
		this.status = status;
	}
}

const TIMEOUT_MS = 30_000;

/** Asks for a token with the first request, and again when it is refused. */
export function openRest(site: Site): Rest {
	let token: string | undefined;
	const ask = async (...[method, url, body, more]: Parameters<Rest>): Promise<Response> => {
		token ??= await issueToken(site, 'admin', 'admin');
		const headers = { 'content-type': 'application/json', 'x-auth-token': token, ...more };
		const text = body instanceof Uint8Array ? body : JSON.stringify(body);
		const signal = AbortSignal.timeout(TIMEOUT_MS);
		return await fetch(url, { method, headers, signal, ...(body !== undefined && { body: text }) });
	};
	return async (...asked) => {
		const [method, url] = asked;
		let response = await ask(...asked);
		if (response.status === 401) {
			token = undefined;
			response = await ask(...asked);
		}
		const text = await response.text();
		if (!response.ok) throw new RestError(`${method} ${url}`, response.status, text);
		return text === '' ? null : JSON.parse(text);
	};
}

/** A token of a user for a project, both of the default domain. */
export async function issueToken(site: Site, name: string, project: string): Promise<string> {
	const domain = { id: 'default' };
	const password = { user: { name, password: passwordOf(name), domain } };
	const scope = { project: { name: project, domain } };
	const body = { auth: { identity: { methods: ['password'], password }, scope } };
	const url = `${identity(site, name).auth_url}/auth/tokens?nocatalog`;
	const response = await fetch(url, {
		method: 'POST',
		body: JSON.stringify(body),
		signal: AbortSignal.timeout(TIMEOUT_MS),
		headers: { 'content-type': 'application/json' },
	});
	const token = response.headers.get('x-subject-token');
	if (token === null) throw new RestError(url, response.status, await response.text());
	return token;
}

/** Walks into parsed JSON: text at a path of keys. */
export function textAt(value: unknown, ...path: readonly string[]): string {
	return String(path.reduce((inner, key) => fieldOf(inner, key), value));
}

/** A list in parsed JSON. */
export function listAt(value: unknown, key: string): readonly unknown[] {
	const list = fieldOf(value, key);
	if (!Array.isArray(list)) throw new Error(`no list ${key} in ${JSON.stringify(value)}`);
	return list;
}

function fieldOf(value: unknown, key: string): unknown {
	const there = typeof value === 'object' && value !== null && Object.hasOwn(value, key);
	if (!there) throw new Error(`no ${key} in ${JSON.stringify(value)}`);
	return Reflect.get(value, key);
}

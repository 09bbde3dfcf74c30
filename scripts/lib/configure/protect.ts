/** `hostmonitor protect`: what Keystone and Masakari need before anybody is protected, unless it is there. */

import { createHash } from 'node:crypto';
import { existsSync } from 'node:fs';
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { matchesOf, searchIn } from '../../../handlers/lib/decide/network/host-match.ts';
import {
	ConfigError,
	InputError,
	MasakariError,
	UsageError,
} from '../../../handlers/lib/errors.ts';
import { request } from '../../../handlers/lib/io/http.ts';
import { configPath, loadConfig } from '../../../handlers/lib/io/load-config.ts';
import { loadCloud } from '../../../handlers/lib/io/openstack/credentials.ts';
import { openSession } from '../../../handlers/lib/io/openstack/keystone-client.ts';
import {
	apiVersion,
	openGet,
	readAll,
	saidBy,
} from '../../../handlers/lib/io/openstack/masakari-lists.ts';
import { firstNames } from '../../../handlers/lib/messages/text.ts';
import { hostOf } from '../../../handlers/lib/model/names.ts';
import { type CommandResult, parseOptions } from '../../../handlers/lib/run.ts';
import {
	parseHosts,
	parseSegments,
} from '../../../handlers/lib/schema/answers/masakari-answers.ts';
import { parseServices } from '../../../handlers/lib/schema/answers/nova-answers.ts';
import type { Cloud } from '../../../handlers/lib/schema/files/clouds-file.ts';
import { valueAt } from '../../../handlers/lib/schema/validate.ts';
import { atLeastOne, type Call, type Command } from '../cli/command.ts';
import { findHost, findHosts, parseNewNames } from '../cli/host-arguments.ts';
import { loadSecrets, type Secrets, tokens } from '../install/secrets.ts';

/** Marks each line of a change in OpenStack. The play looks for this mark, also with release 0.2.0: it never changes. */
const madeIn = 'made in';

/** Every call that hostmonitor makes, by service. A `*` stands for one part of a path. */
const calls = {
	'instance-ha': [
		'GET /segments',
		'GET /segments/*/hosts',
		'PUT /segments/*/hosts/*',
		'GET /notifications',
		'GET /notifications/*',
		'POST /notifications',
	],
	compute: [
		'GET /os-services',
		'PUT /os-services/*',
		'GET /os-migrations',
		'GET /servers/detail',
		'GET /os-hypervisors/detail',
		'GET /os-aggregates',
		'GET /os-server-groups',
	],
	placement: ['GET /allocation_candidates'],
	identity: ['GET /users/*/application_credentials/*'],
} as const;

/** A role that only Masakari's and Nova's policies know. */
const ownRole = 'hostmonitor';

/** An administrator at work; whatever is refused throws. */
interface Admin {
	readonly cloud: Cloud;
	readonly urls: { readonly [service in keyof typeof calls]: string | null };
	readonly read: ReturnType<typeof openGet>;
	ask(method: string, url: string, body?: object): Promise<unknown>;
}

/** Whoever OS_CLOUD or the other OS_* variables name. */
async function openAdmin({ env, signal }: Call): Promise<Admin> {
	if (!env['OS_CLOUD'] && !env['OS_AUTH_URL']) {
		throw new UsageError('no administrator: OS_CLOUD or the other OS_* variables have to name one');
	}
	const { cloud } = loadCloud(undefined, env);
	const { tls, authUrl: identity } = cloud;
	const asking = { signal, timeoutMs: 60_000, connectTimeoutMs: 3_000, now: Date.now };
	const { token, urls } = await openSession(cloud, asking);
	// Of the token itself Keystone is asked with it.
	const headers = { 'X-Auth-Token': token, 'X-Subject-Token': token };
	// Since 2.11 Nova shows all that we know of a service.
	const versions = [apiVersion['OpenStack-API-Version'], 'compute 2.11'];
	return {
		cloud,
		urls: { ...urls, identity },
		read: openGet(async () => ({ endpoint: urls['instance-ha'], headers, tls }), asking),
		ask: async (method, url, body) => {
			const response = await request({
				url,
				method,
				headers: {
					Accept: 'application/json',
					...(body && { 'Content-Type': 'application/json' }),
					'OpenStack-API-Version': versions.join(', '),
					...headers,
				},
				...(body && { body: JSON.stringify(body) }),
				tls,
				...asking,
			});
			if (response.status >= 200 && response.status < 300) return response.json();
			throw new MasakariError(`${method} ${url}: ${saidBy(response)}`);
		},
	};
}

/** What Keystone is told to allow. A service compares whole paths, so each begins as its address does. */
function rulesOf(urls: Admin['urls']) {
	return Object.entries(urls).flatMap(([service, url]) => {
		if (url === null) return [];
		const base = new URL(url).pathname.replace(/\/$/, '');
		return calls[service as keyof typeof calls].map((call) => {
			const [method, path] = call.split(' ');
			return { service, method, path: `${base}${path}` };
		});
	});
}

/** A clouds.yaml with this one cloud. */
function cloudsText(name: string, cloud: Cloud, id: string, secret: string): string {
	const { authUrl, region, interface: face, endpoint, tls } = cloud;
	const keys = {
		region_name: region,
		interface: face,
		instance_ha_endpoint_override: endpoint,
		compute_endpoint_override: cloud.nova?.endpoint,
		placement_endpoint_override: cloud.placement?.endpoint,
		cacert: tls.caFile,
		verify: tls.insecure ? false : undefined,
	};
	return [
		'# Made by `hostmonitor protect`. It allows no more than the calls of hostmonitor.',
		'clouds:',
		`  ${JSON.stringify(name)}:`,
		'    auth_type: v3applicationcredential',
		'    auth:',
		`      auth_url: ${JSON.stringify(authUrl)}`,
		`      application_credential_id: ${JSON.stringify(id)}`,
		`      application_credential_secret: ${JSON.stringify(secret)}`,
		...Object.entries(keys).flatMap(([key, value]) =>
			value === undefined ? [] : [`    ${key}: ${JSON.stringify(value)}`],
		),
		'',
	].join('\n');
}

/**
 * The credential's id, and whether it had to be made; null if it would be. Its name follows from the secret and from what
 * it allows: one of that name does, and another secret or version of ours never takes the credential of a running cloud.
 */
async function makeCredential({ ask, urls }: Admin, secret: string, isTrial: boolean) {
	const access_rules = rulesOf(urls);
	const whoami = await ask('GET', `${urls.identity}/auth/tokens`);
	const [user, has] = [valueAt(whoami, '/token/user/id'), valueAt(whoami, '/token/roles')];
	// Keystone itself looks at no access rule (seen with 22): only a role that it does not know limits a credential there.
	const isOwn = Array.isArray(has) && has.some((one) => valueAt(one, '/name') === ownRole);
	const role = isOwn ? ownRole : 'admin';
	const kind = createHash('sha256').update(JSON.stringify([access_rules, role, secret]));
	const name = `hostmonitor-${kind.digest('hex').slice(0, 8)}`;
	const url = `${urls.identity}/users/${user}/application_credentials`;
	const found = valueAt(await ask('GET', `${url}?name=${name}`), '/application_credentials/0/id');
	if (found !== undefined) return { role, id: String(found), isNew: false };
	if (isTrial) return { role, id: null, isNew: true };
	const credential = { name, secret, roles: [{ name: role }], access_rules };
	const made = await ask('POST', url, { application_credential: credential });
	return { role, id: String(valueAt(made, '/application_credential/id')), isNew: true };
}

/** Leaves a clouds.yaml beside the other keys; says what was made. */
async function protectAccess(
	admin: Admin,
	name: string,
	{ keys, secrets }: { readonly keys: string; readonly secrets: Secrets },
	isTrial: boolean,
): Promise<string[]> {
	const secret = secrets.token(tokens.keystone);
	const credential = await makeCredential(admin, secret, isTrial);
	const path = join(keys, 'clouds.yaml');
	const before = existsSync(path) ? await readFile(path, 'utf8') : null;
	const after = credential.id && cloudsText(name, admin.cloud, credential.id, secret);
	if (after && after !== before && !isTrial) await writeFile(path, after, { mode: 0o600 });
	const made = `${madeIn} Keystone: an application credential with the role ${credential.role}`;
	return [
		...(credential.isNew ? [made] : []),
		...(credential.isNew || after !== before ? [`written: ${path}`] : []),
	];
}

/** Puts hosts that are in no failover segment into this one; says what was made. */
async function protectHosts(
	{ ask, read, urls }: Admin,
	words: readonly string[],
	segment: string,
	isTrial: boolean,
): Promise<string[]> {
	const masakari = `${urls['instance-ha']}/segments`;
	const { items: segments } = await readAll(read, '/segments', {}, parseSegments);
	const known = new Set<string>();
	for (const { uuid } of segments) {
		const { items } = await readAll(read, `/segments/${uuid}/hosts`, {}, parseHosts);
		for (const { name } of items) known.add(name.toLowerCase());
	}
	if (words.every((word) => known.has(hostOf(word)))) return [];
	const hosts = await findInNova(words, known, { ask, urls });
	const missing = hosts.filter((host) => !known.has(hostOf(host)));
	if (missing.length === 0) return [];
	let uuid: unknown = segments.find(({ name }) => name === segment)?.uuid;
	const made = uuid === undefined ? [`${madeIn} Masakari: segment ${segment}`] : [];
	const lines = [
		...made,
		...missing.map((host) => `${madeIn} Masakari: host ${host} in segment ${segment}`),
	];
	if (isTrial) return lines;
	if (uuid === undefined) {
		const body = { name: segment, recovery_method: 'auto', service_type: 'COMPUTE' };
		uuid = valueAt(await ask('POST', masakari, { segment: body }), '/segment/uuid');
	}
	for (const name of missing) {
		const host = { name, type: 'COMPUTE', control_attributes: 'SSH' };
		await ask('POST', `${masakari}/${uuid}/hosts`, { host });
	}
	return lines;
}

/**
 * The hosts that these words mean, as Nova spells them. Masakari takes no others, and would have taken some before it
 * refuses one.
 */
async function findInNova(
	words: readonly string[],
	inSegments: ReadonlySet<string>,
	{ ask, urls }: Pick<Admin, 'ask' | 'urls'>,
): Promise<string[]> {
	if (urls.compute === null) {
		const search = searchIn(inSegments);
		return parseNewNames(words).map((name) =>
			search(name).length > 0 ? findHost(name, inSegments) : name,
		);
	}
	const url = `${urls.compute}/os-services?binary=nova-compute`;
	const names = parseServices(await ask('GET', url), url).map(({ host }) => host);
	const known = new Map([...inSegments, ...names].map((name) => [hostOf(name), name]));
	const all = new Set(known.keys());
	const unknown = matchesOf(words, all).flatMap(({ name, hosts }) =>
		hosts.length > 0 ? [] : [name],
	);
	if (unknown.length === 0) return findHosts(words, all).map((host) => known.get(host) ?? host);
	throw new InputError(
		`Nova has no compute host ${firstNames(unknown)}: it has ${firstNames(names) || 'none'}`,
	);
}

async function run(call: Call): Promise<CommandResult> {
	const { values, positionals } = parseOptions(call.argv, {
		keys: { type: 'string' },
		segment: { type: 'string' },
		'dry-run': { type: 'boolean' },
	});
	const hosts = atLeastOne(positionals);
	const { segment = 'hostmonitor', keys, 'dry-run': isTrial = false } = values;
	const { masakari, file } = await loadConfig(configPath(values.config, call.env));
	if (masakari.auth === 'none') {
		throw new ConfigError(`${file}: masakari: auth: is none, so there is nobody to ask`);
	}
	const admin = await openAdmin(call);
	const made = await protectHosts(admin, hosts, segment, isTrial);
	if (keys !== undefined) {
		const secrets = await loadSecrets(keys, isTrial);
		const name = masakari.cloud ?? 'monitor';
		made.push(...(await protectAccess(admin, name, { keys, secrets }, isTrial)));
	}
	return { text: made.join('\n') || 'Nothing is missing.' };
}

/** Everything that an administrator of OpenStack has to do for hostmonitor. */
export const protect: Command = {
	usage: ['[--segment NAME] [--keys DIR] [--dry-run] HOST...'],
	summary: 'put hosts into failover segments, and make our credential',
	help: [
		'Needs an administrator, whom OS_CLOUD or the other OS_* variables name. Hosts that are in a segment',
		'already stay there. Names are those of `openstack compute service list`.',
		'',
		'  OS_CLOUD=admin hostmonitor protect --keys ./keys compute-1 compute-2',
		'',
		'  --segment NAME  for hosts that are in none; made if it is missing. Default: hostmonitor',
		'  --keys DIR      also make an application credential that allows no more than the calls of',
		'                  hostmonitor, and leave it in DIR/clouds.yaml. From there `hostmonitor installer`',
		'                  brings it to the controllers',
		'  --dry-run       only say what would be made',
	].join('\n'),
	run,
};

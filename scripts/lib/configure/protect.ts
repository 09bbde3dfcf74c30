/**
 * `hostmonitor protect`: creates what is missing in OpenStack before hosts can be protected: their
 * entries in a Masakari failover segment, and an application credential in Keystone.
 */

import { createHash } from 'node:crypto';
import { existsSync } from 'node:fs';
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { cinderRemedy } from '#checks/messages/openstack.ts';
import { ConfigError, MasakariError, UsageError } from '#core/base/errors.ts';
import { configPath, loadConfig } from '#core/io/config/load-config.ts';
import { orNullOnError } from '#core/io/failures.ts';
import { request } from '#core/io/http/http.ts';
import { requestWithRetries } from '#core/io/http/retry.ts';
import { describeResponse } from '#core/io/openstack/api-request.ts';
import { loadCloud } from '#core/io/openstack/credentials.ts';
import {
	cinderEndpoint,
	cinderTypes,
	openKeystoneSession,
} from '#core/io/openstack/keystone-client.ts';
import { apiVersionHeader, openGet, readAllPages } from '#core/io/openstack/masakari-requests.ts';
import { dedicatedRole } from '#core/model/openstack.ts';
import { actsOnVms } from '#core/model/settings.ts';
import { parseHosts, parseSegments } from '#core/schema/answers/masakari-answers.ts';
import { parseServices } from '#core/schema/answers/nova-answers.ts';
import type { CloudConfig } from '#core/schema/files/clouds-file.ts';
import { valueAt } from '#core/schema/validate.ts';
import { type Call, defineCommand, type Result, slowDeadlineSeconds } from '../cli/command.ts';
import {
	isSameNova,
	loadOperatorCloudPreferringFiles,
	openNovaOf,
	otherCloudError,
} from '../cli/operator-credentials.ts';
import { type Arguments, type Options, rejectArguments, requireHosts } from '../cli/options.ts';
import { loadOrCreateSecrets } from '../install/secrets.ts';
import {
	type AcceptedCredential,
	acceptedCredentials,
	type CredentialNeeds,
} from './accepted-credentials.ts';
import { accessRules, type ServiceUrls } from './access-rules.ts';
import { findMissingHosts } from './segment-names.ts';

/** A line that reports a change in OpenStack ends with a code, which the Ansible role looks for. */
const changeLine = (text: string) => `${text} [changed]`;

/** An OpenStack client with an administrator's token. A refused request throws. */
interface AdminClient {
	/** Whether its users must only read, and report what they would change. */
	readonly isDryRun: boolean;
	readonly cloud: CloudConfig;
	readonly urls: ServiceUrls;
	/** Cinder's types in the catalog. Empty if the cloud has no Cinder. */
	readonly cinderTypes: readonly string[];
	readonly read: ReturnType<typeof openGet>;
	send(method: string, url: string, body?: object): Promise<unknown>;
}

/** Logs in as the administrator given by OS_CLOUD or the other OS_* variables. */
async function openAdmin(
	{ env, signal }: Call,
	isDryRun: boolean,
	configFile?: string,
): Promise<AdminClient> {
	const cloud = loadOperatorCloudPreferringFiles(env, configFile);
	const { tls, authUrl: identity } = cloud;
	const requestOptions = { signal, timeoutMs: 60_000, connectTimeoutMs: 3_000, now: Date.now };
	const { token, urls, catalog } = await openKeystoneSession(cloud, requestOptions);
	// `X-Subject-Token` lets `GET /auth/tokens` return the details of this token.
	const headers = { 'X-Auth-Token': token, 'X-Subject-Token': token };
	// From microversion 2.11 on, Nova returns all the fields of a service that hostmonitor reads.
	const versions = [apiVersionHeader['OpenStack-API-Version'], 'compute 2.11'];
	return {
		isDryRun,
		cloud,
		urls: { ...urls, identity },
		cinderTypes: cinderEndpoint(cloud, { catalog }) ? cinderTypes({ catalog }) : [],
		read: openGet(async () => ({ endpoint: urls['instance-ha'], headers, tls }), requestOptions),
		send: async (method, url, body) => {
			const response = await (method === 'GET' ? requestWithRetries : request)({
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
				...requestOptions,
			});
			if (response.status === 204) return null;
			if (response.status >= 200 && response.status < 300) return response.json();
			throw new MasakariError(`${method} ${url}: ${describeResponse(response)}`);
		},
	};
}

/**
 * Throws if the administrator's Nova is not the monitor's. Before the first installation, and if its
 * credentials no longer work, there is nothing to compare.
 */
async function requireMonitorsCloud(
	own: CloudConfig,
	loadMonitors: () => CloudConfig,
	signal: AbortSignal,
) {
	const monitor = orNullOnError(loadMonitors);
	if (!monitor) return;
	const novaOf = (cloud: CloudConfig) => openNovaOf(cloud, signal, 10_000).nova;
	if ((await isSameNova(novaOf(own), novaOf(monitor))) === false)
		throw otherCloudError(own, monitor);
}

function cloudsYamlText(name: string, cloud: CloudConfig, id: string, secret: string): string {
	const { authUrl, region, interface: endpointInterface, endpoint, tls } = cloud;
	const keys = {
		region_name: region,
		interface: endpointInterface,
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

/** Returns the id of the credential in a clouds.yaml, if this command has written that. */
const credentialIdIn = (text: string) =>
	/^# Made by `hostmonitor protect`.*?_credential_id: "([\w-]+)"/s.exec(text)?.[1];

/**
 * Finds an application credential that is good enough, or creates the best one. The id is null if a
 * dry run would have created it.
 *
 * Its name contains a hash of the secret, the role and the access rules. So an existing credential
 * of that name can be reused, and another secret or release never replaces the credential of a
 * running cloud.
 */
async function ensureCredential(
	{ send, urls, isDryRun }: AdminClient,
	secretFor: (purpose: string) => string,
	needs: CredentialNeeds,
) {
	const tokenDetails = await send('GET', `${urls.identity}/auth/tokens`);
	const user = valueAt(tokenDetails, '/token/user/id');
	const roles = valueAt(tokenDetails, '/token/roles');
	const hasDedicatedRole =
		Array.isArray(roles) && roles.some((granted) => valueAt(granted, '/name') === dedicatedRole);
	const accepted = acceptedCredentials(needs, hasDedicatedRole);
	const nameOf = ({ kind, role, purpose }: AcceptedCredential) => {
		const hash = createHash('sha256').update(
			JSON.stringify([accessRules(urls, kind), role, secretFor(purpose)]),
		);
		return `hostmonitor-${hash.digest('hex').slice(0, 8)}`;
	};
	const url = `${urls.identity}/users/${user}/application_credentials`;
	for (const one of accepted) {
		const found = valueAt(
			await send('GET', `${url}?name=${nameOf(one)}`),
			'/application_credentials/0/id',
		);
		if (found !== undefined) return { ...one, id: String(found), isNew: false };
	}
	const [best] = accepted;
	if (isDryRun) return { ...best, id: null, isNew: true };
	const credential = {
		name: nameOf(best),
		secret: secretFor(best.purpose),
		roles: [{ name: best.role }],
		access_rules: accessRules(urls, best.kind),
	};
	const created = await send('POST', url, { application_credential: credential });
	return { ...best, id: String(valueAt(created, '/application_credential/id')), isNew: true };
}

/**
 * Ensures that the credential exists, and writes its clouds.yaml into the keys directory. Returns a
 * line for each change, and for what is left to the operator.
 */
async function ensureCloudsFile(
	admin: AdminClient,
	name: string,
	keysDirectory: string,
	needs: CredentialNeeds,
) {
	const { isDryRun } = admin;
	const secrets = await loadOrCreateSecrets(keysDirectory, { isDryRun });
	const credential = await ensureCredential(admin, secrets.token, needs);
	const secret = secrets.token(credential.purpose);
	const path = join(keysDirectory, 'clouds.yaml');
	const before = existsSync(path) ? await readFile(path, 'utf8') : null;
	const after = credential.id && cloudsYamlText(name, admin.cloud, credential.id, secret);
	if (after && after !== before && !isDryRun) await writeFile(path, after, { mode: 0o600 });
	const createdLine = changeLine(
		`made in Keystone: an application credential with the role ${credential.role}${needs.actsOnVms ? ', which may act on VMs' : ''}`,
	);
	const previousId = credentialIdIn(before ?? '');
	return [
		...(credential.isNew ? [createdLine] : []),
		...(credential.isNew || after !== before ? [`written: ${path}`] : []),
		...(previousId && previousId !== credential.id
			? [
					`This does not revoke the previous credential. Once all controllers have the new file, run: openstack application credential delete ${previousId}`,
				]
			: []),
		...(credential.note ? [credential.note] : []),
	];
}

/**
 * Tries the monitor's credential on Cinder. Before a first dry run there is no such credential, so a dry
 * run names Cinder's types, which the Ansible role compares with cinder.conf.
 */
async function readCinderLines(
	{ cinderTypes, isDryRun }: AdminClient,
	loadMonitors: () => CloudConfig,
	signal: AbortSignal,
) {
	const monitor = orNullOnError(loadMonitors);
	const fault = monitor && (await openNovaOf(monitor, signal, 10_000).nova.readTokenFault?.());
	const warning = `WARNING: Cinder refuses the credential, so start_vms and evacuate_vms reboot and evacuate no VM, and Ceph's blocklist fences no host. Next: ${cinderRemedy(cinderTypes[0])}`;
	return [
		...(isDryRun
			? [`Cinder's service_type must be: ${cinderTypes.join(' or ')} [cinder-types]`]
			: []),
		...(fault === 'cinder-refuses' ? [warning] : []),
	];
}

/** Deletes the credential in the keys directory's clouds.yaml, and returns what happened. */
async function revokeCredential(call: Call, keysDirectory: string, isDryRun: boolean) {
	const path = join(keysDirectory, 'clouds.yaml');
	const text = existsSync(path) ? await readFile(path, 'utf8') : '';
	const id = credentialIdIn(text);
	if (id === undefined) return `Nothing to do: ${path} has no credential that this command made.`;
	const { send, urls } = await openAdmin(call, isDryRun);
	const user = valueAt(await send('GET', `${urls.identity}/auth/tokens`), '/token/user/id');
	const url = `${urls.identity}/users/${user}/application_credentials`;
	const all = valueAt(await send('GET', url), '/application_credentials');
	if (!Array.isArray(all) || !all.some((credential) => valueAt(credential, '/id') === id))
		return `Nothing to do: this user has no application credential ${id}.`;
	if (!isDryRun) await send('DELETE', `${url}/${id}`);
	return changeLine(`deleted in Keystone: the application credential ${id}`);
}

/** Adds the hosts that are in no failover segment to this one. Returns a line for each change. */
async function addHostsToSegment(
	{ send, read, urls, isDryRun }: AdminClient,
	args: readonly string[],
	segment: string,
): Promise<string[]> {
	const segmentsUrl = `${urls['instance-ha']}/segments`;
	const { items: segments } = await readAllPages(read, '/segments', {}, parseSegments);
	const namesInSegments: string[] = [];
	for (const { uuid } of segments) {
		const { items } = await readAllPages(read, `/segments/${uuid}/hosts`, {}, parseHosts);
		namesInSegments.push(...items.map(({ name }) => name));
	}
	const readServices = async () => {
		const url = `${urls.compute}/os-services?binary=nova-compute`;
		return urls.compute === null ? null : parseServices(await send('GET', url), url);
	};
	const { missing, warnings } = await findMissingHosts(args, namesInSegments, readServices);
	if (missing.length === 0) return warnings;
	let uuid: unknown = segments.find(({ name }) => name === segment)?.uuid;
	const lines = [
		...(uuid === undefined ? [`segment ${segment}`] : []),
		...missing.map((host) => `host ${host} in segment ${segment}`),
	].map((what) => changeLine(`made in Masakari: ${what}`));
	lines.push(...warnings);
	if (isDryRun) return lines;
	if (uuid === undefined) {
		const body = { name: segment, recovery_method: 'auto', service_type: 'COMPUTE' };
		uuid = valueAt(await send('POST', segmentsUrl, { segment: body }), '/segment/uuid');
	}
	for (const name of missing) {
		const host = { name, type: 'COMPUTE', control_attributes: 'SSH' };
		await send('POST', `${segmentsUrl}/${uuid}/hosts`, { host });
	}
	return lines;
}

const options = {
	segment: {
		value: 'NAME',
		help: [
			'the segment for hosts that are in none. If it does not exist, it is created with the',
			'recovery method auto. Default: hostmonitor',
		],
	},
	keys: {
		value: 'DIR',
		offers: 'directories',
		help: [
			'also create a Keystone application credential, with access rules for only the API calls',
			'that hostmonitor makes, and write it to DIR/clouds.yaml. `hostmonitor installer` copies',
			'that file to the controllers. The credential may act on VMs only if start_vms or',
			'evacuate_vms is auto',
		],
	},
	renew: {
		help: [
			'with --keys: replace a credential that lacks a right. One with the role',
			'hostmonitor cannot act on VMs',
		],
	},
	revoke: {
		help: [
			'delete the credential that --keys has created. Do this only after you have uninstalled',
			'hostmonitor, because controllers that still use it can no longer notify Masakari',
		],
	},
	'dry-run': { help: 'print what would be done, and change nothing' },
} as const satisfies Options;

async function run(call: Call, { values, operands }: Arguments<typeof options>): Promise<Result> {
	const { segment = 'hostmonitor', keys: keysDirectory, 'dry-run': isDryRun = false } = values;
	if (values.revoke) {
		rejectArguments(operands);
		if (keysDirectory === undefined) throw new UsageError('--keys DIR is missing');
		return { output: await revokeCredential(call, keysDirectory, isDryRun) };
	}
	if (values.renew && keysDirectory === undefined) throw new UsageError('--keys DIR is missing');
	const hosts = requireHosts(operands);
	const { masakari, settings, file } = await loadConfig(configPath(values.config, call.env));
	if (masakari.auth === 'none') {
		throw new ConfigError(
			`${file}: masakari.auth is none, but protect needs Keystone. Set masakari.cloud, or add the hosts to a failover segment yourself`,
		);
	}
	const admin = await openAdmin(call, isDryRun, file);
	const name = masakari.cloud ?? 'monitor';
	const loadMonitors = () =>
		keysDirectory === undefined
			? loadCloud(masakari.cloud, call.env, file).cloud
			: loadCloud(name, { OS_CLIENT_CONFIG_FILE: join(keysDirectory, 'clouds.yaml') }).cloud;
	await requireMonitorsCloud(admin.cloud, loadMonitors, call.signal);
	const changes = await addHostsToSegment(admin, hosts, segment);
	const needs = {
		actsOnVms: actsOnVms(settings),
		hasCinder: admin.cinderTypes.length > 0,
		renews: values.renew === true,
	};
	if (keysDirectory !== undefined)
		changes.push(...(await ensureCloudsFile(admin, name, keysDirectory, needs)));
	if ((needs.actsOnVms || settings.fencing.block !== undefined) && needs.hasCinder)
		changes.push(...(await readCinderLines(admin, loadMonitors, call.signal)));
	return {
		output:
			changes.length > 0 ? changes : 'Nothing to do: all hosts are already in a failover segment.',
	};
}

/** Does everything for hostmonitor that needs an OpenStack administrator. */
export const protect = defineCommand({
	summary: 'add hosts to a failover segment, and create a credential',
	options,
	operands: { usage: 'HOST...', offers: 'hosts' },
	usage: ({ segment, keys, renew, 'dry-run': dryRun, revoke }, operands) => [
		[`[${segment}]`, `[${keys}]`, `[${renew}]`, `[${dryRun}]`, operands],
		[revoke, keys, `[${dryRun}]`],
	],
	deadlineSeconds: slowDeadlineSeconds,
	help: [
		[
			'Adds compute hosts to a Masakari failover segment. Hosts that are already in a segment',
			'stay there. Use the host names that `openstack compute service list` shows. The command',
			'needs the credentials of an OpenStack administrator, in OS_CLOUD or the other OS_*',
			'variables.',
		],
		{ examples: ['OS_CLOUD=admin hostmonitor protect --keys ./keys compute-1 compute-2'] },
	],
	run,
});

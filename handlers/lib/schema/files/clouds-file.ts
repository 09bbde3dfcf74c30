/**
 * Parses one cloud's endpoints and credentials from clouds.yaml or the OS_* variables, by the rules
 * of openstacksdk.
 */

import { isAbsolute, join, resolve } from 'node:path';
import { ConfigError } from '../../base/errors.ts';
import type { EndpointInterface, EndpointSelector } from '../answers/keystone-answers.ts';
import { expectedEndpointText, parseEndpoint } from '../primitives.ts';
import { applyRegion, type CloudKeys, deprecatedNames } from './cloud-keys.ts';
import type { TlsFiles } from './config.ts';
import type { YamlOptions } from './operator-file.ts';

/** Everything that is needed to get a token and to find Masakari. */
export interface CloudConfig extends EndpointSelector {
	/** For messages: `cloud monitor in /etc/openstack/clouds.yaml`. */
	readonly description: string;
	/** Keystone's address, ending in `/v3`. */
	readonly authUrl: string;
	readonly identity: Identity;
	/** The password, the token, or the secret of the application credential. */
	readonly secret: string;
	/** Absent if Nova is looked up with Masakari's region and interface. */
	readonly nova?: EndpointSelector;
	/** Absent if Placement is looked up with Masakari's region and interface. */
	readonly placement?: EndpointSelector;
	/** Used for Keystone and for the services in its catalog. */
	readonly tls: TlsFiles;
}

type Domain = { readonly id: string } | { readonly name: string };
/** A Keystone user or project, identified by its id or by its name within a domain. */
type KeystoneRef = { readonly id: string } | { readonly name: string; readonly domain: Domain };

/**
 * The user or credential that requests a token, and the project. An application credential implies
 * its project.
 */
type Identity =
	| { readonly method: 'password'; readonly user: KeystoneRef; readonly project: KeystoneRef }
	| { readonly method: 'token'; readonly project?: KeystoneRef }
	| { readonly method: 'application_credential'; readonly id: string }
	| {
			readonly method: 'application_credential';
			readonly name: string;
			readonly user: KeystoneRef;
	  };

/** Like openstacksdk, this treats numbers as text and allows duplicate keys. */
export const cloudsYamlOptions: YamlOptions = {
	containsSecrets: true,
	allowDuplicateKeys: true,
	omittableSections: [/^\/clouds\/[^/]+$/],
	staysText: () => true,
};

/** Whose credentials these are. Only an operator may use a token, which expires within hours. */
export type CloudUser = 'monitor' | 'operator';

type ReportProblem = (key: string, message: string) => void;
type GetText = (key: string) => string | undefined;

/** Returns an address, with `{region_name}` replaced by the region. */
const addressOf = (key: string, getText: GetText) =>
	(getText(key) ?? '').replaceAll('{region_name}', getText('region_name') ?? '');

function authUrlOf(getText: GetText, report: ReportProblem): string {
	const url = parseEndpoint(addressOf('auth_url', getText));
	if (url === undefined || /\/v2\.0$/.test(url)) {
		const example = 'http:// or https:// address such as https://keystone:5000/v3';
		report('auth_url', `expected Keystone's ${example}, without user or query`);
		return '';
	}
	return /\/v3$/.test(url) ? url : `${url}/v3`;
}

function endpointOverrideOf(
	key: string,
	getText: GetText,
	report: ReportProblem,
): string | undefined {
	// A project id placeholder is removed, because Masakari and Nova take the project from the token.
	const address = addressOf(key, getText).replace(/\/[%$]\((project|tenant)_id\)s\/?$/, '');
	const url = /[%$]\(/.test(address) ? undefined : parseEndpoint(address);
	if (!url) report(key, `expected ${expectedEndpointText}`);
	return url;
}

const interfaces: readonly EndpointInterface[] = ['public', 'internal', 'admin'];

function interfaceOf(
	key: string,
	keys: CloudKeys,
	report: ReportProblem,
): EndpointSelector['interface'] {
	const configured = [keys[key]].flat();
	const known = configured.flatMap((value) =>
		interfaces.filter((name) => value === name || value === `${name}URL`),
	);
	if (known.length < configured.length) report(key, 'expected public, internal or admin');
	return known.length > 1 ? known : (known[0] ?? 'public');
}

/**
 * Returns how to select a service's endpoint. Keys that start with one of its `prefixes` take
 * precedence over the general keys.
 */
function selectorOf(
	prefixes: readonly string[],
	keys: CloudKeys,
	getText: GetText,
	report: ReportProblem,
): EndpointSelector {
	const firstPresent = (...candidates: string[]) => candidates.find((key) => key in keys);
	const serviceKey = (...suffixes: string[]) =>
		firstPresent(...suffixes.flatMap((end) => prefixes.map((name) => `${name}_${end}`)));
	const region = getText(serviceKey('region_name') ?? 'region_name');
	const interfaceKey =
		serviceKey('interface', 'endpoint_type') ?? firstPresent('interface', 'endpoint_type');
	const endpointKey = serviceKey('endpoint_override', 'endpoint');
	const endpoint = endpointKey && endpointOverrideOf(endpointKey, getText, report);
	return {
		...(region !== undefined && { region }),
		interface: interfaceKey ? interfaceOf(interfaceKey, keys, report) : 'public',
		...(endpoint && { endpoint }),
	};
}

/**
 * Returns the TLS settings. `insecure` is set only on request: by `verify: false` or `insecure:
 * true`.
 */
function tlsOf(getText: GetText, home: string, report: ReportProblem, user: CloudUser): TlsFiles {
	const path = (key: string) => {
		const value = getText(key);
		if (value === undefined) return undefined;
		const file = value.startsWith('~/') ? join(home, value.slice(2)) : value;
		if (isAbsolute(file)) return file;
		if (user === 'operator') return resolve(file);
		// openstacksdk would resolve it against the working directory, which is / for a Consul agent.
		report(key, 'is a relative path, expected an absolute one');
		return undefined;
	};
	const isSetTo = (key: string, expected: boolean) => {
		const value = getText(key);
		if (value === undefined) return false;
		// Python's YAML parser treats all these words as booleans.
		if (/^(true|yes|on)$/i.test(value)) return expected;
		if (/^(false|no|off)$/i.test(value)) return !expected;
		report(
			key,
			`expected true or false${key === 'verify' ? ', or the absolute path of a CA file' : ''}`,
		);
		return false;
	};
	const verifiesByFile = getText('verify')?.includes('/');
	const caFile = path('cacert') ?? (verifiesByFile ? path('verify') : undefined);
	const [certFile, keyFile] = [path('cert'), path('key')];
	const isInsecure = (!verifiesByFile && isSetTo('verify', false)) || isSetTo('insecure', true);
	return {
		...(caFile !== undefined && { caFile }),
		// One file may contain both the certificate and the key.
		...(certFile !== undefined && { certFile, keyFile: keyFile ?? certFile }),
		...(isInsecure && { insecure: true }),
	};
}

function domainOf(kind: 'user' | 'project', getText: GetText): Domain | undefined {
	for (const domain of [`${kind}_domain`, 'domain', 'default_domain']) {
		const [id, name] = [getText(`${domain}_id`), getText(`${domain}_name`)];
		if (id !== undefined) return { id };
		if (name !== undefined) return { name };
	}
	const id = getText('default_domain'); // an id, in spite of its name
	return id === undefined ? undefined : { id };
}

function keystoneRefOf(
	kind: 'user' | 'project',
	getText: GetText,
	report: ReportProblem,
): KeystoneRef {
	const id = getText(`${kind}_id`);
	if (id !== undefined) return { id };
	const key = kind === 'user' ? 'username' : 'project_name';
	const name = getText(key);
	const domain = domainOf(kind, getText);
	if (name === undefined) {
		report(key, `is missing, expected the name of the ${kind}, or ${kind}_id`);
	} else if (domain === undefined) {
		const expectation = `expected the domain of the ${kind}, or ${kind}_domain_id`;
		report(`${kind}_domain_name`, `is missing, ${expectation}`);
	}
	return { name: name ?? '', domain: domain ?? { id: '' } };
}

const methodsByAuthType = new Map<string, Identity['method']>([
	['password', 'password'],
	['v3password', 'password'],
	['v3applicationcredential', 'application_credential'],
	['token', 'token'],
	['v3token', 'token'],
]);

const secretKeys = {
	application_credential: 'application_credential_secret',
	password: 'password',
	token: 'token',
} as const;

/** If these variables stayed in the shell beside the usual login, `openstack` itself would fail. */
export const tokenAdvice =
	'put this in front of the hostmonitor command: OS_TOKEN=$(openstack token issue -f value -c id) OS_AUTH_TYPE=token';

/**
 * Returns the authentication method, or undefined if this user has no such method. Without `auth_type`,
 * the secret selects it. openstacksdk would default to a password, which is never what is meant.
 */
function methodOf(getText: GetText, user: CloudUser): Identity['method'] | undefined {
	const allowed: Identity['method'][] = ['application_credential', 'password'];
	if (user === 'operator') allowed.push('token');
	const type = getText('auth_type')?.toLowerCase();
	if (type !== undefined) return allowed.find((method) => method === methodsByAuthType.get(type));
	return allowed.find((method) => getText(secretKeys[method]) !== undefined) ?? 'password';
}

function identityOf(method: Identity['method'], getText: GetText, report: ReportProblem): Identity {
	if (method === 'token') {
		// Without a project, Keystone takes the user's default one.
		const hasProject = (getText('project_id') ?? getText('project_name')) !== undefined;
		return { method, ...(hasProject && { project: keystoneRefOf('project', getText, report) }) };
	}
	if (method === 'password') {
		// A token without a project has no catalog.
		return {
			method,
			user: keystoneRefOf('user', getText, report),
			project: keystoneRefOf('project', getText, report),
		};
	}
	const id = getText('application_credential_id');
	if (id !== undefined) return { method, id };
	const name = getText('application_credential_name');
	if (name !== undefined) return { method, name, user: keystoneRefOf('user', getText, report) };
	const expected = 'expected the id, or application_credential_name and its user';
	report('application_credential_id', `is missing, ${expected}`);
	return { method, id: '' };
}

/**
 * Validates a cloud's settings and applies openstacksdk's defaults. Throws a ConfigError with one
 * line for each invalid key, and without any value. `describeKey` names a key as the operator wrote
 * it.
 */
export function toCloud(
	name: string,
	rawKeys: CloudKeys,
	home: string,
	describeKey: (key: string) => string,
	user: CloudUser,
): CloudConfig {
	// The command `openstack` has this default, and openstacksdk has none.
	const keys = applyRegion(
		user === 'operator' ? { default_domain: 'default', ...rawKeys } : rawKeys,
	);
	const problems = new Set<string>();
	const report: ReportProblem = (key, message) => problems.add(`${describeKey(key)}: ${message}`);
	const getText: GetText = (current) => {
		const key = current in keys ? current : (deprecatedNames[current] ?? current);
		const value = keys[key];
		if (value === undefined || typeof value === 'string') return value;
		report(key, 'must be text. Put it in quotes');
		return '';
	};
	const method = methodOf(getText, user);
	if (!method && user === 'operator')
		throw new ConfigError(
			`${describeKey('auth_type')}: hostmonitor cannot log in with this method. To use a token instead, ${tokenAdvice}`,
		);
	if (!method)
		report('auth_type', 'expected one of: password, v3password, v3applicationcredential');
	const identity = identityOf(method ?? 'password', getText, report);
	const secretKey = secretKeys[identity.method];
	const secret = getText(secretKey);
	const advice =
		method === 'token'
			? `To get one, ${tokenAdvice}`
			: `Export it as OS_${secretKey.toUpperCase()}`;
	const hint = user === 'operator' ? `. ${advice}` : '';
	if (secret === undefined) report(secretKey, `is missing${hint}`);
	const masakari = selectorOf(['instance_ha', 'ha'], keys, getText, report);
	const hasEndpointKeysFor = (service: string) =>
		Object.keys(keys).some((key) =>
			new RegExp(`^${service}_(region_name|interface|endpoint)`).test(key),
		);
	const cloud: CloudConfig = {
		description: name,
		authUrl: authUrlOf(getText, report),
		identity,
		secret: secret ?? '',
		...masakari,
		// An invalid key for Nova or Placement must not block access to Masakari. It is ignored, and
		// the catalog is used instead.
		...(hasEndpointKeysFor('compute') && {
			nova: selectorOf(['compute'], keys, getText, () => {}),
		}),
		...(hasEndpointKeysFor('placement') && {
			placement: selectorOf(['placement'], keys, getText, () => {}),
		}),
		tls: tlsOf(getText, home, report, user),
	};
	if (problems.size > 0) throw new ConfigError([...problems].map((message) => ({ message })));
	return cloud;
}

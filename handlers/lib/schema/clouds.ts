/** One cloud's address and credentials, as openstacksdk reads them from clouds.yaml or the environment. */

import { isAbsolute, join } from 'node:path';
import { ConfigError } from '../errors.ts';
import type { TlsFiles } from './config.ts';
import type { Interface } from './keystone.ts';
import { expectedEndpoint, parseEndpoint } from './parts.ts';
import { pointerTo, valueAt } from './validate.ts';

/** Everything that is needed to get a token and to find Masakari, complete. */
export interface Cloud {
	/** For people: `cloud monitor in /etc/openstack/clouds.yaml`. */
	readonly name: string;
	/** Keystone's address, ending in `/v3`. */
	readonly authUrl: string;
	readonly identity: Identity;
	/** What proves it: a password, or an application credential's secret. */
	readonly secret: string;
	readonly region?: string;
	readonly interface: Interface;
	/** Where Masakari is, whatever the catalog says. */
	readonly endpoint?: string;
	/** For Keystone and for Masakari. */
	readonly tls: TlsFiles;
}

type Domain = { readonly id: string } | { readonly name: string };
/** A thing of Keystone's by its id, or by its name within a domain. */
type Named = { readonly id: string } | { readonly name: string; readonly domain: Domain };

/** Who asks for a token, and for which project; an application credential has its own. */
type Identity =
	| { readonly method: 'password'; readonly user: Named; readonly project: Named }
	| { readonly method: 'application_credential'; readonly id: string }
	| { readonly method: 'application_credential'; readonly name: string; readonly user: Named };

/** What is said of one cloud, `auth` and what stands beside it in one; nothing is null or empty. */
export type CloudKeys = Readonly<Record<string, unknown>>;

type Complain = (key: string, message: string) => void;
type Texts = (key: string) => string | undefined;

/** Earlier names that openstacksdk still takes, by today's. */
const earlierNames: Readonly<Record<string, string>> = {
	project_id: 'tenant_id',
	project_name: 'tenant_name',
};

/** Each earlier name among these keys, and today's name for it. */
export const renamedIn = (keys: CloudKeys): (readonly [earlier: string, today: string])[] =>
	Object.entries(earlierNames).flatMap(([today, earlier]) =>
		earlier in keys && !(today in keys) ? [[earlier, today] as const] : [],
	);

/** The keys of an object, as openstacksdk spells them; none where it is no object. */
const keysOf = (value: unknown): CloudKeys =>
	Object.fromEntries(
		Object.entries(typeof value === 'object' && value !== null ? value : {})
			.filter(([, each]) => each !== null && each !== '')
			.map(([key, each]) => [key.replaceAll('-', '_'), each]),
	);

/** What a parsed clouds.yaml or secure.yaml says of one cloud; undefined where it does not know it. */
export function cloudKeys(file: unknown, name: string): CloudKeys | undefined {
	const cloud = valueAt(file, pointerTo('clouds', name));
	return cloud === undefined ? undefined : { ...keysOf(cloud), ...keysOf(valueAt(cloud, '/auth')) };
}

/** The OS_* variables, under the names that clouds.yaml has for them. */
export function environmentKeys(env: Readonly<Record<string, string | undefined>>): CloudKeys {
	const ours = Object.entries(env).filter(
		// OS_CLOUD names a cloud; in clouds.yaml, `cloud` names a vendor profile.
		([variable, value]) => value && variable.startsWith('OS_') && variable !== 'OS_CLOUD',
	);
	return Object.fromEntries(ours.map(([name, value]) => [name.slice(3).toLowerCase(), value]));
}

function authUrlOf(text: Texts, wrong: Complain): string {
	const url = parseEndpoint(text('auth_url') ?? '');
	if (url === undefined || /\/v2\.0$/.test(url)) {
		const example = 'http:// or https:// address such as https://keystone:5000/v3';
		wrong('auth_url', `expected Keystone's ${example}, without user or query`);
		return '';
	}
	return /\/v3$/.test(url) ? url : `${url}/v3`;
}

function endpointOf(text: Texts, wrong: Complain): string | undefined {
	const key = 'instance_ha_endpoint_override';
	const said = text(key);
	if (said === undefined) return undefined;
	const url = /[%$]\(/.test(said) ? undefined : parseEndpoint(said);
	if (!url) wrong(key, `expected ${expectedEndpoint}`);
	return url;
}

/** The region of a list `regions` that has one name. */
function onlyRegionOf({ regions }: CloudKeys): string | undefined {
	const [only, second]: unknown[] = Array.isArray(regions) ? regions : [];
	return typeof only === 'string' && second === undefined ? only : undefined;
}

function interfaceOf(text: Texts, wrong: Complain): Interface {
	const keys = ['instance_ha_interface', 'interface', 'endpoint_type'];
	const key = keys.find((each) => text(each) !== undefined);
	const said = key === undefined ? 'public' : text(key)?.replace(/URL$/, '');
	if (said === 'public' || said === 'internal' || said === 'admin') return said;
	wrong(key ?? '', 'expected public, internal or admin');
	return 'public';
}

/** `insecure` only where it is said: `verify: false`, or `insecure: true`. */
function tlsOf(keys: CloudKeys, text: Texts, home: string, wrong: Complain): TlsFiles {
	const path = (key: string) => {
		const said = text(key);
		if (said === undefined) return undefined;
		const file = said.startsWith('~/') ? join(home, said.slice(2)) : said;
		if (isAbsolute(file)) return file;
		// openstacksdk would look for it in the working directory, which is / in an agent.
		wrong(key, 'is a relative path, expected an absolute one');
		return undefined;
	};
	const says = (key: string, wanted: boolean) => {
		const said = String(keys[key] ?? !wanted).toLowerCase();
		if (!['true', 'false'].includes(said)) wrong(key, 'expected true or false');
		return said === String(wanted);
	};
	const [caFile, certFile, keyFile] = [path('cacert'), path('cert'), path('key')];
	const isInsecure = says('verify', false) || says('insecure', true);
	return {
		...(caFile !== undefined && { caFile }),
		// One file may hold both.
		...(certFile !== undefined && { certFile, keyFile: keyFile ?? certFile }),
		...(isInsecure && { insecure: true }),
	};
}

function domainOf(kind: 'user' | 'project', text: Texts): Domain | undefined {
	for (const domain of [`${kind}_domain`, 'domain', 'default_domain']) {
		const [id, name] = [text(`${domain}_id`), text(`${domain}_name`)];
		if (id !== undefined) return { id };
		if (name !== undefined) return { name };
	}
	const id = text('default_domain'); // an id, in spite of its name
	return id === undefined ? undefined : { id };
}

function namedOf(kind: 'user' | 'project', text: Texts, wrong: Complain): Named {
	const id = text(`${kind}_id`);
	if (id !== undefined) return { id };
	const key = kind === 'user' ? 'username' : 'project_name';
	const name = text(key);
	const domain = domainOf(kind, text);
	if (name === undefined) {
		wrong(key, `is missing, expected the name of the ${kind}, or ${kind}_id`);
	} else if (domain === undefined) {
		const expected = `expected the domain of the ${kind}, or ${kind}_domain_id`;
		wrong(`${kind}_domain_name`, `is missing, ${expected}`);
	}
	return { name: name ?? '', domain: domain ?? { id: '' } };
}

/** Whether it is by password or application credential; openstacksdk's default is a password, which nobody means. */
function methodOf(text: Texts, wrong: Complain): Identity['method'] {
	const hasSecret = text('application_credential_secret') !== undefined;
	const type = text('auth_type')?.toLowerCase();
	if (type === undefined) return hasSecret ? 'application_credential' : 'password';
	if (type === 'v3applicationcredential') return 'application_credential';
	if (type !== 'password' && type !== 'v3password') {
		wrong('auth_type', 'expected one of: password, v3password, v3applicationcredential');
	}
	return 'password';
}

function identityOf(text: Texts, wrong: Complain): Identity {
	const method = methodOf(text, wrong);
	if (method === 'password') {
		// A token without a project has no catalog.
		return { method, user: namedOf('user', text, wrong), project: namedOf('project', text, wrong) };
	}
	const id = text('application_credential_id');
	if (id !== undefined) return { method, id };
	const name = text('application_credential_name');
	if (name !== undefined) return { method, name, user: namedOf('user', text, wrong) };
	const expected = 'expected the id, or application_credential_name and its user';
	wrong('application_credential_id', `is missing, ${expected}`);
	return { method, id: '' };
}

/**
 * A cloud of which all is said, with openstacksdk's defaults. A ConfigError has a line for each wrong key, which `where`
 * names as the operator knows it, and shows no value.
 */
export function toCloud(
	name: string,
	keys: CloudKeys,
	home: string,
	where: (key: string) => string,
): Cloud {
	const problems = new Set<string>();
	const wrong: Complain = (key, message) => problems.add(`${where(key)}: ${message}`);
	const text: Texts = (today) => {
		const key = today in keys ? today : (earlierNames[today] ?? today);
		const value = keys[key];
		if (value === undefined || typeof value === 'string') return value;
		wrong(key, 'is no text: put it in quotes');
		return String(value);
	};
	const identity = identityOf(text, wrong);
	const secretKey = identity.method === 'password' ? 'password' : 'application_credential_secret';
	const secret = text(secretKey);
	if (secret === undefined) wrong(secretKey, 'is missing');
	const region = text('instance_ha_region_name') ?? text('region_name') ?? onlyRegionOf(keys);
	const endpoint = endpointOf(text, wrong);
	const cloud: Cloud = {
		name,
		authUrl: authUrlOf(text, wrong),
		identity,
		secret: secret ?? '',
		...(region !== undefined && { region }),
		interface: interfaceOf(text, wrong),
		...(endpoint !== undefined && { endpoint }),
		tls: tlsOf(keys, text, home, wrong),
	};
	if (problems.size > 0) throw new ConfigError([...problems].join('\n'));
	return cloud;
}

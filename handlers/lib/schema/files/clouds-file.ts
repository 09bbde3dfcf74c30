/** One cloud's address and credentials, as openstacksdk reads them from clouds.yaml or the environment. */

import { isAbsolute, join } from 'node:path';
import { ConfigError } from '../../errors.ts';
import type { Interface, Wanted } from '../answers/keystone-answers.ts';
import { expectedEndpoint, parseEndpoint } from '../parts.ts';
import { pointerTo, valueAt } from '../validate.ts';
import type { TlsFiles } from './config.ts';
import type { Dialect } from './operator-file.ts';

/** Everything that is needed to get a token and to find Masakari, complete. */
export interface Cloud extends Wanted {
	/** For people: `cloud monitor in /etc/openstack/clouds.yaml`. */
	readonly name: string;
	/** Keystone's address, ending in `/v3`. */
	readonly authUrl: string;
	readonly identity: Identity;
	/** What proves it: a password, or an application credential's secret. */
	readonly secret: string;
	/** Absent where Nova is looked for in Masakari's region and interface. */
	readonly nova?: Wanted;
	/** The same of Placement. */
	readonly placement?: Wanted;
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

/** openstacksdk makes text of numbers, and takes a key twice. */
export const cloudsDialect: Dialect = {
	isSecret: true,
	lastKeyCounts: true,
	sections: [/^\/clouds\/[^/]+$/],
	staysText: () => true,
};

type Complain = (key: string, message: string) => void;
type Texts = (key: string) => string | undefined;

/** Earlier names that openstacksdk still takes, by today's. */
const earlierNames: Readonly<Record<string, string>> = {
	project_id: 'tenant_id',
	project_name: 'tenant_name',
	username: 'user_name',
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

const withAuth = (cloud: unknown): CloudKeys => ({
	...keysOf(cloud),
	...keysOf(valueAt(cloud, '/auth')),
});

/** What a parsed file says of one cloud; undefined where it does not know it. */
export function cloudKeys(file: unknown, name: string, under = 'clouds'): CloudKeys | undefined {
	const cloud = valueAt(file, pointerTo(under, name));
	return cloud === undefined ? undefined : withAuth(cloud);
}

/** The keys in the cloud's region: the first of `region_name`, else of `regions`, where it may have `values` of its own. */
function inRegion(keys: CloudKeys): CloudKeys {
	const nameOf = (region: unknown) => valueAt(region, '/name') ?? region;
	const regions = [keys['regions']].flat();
	const said = keys['region_name'];
	const [first = regions[0]] = typeof said === 'string' ? said.split(',') : [said].flat();
	const own = regions.find((region) => nameOf(region) === nameOf(first));
	return { ...keys, ...withAuth(valueAt(own, '/values')), region_name: nameOf(first) ?? undefined };
}

/** The OS_* variables, under the names that clouds.yaml has for them. */
export function environmentKeys(env: Readonly<Record<string, string | undefined>>): CloudKeys {
	const ours = Object.entries(env).filter(
		// OS_CLOUD names a cloud; in clouds.yaml, `cloud` names a vendor profile.
		([variable, value]) => value && variable.startsWith('OS_') && variable !== 'OS_CLOUD',
	);
	return Object.fromEntries(ours.map(([name, value]) => [name.slice(3).toLowerCase(), value]));
}

/** An address, in which `{region_name}` stands for the region. */
const addressOf = (key: string, text: Texts) =>
	(text(key) ?? '').replaceAll('{region_name}', text('region_name') ?? '');

function authUrlOf(text: Texts, wrong: Complain): string {
	const url = parseEndpoint(addressOf('auth_url', text));
	if (url === undefined || /\/v2\.0$/.test(url)) {
		const example = 'http:// or https:// address such as https://keystone:5000/v3';
		wrong('auth_url', `expected Keystone's ${example}, without user or query`);
		return '';
	}
	return /\/v3$/.test(url) ? url : `${url}/v3`;
}

function endpointOf(key: string, text: Texts, wrong: Complain): string | undefined {
	// Masakari and Nova take the project from the token.
	const said = addressOf(key, text).replace(/\/[%$]\((project|tenant)_id\)s\/?$/, '');
	const url = /[%$]\(/.test(said) ? undefined : parseEndpoint(said);
	if (!url) wrong(key, `expected ${expectedEndpoint}`);
	return url;
}

const interfaces: readonly Interface[] = ['public', 'internal', 'admin'];

function interfaceOf(key: string, keys: CloudKeys, wrong: Complain): Wanted['interface'] {
	const said = [keys[key]].flat();
	const known = said.flatMap((word) =>
		interfaces.filter((name) => word === name || word === `${name}URL`),
	);
	if (known.length < said.length) wrong(key, 'expected public, internal or admin');
	return known.length > 1 ? known : (known[0] ?? 'public');
}

/** Where a service is looked for. Keys that begin with one of its names count before those for all services. */
function wantedOf(names: readonly string[], keys: CloudKeys, text: Texts, wrong: Complain): Wanted {
	const first = (...candidates: string[]) => candidates.find((key) => key in keys);
	const own = (...ends: string[]) =>
		first(...ends.flatMap((end) => names.map((name) => `${name}_${end}`)));
	const region = text(own('region_name') ?? 'region_name');
	const ofInterface = own('interface', 'endpoint_type') ?? first('interface', 'endpoint_type');
	const ofEndpoint = own('endpoint_override', 'endpoint');
	const endpoint = ofEndpoint && endpointOf(ofEndpoint, text, wrong);
	return {
		...(region !== undefined && { region }),
		interface: ofInterface ? interfaceOf(ofInterface, keys, wrong) : 'public',
		...(endpoint && { endpoint }),
	};
}

/** `insecure` only where it is said: `verify: false`, or `insecure: true`. */
function tlsOf(text: Texts, home: string, wrong: Complain): TlsFiles {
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
		const said = text(key);
		if (said === undefined) return false;
		// Python's YAML knows all these words.
		if (/^(true|yes|on)$/i.test(said)) return wanted;
		if (/^(false|no|off)$/i.test(said)) return !wanted;
		wrong(
			key,
			`expected true or false${key === 'verify' ? ', or the absolute path of a CA file' : ''}`,
		);
		return false;
	};
	const verifiesByFile = text('verify')?.includes('/');
	const caFile = path('cacert') ?? (verifiesByFile ? path('verify') : undefined);
	const [certFile, keyFile] = [path('cert'), path('key')];
	const isInsecure = (!verifiesByFile && says('verify', false)) || says('insecure', true);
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
	said: CloudKeys,
	home: string,
	where: (key: string) => string,
): Cloud {
	const keys = inRegion(said);
	const problems = new Set<string>();
	const wrong: Complain = (key, message) => problems.add(`${where(key)}: ${message}`);
	const text: Texts = (today) => {
		const key = today in keys ? today : (earlierNames[today] ?? today);
		const value = keys[key];
		if (value === undefined || typeof value === 'string') return value;
		wrong(key, 'is no text: put it in quotes');
		return '';
	};
	const identity = identityOf(text, wrong);
	const secretKey = identity.method === 'password' ? 'password' : 'application_credential_secret';
	const secret = text(secretKey);
	if (secret === undefined) wrong(secretKey, 'is missing');
	const masakari = wantedOf(['instance_ha', 'ha'], keys, text, wrong);
	const isPlaced = (service: string) =>
		Object.keys(keys).some((key) =>
			new RegExp(`^${service}_(region_name|interface|endpoint)`).test(key),
		);
	const cloud: Cloud = {
		name,
		authUrl: authUrlOf(text, wrong),
		identity,
		secret: secret ?? '',
		...masakari,
		// A wrong key of Nova's must not keep us from Masakari: the catalog is asked in its place.
		...(isPlaced('compute') && { nova: wantedOf(['compute'], keys, text, () => {}) }),
		...(isPlaced('placement') && { placement: wantedOf(['placement'], keys, text, () => {}) }),
		tls: tlsOf(text, home, wrong),
	};
	if (problems.size > 0) throw new ConfigError([...problems].join('\n'));
	return cloud;
}

/** What Keystone answers, and the service catalog in it. */

import { compile } from '../compile.ts';
import { type Parse, parserOf } from '../parse.ts';
import { listOf, openstackTime, ours, parseEndpoint, theirs } from '../parts.ts';

/** What Keystone says of a token. */
export interface Issued {
	readonly expires_at: string;
	readonly issued_at?: string;
	/** Absent where it was not asked for, or the token has no project. */
	readonly catalog?: readonly CatalogService[];
	readonly user?: { readonly id: string; readonly password_expires_at?: string | null };
	/** Of the token's own, where it was got by one. */
	readonly application_credential?: { readonly id: string };
}

/** A token as it is kept between runs. */
export interface KeptToken {
	readonly version: 1;
	readonly token: string;
	/** When it must not be used any more, ms since the epoch, by this host's clock. */
	readonly expires_at: number;
	/** By how much this host's clock was ahead of Keystone's when it was issued, ms; null if Keystone did not tell. */
	readonly offset_ms: number | null;
	/** Masakari's address, with its version. */
	readonly endpoint: string;
	/** Nova's, too; null if the catalog has none that fits. */
	readonly nova: string | null;
}

const word = { type: 'string', maxLength: 4096 };
const service = theirs<CatalogService>({
	type: word,
	endpoints: listOf({
		type: 'object',
		required: ['interface', 'url'],
		properties: { interface: word, region: { ...word, nullable: true }, url: word },
	}),
});

/** An answer to `POST /v3/auth/tokens`; the token itself is in a header. */
export const parseIssued: Parse<{ readonly token: Issued }> = parserOf<{ readonly token: Issued }>(
	'keystone-token',
	theirs<{ readonly token: Issued }>({
		token: theirs<Issued>(
			{
				expires_at: openstackTime,
				issued_at: openstackTime,
				catalog: listOf(service),
				user: theirs<NonNullable<Issued['user']>>(
					{ id: word, password_expires_at: { ...word, nullable: true } },
					['password_expires_at'],
				),
				application_credential: theirs<{ readonly id: string }>({ id: word }),
			},
			['issued_at', 'catalog', 'user', 'application_credential'],
		),
	}),
);

interface Credential {
	readonly application_credential: { readonly expires_at: string | null };
}

/** An answer to `GET /v3/users/{user}/application_credentials/{id}`. */
export const parseCredential: Parse<Credential> = parserOf<Credential>(
	'application-credential',
	theirs<Credential>({
		application_credential: theirs<Credential['application_credential']>({
			expires_at: { ...word, nullable: true },
		}),
	}),
);

/** What can be sent in a header as it is. */
const header = '^[\\x21-\\x7e]{1,65536}$';

/** Whether a header holds something that a token can be. */
export const isToken = (value: string): boolean => new RegExp(header).test(value);

/** A file of ours with a token. */
export const validateKeptToken = compile<KeptToken>(
	'kept-token',
	ours<KeptToken>({
		version: { type: 'integer', const: 1 },
		token: { type: 'string', pattern: header, description: 'a token' },
		expires_at: { type: 'number', minimum: 0 },
		offset_ms: { type: 'number', nullable: true },
		endpoint: { type: 'string', minLength: 1, maxLength: 4096 },
		nova: { type: 'string', minLength: 1, maxLength: 4096, nullable: true },
	}),
);

/** An address of the catalog's with its version, without a slash at the end; undefined where it is none. */
export function endpointOf(url: string, version = 'v1'): string | undefined {
	const plain = parseEndpoint(url);
	if (plain === undefined || /\/v\d+(\.\d+)?(\/|$)/.test(plain)) return plain;
	return `${plain}/${version}`;
}

/** Which of a service's addresses. */
export type Interface = 'public' | 'internal' | 'admin';

/** Keystone's catalog, as far as it concerns addresses. */
export interface CatalogService {
	readonly type: string;
	readonly endpoints: readonly {
		readonly interface: string;
		readonly region?: string | null;
		readonly url: string;
	}[];
}

/** Where a service is looked for. */
export interface Wanted {
	readonly region?: string;
	/** Of a list, the first that the catalog has. */
	readonly interface: Interface | readonly Interface[];
	/** Where the service is, whatever the catalog says. */
	readonly endpoint?: string;
}

type Endpoint =
	| { readonly ok: true; readonly url: string }
	| { readonly ok: false; readonly error: string };

/** The official types, and the only alias that one of them has (os-service-types). */
const types = { 'instance-ha': ['instance-ha', 'ha'], compute: ['compute'] } as const;

/** A service's address in the catalog, or what there is instead of it. */
export function decideEndpoint(
	catalog: readonly CatalogService[],
	wanted: Wanted,
	type: keyof typeof types = 'instance-ha',
): Endpoint {
	if (wanted.endpoint !== undefined) return { ok: true, url: wanted.endpoint };
	const services = types[type].flatMap((name) => catalog.filter((one) => one.type === name));
	if (services.length === 0) {
		const found = listed(catalog.map((one) => one.type));
		return { ok: false, error: `the catalog has no service of type ${type}, only: ${found}` };
	}
	const all = services.flatMap(({ endpoints }) => endpoints);
	const near = all.filter(({ region }) => wanted.region === undefined || region === wanted.region);
	const interfaces = [wanted.interface].flat();
	const best = interfaces.find((name) => near.some((endpoint) => endpoint.interface === name));
	const matching = near.filter((endpoint) => endpoint.interface === best);
	const regions = new Set(matching.map(({ region }) => region));
	if (regions.size > 1) {
		const found = listed([...regions].map(String));
		return { ok: false, error: `${type} is in several regions, say which: ${found}` };
	}
	const [first] = matching;
	if (first !== undefined) return { ok: true, url: first.url };
	const where = wanted.region === undefined ? '' : ` in region ${wanted.region}`;
	const found = listed(all.map((e) => `${e.interface} in ${e.region ?? 'no region'}`));
	const error = `${type} has no ${interfaces.join(' or ')} endpoint${where}, only: ${found}`;
	return { ok: false, error };
}

/** Each once, sorted, and not too many. */
function listed(words: readonly string[]): string {
	const unique = [...new Set(words)].sort();
	const shown = unique.slice(0, 12).join(', ');
	return unique.length > 12 ? `${shown}, and ${unique.length - 12} more` : shown || 'nothing';
}

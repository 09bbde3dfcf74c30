/** What Keystone answers, and the service catalog in it. */

import * as shape from '../../shape.ts';
import { compile } from '../compile.ts';
import { parserOf } from '../parse.ts';
import { openstackTime, parseEndpoint } from '../parts.ts';

/** Keystone's catalog, as far as it concerns addresses. */
export type CatalogService = shape.TypeOf<typeof serviceShape>;
const serviceShape = shape.object({
	type: shape.text,
	endpoints: shape.listOf(
		shape.object({
			interface: shape.text,
			region: shape.optional(shape.orNull(shape.text)),
			url: shape.text,
		}),
	),
});

/** What Keystone says of a token. */
export type Issued = shape.TypeOf<typeof issuedShape>;
const issuedShape = shape.object({
	expires_at: openstackTime,
	issued_at: shape.optional(openstackTime),
	/** Absent where it was not asked for, or the token has no project. */
	catalog: shape.optional(shape.listOf(serviceShape)),
	user: shape.optional(
		shape.object({ id: shape.text, password_expires_at: shape.optional(shape.orNull(shape.text)) }),
	),
	roles: shape.optional(shape.listOf(shape.object({ name: shape.optional(shape.text) }))),
	/** Of the token's own, where it was got by one. */
	application_credential: shape.optional(shape.object({ id: shape.text })),
});

/** What can be sent in a header as it is. */
const header = '^[\\x21-\\x7e]{1,65536}$';

/** A token as it is kept between runs. */
export type KeptToken = shape.TypeOf<typeof keptTokenShape>;
const keptTokenShape = shape.object({
	version: shape.exactly(1),
	token: shape.matching(header, 'a token'),
	/** When it must not be used any more, ms since the epoch, by this host's clock. */
	expires_at: { ...shape.number, minimum: 0 },
	/** By how much this host's clock was ahead of Keystone's when it was issued, ms; null if Keystone did not tell. */
	offset_ms: shape.orNull(shape.number),
	/** Masakari's address, with its version. */
	endpoint: { ...shape.text, minLength: 1 },
	/** Nova's, too; null if the catalog has none that fits. */
	nova: shape.orNull({ ...shape.text, minLength: 1 }),
});

/** An answer to `POST /v3/auth/tokens`; the token itself is in a header. */
export const parseIssued = parserOf('keystone-token', shape.object({ token: issuedShape }));

/** An answer to `GET /v3/users/{user}/application_credentials/{id}`. */
export const parseCredential = parserOf(
	'application-credential',
	shape.object({ application_credential: shape.object({ expires_at: shape.orNull(shape.text) }) }),
);

/** Whether a header holds something that a token can be. */
export const isToken = (value: string): boolean => new RegExp(header).test(value);

/** A file of ours with a token. */
export const validateKeptToken = compile<KeptToken>('kept-token', {
	...keptTokenShape,
	additionalProperties: false,
});

/** An address of the catalog's with its version, without a slash at the end; undefined where it is none. */
export function endpointOf(url: string, version = 'v1'): string | undefined {
	const plain = parseEndpoint(url);
	if (plain === undefined || /\/v\d+(\.\d+)?(\/|$)/.test(plain)) return plain;
	return `${plain}/${version}`;
}

/** Which of a service's addresses. */
export type Interface = 'public' | 'internal' | 'admin';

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
const types = {
	'instance-ha': ['instance-ha', 'ha'],
	compute: ['compute'],
	placement: ['placement'],
} as const;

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

/** The Keystone client: gets tokens, and finds services in the catalog. `authorize.ts` caches the tokens. */

import { CredentialsError, MasakariError, messageOf } from '../../base/errors.ts';
import type { EpochMs } from '../../base/time.ts';
import { answerText } from '../../protocol/masakari.ts';
import {
	type CachedToken,
	hasTokenFormat,
	parseCredential,
	parseTokenResponse,
	selectEndpoint,
	serviceTypes,
	type TokenDetails,
	versionedEndpoint,
} from '../../schema/answers/keystone-answers.ts';
import { type CloudConfig, tokenAdvice } from '../../schema/files/clouds-file.ts';
import { type Config, digest } from '../../schema/files/config.ts';
import { parseEndpoint, parseTime } from '../../schema/primitives.ts';
import { truncate } from '../../schema/validate.ts';
import { certificateFaultOf } from '../http/connection.ts';
import type { HttpResponse } from '../http/http.ts';
import { requestWithRetries } from '../http/retry.ts';
import { jsonBody, type RequestOptions } from './api-request.ts';
import { type Env, loadCloud } from './credentials.ts';
import { cinderTestRule } from './token-faults.ts';
import { identityDigest } from './token-file.ts';

/**
 * Returns the `auth` object of a token request. An application credential implies its project, and
 * Keystone refuses it together with a scope.
 */
function authBodyOf({ identity, secret }: CloudConfig): object {
	const { method } = identity;
	if (method === 'password') {
		const password = { user: { ...identity.user, password: secret } };
		return { identity: { methods: [method], password }, scope: { project: identity.project } };
	}
	if (method === 'token') {
		const scope = identity.project && { scope: { project: identity.project } };
		return { identity: { methods: [method], token: { id: secret } }, ...scope };
	}
	const { method: _, ...credential } = identity;
	return { identity: { methods: [method], [method]: { ...credential, secret } } };
}

/**
 * Statuses whose error text is safe to show, because Keystone repeats nothing from the request in
 * it.
 */
const quotableStatuses = [401, 403, 404, 429];

/** Describes why Keystone issued no token, without any data from the request. */
function refusalError({ description, identity }: CloudConfig, response: HttpResponse): Error {
	const { status, statusText } = response;
	const json = jsonBody(response);
	const detail = answerText({
		status,
		statusText,
		json: quotableStatuses.includes(status) ? json : undefined,
	});
	if (identity.method === 'token' && json !== undefined && [401, 404].includes(status))
		return new Error(
			`rejected the token with ${status}: it has expired, or is not for this cloud or project. With your usual login, ${tokenAdvice}`,
		);
	if (status === 401 && identity.method !== 'token')
		return new CredentialsError(
			identity.method,
			`rejected the credentials of ${description}: ${detail}`,
		);
	if (status === 404 && json !== undefined && identity.method === 'application_credential') {
		return new CredentialsError(
			identity.method,
			`cannot find the application credential of ${description}: ${detail}`,
		);
	}
	const cause = [300, 404].includes(status)
		? 'auth_url is not a Keystone v3 endpoint'
		: 'cannot issue a token';
	return new Error(`${cause}: ${detail}`);
}

/** Returns Masakari's endpoint: the cloud's override, or else the entry in the token's catalog. */
function masakariEndpoint(cloud: CloudConfig, { catalog = [] }: TokenDetails): string {
	const found = selectEndpoint(catalog, cloud);
	if (!found.ok) throw new Error(found.error);
	const endpoint = versionedEndpoint(found.url);
	if (endpoint === undefined) throw new Error("the catalog's URL for instance-ha is invalid");
	return endpoint;
}

/**
 * Returns the endpoint of Nova or Placement, or null if the catalog has none. Placement's address
 * has no version.
 */
function novaOrPlacementEndpoint(
	type: 'compute' | 'placement',
	cloud: CloudConfig,
	{ catalog = [] }: TokenDetails,
): string | null {
	const { endpoint: _, ...masakariRegionAndInterface } = cloud;
	const isNova = type === 'compute';
	const found = selectEndpoint(
		catalog,
		(isNova ? cloud.nova : cloud.placement) ?? masakariRegionAndInterface,
		type,
	);
	if (!found.ok) return null;
	return (isNova ? versionedEndpoint(found.url, 'v2.1') : parseEndpoint(found.url)) ?? null;
}

/** Returns Cinder's endpoint in Nova's region, or null if the catalog has none. */
export function cinderEndpoint(
	cloud: CloudConfig,
	{ catalog = [] }: Pick<TokenDetails, 'catalog'>,
): string | null {
	const { endpoint: _, ...regionAndInterface } = cloud.nova ?? cloud;
	const found = selectEndpoint(catalog, regionAndInterface, 'block-storage');
	return (found.ok && versionedEndpoint(found.url, 'v3')) || null;
}

/** Returns the values of `service_type` with which Cinder accepts access rules. The best is first. */
export const cinderTypes = ({ catalog = [] }: Pick<TokenDetails, 'catalog'>): string[] =>
	serviceTypes['block-storage'].filter((name) => catalog.some(({ type }) => type === name));

/** A Cinder that only another interface reaches still has volumes. One in another region has none for our Nova. */
function volumesFieldOf(cloud: CloudConfig, issued: TokenDetails): Pick<CachedToken, 'volumes'> {
	const [url, types, { region }] = [
		cinderEndpoint(cloud, issued),
		cinderTypes(issued),
		cloud.nova ?? cloud,
	];
	const isInRegion = issued.catalog?.some(
		({ type, endpoints }) =>
			types.includes(type) &&
			endpoints.some((one) => region === undefined || one.region === region),
	);
	// A token without a catalog shows nothing.
	return { volumes: url ? { url } : isInRegion === false ? null : {} };
}

function cinderFieldOf(cloud: CloudConfig, issued: TokenDetails): Pick<CachedToken, 'cinder'> {
	const [url, rules] = [cinderEndpoint(cloud, issued), issued.application_credential?.access_rules];
	if (!url || !rules) return {};
	const is_test_allowed = rules.some(({ path }) => path === cinderTestRule.path);
	const [type] = cinderTypes(issued);
	return { cinder: { url, is_test_allowed, ...(type && { type }) } };
}

/** OpenStack's policies compare the names of roles without regard to case. */
const rolesOf = ({ roles = [] }: TokenDetails): string[] =>
	roles.flatMap(({ name }) => name?.toLowerCase() ?? []);

/** Requests a new token, and returns it with Keystone's details about it. */
async function requestToken(cloud: CloudConfig, requestOptions: RequestOptions) {
	const response = await requestWithRetries({
		url: `${cloud.authUrl}/auth/tokens`,
		method: 'POST',
		headers: { Accept: 'application/json', 'Content-Type': 'application/json' },
		body: JSON.stringify({ auth: authBodyOf(cloud) }),
		// A login that is repeated only leaves an unused token behind.
		isHedged: true,
		tls: cloud.tls,
		...requestOptions,
	});
	if (response.status !== 201) throw refusalError(cloud, response);
	const token = response.headers['x-subject-token'] ?? '';
	if (!hasTokenFormat(token)) throw new Error('the response contains no token');
	return { token, issued: parseTokenResponse(response.json(), 'the response').token };
}

/**
 * Returns a new token with the endpoints of Masakari and Nova. On failure it throws a MasakariError
 * that names Keystone and contains no secret.
 */
export async function issueToken(
	cloud: CloudConfig,
	requestOptions: RequestOptions,
): Promise<CachedToken> {
	try {
		const { token, issued } = await requestToken(cloud, requestOptions);
		const now = requestOptions.now();
		const expiresAt = parseTime(issued.expires_at);
		if (expiresAt === null) throw new Error('expires_at is not a valid time');
		const issuedAt = parseTime(issued.issued_at);
		return {
			version: 1,
			token,
			// Add the token's lifetime to our own clock, so that a clock offset to Keystone does not
			// matter.
			expires_at: issuedAt === null ? expiresAt : now + (expiresAt - issuedAt),
			offset_ms: issuedAt === null ? null : now - issuedAt,
			endpoint: masakariEndpoint(cloud, issued),
			nova: novaOrPlacementEndpoint('compute', cloud, issued),
			roles: rolesOf(issued),
			...cinderFieldOf(cloud, issued),
			...volumesFieldOf(cloud, issued),
		};
	} catch (cause) {
		throw keystoneError(cloud, cause);
	}
}

/** Wraps an error without setting `cause`, and masks the secret in case a server has echoed it. */
function keystoneError(cloud: CloudConfig, cause: unknown): MasakariError {
	const detail = messageOf(cause).replaceAll(cloud.secret, '***');
	const isCaUnknown = certificateFaultOf(cause) === 'unknown-ca';
	const hint = isCaUnknown ? ". Name that CA's file in cacert of clouds.yaml, or in OS_CACERT" : '';
	const text = truncate(`Keystone ${new URL(cloud.authUrl).host}: ${detail}${hint}`, 400);
	return cause instanceof CredentialsError
		? new CredentialsError(cause.method, text)
		: new MasakariError(text);
}

/**
 * A token that is not cached, with its roles in lower case. A URL is null if the catalog does not
 * have the service.
 */
export interface KeystoneSession {
	readonly token: string;
	readonly roles: readonly string[];
	readonly tls: CloudConfig['tls'];
	readonly catalog: NonNullable<TokenDetails['catalog']>;
	readonly urls: {
		readonly 'instance-ha': string;
		readonly compute: string | null;
		readonly placement: string | null;
	};
}

/** Authenticates for a single task, without the token cache. */
export async function openKeystoneSession(
	cloud: CloudConfig,
	requestOptions: RequestOptions,
): Promise<KeystoneSession> {
	try {
		const { token, issued } = await requestToken(cloud, requestOptions);
		const urls = {
			'instance-ha': masakariEndpoint(cloud, issued),
			compute: novaOrPlacementEndpoint('compute', cloud, issued),
			placement: novaOrPlacementEndpoint('placement', cloud, issued),
		};
		return { token, roles: rolesOf(issued), tls: cloud.tls, catalog: issued.catalog ?? [], urls };
	} catch (cause) {
		throw keystoneError(cloud, cause);
	}
}

/**
 * Returns when the cloud's credentials expire. Returns null if they do not expire or if that cannot
 * be read: an application credential may be forbidden to read itself.
 */
async function readCredentialsExpiry(
	cloud: CloudConfig,
	requestOptions: RequestOptions,
): Promise<EpochMs | null> {
	try {
		const { token, issued } = await requestToken(cloud, requestOptions);
		const { user, application_credential: credential } = issued;
		if (!credential) return parseTime(user?.password_expires_at);
		const path = `users/${user?.id}/application_credentials/${credential.id}`;
		const response = await requestWithRetries({
			url: `${cloud.authUrl}/${path}`,
			method: 'GET',
			headers: { Accept: 'application/json', 'X-Auth-Token': token },
			tls: cloud.tls,
			...requestOptions,
		});
		return parseTime(parseCredential(response.json(), path).application_credential.expires_at);
	} catch {
		return null;
	}
}

export const defaultRequestOptions = { timeoutMs: 10_000, connectTimeoutMs: 3_000, now: Date.now };

export interface MasakariIdentity {
	/**
	 * Identifies the credentials and the Masakari. It is equal on all controllers with the same
	 * credentials, and contains no secret.
	 */
	readonly digest: string;
	/** Reads when the credentials expire; null if they do not, or if that is unknown. */
	readonly readCredentialsExpiry: () => Promise<EpochMs | null>;
}

export function loadMasakariIdentity(
	{ masakari, file }: Pick<Config, 'masakari' | 'file'>,
	env: Env,
	signal: AbortSignal,
): MasakariIdentity {
	if (masakari.auth === 'none') {
		return { digest: digest(masakari.endpoint), readCredentialsExpiry: async () => null };
	}
	const { cloud } = loadCloud(masakari.cloud, env, file);
	return {
		digest: identityDigest(cloud),
		readCredentialsExpiry: () => readCredentialsExpiry(cloud, { ...defaultRequestOptions, signal }),
	};
}

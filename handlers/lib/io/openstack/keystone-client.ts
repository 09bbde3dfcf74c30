/** Tokens of Keystone, and when they are renewed. */

import { answerText } from '../../decide/recovery/notification.ts';
import { MasakariError, messageOf } from '../../errors.ts';
import { isClockOffsetAllowed } from '../../model/world.ts';
import {
	decideEndpoint,
	endpointOf,
	type Issued,
	isToken,
	type KeptToken,
	parseCredential,
	parseIssued,
} from '../../schema/answers/keystone-answers.ts';
import type { Cloud } from '../../schema/files/clouds-file.ts';
import { type Config, digest } from '../../schema/files/config.ts';
import { parseEndpoint, parseTime } from '../../schema/parts.ts';
import { cut } from '../../schema/validate.ts';
import { type HttpResponse, request } from '../http.ts';
import { type Env, loadCloud } from './credentials.ts';
import { type Asking, type Authorize, jsonBody } from './masakari-lists.ts';
import { identityDigest, noTokenFile, openTokenFile, type TokenFile } from './token-file.ts';

/** What Keystone is sent; an application credential has its project in it, and is refused with one. */
function bodyOf({ identity, secret }: Cloud): object {
	const { method } = identity;
	if (method === 'password') {
		const password = { user: { ...identity.user, password: secret } };
		return { identity: { methods: [method], password }, scope: { project: identity.project } };
	}
	const { method: _, ...which } = identity;
	return { identity: { methods: [method], [method]: { ...which, secret } } };
}

/** Statuses whose text Keystone writes itself, and in which it repeats nothing that it was sent. */
const spoken = [401, 403, 404, 429];

/** Why there is no token, without anything that was sent. */
function refusalOf({ name, identity }: Cloud, response: HttpResponse): string {
	const { status, statusText } = response;
	const json = jsonBody(response);
	const said = answerText({ status, statusText, json: spoken.includes(status) ? json : undefined });
	if (status === 401) return `does not take the credentials of ${name}: ${said}`;
	if (status === 404 && json !== undefined && identity.method === 'application_credential') {
		return `does not know the application credential of ${name}: ${said}`;
	}
	if (status === 300 || status === 404) return `no Keystone v3 there: ${said}`;
	return `gives no token: ${said}`;
}

/** Where Masakari is, by the cloud's own word or by the catalog that comes with a token. */
function locate(cloud: Cloud, { catalog = [] }: Issued): string {
	const found = decideEndpoint(catalog, cloud);
	if (!found.ok) throw new Error(found.error);
	const endpoint = endpointOf(found.url);
	if (endpoint === undefined) throw new Error("instance-ha's url in the catalog is no address");
	return endpoint;
}

/** Where Nova or Placement is; null if the catalog does not say. Placement's address has no version. */
function locateOther(
	type: 'compute' | 'placement',
	cloud: Cloud,
	{ catalog = [] }: Issued,
): string | null {
	const { endpoint: _, ...likeMasakari } = cloud;
	const isNova = type === 'compute';
	const found = decideEndpoint(
		catalog,
		(isNova ? cloud.nova : cloud.placement) ?? likeMasakari,
		type,
	);
	if (!found.ok) return null;
	return (isNova ? endpointOf(found.url, 'v2.1') : parseEndpoint(found.url)) ?? null;
}

/** A new token, and what Keystone says of it. */
async function requestToken(cloud: Cloud, limits: Asking) {
	const response = await request({
		url: `${cloud.authUrl}/auth/tokens`,
		method: 'POST',
		headers: { Accept: 'application/json', 'Content-Type': 'application/json' },
		body: JSON.stringify({ auth: bodyOf(cloud) }),
		tls: cloud.tls,
		...limits,
	});
	if (response.status !== 201) throw new Error(refusalOf(cloud, response));
	const token = response.headers['x-subject-token'] ?? '';
	if (!isToken(token)) throw new Error('an answer without a token');
	return { token, issued: parseIssued(response.json(), 'its answer').token };
}

/** A new token and Masakari's address; a MasakariError says that it was Keystone, and holds no secret. */
export async function issueToken(cloud: Cloud, limits: Asking): Promise<KeptToken> {
	try {
		const { token, issued } = await requestToken(cloud, limits);
		const now = limits.now();
		const until = parseTime(issued.expires_at);
		if (until === null) throw new Error('expires_at is no time that exists');
		const since = parseTime(issued.issued_at);
		return {
			version: 1,
			token,
			// How long it lives does not depend on whose clock is right.
			expires_at: since === null ? until : now + (until - since),
			offset_ms: since === null ? null : now - since,
			endpoint: locate(cloud, issued),
			nova: locateOther('compute', cloud, issued),
		};
	} catch (cause) {
		throw keystoneError(cloud, cause);
	}
}

/** Without the cause, and without the secret whoever repeats it. */
function keystoneError(cloud: Cloud, cause: unknown): MasakariError {
	const said = messageOf(cause).replaceAll(cloud.secret, '***');
	return new MasakariError(cut(`Keystone ${new URL(cloud.authUrl).host}: ${said}`, 400));
}

/** A token that is not kept, with its roles in lower case. An address is null if the catalog does not have it. */
export interface Session {
	readonly token: string;
	readonly roles: readonly string[];
	readonly tls: Cloud['tls'];
	readonly urls: {
		readonly 'instance-ha': string;
		readonly compute: string | null;
		readonly placement: string | null;
	};
}

/** Logs in for one piece of work. */
export async function openSession(cloud: Cloud, limits: Asking): Promise<Session> {
	try {
		const { token, issued } = await requestToken(cloud, limits);
		const roles = (issued.roles ?? []).flatMap(({ name }) => name?.toLowerCase() ?? []);
		const urls = {
			'instance-ha': locate(cloud, issued),
			compute: locateOther('compute', cloud, issued),
			placement: locateOther('placement', cloud, issued),
		};
		return { token, roles, tls: cloud.tls, urls };
	} catch (cause) {
		throw keystoneError(cloud, cause);
	}
}

/**
 * When a cloud's credentials end, ms since the epoch; null if they do not, or if Keystone does not say: an application
 * credential may be forbidden to look at itself.
 */
async function readCredentialsEnd(cloud: Cloud, limits: Asking): Promise<number | null> {
	try {
		const { token, issued } = await requestToken(cloud, limits);
		const { user, application_credential: credential } = issued;
		if (!credential) return parseTime(user?.password_expires_at);
		const path = `users/${user?.id}/application_credentials/${credential.id}`;
		const response = await request({
			url: `${cloud.authUrl}/${path}`,
			method: 'GET',
			headers: { Accept: 'application/json', 'X-Auth-Token': token },
			tls: cloud.tls,
			...limits,
		});
		return parseTime(parseCredential(response.json(), path).application_credential.expires_at);
	} catch {
		return null;
	}
}

/** A token is not used for the last minute of its life: clocks differ, and requests take time. */
const earlyMs = 60_000;
/** If Keystone issues no new token, the old one is used until 5 s before it expires. */
const lastMs = 5_000;

/** While a service is away, a process asks for the catalog at most this often, and waits at most this long, ms. */
const [relocateEveryMs, relocateMs] = [30_000, 3000];

/** Shows Masakari a token of this cloud: one that is kept, or a new one. */
export function openAuthorize(cloud: Cloud, file: TokenFile, limits: Asking): Authorize {
	const refused = new Set<string>();
	let held: KeptToken | null = null;
	let renewing: Promise<KeptToken> | null = null;
	let askedAt = -Infinity;

	async function issue(within: Asking): Promise<KeptToken> {
		askedAt = limits.now();
		const issued = await issueToken(cloud, within);
		file.write(issued);
		return issued;
	}

	/** The catalog comes only with a token. The old token stays until there is a new one: Keystone may be away, too. */
	async function relocate(): Promise<void> {
		if (Math.abs(limits.now() - askedAt) < relocateEveryMs) return;
		held = await issue({ ...limits, timeoutMs: relocateMs }).catch(() => held);
	}

	const lives = (kept: KeptToken | null, slackMs: number): kept is KeptToken =>
		kept !== null && !refused.has(kept.token) && kept.expires_at - slackMs > limits.now();

	async function renew(): Promise<KeptToken> {
		// Another process may have renewed it meanwhile.
		const kept = file.read();
		// If our clock was wrong then, it may have been set since: only a new token can tell.
		if (lives(kept, earlyMs) && isClockOffsetAllowed(kept.offset_ms)) return kept;
		try {
			return await issue(limits);
		} catch (error) {
			const old = [held, kept].find((each) => lives(each, lastMs));
			if (old) return old;
			throw error;
		}
	}

	async function current(): Promise<KeptToken> {
		if (lives(held, earlyMs)) return held;
		renewing ??= renew().finally(() => {
			renewing = null;
		});
		held = await renewing;
		return held;
	}

	return async () => {
		const first = await current();
		// It may have been refused while it was on its way.
		const { token, endpoint, nova, offset_ms } = refused.has(first.token) ? await current() : first;
		return {
			endpoint,
			nova,
			headers: { 'X-Auth-Token': token },
			tls: cloud.tls,
			offsetMs: offset_ms,
			onMissing: relocate,
			onRefused: () => {
				refused.add(token);
				// At once, since the next one to ask may be another process.
				file.drop(token);
			},
		};
	};
}

const defaults = { timeoutMs: 10_000, connectTimeoutMs: 3_000, now: Date.now };

/** How to authorise as configured; undefined where Masakari wants no token. */
export function authorizeBy(
	{ masakari, cacheDir, file: configFile }: Config,
	env: Env,
	limits: Pick<Asking, 'signal'> & Partial<Asking>,
	options: { readonly kept?: boolean } = {},
): Authorize | undefined {
	if (masakari.auth === 'none') return undefined;
	let authorize: Authorize | undefined;
	// Read when it is first needed: a clouds.yaml that cannot be used is a Masakari that cannot be asked.
	return async () => {
		if (authorize === undefined) {
			const { cloud } = loadCloud(masakari.cloud, env, configFile);
			const file = options.kept === false ? noTokenFile : openTokenFile(cacheDir, cloud);
			authorize = openAuthorize(cloud, file, { ...defaults, ...limits });
		}
		return await authorize();
	};
}

/** Who asks which Masakari. */
export interface Requester {
	/** The same for all controllers with the same credentials; no secret is in it. */
	readonly digest: string;
	/** When the credentials end, ms since the epoch; null if they do not, or if nobody says. */
	readonly credentialsEnd: () => Promise<number | null>;
}

/** Who we are to Masakari, as configured. */
export function requesterOf(
	{ masakari, file }: Pick<Config, 'masakari' | 'file'>,
	env: Env,
	signal: AbortSignal,
): Requester {
	if (masakari.auth === 'none') {
		return { digest: digest(masakari.endpoint), credentialsEnd: async () => null };
	}
	const { cloud } = loadCloud(masakari.cloud, env, file);
	return {
		digest: identityDigest(cloud),
		credentialsEnd: () => readCredentialsEnd(cloud, { ...defaults, signal }),
	};
}

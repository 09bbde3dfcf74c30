/** Authorizes requests to OpenStack with a cached token, and renews that token before it expires. */

import { isClockOffsetAllowed } from '../../model/world.ts';
import type { CachedToken } from '../../schema/answers/keystone-answers.ts';
import type { CloudConfig } from '../../schema/files/clouds-file.ts';
import type { Config } from '../../schema/files/config.ts';
import type { Authorize, RequestOptions } from './api-request.ts';
import { type Env, loadCloud } from './credentials.ts';
import { defaultRequestOptions, issueToken } from './keystone-client.ts';
import {
	type LoginBackoff,
	noBackoff,
	openLoginBackoff,
	type ReadLoginNeed,
} from './login-backoff.ts';
import { noTokenFile, openTokenFile, type TokenFile } from './token-file.ts';

/** A token is renewed this long before it expires, because clocks differ and requests take time. */
const renewBeforeExpiryMs = 60_000;
/** If Keystone issues no new token, the old one is used until this long before it expires. */
const minRemainingLifeMs = 5_000;

/**
 * While a service is unreachable, a process refreshes the catalog at most at this interval, and
 * with this timeout.
 */
const [catalogRefreshIntervalMs, catalogRefreshTimeoutMs] = [30_000, 3000];

/**
 * Returns a function that authorizes requests with a token of this cloud: a cached one, or else a
 * new one.
 */
export function openAuthorize(
	cloud: CloudConfig,
	file: TokenFile,
	requestOptions: RequestOptions,
	withBackoff: LoginBackoff = noBackoff,
): Authorize {
	const refusedTokens = new Set<string>();
	let inMemory: CachedToken | null = null;
	let renewing: Promise<CachedToken> | null = null;
	let tokenRequestedAt = -Infinity;

	async function issue(options: RequestOptions): Promise<CachedToken> {
		tokenRequestedAt = requestOptions.now();
		const issued = await withBackoff(() => issueToken(cloud, options));
		file.write(issued);
		return issued;
	}

	/**
	 * Requests a new token, because the catalog comes only with one. If that fails the old token
	 * stays in use, since Keystone may be down too.
	 */
	async function refreshCatalog(): Promise<void> {
		if (Math.abs(requestOptions.now() - tokenRequestedAt) < catalogRefreshIntervalMs) return;
		inMemory = await issue({ ...requestOptions, timeoutMs: catalogRefreshTimeoutMs }).catch(
			() => inMemory,
		);
	}

	const isUsable = (cached: CachedToken | null, marginMs: number): cached is CachedToken =>
		cached !== null &&
		!refusedTokens.has(cached.token) &&
		cached.expires_at - marginMs > requestOptions.now();

	async function renew(): Promise<CachedToken> {
		// Another process may have renewed it meanwhile.
		const cached = file.read();
		// If our clock was wrong when the token was issued, it may have been corrected since. Only a
		// new token shows the current offset.
		if (isUsable(cached, renewBeforeExpiryMs) && isClockOffsetAllowed(cached.offset_ms))
			return cached;
		try {
			return await issue(requestOptions);
		} catch (error) {
			const old = [inMemory, cached].find((candidate) => isUsable(candidate, minRemainingLifeMs));
			if (old) return old;
			throw error;
		}
	}

	async function currentToken(): Promise<CachedToken> {
		if (isUsable(inMemory, renewBeforeExpiryMs)) return inMemory;
		renewing ??= renew().finally(() => {
			renewing = null;
		});
		inMemory = await renewing;
		return inMemory;
	}

	return async () => {
		const first = await currentToken();
		// Another request may have had this token refused during the await.
		const { token, endpoint, nova, roles, cinder, volumes, offset_ms } = refusedTokens.has(
			first.token,
		)
			? await currentToken()
			: first;
		return {
			endpoint,
			nova,
			identity: cloud.authUrl,
			headers: { 'X-Auth-Token': token },
			roles,
			...(cinder && { cinder }),
			...(volumes !== undefined && { volumes }),
			tls: cloud.tls,
			clockOffsetMs: offset_ms,
			refreshCatalog,
			discardToken: () => {
				refusedTokens.add(token);
				// Remove it immediately, because the next request may come from another process.
				file.drop(token);
			},
		};
	};
}

/**
 * Returns the `Authorize` function for this configuration, or undefined if Masakari needs no token.
 * With `useCache: false` the token cache is not used, and a refused password is tried again at once.
 */
export function openConfiguredAuthorize(
	{ masakari, cacheDir, file: configFile }: Config,
	env: Env,
	requestOptions: Pick<RequestOptions, 'signal'> & Partial<RequestOptions>,
	options: { readonly useCache?: boolean; readonly readLoginNeed?: ReadLoginNeed } = {},
): Authorize | undefined {
	if (masakari.auth === 'none') return undefined;
	let authorize: Authorize | undefined;
	// clouds.yaml is read on first use, so that a broken file only makes requests to Masakari fail.
	return async () => {
		if (authorize === undefined) {
			const { cloud } = loadCloud(masakari.cloud, env, configFile);
			const isTest = options.useCache === false;
			const file = isTest ? noTokenFile : openTokenFile(cacheDir, cloud);
			const backoff = openLoginBackoff(cacheDir, cloud, {
				isTest,
				readNeed: options.readLoginNeed,
			});
			authorize = openAuthorize(
				cloud,
				file,
				{ ...defaultRequestOptions, ...requestOptions },
				backoff,
			);
		}
		return await authorize();
	};
}

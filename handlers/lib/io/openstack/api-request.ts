/**
 * What the clients of Masakari, Nova and Keystone share: the authorization of a request, its
 * renewal, and the description of a response.
 */

import type { EpochMs } from '../../base/time.ts';
import { answerText } from '../../protocol/masakari.ts';
import type { CachedToken } from '../../schema/answers/keystone-answers.ts';
import type { TlsFiles } from '../../schema/files/config.ts';
import { valueAt } from '../../schema/validate.ts';
import { abortCode, codeOf } from '../http/connection.ts';
import { type HttpResponse, responseTimeoutCode } from '../http/http.ts';
import type { SlownessRecord } from '../http/retry.ts';

/** The endpoints and credentials for a request. */
export interface Authorization {
	/** Masakari's endpoint with the version, without a trailing slash: `http://masakari:15868/v1`. */
	readonly endpoint: string;
	/** Nova's endpoint with the version; null if the catalog has none. */
	readonly nova?: string | null;
	/** Keystone's endpoint with the version. */
	readonly identity?: string;
	readonly headers: Readonly<Record<string, string>>;
	/** The token's roles in lower case, if they are known. */
	readonly roles?: readonly string[] | undefined;
	readonly cinder?: CachedToken['cinder'] | undefined;
	readonly volumes?: CachedToken['volumes'] | undefined;
	readonly tls?: TlsFiles;
	/** How far our wall clock is ahead of Keystone's; null if Keystone sent no `issued_at`. */
	readonly clockOffsetMs?: number | null;
	/** Call this on a 401, so that no process uses this token again. */
	readonly discardToken?: () => void;
	/**
	 * Call this if a service is not at its endpoint. It refreshes the catalog, which may have a new
	 * address. Never throws.
	 */
	readonly refreshCatalog?: () => Promise<void>;
}

/**
 * Returns the authorization for a request. It is called before every request, also concurrently.
 */
export type Authorize = () => Promise<Authorization>;

/** The timeouts of a request, and the clock that timestamps its response. */
export interface RequestOptions {
	readonly signal: AbortSignal;
	readonly timeoutMs: number;
	readonly connectTimeoutMs: number;
	readonly now: () => EpochMs;
	/** See `requestWithRetries` for these three. */
	readonly slowness?: SlownessRecord | undefined;
	readonly retriesAfter?: Promise<unknown>;
	readonly onRepeat?: () => void;
}

/**
 * Whether the response came from a proxy or another service. Masakari and Nova respond with JSON,
 * and their 404 contains `itemNotFound`.
 */
function isFromWrongService(response: HttpResponse): boolean {
	const { status } = response;
	const json = jsonBody(response);
	if (status === 404) return valueAt(json, '/itemNotFound') === undefined;
	return status !== 401 && json === undefined;
}

/**
 * Awaits a response. If the connection fails, or the response is from the wrong service, the catalog
 * is refreshed for the next request. That takes a login, which a service that is only slow is spared.
 */
export async function awaitOrRefreshCatalog(
	{ refreshCatalog }: Authorization,
	pendingResponse: Promise<HttpResponse>,
): Promise<HttpResponse> {
	const response = await pendingResponse.catch(async (error: unknown) => {
		// If one of several parallel requests times out, the others are aborted.
		if (![responseTimeoutCode, abortCode].includes(codeOf(error))) await refreshCatalog?.();
		throw error;
	});
	if (isFromWrongService(response)) await refreshCatalog?.();
	return response;
}

/**
 * Sends a request that is safe to repeat. If its token is refused, it is sent once more with a new
 * one.
 */
export async function sendWithTokenRetry(
	authorize: Authorize,
	send: (authorization: Authorization) => Promise<HttpResponse>,
): Promise<HttpResponse> {
	for (let attempt = 1; ; attempt++) {
		const authorization = await authorize();
		const response = await awaitOrRefreshCatalog(authorization, send(authorization));
		const { discardToken } = authorization;
		if (response.status !== 401 || !discardToken) return response;
		discardToken();
		if (attempt === 2) return response;
	}
}

/** Describes a response in one short line, for an error message. */
export function describeResponse(response: HttpResponse): string {
	const { status, statusText } = response;
	return answerText({ status, statusText, json: jsonBody(response) });
}

/**
 * Returns the body if it is JSON, and undefined for anything else, such as a proxy's error page.
 */
export function jsonBody(response: HttpResponse): unknown {
	try {
		return response.json();
	} catch {
		return undefined;
	}
}

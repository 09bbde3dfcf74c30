/** Sends GET requests to Masakari, and reads its paginated lists. */

import { MasakariError } from '../../base/errors.ts';
import type { Page } from '../../schema/answers/masakari-answers.ts';
import type { Parse } from '../../schema/parse.ts';
import type { HttpResponse } from '../http/http.ts';
import { requestWithRetries } from '../http/retry.ts';
import {
	type Authorize,
	describeResponse,
	type RequestOptions,
	sendWithTokenRetry,
} from './api-request.ts';

/** GETs a path below the endpoint, and returns the response with any status. */
export type Get = (path: string) => Promise<HttpResponse>;

/**
 * The version is pinned: from 1.1 on, Masakari's API queries its engine about a notification, and
 * without an engine it responds with 500 after 60 s.
 */
export const apiVersionHeader = { 'OpenStack-API-Version': 'instance-ha 1.0' };

export function openGet(authorize: Authorize, options: RequestOptions): Get {
	return (path) =>
		sendWithTokenRetry(authorize, ({ endpoint, headers, tls }) =>
			requestWithRetries({
				url: `${endpoint}${path}`,
				method: 'GET',
				headers: { Accept: 'application/json', ...apiVersionHeader, ...headers },
				tls,
				...options,
			}),
		);
}

/**
 * Returns the JSON body of a 200 response. Any other status throws an error that quotes Masakari's
 * message.
 */
export function expectJson(response: HttpResponse, path: string): unknown {
	if (response.status === 200) return response.json();
	throw new MasakariError(`GET ${path}: ${describeResponse(response)}`);
}

/** The requested page size. It equals Masakari's default `osapi_max_limit`. */
const pageSize = 1000;
/**
 * A page with fewer rows than this is the last one. A page of fewer than 1,000 rows need not be,
 * because Masakari truncates pages to its `osapi_max_limit`. That option is assumed to be at least
 * this large.
 */
const minFullPageRows = 20;
const maxPages = 50;

/** Reads all pages of a list. Returns the rows, and the responses that contained them. */
export async function readAllPages<T>(
	get: Get,
	path: string,
	query: Readonly<Record<string, string>>,
	parse: Parse<Page<T>>,
): Promise<{ readonly items: T[]; readonly responses: HttpResponse[] }> {
	const items: T[] = [];
	const responses: HttpResponse[] = [];
	let marker: number | null = null;
	for (let page = 0; page < maxPages; page++) {
		const pageQuery: Record<string, string> = { ...query, limit: String(pageSize) };
		if (marker !== null) pageQuery['marker'] = String(marker);
		// URLSearchParams encodes `+` as %2B. Masakari would read a literal one as a space.
		const response = await get(`${path}?${new URLSearchParams(pageQuery)}`);
		const found: Page<T> = parse(expectJson(response, path), `GET ${path}`);
		responses.push(response);
		items.push(...found.items);
		marker = found.marker;
		if (found.items.length < minFullPageRows) return { items, responses };
	}
	throw new MasakariError(`GET ${path}: the list has more than ${maxPages} pages`);
}

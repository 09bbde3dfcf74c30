/** Masakari's lists page by page, and its clock. */

import { answerText, generatedTimeAt } from '../../decide/recovery/notification.ts';
import { MasakariError, messageOf } from '../../errors.ts';
import type { MasakariFacts, SegmentHost } from '../../model/openstack.ts';
import {
	type Page,
	parseHosts,
	parseNotifications,
	parseSegments,
	type Segment,
} from '../../schema/answers/masakari-answers.ts';
import type { TlsFiles } from '../../schema/files/config.ts';
import type { Parse } from '../../schema/parse.ts';
import { valueAt } from '../../schema/validate.ts';
import { type HttpResponse, request } from '../http.ts';

/** Where Masakari is, and what shows it that we may ask. */
export interface Authorization {
	/** With the version, without a slash at the end: `http://masakari:15868/v1`. */
	readonly endpoint: string;
	/** Where Nova is, with the version; null if the catalog does not say. */
	readonly nova?: string | null;
	readonly headers: Readonly<Record<string, string>>;
	readonly tls?: TlsFiles;
	/** By how much our wall clock is ahead of Keystone's, ms; null if Keystone does not tell. */
	readonly offsetMs?: number | null;
	/** To be called on a 401: no process shows this token again. */
	readonly onRefused?: () => void;
	/** To be called if a service is not at its address: the catalog may have another one by now. Never throws. */
	readonly onMissing?: () => Promise<void>;
}

/** Called before every request, also for several at once. */
export type Authorize = () => Promise<Authorization>;

/** One GET of a path under the endpoint, whatever its status. */
type Get = (path: string) => Promise<HttpResponse>;

/**
 * Pinned: from 1.1 on Masakari asks its engine about a notification, and without an engine answers
 * 500 after 60 s.
 */
export const apiVersion = { 'OpenStack-API-Version': 'instance-ha 1.0' };

/** How long a request may take, and by which clock its answer is timed. */
export interface Asking {
	readonly signal: AbortSignal;
	readonly timeoutMs: number;
	readonly connectTimeoutMs: number;
	readonly now: () => number;
}

/** Whether a proxy or another service has answered. Masakari and Nova speak JSON, and their 404 is `itemNotFound`. */
function isStrangers(response: HttpResponse): boolean {
	const { status } = response;
	const json = jsonBody(response);
	if (status === 404) return valueAt(json, '/itemNotFound') === undefined;
	return status !== 401 && json === undefined;
}

/** The answer to a request. If none comes, or only a stranger's, the next request goes by a new catalog. */
export async function orRelocate(
	{ onMissing }: Authorization,
	sent: Promise<HttpResponse>,
): Promise<HttpResponse> {
	const response = await sent.catch(async (error: unknown) => {
		await onMissing?.();
		throw error;
	});
	if (isStrangers(response)) await onMissing?.();
	return response;
}

/** Sends what has no effect. If its token is refused, it is sent once more with a new one. */
export async function withToken(
	authorize: Authorize,
	send: (authorization: Authorization) => Promise<HttpResponse>,
): Promise<HttpResponse> {
	for (let tries = 1; ; tries++) {
		const authorization = await authorize();
		const response = await orRelocate(authorization, send(authorization));
		const { onRefused } = authorization;
		if (response.status !== 401 || !onRefused) return response;
		onRefused();
		if (tries === 2) return response;
	}
}

/** GETs with a token. */
export function openGet(authorize: Authorize, options: Asking): Get {
	return (path) =>
		withToken(authorize, ({ endpoint, headers, tls }) =>
			request({
				url: `${endpoint}${path}`,
				method: 'GET',
				headers: { Accept: 'application/json', ...apiVersion, ...headers },
				tls,
				...options,
			}),
		);
}

/** The JSON of a 200; anything else is an error that says what Masakari said. */
export function expectJson(response: HttpResponse, path: string): unknown {
	if (response.status === 200) return response.json();
	throw new MasakariError(`GET ${path}: ${saidBy(response)}`);
}

/** An answer in one short line, for an error. */
export function saidBy(response: HttpResponse): string {
	const { status, statusText } = response;
	return answerText({ status, statusText, json: jsonBody(response) });
}

/** The body where it is JSON; a proxy's page says nothing. */
export function jsonBody(response: HttpResponse): unknown {
	try {
		return response.json();
	} catch {
		return undefined;
	}
}

/** Masakari's default cap on a page, and the most it gives by default. */
const pageSize = 1000;
/**
 * A shorter page is the last. A page of fewer than 1,000 rows may not be, since Masakari cuts pages at its
 * `osapi_max_limit`, but nobody sets that below this.
 */
const smallestCap = 20;
const maxPages = 50;

/** All rows of a list, page by page, and every answer that brought them. */
export async function readAll<T>(
	get: Get,
	path: string,
	query: Readonly<Record<string, string>>,
	parse: Parse<Page<T>>,
): Promise<{ readonly items: T[]; readonly responses: HttpResponse[] }> {
	const items: T[] = [];
	const responses: HttpResponse[] = [];
	let marker: number | null = null;
	for (let page = 0; page < maxPages; page++) {
		const asked: Record<string, string> = { ...query, limit: String(pageSize) };
		if (marker !== null) asked['marker'] = String(marker);
		// URLSearchParams writes `+` as %2B: a plain one would reach Masakari as a space.
		const response = await get(`${path}?${new URLSearchParams(asked)}`);
		const found: Page<T> = parse(expectJson(response, path), `GET ${path}`);
		responses.push(response);
		items.push(...found.items);
		marker = found.marker;
		if (found.items.length < smallestCap) return { items, responses };
	}
	throw new MasakariError(`GET ${path}: over ${maxPages} pages`);
}

/** Segments read at once. */
const parallel = 8;
const hourMs = 3_600_000;

/** Everything that decisions need of Masakari. */
export async function readMasakariFacts(
	authorize: Authorize,
	options: Asking,
	rowsMs = hourMs,
): Promise<MasakariFacts> {
	const { now } = options;
	const get = openGet(authorize, options);
	const list = (query: Readonly<Record<string, string>>) =>
		readAll(get, '/notifications', { type: 'COMPUTE_HOST', ...query }, parseNotifications);
	try {
		// These first: if nothing answers, three requests wait for the timeout, not nine.
		const [segments, recent, waiting] = await Promise.all([
			readAll(get, '/segments', {}, parseSegments),
			list({ 'generated-since': generatedTimeAt(now() - rowsMs) }),
			list({ status: 'new' }),
		]);
		const { hosts, responses } = await readHosts(get, segments.items);
		const known = new Set(recent.items.map(({ uuid }) => uuid));
		const older = waiting.items.filter(({ uuid }) => !known.has(uuid));
		// Times of one spelling sort as text.
		const rows = [...recent.items, ...older].sort((a, b) =>
			a.generated_time < b.generated_time ? 1 : a.generated_time > b.generated_time ? -1 : 0,
		);
		const answers = [segments, recent, waiting].flatMap((answer) => answer.responses);
		const offsetMs =
			medianOffset([...answers, ...responses]) ?? (await authorize()).offsetMs ?? null;
		return { ok: true, date: now() - (offsetMs ?? 0), offsetMs, hosts, rows };
	} catch (error) {
		return { ok: false, error: messageOf(error) };
	}
}

/** The hosts of all segments, by lower-cased name. */
async function readHosts(get: Get, segments: readonly Segment[]) {
	const hosts = new Map<string, SegmentHost>();
	const responses: HttpResponse[] = [];
	for (let i = 0; i < segments.length; i += parallel) {
		const batch = segments.slice(i, i + parallel).map(async ({ uuid, name, enabled }) => {
			const found = await readAll(get, `/segments/${uuid}/hosts`, {}, parseHosts);
			return { segment: { segment: name, segment_enabled: enabled }, ...found };
		});
		for (const { segment, items, responses: answers } of await Promise.all(batch)) {
			responses.push(...answers);
			for (const host of items) hosts.set(host.name.toLowerCase(), { ...host, ...segment });
		}
	}
	return { hosts, responses };
}

/**
 * By how much our clock is ahead of Masakari's, by the `Date`s of its answers; null if they have none, as behind uWSGI.
 * Several API servers may answer in turn, and one of them may have a wrong clock: so the median counts, not the
 * smallest. Whole seconds and the way back only add to each difference, by about a second, which `isNear` allows for.
 * Of an even number the two in the middle may come from different servers. The one nearer to our clock counts, so that
 * the gate closes only if more than half of the answers speak against us.
 */
function medianOffset(responses: readonly HttpResponse[]): number | null {
	const offsets = responses
		.map(({ headers, receivedAt = Number.NaN }) => receivedAt - Date.parse(headers['date'] ?? ''))
		.filter((offset) => !Number.isNaN(offset))
		.sort((a, b) => a - b);
	const half = offsets.length / 2;
	const [low = null, high = low] = offsets.slice(Math.ceil(half) - 1, Math.floor(half) + 1);
	return low === null || high === null || Math.abs(low) < Math.abs(high) ? low : high;
}

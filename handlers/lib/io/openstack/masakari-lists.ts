/** Reads Masakari's paginated lists, and estimates its clock from the responses. */

import { generatedTimeAt } from '../../decide/recovery/notification.ts';
import { CredentialsError, MasakariError, messageOf } from '../../errors.ts';
import type { MasakariFacts, SegmentHost } from '../../model/openstack.ts';
import { mapWithLimit, maxParallelRequests } from '../../model/selection.ts';
import {
	type Page,
	parseHosts,
	parseReadableNotifications,
	parseSegments,
	type Segment,
} from '../../schema/answers/masakari-answers.ts';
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
type Get = (path: string) => Promise<HttpResponse>;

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

const hourMs = 3_600_000;

/**
 * Reads everything that decisions need from Masakari. Notifications are listed `lookbackMs` back.
 */
export async function readMasakariFacts(
	authorize: Authorize,
	options: RequestOptions,
	lookbackMs = hourMs,
): Promise<MasakariFacts> {
	const { now } = options;
	const get = openGet(authorize, options);
	const pendingSegments = readAllPages(get, '/segments', {}, parseSegments);
	// If all of Masakari is down, only the request for the segments is repeated.
	const getBesideSegments = openGet(authorize, { ...options, retriesAfter: pendingSegments });
	const list = (query: Readonly<Record<string, string>>) =>
		readAllPages(
			getBesideSegments,
			'/notifications',
			{ type: 'COMPUTE_HOST', ...query },
			parseReadableNotifications,
		);
	try {
		// The other lists are read afterwards, so that only these three wait if Masakari is down.
		const [segments, recent, unprocessed] = await Promise.all([
			pendingSegments,
			list({ 'generated-since': generatedTimeAt(now() - lookbackMs) }),
			list({ status: 'new' }),
		]);
		const { hosts, responses } = await readHosts(get, segments.items);
		const known = new Set(recent.items.map(({ uuid }) => uuid));
		const older = unprocessed.items.filter(({ uuid }) => !known.has(uuid));
		// Newest first. All times have the same format, so they sort as text.
		const rows = [...recent.items, ...older].sort((a, b) =>
			a.generated_time < b.generated_time ? 1 : a.generated_time > b.generated_time ? -1 : 0,
		);
		const listResponses = [segments, recent, unprocessed].flatMap((result) => result.responses);
		const offsetMs =
			medianOffsetMs([...listResponses, ...responses]) ?? (await authorize()).clockOffsetMs ?? null;
		return { ok: true, date: now() - (offsetMs ?? 0), offsetMs, hosts, rows };
	} catch (error) {
		const failure = { ok: false, error: messageOf(error) } as const;
		return error instanceof CredentialsError ? { ...failure, rejected: error.method } : failure;
	}
}

/** Reads the hosts of all segments, keyed by lower-case name. */
async function readHosts(get: Get, segments: readonly Segment[]) {
	const hosts = new Map<string, SegmentHost>();
	const responses: HttpResponse[] = [];
	const lists = await mapWithLimit(segments, maxParallelRequests, async (listed) => {
		const { uuid, name, enabled, recoveryMethod } = listed;
		const found = await readAllPages(get, `/segments/${uuid}/hosts`, {}, parseHosts);
		const hasSpare = found.items.some((host) => host.reserved && !host.on_maintenance);
		const lacksSpare = enabled && recoveryMethod === 'reserved_host' && !hasSpare;
		const segment = { segment: name, segment_enabled: enabled };
		return { segment: { ...segment, ...(lacksSpare && { lacksSpare }) }, ...found };
	});
	for (const { segment, items, responses: segmentResponses } of lists) {
		responses.push(...segmentResponses);
		for (const host of items) hosts.set(host.name.toLowerCase(), { ...host, ...segment });
	}
	return { hosts, responses };
}

/**
 * Returns how far our clock is ahead of Masakari's, from the `Date` headers of its responses.
 * Returns null if they have none, as behind uWSGI.
 *
 * Several API servers may respond in turn, and one of them may have a wrong clock, so the median is
 * used and not the minimum. Truncation to whole seconds and network latency add about a second to
 * each offset, which `isClockOffsetAllowed` tolerates. With an even count, the two middle values
 * may come from different servers. The one nearer to our clock is used, so that the clock gate
 * closes only if more than half of the responses disagree with our clock.
 */
function medianOffsetMs(responses: readonly HttpResponse[]): number | null {
	const offsets = responses
		.map(({ headers, receivedAt = Number.NaN }) => receivedAt - Date.parse(headers['date'] ?? ''))
		.filter((offset) => !Number.isNaN(offset))
		.sort((a, b) => a - b);
	const half = offsets.length / 2;
	const [low = null, high = low] = offsets.slice(Math.ceil(half) - 1, Math.floor(half) + 1);
	return low === null || high === null || Math.abs(low) < Math.abs(high) ? low : high;
}

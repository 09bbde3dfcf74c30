/** Reads what decisions need from Masakari, and estimates its clock from the responses. */

import { CredentialsError, messageOf } from '../../base/errors.ts';
import { generatedTimeAt, type MasakariFacts } from '../../model/openstack.ts';
import {
	parseReadableNotifications,
	parseSegments,
} from '../../schema/answers/masakari-answers.ts';
import type { HttpResponse } from '../http/http.ts';
import type { Authorize, RequestOptions } from './api-request.ts';
import { type HostQuery, readHosts } from './masakari-hosts.ts';
import { openGet, readAllPages } from './masakari-requests.ts';

const hourMs = 3_600_000;

/**
 * Reads everything that decisions need from Masakari. Notifications are listed `lookbackMs` back.
 */
export async function readMasakariFacts(
	authorize: Authorize,
	options: RequestOptions,
	{
		lookbackMs = hourMs,
		...hostQuery
	}: HostQuery & { readonly lookbackMs?: number | undefined } = {},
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
		const { responses, ...listed } = await readHosts(get, segments.items, hostQuery);
		const known = new Set(recent.items.map(({ uuid }) => uuid));
		const older = unprocessed.items.filter(({ uuid }) => !known.has(uuid));
		// Newest first. All times have the same format, so they sort as text.
		const rows = [...recent.items, ...older].sort((a, b) =>
			a.generated_time < b.generated_time ? 1 : a.generated_time > b.generated_time ? -1 : 0,
		);
		const listResponses = [segments, recent, unprocessed].flatMap((result) => result.responses);
		const offsetMs =
			medianOffsetMs([...listResponses, ...responses]) ?? (await authorize()).clockOffsetMs ?? null;
		return { ok: true, date: now() - (offsetMs ?? 0), offsetMs, ...listed, rows };
	} catch (error) {
		const failure = { ok: false, error: messageOf(error) } as const;
		return error instanceof CredentialsError ? { ...failure, rejected: error.method } : failure;
	}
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

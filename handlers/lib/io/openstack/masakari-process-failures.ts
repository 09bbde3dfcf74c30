/**
 * Masakari also puts a host on maintenance when its process monitor reports a stopped process, and
 * stores no reason. Only the dates of the host's last change and of that notification connect the two.
 */

import { generatedTimeAt, type NotificationRow, type SegmentHost } from '../../model/openstack.ts';
import {
	type ListedHost,
	parseReadableNotifications,
} from '../../schema/answers/masakari-answers.ts';
import { parseTime } from '../../schema/primitives.ts';
import { type Get, readAllPages } from './masakari-requests.ts';

/** The engine takes up a notification within this time, and the monitor's clock is no further off. */
const maxDelayMs = 300_000;

/**
 * Marks those hosts. Masakari is asked only if a host is on maintenance that none of `hostRows` is
 * about, so a recovery takes no further request. The mark only changes words, so a failure is ignored.
 */
export async function withProcessFailures(
	listed: ReadonlyMap<string, SegmentHost & Pick<ListedHost, 'updated_at'>>,
	hostRows: readonly NotificationRow[],
	get: Get,
): Promise<ReadonlyMap<string, SegmentHost>> {
	const reported = new Set(
		hostRows.flatMap((row) => (row.event === 'STOPPED' ? row.source_host_uuid : [])),
	);
	const changedAt = new Map(
		[...listed.values()].flatMap(({ uuid, updated_at }) => {
			const at = updated_at && !reported.has(uuid) ? parseTime(updated_at) : null;
			return at === null ? [] : [[uuid, at] as const];
		}),
	);
	const readSince = (since: number) =>
		readAllPages(
			get,
			'/notifications',
			{ type: 'PROCESS', 'generated-since': generatedTimeAt(since) },
			parseReadableNotifications,
		).catch(() => null);
	const found =
		changedAt.size > 0 ? await readSince(Math.min(...changedAt.values()) - maxDelayMs) : null;
	const causes = (found?.items ?? []).filter(
		({ event, source_host_uuid: uuid, generated_time }) =>
			event === 'STOPPED' &&
			Math.abs((changedAt.get(uuid) ?? 0) - Date.parse(generated_time)) <= maxDelayMs,
	);
	const marked = new Set(causes.map((row) => row.source_host_uuid));
	return new Map(
		[...listed].map(([key, { updated_at: _, ...host }]) => [
			key,
			marked.has(host.uuid) ? { ...host, isSetByProcessMonitor: true } : host,
		]),
	);
}

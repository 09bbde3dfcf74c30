/**
 * Reads the hosts of Masakari's segments. A large cloud's list takes Masakari seconds, so a cycle asks
 * only about the hosts that it decides on, and takes the other names from the last complete list.
 *
 * Masakari cannot filter hosts by name, and the access rules of hostmonitor's credential do not allow
 * `GET /segments/…/hosts/UUID`. A host is therefore requested as a page of one row, which begins after
 * the row that preceded it in the last list. Any unexpected answer leads to a complete list.
 */

import { shortName } from '../../model/host-match.ts';
import { hostIdOf } from '../../model/names.ts';
import type { SegmentHost } from '../../model/openstack.ts';
import { mapWithLimit, maxParallelRequests } from '../../model/selection.ts';
import {
	type ListedHost,
	parseHosts,
	type Segment,
} from '../../schema/answers/masakari-answers.ts';
import type { HttpResponse } from '../http/http.ts';
import type { HostListFile, HostLists } from './host-list-file.ts';
import { expectJson, type Get, readAllPages } from './masakari-requests.ts';

export interface HostQuery {
	/** The hosts whose entries must be current, by Consul's names. By default all must be. */
	readonly only?: ReadonlySet<string> | undefined;
	/** For a command about this host: only its segment is listed, and the others may be a few minutes old. */
	readonly segmentOf?: string | undefined;
	readonly lastList?: HostListFile | undefined;
}

interface ReadLists {
	readonly lists: HostLists;
	readonly responses: readonly HttpResponse[];
}

/** Hosts are requested singly while at most one in this many is needed. */
const listedHostsPerRequest = 100;

const countHosts = (lists: HostLists): number =>
	[...lists.values()].reduce((count, hosts) => count + hosts.length, 0);

async function listAllHosts(get: Get, segments: readonly Segment[]): Promise<ReadLists> {
	const found = await mapWithLimit(segments, maxParallelRequests, async ({ uuid }) => {
		return { uuid, ...(await readAllPages(get, `/segments/${uuid}/hosts`, {}, parseHosts)) };
	});
	return {
		lists: new Map(found.map(({ uuid, items }) => [uuid, items])),
		responses: found.flatMap(({ responses }) => responses),
	};
}

/** A row of the last list, and the marker of the page that begins with it. */
interface RowPosition {
	readonly segment: string;
	readonly host: ListedHost;
	readonly marker: number | undefined;
}

/**
 * Returns all rows that may be one of these hosts, whatever their domains. A host that was added since
 * the last list has none, and so is held as in no segment until the next.
 */
function findRows(hosts: ReadonlySet<string>, lists: HostLists): RowPosition[] {
	const wanted = new Set([...hosts].map(shortName));
	return [...lists].flatMap(([segment, listed]) =>
		listed.flatMap((host, i) =>
			wanted.has(shortName(hostIdOf(host.name)))
				? { segment, host, marker: listed[i - 1]?.id }
				: [],
		),
	);
}

/** `current` is null if Masakari has another host at that position, or none. */
async function readRow(get: Get, { segment, host, marker }: RowPosition) {
	const path = `/segments/${segment}/hosts`;
	const response = await get(`${path}?limit=1${marker === undefined ? '' : `&marker=${marker}`}`);
	// Masakari answers so if the marker's host was deleted.
	if (response.status === 400) return { response, current: null };
	const [found] = parseHosts(expectJson(response, path), `GET ${path}`).items;
	return {
		response,
		current: found?.uuid === host.uuid && found.name === host.name ? found : null,
	};
}

const hasSameSegments = (last: HostLists, segments: readonly Segment[]): boolean =>
	segments.length === last.size && segments.every(({ uuid }) => last.has(uuid));

/** Returns the last lists, with a current one of this host's segment. Null if all hosts must be listed. */
async function refreshSegment(
	get: Get,
	segments: readonly Segment[],
	host: string,
	last: HostLists,
): Promise<ReadLists | null> {
	if (!hasSameSegments(last, segments)) return null;
	const wanted = new Set([hostIdOf(host)]);
	const own = new Set(findRows(wanted, last).map(({ segment }) => segment));
	const { lists, responses } = await listAllHosts(
		get,
		segments.filter(({ uuid }) => own.has(uuid)),
	);
	// A host that is not there may be new, or have moved to another segment.
	if (findRows(wanted, lists).length === 0) return null;
	return { lists: new Map([...last, ...lists]), responses };
}

/** Returns the last lists with current rows for these hosts. Null if all hosts must be listed. */
async function refreshRows(
	get: Get,
	segments: readonly Segment[],
	hosts: ReadonlySet<string>,
	last: HostLists,
): Promise<ReadLists | null> {
	if (!hasSameSegments(last, segments) || countHosts(last) < listedHostsPerRequest) return null;
	const rows = findRows(hosts, last);
	if (rows.length * listedHostsPerRequest > countHosts(last)) return null;
	const answers = await mapWithLimit(rows, maxParallelRequests, (row) => readRow(get, row));
	if (answers.some(({ current }) => current === null)) return null;
	const byUuid = new Map(answers.map(({ current }) => [current?.uuid, current]));
	const refreshed = (host: ListedHost) => byUuid.get(host.uuid) ?? host;
	return {
		lists: new Map([...last].map(([segment, listed]) => [segment, listed.map(refreshed)])),
		responses: answers.map(({ response }) => response),
	};
}

function hostsByName(segments: readonly Segment[], lists: HostLists) {
	const hosts = new Map<string, SegmentHost>();
	for (const { uuid, name, enabled, recoveryMethod } of segments) {
		const method = recoveryMethod && { recoveryMethod };
		const segment = { segment: name, segment_enabled: enabled, ...method };
		for (const { id: _, ...host } of lists.get(uuid) ?? [])
			hosts.set(hostIdOf(host.name), { ...host, ...segment });
	}
	return hosts;
}

/** Returns the hosts of all segments by lower-case name, and the responses that they took. */
export async function readHosts(
	get: Get,
	segments: readonly Segment[],
	{ only, segmentOf, lastList }: HostQuery,
) {
	const last = (only || segmentOf) && lastList?.read();
	const ofSegment = segmentOf && last && (await refreshSegment(get, segments, segmentOf, last));
	if (ofSegment)
		return { hosts: hostsByName(segments, ofSegment.lists), responses: ofSegment.responses };
	const refreshed = only && last && (await refreshRows(get, segments, only, last));
	if (only && refreshed) {
		const { lists, responses } = refreshed;
		return { hosts: hostsByName(segments, lists), currentOnlyFor: only, responses };
	}
	const { lists, responses } = await listAllHosts(get, segments);
	lastList?.write(lists);
	return { hosts: hostsByName(segments, lists), responses };
}

/** Reads those lists of Nova that take several requests: the pages of VMs, and the hypervisors. */

import {
	parseVmCountPage,
	parseVmIdsByHost,
	type VmPage,
} from '../../schema/answers/nova-answers.ts';
import type { Parse } from '../../schema/parse.ts';
import type { NovaResult } from './nova-result.ts';

/** Sends one GET to Nova. */
export type ReadNova = <T>(
	path: string,
	query: URLSearchParams | Readonly<Record<string, string>>,
	parse: Parse<T>,
) => Promise<NovaResult<T>>;

/** A list that has more pages counts as failed, because it may never end. The second limit is for all hosts' VMs. */
export const maxVmPages = { ofHost: 200, ofCloud: 5000 };
/** For each hypervisor, Nova queries its VMs and its service, so a large page would time out. */
const hypervisorsPerPage = 100;

/**
 * Nova links a next page whenever one is full, so an empty page can be the end of the list. It is also
 * the answer if the cell's query has failed. So we ask again from one VM earlier, which cannot be empty.
 */
export async function readServerPages<Row extends { readonly id: string }>(
	read: ReadNova,
	parsePage: Parse<VmPage<Row>>,
	filter: Readonly<Record<string, string>>,
	statuses: readonly string[] = [],
	maxPages = maxVmPages.ofHost,
): Promise<NovaResult<Row[]>> {
	const vms: Row[] = [];
	let marker: string | undefined;
	let isOverlap = false;
	for (let pages = 0; pages < maxPages; pages++) {
		const query = new URLSearchParams({ ...filter, all_tenants: '1', ...(marker && { marker }) });
		for (const status of statuses) query.append('status', status);
		const page: NovaResult<VmPage<Row>> = await read('/servers/detail', query, parsePage);
		if (!page.ok) return page;
		if (page.value.vms.length === 0 && vms.length > 0) {
			if (isOverlap) return { ok: false, error: 'Nova: a page of a list of VMs is missing' };
			[marker, isOverlap] = [vms.at(-2)?.id, true];
			continue;
		}
		const further = page.value.vms.filter(({ id }) => !isOverlap || id !== vms.at(-1)?.id);
		vms.push(...further);
		if (page.value.next === undefined || further.length === 0) return { ok: true, value: vms };
		[marker, isOverlap] = [page.value.next, false];
	}
	return { ok: false, error: `Nova: a list of VMs has more than ${maxPages} pages` };
}

/**
 * Nova finds hypervisors by a part of their name, which may have another domain than the service.
 * The name with its dot is tried first, because `n1` alone also matches `n10` to `n199`, and Nova
 * queries the VMs of each match.
 */
export async function readVmIdsOfHypervisor(
	read: ReadNova,
	host: string,
): Promise<NovaResult<string[]>> {
	const [short = host] = host.split('.');
	for (const pattern of [`${short}.`, short]) {
		const query = { hypervisor_hostname_pattern: pattern, with_servers: 'true' };
		const found = await read('/os-hypervisors/detail', query, parseVmIdsByHost);
		if (!found.ok && found.status !== 404) return found;
		const ids = found.ok && found.value.get(host);
		if (ids) return { ok: true, value: ids };
	}
	return { ok: false, error: `Nova has no hypervisor with a name like ${host}`, status: 404 };
}

export async function readVmCounts(
	read: ReadNova,
	hasTime: () => boolean,
): Promise<NovaResult<Map<string, number>>> {
	const counts = new Map<string, number>();
	let marker: string | undefined;
	do {
		const query: Record<string, string> = {
			with_servers: 'true',
			limit: `${hypervisorsPerPage}`,
			...(marker && { marker }),
		};
		const page = await read('/os-hypervisors/detail', query, parseVmCountPage);
		if (!page.ok) return counts.size > 0 ? { ok: true, value: counts } : page;
		for (const [host, count] of page.value.counts) counts.set(host, count);
		const { counts: ofPage, last, hasLink } = page.value;
		// Nova drops nodes without a service after it has applied the limit, and then leaves out the link.
		const mayGoOn = hasLink || ofPage.size > hypervisorsPerPage / 2;
		marker = mayGoOn && last !== marker ? last : undefined;
	} while (marker && hasTime());
	return { ok: true, value: counts };
}

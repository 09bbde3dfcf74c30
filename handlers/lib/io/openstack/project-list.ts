/** Lists the names of Keystone's projects. They are only shown, and no decision uses them. */

import { messageOf } from '../../base/errors.ts';
import type { ProjectsReading } from '../../model/openstack.ts';
import { parseProjects } from '../../schema/answers/keystone-answers.ts';
import { request } from '../http/http.ts';
import { type Authorize, describeResponse } from './api-request.ts';

const limits = { timeoutMs: 5000, connectTimeoutMs: 2000 };
/** Without a `limit`, Keystone 27 and later end the list at this length, and do not say that there is more. */
const pageSize = '1000';
const maxPages = 100;

/** A 401 does not discard the token, because it means that the credential lacks the access rule. */
export async function readProjects(
	authorize: Authorize,
	signal: AbortSignal,
): Promise<ProjectsReading> {
	try {
		const { identity, headers, tls } = await authorize();
		const names = new Map<string, string>();
		for (let [page, marker] = [1, '']; ; page++) {
			const response = await request({
				url: `${identity}/projects?${new URLSearchParams({ limit: pageSize, ...(marker && { marker }) })}`,
				method: 'GET',
				headers: { Accept: 'application/json', ...headers },
				tls,
				signal,
				...limits,
			});
			if (response.status !== 200)
				return { ok: false, error: `Keystone: ${describeResponse(response)}` };
			const { projects, truncated, links } = parseProjects(response.json(), 'GET /projects');
			for (const { id, name } of projects) names.set(id, name);
			// The link itself may name an address that only Keystone's proxy can reach.
			const next = links?.next ? projects.at(-1)?.id : undefined;
			if (!next || page === maxPages) return { ok: true, names, isComplete: !truncated && !next };
			marker = next;
		}
	} catch (error) {
		return { ok: false, error: `Keystone: ${messageOf(error)}` };
	}
}

/** Lists the names of Keystone's projects. They are only shown, and no decision uses them. */

import { messageOf } from '../../base/errors.ts';
import type { ProjectsReading } from '../../model/openstack.ts';
import { parseProjects } from '../../schema/answers/keystone-answers.ts';
import { request } from '../http/http.ts';
import { type Authorize, describeResponse } from './api-request.ts';

const limits = { timeoutMs: 5000, connectTimeoutMs: 2000 };

/** A 401 does not discard the token, because it means that the credential lacks the access rule. */
export async function readProjects(
	authorize: Authorize,
	signal: AbortSignal,
): Promise<ProjectsReading> {
	try {
		const { identity, headers, tls } = await authorize();
		const response = await request({
			url: `${identity}/projects`,
			method: 'GET',
			headers: { Accept: 'application/json', ...headers },
			tls,
			signal,
			...limits,
		});
		if (response.status !== 200)
			return { ok: false, error: `Keystone: ${describeResponse(response)}` };
		const { projects, truncated } = parseProjects(response.json(), 'GET /projects');
		const names = new Map(projects.map(({ id, name }) => [id, name]));
		return { ok: true, names, isComplete: !truncated };
	} catch (error) {
		return { ok: false, error: `Keystone: ${messageOf(error)}` };
	}
}

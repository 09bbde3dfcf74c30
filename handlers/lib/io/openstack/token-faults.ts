/**
 * Finds out whether a token is fit for actions on VMs. Nova accepts an action first, and only then
 * passes the token on to Cinder and Neutron, so Nova's own consent is not enough.
 *
 * Neutron needs no test here: Nova cannot even list a VM with a token that Neutron refuses.
 */

import type { TokenFault } from '../../model/openstack.ts';
import { request } from '../http/http.ts';
import type { Authorization, RequestOptions } from './api-request.ts';

/** No volume has this id, so the right to read it reveals nothing. */
const testPath = '/volumes/00000000-0000-4000-8000-000000000000';
/** The access rule that allows the test, whatever the path of Cinder's endpoint is. */
export const cinderTestRule = { method: 'GET', path: `/**${testPath}` } as const;

/** The test comes between the last look at a VM and the action on it, so it must be short. */
const cinderTimeoutMs = 3000;

const refusalTexts = {
	'not-admin': 'without the role admin, an action can cost a VM its volumes',
	'cinder-refuses':
		"Cinder answers 401 to this credential, as it does if its service_type is not in Keystone's catalog",
};

/**
 * Cinder and Neutron hide other projects' volumes and ports from anybody but an administrator. Before
 * a reboot, Nova deletes the mapping of each volume that Cinder hides. With Cinder 28 or later, a
 * hard reboot without the role admin therefore detaches the VM's volumes.
 */
export const isAdmin = ({ roles }: Pick<Authorization, 'roles'>): boolean =>
	roles?.includes('admin') === true;

/**
 * Returns null if nothing is wrong, and `unknown` if Cinder gives no clear answer. A Cinder whose
 * `service_type` is not in the catalog refuses every token that has access rules, from us as from Nova.
 */
export async function readTokenFault(
	authorization: Authorization,
	requestOptions: RequestOptions,
): Promise<TokenFault | 'unknown' | null> {
	const { cinder, headers, tls } = authorization;
	if (!isAdmin(authorization)) return 'not-admin';
	if (!cinder) return null;
	if (!cinder.is_test_allowed) return 'cinder-untested';
	const response = await request({
		url: `${cinder.url}${testPath}`,
		method: cinderTestRule.method,
		headers: { Accept: 'application/json', ...headers },
		tls,
		...requestOptions,
		timeoutMs: cinderTimeoutMs,
	}).catch(() => null);
	if (response?.status === 401) return 'cinder-refuses';
	return response?.status === 404 ? null : 'unknown';
}

/**
 * Returns why this action must not be sent, or null. Only Cinder's refusal counts, because a test that
 * cannot be made must not keep VMs down. A plain start uses the attachments that Nova has stored.
 */
export async function readActionRefusal(
	action: object,
	authorization: Authorization,
	requestOptions: RequestOptions,
): Promise<string | null> {
	if ('os-start' in action && isAdmin(authorization)) return null;
	const fault = await readTokenFault(authorization, requestOptions);
	const isRefused = fault === 'not-admin' || fault === 'cinder-refuses';
	const type = fault === 'cinder-refuses' && authorization.cinder?.type;
	return isRefused
		? `not sent to Nova: ${refusalTexts[fault]}${type ? `, which has ${type}` : ''}`
		: null;
}

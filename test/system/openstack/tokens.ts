/** Creates users, application credentials and tokens in the real Keystone. */

import assert from 'node:assert/strict';
import type { ContractTokens } from '#test/support/contract/contract.ts';
import { passwordOf } from '#test/support/openstack/backends.ts';
import type { OpenStack } from '#test/support/openstack/openstack.ts';
import { listAt, textAt } from '#test/support/openstack/real-keystone.ts';
import { jsonOf, send } from '#test/support/servers/raw-request.ts';

/** Creates a user who has only the role `member`, in the project `service`. */
export async function createMemberUser(
	{ authUrl, rest }: OpenStack,
	userName: string,
): Promise<void> {
	const find = async (kind: string, name: string) => {
		const found = await rest('GET', `${authUrl}/${kind}?name=${name}`);
		return textAt(listAt(found, kind)[0], 'id');
	};
	const [project, member] = await Promise.all([
		find('projects', 'service'),
		find('roles', 'member'),
	]);
	const user = { name: userName, domain_id: 'default', password: passwordOf(userName) };
	const created = await rest('POST', `${authUrl}/users`, { user });
	const userId = textAt(created, 'user', 'id');
	await rest('PUT', `${authUrl}/projects/${project}/users/${userId}/roles/${member}`);
}

/** Returns the tokens for the contract tests, and creates the user that one of them needs. */
export async function createContractTokens(stack: OpenStack): Promise<ContractTokens> {
	await createMemberUser(stack, 'powerless');
	const fresh = () => stack.issueToken('monitor', 'service');
	return {
		fresh,
		withoutRoles: () => stack.issueToken('powerless', 'service'),
		withAccessRules: async () =>
			issueToken(stack.authUrl, await createLimitedCredential(stack, segmentsOnly)),
	};
}

/**
 * Sends a token to every Masakari worker. Each has its own token cache, and can then accept the
 * token without Keystone.
 */
export async function cacheTokenInMasakari(
	{ masakariUrl }: OpenStack,
	token: string,
): Promise<void> {
	const headers = { 'x-auth-token': token };
	const request = () => send(`${masakariUrl}/segments`, { headers });
	await Promise.all(Array.from({ length: 10 }, request));
}

/** The same for Nova, which has one worker. */
export async function cacheTokenInNova({ novaUrl }: OpenStack, token: string): Promise<void> {
	const reply = await send(`${novaUrl}/os-services`, { headers: { 'x-auth-token': token } });
	assert.equal(reply.status, 200, reply.text);
}

/** An application credential, as Keystone returns it. */
interface Credential {
	readonly id: unknown;
	readonly secret: unknown;
}

const segmentsOnly = {
	name: 'segments-only',
	access_rules: [{ service: 'instance-ha', method: 'GET', path: '/v1/segments' }],
};

/** Creates an application credential of the user `monitor` that is limited to its access rules. */
export async function createLimitedCredential(
	{ authUrl, rest, issueToken: token }: OpenStack,
	application_credential: typeof segmentsOnly,
): Promise<Credential> {
	const found = await rest('GET', `${authUrl}/users?name=monitor`);
	const user = textAt(listAt(found, 'users')[0], 'id');
	const reply = await send(`${authUrl}/users/${user}/application_credentials`, {
		method: 'POST',
		headers: { 'x-auth-token': await token('monitor', 'service') },
		body: { application_credential },
	});
	assert.equal(reply.status, 201, reply.text);
	const fieldOf = (field: string) => jsonOf(reply, 'application_credential', field);
	return { id: fieldOf('id'), secret: fieldOf('secret') };
}

async function issueToken(authUrl: string, application_credential: Credential): Promise<string> {
	const identity = { methods: ['application_credential'], application_credential };
	const body = { auth: { identity } };
	const reply = await send(`${authUrl}/auth/tokens`, { method: 'POST', body });
	assert.equal(reply.status, 201, reply.text);
	return String(reply.headers['x-subject-token']);
}
